"""Routes that preview, confirm and track actions, including the Fencing and patching pages.

GET requests change nothing. Every step is a plain form or link, so the pages work without JavaScript.
"""

from __future__ import annotations

from collections.abc import Awaitable, Iterable
from urllib.parse import quote

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import Route

from console.view_models.fencing import Lost, fencing, outline_shows_fencing
from console.view_models.node_patching_progress import Patching as Progress
from console.view_models.node_patching_progress import patching
from console.web.action_confirmation import PATIENCE_S, ConfirmationFlow, NotConfirmed, needs_login
from console.web.error_responses import API, problem
from console.web.journal import to_the_journal
from console.web.page_layout_context import Head
from console.web.page_snapshots import snapshot_for
from console.web.request_bodies import body_of, decode_json, form_of
from console.web.request_context import RequestContext, context_of
from console.web.template_rendering import preview_url, render
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.actions.action_queue import UNDO_JOB, WORKING, ActionQueue, Job, Shown
from manage.frontend.actions.catalogue import KINDS
from manage.frontend.actions.definitions import Order
from manage.frontend.actions.move_destinations import SWITCHOVER, node_alternatives, promoted_nodes
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.action_buttons import for_resource
from manage.frontend.view_models.resources import ResourceStates
from manage.state.status.node_patching import BEGIN, EMPTY, MOVING
from manage.state.status.resource_location import find_views

PROGRAM_S = 100.0
"""How long an API request waits for a preview."""
_ORDER_BYTES_MAX = 64 << 10
_STATUS = {exit_codes.NO_SUCH: 404, exit_codes.USAGE: 400, exit_codes.INSUFFICIENT_PRIVILEGES: 403}
"""HTTP statuses by exit code. Other errors map to 422."""
_WAITS = "x-waits"
"""The header with which a page polls whether its preview is ready."""


class Consent(msgspec.Struct, forbid_unknown_fields=True):
    """The request body that confirms an action.

    `expect` is the token that was returned with the action's preview. `confirm` is the name that the user must type for
    a dangerous action.
    """

    expect: str
    confirm: str = ""


class ActionRoutes:
    """The pages and API endpoints for previews, actions and jobs."""

    def __init__(self, engine: PageThread, head: Head, order_queue: ActionQueue | None = None) -> None:
        self._order_queue = order_queue or ActionQueue(to_the_journal)
        self._agreeing = ConfirmationFlow(engine, self._order_queue)
        self._engine, self._head = engine, head

    def routes(self) -> list[Route]:
        screens = (FencingRoutes, PatchingRoutes)  # They share the action queue.
        return [
            *(route for screen in screens for route in screen(self._engine, self._head, self._order_queue).routes()),
            Route("/act", self._show_preview, methods=["GET"]),
            Route("/act", self._confirm, methods=["POST"]),
            Route("/jobs/{name}", self._follow),
            Route(f"{API}v1/previews", self._preview, methods=["POST"]),
            Route(f"{API}v1/actions", self._act, methods=["POST"]),
            Route(f"{API}v1/jobs/{{name}}", self._job),
        ]

    # --- pages

    async def _show_preview(self, request: Request) -> Response:
        """Show an action's preview and its confirmation form."""
        given = dict(request.query_params)
        if not given:
            return RedirectResponse("/", 303)  # The user reloaded the response to a form.
        why = given.pop("why", "")
        order, visitor = _order(given | {"name": " ".join(request.query_params.getlist("name"))}), context_of(request)
        if not order.names and order.action in KINDS and KINDS[order.action].takes_many:
            return await self._engine.run(lambda: self._select_resources(request, order))
        try:
            self._order_queue.kind(order, visitor.user)
            if order.action == SWITCHOVER and not order.node:
                return await self._engine.run(lambda: self._select_replica(request, order))
            if _WAITS in request.headers:
                return Response(status_code=204 if await self._agreeing.is_found(visitor, order) else 202)
            shown = await self._agreeing.preview(visitor, order, PATIENCE_S)
            if shown is None:
                return self._without_waiting(order, visitor, why)
        except Failure as failure:
            error = failure
            return await self._engine.run(lambda: self._refused(request, visitor.watcher.snapshot(), error))
        found = shown
        return await self._engine.run(
            lambda: self._page(
                request, visitor.watcher.snapshot(), "act.html",
                shown=found, why=why, login_is_old=needs_login(visitor, found),
                other_nodes=node_alternatives(visitor.watcher.snapshot(), order),
            )
        )  # fmt: skip

    def _select_resources(self, request: Request, order: Order) -> Response:
        """Show the page for selecting the resources of a bulk action."""
        snapshot = context_of(request).watcher.snapshot()
        rows = [(each, for_resource(snapshot, each, has_failed=False)) for each in snapshot.brief_status.resources]
        states = ResourceStates(snapshot.brief_status)
        fitting = [states.row(view) for view, orders in rows if _is_among(order.action, orders)]
        return self._page(request, snapshot, "which.html", words=KINDS[order.action].words, order=order, rows=fitting)

    def _select_replica(self, request: Request, order: Order) -> Response:
        """Show the page for selecting the new primary. Raise Failure if the resource has no primary."""
        snapshot = context_of(request).watcher.snapshot()
        views = find_views(snapshot.brief_status.resources, order.name)
        if not (primaries := [node for view in views for node in promoted_nodes(view)]):
            raise Failure(exit_codes.ERROR, f"cannot switch over '{order.name}': it is not promoted on any node")
        replicas = node_alternatives(snapshot, order)
        return self._page(request, snapshot, "switchover.html", order=order, primaries=primaries, replicas=replicas)

    def _without_waiting(self, order: Order, visitor: RequestContext, why: str) -> Response:
        """Show the page that lets the user skip a slow preview.

        It bypasses the page rendering thread, which may be busy.
        """
        shown = self._order_queue.skip_preview(order, visitor.user)
        return HTMLResponse(render("waiting.html", shown=shown, why=why, login_is_old=needs_login(visitor, shown)))

    async def _confirm(self, request: Request) -> Response:
        """Start an action that the user has confirmed, and redirect to its progress page.

        If the user must confirm again, redirect to the action's preview instead.
        """
        form = await form_of(request)
        try:
            found = await self._agreeing.submit(request, form.get("expect", ""), form.get("confirm", ""), PATIENCE_S)
        except NotConfirmed as missing:
            return RedirectResponse(preview_url(missing.order, why=missing.why), 303)
        except Failure as failure:
            error = failure
            return await self._engine.run(lambda: self._refused(request, context_of(request).watcher.snapshot(), error))
        if isinstance(found, Job):
            is_patching = form.get("then") == "patching"
            return RedirectResponse(
                f"/patching/{quote(found.order.name)}?job={found.id}" if is_patching else f"/jobs/{found.id}", 303
            )
        return RedirectResponse(preview_url(found.preview.order, why=found.why), 303)

    async def _follow(self, request: Request) -> Response:
        """Show the progress and result of a job."""

        def make() -> Response:
            visitor = context_of(request)
            job = self._order_queue.job(request.path_params["name"], visitor.user)
            snapshot = visitor.watcher.snapshot()
            again = job.state == WORKING
            return self._page(request, snapshot, "job.html", job=job, is_taking_back=_is_taking_back(job), again=again)

        return await self._engine.run(make)

    def _page(
        self, request: Request, snapshot: Snapshot, template: str, status: int = 200, **values: object
    ) -> HTMLResponse:
        return HTMLResponse(render(template, place="/act", **self._head(snapshot, request), **values), status)

    def _refused(self, request: Request, snapshot: Snapshot, error: Failure) -> Response:
        """Show why an action was rejected."""
        return self._page(request, snapshot, "refused.html", _STATUS.get(error.rc, 422), error=error)

    # --- API

    async def _preview(self, request: Request) -> Response:
        order = decode_json(await body_of(request, _ORDER_BYTES_MAX), Order)
        visitor = context_of(request)

        async def shown() -> Shown:
            self._order_queue.kind(order, visitor.user)
            found = await self._agreeing.preview(visitor, order, PROGRAM_S)
            if found is None:
                raise Failure(exit_codes.TIMEOUT, f"the preview timed out after {PROGRAM_S:g} s")
            return found

        return await _json_response(request, shown())

    async def _act(self, request: Request) -> Response:
        given = decode_json(await body_of(request, _ORDER_BYTES_MAX), Consent)
        return await _json_response(request, self._agreeing.submit(request, given.expect, given.confirm, PROGRAM_S))

    async def _job(self, request: Request) -> Response:
        async def job() -> Job:
            return self._order_queue.job(request.path_params["name"], context_of(request).user)

        return await _json_response(request, job())


async def _json_response(request: Request, work: Awaitable[Job | Shown]) -> Response:
    try:
        found = await work
    except NotConfirmed as missing:
        return problem(request.url.path, 403, missing.text)
    except Failure as error:
        return problem(request.url.path, _STATUS.get(error.rc, 422), error.text, "\n".join(error.details))
    status = 409 if isinstance(found, Shown) and found.why else 200
    return Response(msgspec.json.encode(found), status, media_type="application/json")


def _is_among(action: str, orders: Iterable[Order]) -> bool:
    return any(each.action == action for each in orders)


def _is_taking_back(job: Job) -> bool:
    return job.order.action == UNDO_JOB


def _order(given: dict[str, str]) -> Order:
    """Parse an action request from query parameters. Raises HTTPException."""
    known = Order.__struct_fields__
    unknown = sorted(set(given) - set(known))
    if unknown or "action" not in given:
        found = f"'{unknown[0]}'" if unknown else "no action"
        raise HTTPException(400, f"Invalid action request: expected {', '.join(known)}, found {found}")
    return Order(**given)


# The Fencing page.


PLACE = "/fencing"


class FencingRoutes:
    """The page and API endpoint for fencing status and manual confirmation."""

    def __init__(self, engine: PageThread, head: Head, order_queue: ActionQueue) -> None:
        self._engine, self._head, self._order_queue = engine, head, order_queue

    def routes(self) -> list[Route]:
        return [Route(PLACE, self._show), Route(f"{API}v1{PLACE}", self._get_json)]

    async def _show(self, request: Request) -> Response:
        visitor = context_of(request)

        def make() -> str:
            snapshot = snapshot_for(request, outline_shows_fencing)
            found = fencing(snapshot)
            shown = {lost.name: self._power_off_confirmation(lost, visitor) for lost in found.lost}
            login_is_old = any(one is not None and needs_login(visitor, one) for one in shown.values())
            head = self._head(snapshot, request)
            return render("fencing.html", place=PLACE, **head, fencing=found, shown=shown, login_is_old=login_is_old)

        return HTMLResponse(await self._engine.run(make))

    async def _get_json(self, request: Request) -> Response:
        found = await self._engine.run(lambda: msgspec.json.encode(fencing(context_of(request).watcher.snapshot())))
        return Response(found, media_type="application/json")

    def _power_off_confirmation(self, lost: Lost, visitor: RequestContext) -> Shown | None:
        """Return the token for the form in which the user confirms that an unclean node is powered off. Return None if
        the user may not confirm this.

        Unlike other actions, this one needs no preview, because the Fencing page already shows its consequences.
        """
        order = Order("node.confirm-off", lost.name)
        if all(choice.order != order for choice in lost.choices):
            return None
        return self._order_queue.skip_preview(order, visitor.user)


# Guided node patching.


_NEXT = {BEGIN: "node.standby", EMPTY: "node.online"}
"""The action offered at each patching step."""


class PatchingRoutes:
    """The page that guides a user through putting a node in standby, patching it and bringing it back."""

    def __init__(self, engine: PageThread, head: Head, order_queue: ActionQueue) -> None:
        self._engine, self._head, self._order_queue = engine, head, order_queue
        self._agreeing = ConfirmationFlow(engine, self._order_queue)

    def routes(self) -> list[Route]:
        return [Route("/patching/{name}", self._show)]

    async def _show(self, request: Request) -> Response:
        visitor, name = context_of(request), request.path_params["name"]
        found = await self._engine.run(lambda: patching(visitor.watcher.snapshot(), name))
        job = self._job(request, found)
        is_back = job is not None and job.order.action == "node.online" and found.step == BEGIN
        shown, refused = None, ""
        if found.step in _NEXT and not is_back and (job is None or job.state != WORKING):
            try:
                shown = await self._next(request, Order(_NEXT[found.step], found.node))
            except Failure as error:
                refused = error.text

        def make() -> str:
            head = self._head(visitor.watcher.snapshot(), request)
            values = {"it": found, "job": job, "is_back": is_back, "shown": shown, "refused": refused}
            again = found.step == MOVING or (job is not None and job.state == WORKING)
            return render("patching.html", place="/nodes", again=again, **head, **values)

        return HTMLResponse(await self._engine.run(make))

    async def _next(self, request: Request, order: Order) -> Shown:
        """Preview the next action in a node's software update procedure, such as putting the node in standby.

        If the preview takes too long, let the user confirm the action without it.
        """
        visitor = context_of(request)
        shown = await self._agreeing.preview(visitor, order, PATIENCE_S)
        return shown or self._order_queue.skip_preview(order, visitor.user)

    def _job(self, request: Request, found: Progress) -> Job | None:
        """Return the job named in the query string, if it belongs to this user and node."""
        try:
            job = self._order_queue.job(request.query_params.get("job", ""), context_of(request).user)
        except Failure:
            return None
        return job if job.order.name == found.node else None
