"""The REST API for drafts, which accepts JSON, crm syntax and XML."""

from __future__ import annotations

from collections.abc import Callable

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from cib.tree.xml import Element
from console.web.action_confirmation import NotConfirmed
from console.web.api_documents import (
    DraftChanges,
    DraftList,
    DraftProblems,
    DraftSummary,
)
from console.web.configuration_api import LINES, XML, etag, negotiated_response
from console.web.draft_route_helpers import DraftContext
from console.web.error_responses import API, path_of, problem
from console.web.request_bodies import body_of, decode_json
from console.web.request_context import context_of
from ipc import exit_codes
from ipc.size_limits import CONFIGURATION_BYTES_MAX
from ipc.tool_error import Failure
from manage.common.text_files import text_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.frontend.actions.action_queue import Shown
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.drafts.delete_and_revert import remove
from manage.frontend.drafts.draft import Draft
from manage.frontend.drafts.editing import EditTarget, open_object, save
from manage.frontend.drafts.store import APPLY
from manage.frontend.drafts.text_editing import add_lines, object_of
from manage.frontend.drafts.views import DraftView

PROGRAM_S = 100.0
"""How long an API request waits for a draft's preview."""
DRAFTS = f"{API}v1/drafts"
_ONE = f"{DRAFTS}/{{draft}}"
_OBJECT = f"{_ONE}/objects/{{name}}"


class Resolution(msgspec.Struct, forbid_unknown_fields=True):
    """A request to resolve a conflict in a draft."""

    name: str
    whose: str
    """The version to keep: `theirs` (the cluster's) or `yours` (the draft's)."""


class Commit(msgspec.Struct, forbid_unknown_fields=True):
    """A request to apply a configuration draft.

    `expect` is the confirmation token that the draft's preview returned.
    """

    expect: str
    confirm: str = ""
    """The confirmation text, if the preview requires one."""
    force: bool = False
    """Whether to apply the draft despite validation errors."""


class DraftApi:
    """The API endpoints for creating, editing and applying drafts."""

    def __init__(self, room: DraftContext) -> None:
        self._room = room

    def routes(self) -> list[Route]:
        return [
            self._room.route(DRAFTS, self._all, "GET"),
            self._room.route(DRAFTS, self._begin, "POST"),
            self._room.route(_ONE, self._get, "GET"),
            self._room.route(_ONE, self._drop, "DELETE"),
            self._room.route(_OBJECT, self._object, "GET"),
            self._room.route(_OBJECT, self._put, "PUT"),
            self._room.route(_OBJECT, self._remove, "DELETE"),
            self._room.route(f"{_ONE}/lines", self._lines, "POST"),
            self._room.route(f"{_ONE}/undo", self._undo, "POST"),
            self._room.route(f"{_ONE}/redo", self._redo, "POST"),
            self._room.route(f"{_ONE}/decide", self._decide, "POST"),
            self._room.route(f"{_ONE}/changes", self._changes, "GET"),
            self._room.route(f"{_ONE}/problems", self._problems, "GET"),
            self._room.route(f"{_ONE}/effects", self._effects, "GET"),
            self._room.route(f"{_ONE}/commit", self._commit, "POST"),
        ]

    async def _all(self, request: Request) -> Response:
        """List the user's drafts."""
        mine = await self._room.run(request, lambda snapshot: self._room.drafts.for_user(context_of(request).user))
        return _json(DraftList([DraftSummary(each.name, each.stage.names, each.used) for each in mine]))

    async def _begin(self, request: Request) -> Response:
        """Create a draft from the crm syntax in the request body."""
        text, user = await _text(request), context_of(request).user

        def make(snapshot: Snapshot) -> str:
            base = self._base(request, snapshot)
            draft = Draft(user, base)
            if text.strip():
                draft.change(base, "text edit", lambda copy: add_lines(copy, text))
            self._room.drafts.keep(draft)
            return draft.name

        request.path_params["draft"] = name = await self._room.run(request, make)
        answer = await self._get(request)
        answer.status_code = 201
        answer.headers["location"] = f"{DRAFTS}/{name}"
        return answer

    async def _get(self, request: Request) -> Response:
        """Return a draft with its changes, problems and conflicts."""
        await self._room.preload_draft_agents(request)
        return _json(await self._room.run(request, lambda snapshot: self._view_model(request, snapshot)))

    def _view_model(self, request: Request, snapshot: Snapshot) -> DraftView:
        """Return the requested draft, and note the version in which the client has seen its conflicts."""
        found = self._room.view_model(request, snapshot)
        for conflict in found.contradictions:
            self._room.draft(request).read[conflict.name] = self._room.remember_version(request, snapshot)
        return found

    def _base(self, request: Request, snapshot: Snapshot, name: str = "") -> Element:
        """Return the CIB for which the client wrote an edit. Raise HTTPException if it is no longer known.

        The default is the version in which the client last read the object or conflict `name`, or else the current one.
        """
        read = self._room.draft(request).read.get(name, "") if name else ""
        key = request.query_params.get("base", read).strip('"')
        found = self._room.seen_version(request, snapshot, key) if key else snapshot.copy.base
        if found is None:
            raise HTTPException(412, f"The configuration version {key} is not available: read the configuration again")
        return found

    async def _drop(self, request: Request) -> Response:
        """Discard a draft."""
        name, user = request.path_params["draft"], context_of(request).user
        await self._room.run(request, lambda snapshot: self._room.drafts.drop(name, user))
        return Response(status_code=204)

    async def _object(self, request: Request) -> Response:
        """Return an object in a draft as JSON, crm syntax or XML."""

        def make(snapshot: Snapshot) -> Response:
            draft, view = self._room.view(request, snapshot)
            element = object_of(view.copy, request.path_params["name"])
            draft.read[request.path_params["name"]] = self._room.remember_version(request, snapshot)
            return negotiated_response(request, view.copy, element)

        return await self._room.run(request, make)

    async def _put(self, request: Request) -> Response:
        """Set an object from crm syntax, XML or a JSON map of form fields."""
        name, kind = request.path_params["name"], request.headers.get("content-type", "").partition(";")[0].strip()
        views = {**dict.fromkeys(LINES, "text"), **dict.fromkeys(XML, "xml"), "application/json": "form"}
        if kind not in views:
            raise HTTPException(415, f"Unsupported content type '{kind}': expected one of {', '.join(views)}")
        text = await _text(request)
        given = decode_json(text, dict[str, str]) if views[kind] == "form" else {"text": text}

        def work(copy: WorkingCopy) -> None:
            if copy.find(name) is None and views[kind] == "text":
                add_lines(copy, text)
            else:
                save(copy, open_object(copy, EditTarget(name), self._room.agents.lookup), views[kind], given)

        return await self._change(request, name, work)

    async def _remove(self, request: Request) -> Response:
        """Delete an object in a draft."""
        name = request.path_params["name"]
        return await self._change(request, f"{name} removed", lambda copy: remove(copy, name))

    async def _lines(self, request: Request) -> Response:
        """Add or update objects, as `crm configure load update` does."""
        text = await _text(request)
        return await self._change(request, "text edit", lambda copy: add_lines(copy, text))

    async def _change(self, request: Request, said: str, work: Callable[[WorkingCopy], None]) -> Response:
        name = request.path_params.get("name", "")

        def change(snapshot: Snapshot) -> None:
            draft = self._room.draft(request)
            draft.change(self._base(request, snapshot, name), said, work)
            draft.read.pop(name, None)

        await self._room.run(request, change)
        return await self._get(request)

    async def _undo(self, request: Request) -> Response:
        """Undo the last edit of a draft."""
        await self._room.run(request, lambda snapshot: self._room.draft(request).undo())
        return await self._get(request)

    async def _redo(self, request: Request) -> Response:
        """Redo the last undone edit of a draft."""
        await self._room.run(request, lambda snapshot: self._room.draft(request).redo())
        return await self._get(request)

    async def _decide(self, request: Request) -> Response:
        """Resolve a conflict by keeping the cluster's or the draft's version."""
        told = decode_json(await _text(request), Resolution)

        def work(snapshot: Snapshot) -> None:
            self._room.draft(request).decide(self._base(request, snapshot, told.name), told.name, told.whose)

        await self._room.run(request, work)
        return await self._get(request)

    async def _changes(self, request: Request) -> Response:
        """Return the differences between a draft and the active configuration."""
        await self._room.preload_draft_agents(request)
        told = await self._room.run(request, lambda snapshot: self._view_model(request, snapshot))
        return _json(DraftChanges(told.contradictions, told.objects))

    async def _problems(self, request: Request) -> Response:
        """Return a draft's validation problems, errors first."""
        await self._room.preload_draft_agents(request)
        return _json(
            DraftProblems(await self._room.run(request, lambda snapshot: self._room.problems(request, snapshot)))
        )

    async def _effects(self, request: Request) -> Response:
        """Return the predicted effects of applying a configuration draft.

        The response includes the token `expect`, which the client must send back to apply the draft.
        """
        found = await self._room.effects(request, PROGRAM_S)
        if found is None:
            raise Failure(exit_codes.TIMEOUT, f"the preview timed out after {PROGRAM_S:g} s")
        return _json(found)

    async def _commit(self, request: Request) -> Response:
        """Commit a configuration draft to the cluster.

        If the request has an `If-Match` header, commit only if the header matches the current configuration version.
        """
        told, wanted = decode_json(await _text(request), Commit), request.headers.get("if-match", "*")
        agreement = self._room.order_queue.verify_token(told.expect, context_of(request).user)
        if agreement.order.action != APPLY or agreement.order.name.partition(".")[0] != self._room.draft(request).name:
            raise Failure(
                exit_codes.USAGE,
                "the token in the 'expect' field does not belong to this draft: get a new token from "
                "the draft's 'effects' endpoint",
            )
        if (known := self._room.order_queue.existing_job(agreement)) is not None:
            return _json(known)
        await self._room.preload_draft_agents(request)

        def check(snapshot: Snapshot) -> None:
            if wanted not in ("*", etag(snapshot.copy)):
                raise HTTPException(412, f"The configuration version is now {etag(snapshot.copy)}, not {wanted}")
            errors = [each for each in self._room.problems(request, snapshot) if each.severity == "error"]
            if not told.force and (errors or (agreement.approval and agreement.approval.errors)):
                text = "the draft has validation errors: correct them, or set 'force' to apply it anyway"
                raise Failure(exit_codes.DATA_ERROR, text, tuple(f"{each.object}: {each.text}" for each in errors))

        await self._room.run(request, check)
        try:
            answer = await self._room.agreeing.submit(request, told.expect, told.confirm, PROGRAM_S)
        except NotConfirmed as missing:
            return problem(path_of(request), 403, missing.text)
        return _json(answer, 409 if isinstance(answer, Shown) else 200)


async def _text(request: Request) -> str:
    try:
        return text_of(await body_of(request, CONFIGURATION_BYTES_MAX), "the request")
    except Failure as error:
        raise HTTPException(400, error.text) from None


def _json(value: object, status: int = 200) -> Response:
    return Response(msgspec.json.encode(value), status, media_type="application/json")
