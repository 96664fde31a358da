"""The pages that list a user's drafts and show a draft's changes, problems and preview."""

from __future__ import annotations

from urllib.parse import quote

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import RedirectResponse, Response
from starlette.routing import Route

from cib.catalogue.object_kinds import OBJECTS
from console.web.action_confirmation import PATIENCE_S, needs_login
from console.web.draft_route_helpers import PLACE, DraftContext, reasons, status_of
from console.web.request_bodies import form_of
from console.web.request_context import context_of
from ipc import exit_codes
from ipc.size_limits import CONFIGURATION_BYTES_MAX
from ipc.tool_error import Failure
from ipc.transport.safe_decoding import from_json
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.sections import kind_of, object_id
from manage.configuration.editing.show import select
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.drafts.browser_backup import BrowserCopy, browser_backup, restore_draft
from manage.frontend.drafts.delete_and_revert import revert
from manage.frontend.drafts.editing import SETS
from manage.frontend.drafts.store import apply_request
from manage.frontend.drafts.views import DraftView

LISTED_MAX = 500
COMPARED_MAX = 5
"""The number of drafts checked for conflicts in the list. Each check requires a slow merge."""


class DraftPages:
    """The routes for listing, reviewing and restoring drafts."""

    def __init__(self, room: DraftContext) -> None:
        self._room = room

    def routes(self) -> list[Route]:
        return [
            self._room.route(PLACE, self._all, "GET"),
            self._room.route(PLACE, self._restore, "POST"),
            self._room.route(f"{PLACE}/{{draft}}", self._one, "GET"),
            self._room.route(f"{PLACE}/{{draft}}", self._do, "POST"),
            self._room.route(f"{PLACE}/{{draft}}/add", self._all, "GET"),
            self._room.route(f"{PLACE}/{{draft}}/lines.crm", self._download, "GET"),
        ]

    async def _all(self, request: Request) -> Response:
        """Show the user's drafts and the objects that can be edited."""
        text = request.query_params.get("text", "").strip()

        def make(snapshot: Snapshot) -> Response:
            draft = self._room.draft(request) if "draft" in request.path_params else None
            copy = snapshot.copy if draft is None else draft.view(snapshot.copy.base).copy
            found = [each for each in select(copy, []) if text.lower() in object_id(each).lower()]
            objects: dict[str, list[str]] = {}
            for element in sorted(found[:LISTED_MAX], key=lambda each: each.tag == "node"):
                if kind_of(element) not in SETS:
                    objects.setdefault(kind_of(element), []).append(object_id(element))
            drafts = [
                {
                    "id": each.name,
                    "names": each.stage.names,
                    "used": each.used,
                    "applied": each.is_applied,
                    "clashes": place < COMPARED_MAX and len(each.view(snapshot.copy.base).clashes),
                }
                for place, each in enumerate(
                    self._room.drafts.for_user(context_of(request).user) if draft is None else ()
                )
            ]
            return self._room.page(
                request,
                snapshot,
                "drafts.html",
                drafts=drafts,
                objects=objects,
                headings={kind.keyword: kind.heading for kind in OBJECTS.values()},
                more=len(found) - LISTED_MAX,
                text=text,
                draft=draft.name if draft is not None else "",
                thrown=self._room.drafts.discarded(request.query_params.get("thrown", ""), context_of(request).user),
            )

        return await self._room.run(request, make)

    async def _one(self, request: Request) -> Response:
        name = request.path_params["draft"]
        if "." in name:  # Links from an apply action use DRAFT.STAGE.
            return RedirectResponse(f"{PLACE}/{quote(name.partition('.')[0])}", 303)
        try:
            return await self._shown(request)
        except Failure as error:
            if error.rc != exit_codes.NO_SUCH:
                raise
        return await self._room.run(
            request, lambda snapshot: self._room.page(request, snapshot, "draftgone.html", 404, name=name)
        )

    async def _shown(self, request: Request, refused: Failure | None = None) -> Response:
        """Render a draft with its preview. `refused` is an error from the user's last request."""
        await self._room.preload_draft_agents(request)
        shown, why_not = None, list[str]()

        def read(snapshot: Snapshot) -> tuple[DraftView, str]:
            found = self._room.view_model(request, snapshot)
            return found, self._room.remember_version(request, snapshot) if found.contradictions else ""

        told, version = await self._room.run(request, read)
        can_apply = bool(told.names and not told.contradictions)
        try:
            shown = await self._room.effects(request, PATIENCE_S) if can_apply else None
        except Failure as error:
            why_not = reasons(error)
        is_waiting = can_apply and shown is None and not why_not

        def make(snapshot: Snapshot) -> Response:
            draft = self._room.draft(request)
            return self._room.page(
                request, snapshot, "draft.html", status_of(refused) if refused is not None else 200, draft=told,
                shown=shown, why_not=why_not, refused=reasons(refused) if refused is not None else [],
                login_is_old=shown is not None and needs_login(context_of(request), shown),
                order=apply_request(draft) if is_waiting else None, again=is_waiting,
                kept=msgspec.json.encode(browser_backup(draft)).decode(), version=version,
                saved=[each.form for each in draft.sent],
            )  # fmt: skip

        return await self._room.run(request, make)

    async def _do(self, request: Request) -> Response:
        """Handle a button on a draft's page: undo, redo, resolve, revert, discard or restore."""
        given = await form_of(request)

        def work(snapshot: Snapshot) -> str:
            if given.get("do") == "back":
                self._room.drafts.restore(request.path_params["draft"], context_of(request).user)
            draft, now, name = self._room.draft(request), snapshot.copy.base, given.get("name", "")
            match given.get("do"):
                case "back":
                    pass  # The draft was restored above.
                case "undo":
                    draft.undo()
                case "redo":
                    draft.redo()
                case "decide":
                    seen = self._room.seen_version(request, snapshot, given.get("version", ""))
                    if seen is None:
                        raise LanguageError("", f"the conflict in {name} may have changed: review it again")
                    draft.decide(seen, name, given.get("whose", ""))
                case "leave":
                    draft.change(now, f"{name} reverted", lambda copy: revert(copy, name))
                case "drop":
                    self._room.drafts.drop(draft.name, draft.user)
                    return f"{PLACE}?thrown={quote(draft.name)}"
                case other:
                    raise HTTPException(400, f"Unknown draft operation '{other}'")
            return f"{PLACE}/{quote(draft.name)}"

        try:
            return RedirectResponse(await self._room.run(request, work), 303)
        except LanguageError as error:
            return await self._shown(request, error)

    async def _download(self, request: Request) -> Response:
        def make(snapshot: Snapshot) -> Response:
            draft = self._room.draft(request)
            headers = {"content-disposition": f'attachment; filename="draft-{draft.name}.crm"'}
            return Response(browser_backup(draft).lines, media_type="text/plain", headers=headers)

        return await self._room.run(request, make)

    async def _restore(self, request: Request) -> Response:
        """Restore a draft from the browser's backup."""
        given = await form_of(request, CONFIGURATION_BYTES_MAX)
        try:
            kept = from_json(given.get("kept", ""), BrowserCopy)
        except msgspec.MsgspecError as error:
            raise HTTPException(400, f"Invalid draft backup: {error}") from None

        def make(snapshot: Snapshot) -> Response:
            try:
                draft = restore_draft(self._room.drafts, kept, context_of(request).user, snapshot.copy.base)
            except Failure as error:
                return self._room.page(
                    request, snapshot, "draftlost.html", status_of(error), why=reasons(error), text=kept.lines
                )
            return RedirectResponse(f"{PLACE}/{draft.name}", 303)

        return await self._room.run(request, make)
