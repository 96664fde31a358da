"""The editor page for one configuration object, as a form, crm syntax or XML."""

from __future__ import annotations

import secrets
from collections.abc import Iterable
from urllib.parse import urlencode

import msgspec
from starlette.requests import Request
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from console.drafts.agent_metadata import agent_named, all_agents
from console.drafts.draft import Draft
from console.drafts.editing import VIEWS, EditTarget, OpenedObject, form, lines, open_object, save, xml
from console.drafts.forms import agent_of, as_stored, fill_and_validate
from console.web.draft_route_helpers import PLACE, DraftContext, reasons
from console.web.error_responses import path_of
from console.web.request_bodies import form_of
from console.web.request_context import context_of
from ipc.size_limits import CONFIGURATION_BYTES_MAX
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.sections import RESOURCES
from manage.configuration.working_copy import WorkingCopy
from manage.frontend.cluster_snapshot import Snapshot
from manage.language.parsed_objects import AgentSpec

_USUAL = ("IPaddr2", "Filesystem", "LVM-activate", "apache", "nginx", "pgsql", "mysql", "VirtualDomain", "exportfs")


class EditorRoutes:
    """The routes of the object editor. Saving at /drafts/new creates a draft."""

    def __init__(self, room: DraftContext) -> None:
        self._room = room

    def routes(self) -> list[Route]:
        return [
            self._room.route(f"{PLACE}/new", self._show, "GET"),
            self._room.route(f"{PLACE}/new", self._save, "POST"),
            self._room.route(f"{PLACE}/{{draft}}/edit", self._show, "GET"),
            self._room.route(f"{PLACE}/{{draft}}/edit", self._save, "POST"),
        ]

    async def _show(self, request: Request) -> Response:
        given = dict(request.query_params)
        subject = _subject(given)
        if subject.kind == "primitive" and not subject.agent:
            return await self._room.run(request, lambda snapshot: self._agents(request, snapshot))
        await self._preload_agent(request, subject)
        view = given.get("view", "form")
        return await self._room.run(request, lambda snapshot: self._page(request, snapshot, subject, view, {}, []))

    def _agents(self, request: Request, snapshot: Snapshot) -> Response:
        """Show the page for choosing a new resource's agent."""
        text = request.query_params.get("text", "").strip()
        names = [name for name in all_agents() if text.lower() in name.lower()]
        usual = [name for name in _USUAL if name in names]
        values = {"agents": names, "usual": usual, "text": text, "address": path_of(request)}
        return self._room.page(request, snapshot, "draftagents.html", 200, **values)

    async def _preload_agent(self, request: Request, subject: EditTarget) -> None:
        def wanted(snapshot: Snapshot) -> Iterable[AgentSpec]:
            if subject.agent:
                return [agent_named(subject.agent)]
            copy = self._copy(request, snapshot)
            found = copy.find(subject.object) if subject.object else None
            agent = (
                agent_of(copy, open_object(copy, subject, self._room.agents.lookup).thing)
                if found is not None
                else None
            )
            return [agent] if agent is not None else []

        await self._room.preload_agents(request, wanted)

    def _draft(self, request: Request) -> Draft | None:
        return self._room.draft(request) if "draft" in request.path_params else None

    def _copy(self, request: Request, snapshot: Snapshot) -> WorkingCopy:
        """Return the draft's configuration, or the active one if there is no draft yet."""
        draft = self._draft(request)
        return snapshot.copy if draft is None else draft.view(snapshot.copy.base).copy

    def _page(
        self,
        request: Request,
        snapshot: Snapshot,
        subject: EditTarget,
        view: str,
        given: dict[str, str],
        why: list[str],
    ) -> Response:
        """Render the editor, preserving submitted values even if they are invalid."""
        copy, draft = self._copy(request, snapshot), self._draft(request)
        there = open_object(copy, subject, self._room.agents.lookup)
        parts = form(copy, there, self._room.agents.lookup)
        views = VIEWS[not parts : len(VIEWS) if there.element is not None else -1]
        view = view if view in views else views[0]
        is_typed = given.get("view") == view
        wrong = fill_and_validate(parts, given) if is_typed else 0
        text = given["text"] if is_typed and "text" in given else _text(copy, there, view)
        return self._room.page(
            request, snapshot, "draftedit.html", 422 if why or wrong else 200, subject=subject, view=view, views=views,
            parts=parts, name=there.name, kind=there.kind or subject.kind, text=text, why=why, wrong=wrong,
            draft=draft.name if draft else "",
            once=given.get("once") or secrets.token_hex(8), resources=copy.names(*RESOURCES),
            nodes=copy.all_node_names(),
            open=[] if draft is not None else _open(self._room.drafts.for_user(context_of(request).user)),
        )  # fmt: skip

    async def _save(self, request: Request) -> Response:
        """Save an edit to the draft. Invalid form values are rejected unless the user chooses to save anyway."""
        given = await form_of(request, CONFIGURATION_BYTES_MAX)
        subject, view = _subject(given), given.get("view", "form")
        await self._preload_agent(request, subject)

        def make(snapshot: Snapshot) -> Response:
            user, once, now = context_of(request).user, given.get("once", "")[:64], snapshot.copy.base
            if (done := self._room.drafts.sent(once, user)) is not None:
                return RedirectResponse(f"{PLACE}/{done.name}", 303)
            copy, known = self._copy(request, snapshot), self._room.agents.lookup
            there = open_object(copy, subject, known)
            parts = form(copy, there, known)
            typed = as_stored(parts, given)
            if view == "form" and "anyway" not in given and fill_and_validate(parts, typed):
                return self._page(request, snapshot, subject, view, typed, [])
            draft = self._draft(request) or Draft(user, now)
            before, name = draft.stage, there.name or given.get("id", "").strip()
            try:
                draft.change(
                    now, name or "text edit", lambda copy: save(copy, open_object(copy, subject, known), view, typed)
                )
                if draft.stage is not before:
                    draft.sent.append(once)
                    if "draft" not in request.path_params:
                        self._room.drafts.keep(draft)
            except (Failure, LanguageError) as error:
                return self._page(request, snapshot, subject, view, given, reasons(error))
            if then := given.get("then"):
                is_kept = draft.stage is not before or "draft" in request.path_params
                again = {"object": name} if there.element is not None or is_kept else _asked(subject)
                return RedirectResponse(
                    f"{PLACE}/{f'{draft.name}/edit' if is_kept else 'new'}?{urlencode({**again, 'view': then})}", 303
                )
            if draft.stage is before and "draft" not in request.path_params:
                return self._page(request, snapshot, subject, view, given, ["Nothing was changed."])
            return RedirectResponse(f"{PLACE}/{draft.name}", 303)

        return await self._room.run(request, make)


def _subject(given: dict[str, str]) -> EditTarget:
    return EditTarget(given.get("object", ""), given.get("kind", ""), given.get("agent", "").strip())


def _asked(subject: EditTarget) -> dict[str, str]:
    """Return the URL query parameters that reopen the editor on the same configuration object."""
    return {name: value for name, value in msgspec.structs.asdict(subject).items() if value}


def _text(copy: WorkingCopy, there: OpenedObject, view: str) -> str:
    return "" if view == "form" else xml(there) if view == "xml" else lines(copy, there)


def _open(drafts: list[Draft]) -> list[Draft]:
    """Return the drafts that have unapplied changes."""
    return [each for each in drafts if each.stage.names and not each.is_applied]
