"""The editor page for one configuration object, as a form, crm syntax or XML."""

from __future__ import annotations

import secrets
from collections.abc import Iterable, Iterator
from contextlib import suppress
from urllib.parse import urlencode

import msgspec
from msgspec.structs import replace
from starlette.requests import Request
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from cib.tree.xml import Element
from console.web.draft_route_helpers import PLACE, DraftContext, reasons, submission_of
from console.web.error_responses import path_of
from console.web.request_bodies import form_of
from console.web.request_context import context_of
from ipc import exit_codes
from ipc.size_limits import CONFIGURATION_BYTES_MAX
from ipc.tool_error import Failure
from manage.configuration.editing.sections import RESOURCES
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parsed_objects import AgentSpec
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.drafts.agent_metadata import agent_named, all_agents
from manage.frontend.drafts.draft import Draft
from manage.frontend.drafts.editing import (
    SETS,
    VIEWS,
    EditTarget,
    OpenedObject,
    content_digest,
    form,
    lines,
    open_object,
    save,
    xml,
)
from manage.frontend.drafts.forms import agent_of, differing_input, edited_values, fill_and_validate

_USUAL = ("IPaddr2", "Filesystem", "LVM-activate", "apache", "nginx", "pgsql", "mysql", "VirtualDomain", "exportfs")


class EditorRoutes:
    """The routes of the object editor. Saving at /drafts/new creates a draft.

    The page returns two hidden fields. `version` identifies the configuration on which the editor was opened, and
    `content` is a hash of the objects that it showed. An edit is made only on a version that has this content.
    """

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

        def make(snapshot: Snapshot) -> Response:
            if sent := self._room.drafts.sent(given.get("once", ""), context_of(request).user):
                draft, submission = sent  # The user went back to a saved form.
                page = f"/edit?{submission.editor}&{urlencode({'view': view})}" if submission.editor else ""
                return RedirectResponse(f"{PLACE}/{draft.name}{page}", 303)
            return self._page(request, snapshot, snapshot.copy.base, subject, view, {}, [])

        return await self._room.run(request, make)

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
            copy = self._copy(request, snapshot, snapshot.copy.base)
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

    def _copy(self, request: Request, snapshot: Snapshot, base: Element) -> WorkingCopy:
        """Return the configuration of the CIB `base`, with the changes of the requested draft if there is one."""
        if (draft := self._draft(request)) is not None:
            return draft.view(base).copy
        return snapshot.copy if base is snapshot.copy.base else WorkingCopy(base)

    def _page(
        self,
        request: Request,
        snapshot: Snapshot,
        base: Element,
        subject: EditTarget,
        view: str,
        given: dict[str, str],
        why: list[str],
    ) -> Response:
        """Render the editor for the CIB `base`, preserving submitted values even if they are invalid."""
        copy, draft = self._copy(request, snapshot, base), self._draft(request)
        there = open_object(copy, subject, self._room.agents.lookup)
        parts = form(copy, there, self._room.agents.lookup)
        views = VIEWS[not parts : len(VIEWS) if there.element is not None else -1]
        view = view if view in views else views[0]
        is_typed = given.get("view") == view
        wrong = fill_and_validate(parts, given) if is_typed else 0
        text = given["text"] if is_typed and "text" in given else _text(copy, there, view)
        # A live update keeps the open form, so it must not displace the version of that form.
        is_update = request.headers.get("sec-fetch-dest") == "empty"
        version = given.get("version") or ("" if is_update else self._room.remember_version(request, snapshot))
        return self._room.page(
            request, snapshot, "draftedit.html", 422 if why or wrong else 200, subject=subject, view=view, views=views,
            parts=parts, name=there.name, kind=there.kind or subject.kind, text=text, why=why, wrong=wrong,
            draft=draft.name if draft else "", version=version, content=content_digest(copy, there),
            once=given.get("once") or secrets.token_hex(8), resources=copy.names(*RESOURCES),
            nodes=copy.all_node_names(), saved=[each.form for each in draft.sent] if draft else [],
            open=[] if draft is not None else _open(self._room.drafts.for_user(context_of(request).user)),
        )  # fmt: skip

    async def _save(self, request: Request) -> Response:
        """Save an edit to the draft. Invalid form values are rejected unless the user chooses to save anyway."""
        given = await form_of(request, CONFIGURATION_BYTES_MAX)
        subject, view = _subject(given), given.get("view", "form")
        with suppress(Failure):  # The draft may be gone, and the input must still be returned.
            await self._preload_agent(request, subject)

        def make(snapshot: Snapshot) -> Response:
            if (done := self._room.drafts.duplicate(submission_of(given), context_of(request).user)) is not None:
                return RedirectResponse(f"{PLACE}/{done.name}", 303)
            failed: tuple[Element, list[str]] | None = None
            for base in self._bases(request, snapshot, subject, given):
                try:
                    return self._save_on(request, snapshot, base, given)
                except Failure as error:
                    failed = base, reasons(error)
            if failed is None:
                return self._unsaved(request, snapshot, subject, given)
            return self._page(request, snapshot, failed[0], subject, view, given, failed[1])

        return await self._room.run(request, make)

    def _bases(
        self, request: Request, snapshot: Snapshot, subject: EditTarget, given: dict[str, str]
    ) -> Iterator[Element]:
        """Yield the CIBs on which a submitted edit may be made, starting with the one that the user saw.

        The current CIB is needed after a restart of the console, or if the edit refers to an object that is newer.
        """
        seen = self._room.seen_version(request, snapshot, given.get("version", ""))
        for base in dict.fromkeys(each for each in (seen, snapshot.copy.base) if each is not None):
            try:
                copy = self._copy(request, snapshot, base)
                there = open_object(copy, subject, self._room.agents.lookup)
            except Failure as error:
                if error.rc != exit_codes.NO_SUCH:
                    raise
                continue
            if content_digest(copy, there) == given.get("content", ""):
                yield base

    def _save_on(self, request: Request, snapshot: Snapshot, base: Element, given: dict[str, str]) -> Response:
        """Make a submitted edit on the CIB `base`, and return the next page. Raises Failure or LanguageError."""
        subject, view = _subject(given), given.get("view", "form")
        known = self._room.agents.lookup
        shown = self._copy(request, snapshot, base)
        there = open_object(shown, subject, known)
        parts = form(shown, there, known)
        edited = edited_values(parts, given)
        action = "remove" if "remove" in given else view
        if action == "form" and "anyway" not in given and fill_and_validate(parts, edited):
            return self._page(request, snapshot, base, subject, view, given, [])
        is_new = "draft" not in request.path_params
        draft = self._draft(request) or Draft(context_of(request).user, base)
        before = draft.stage
        name = there.name or given.get("id", "").strip()
        said = f"{name} removed" if action == "remove" else name or "text edit"
        draft.change(base, said, lambda copy: save(copy, open_object(copy, subject, known), action, edited))
        is_changed = draft.stage is not before
        editor = urlencode({"object": name} if name and (is_changed or there.name) else _asked(subject))
        if is_changed:
            can_reopen = action != "remove" and (name or subject.kind in (*SETS, "all"))
            draft.sent.append(replace(submission_of(given), editor=editor if can_reopen else ""))
            if is_new:
                self._room.drafts.keep(draft)
        is_kept = is_changed or not is_new
        if then := given.get("then"):
            page = f"{draft.name}/edit" if is_kept else "new"
            return RedirectResponse(f"{PLACE}/{page}?{editor}&{urlencode({'view': then})}", 303)
        if not is_kept:
            return self._page(request, snapshot, base, subject, view, given, ["Nothing was changed."])
        return RedirectResponse(f"{PLACE}/{draft.name}", 303)

    def _unsaved(self, request: Request, snapshot: Snapshot, subject: EditTarget, given: dict[str, str]) -> Response:
        """Return the input to the user, because the version that it was written for is no longer known."""
        try:
            draft = self._draft(request)
        except Failure:
            draft = None
        copy = snapshot.copy if draft is None else draft.view(snapshot.copy.base).copy
        known = self._room.agents.lookup
        exists = not subject.object or copy.find(subject.object) is not None
        parts = form(copy, open_object(copy, subject, known), known) if exists else []
        query = urlencode({**_asked(subject), "view": given.get("view", "form")})
        editor = f"{PLACE}/{'new' if draft is None else f'{draft.name}/edit'}?{query}"
        return self._room.page(
            request, snapshot, "draftunsaved.html", 409, text=given.get("text"), values=differing_input(parts, given),
            editor=editor if exists else "", once=given.get("once", ""),
        )  # fmt: skip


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
