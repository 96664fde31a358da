"""Doing something from a page or a program: what it leads to, the agreement, and what came of it.

A GET only looks. Pages work without scripts: each step is a plain form or link.
"""

from __future__ import annotations

from collections.abc import Awaitable, Iterable
from typing import TypeVar
from urllib.parse import quote

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import Route

from cib.configuration import bundle_nodes
from console.actions.kinds import Order
from console.actions.order_queue import TAKING_BACK, WORKING, Job, OrderQueue, Shown
from console.actions.orders import KINDS
from console.answers.buttons import for_resource
from console.answers.fencing import Lost, fencing
from console.answers.patching import BEGIN, EMPTY, MOVING, patching
from console.answers.patching import Patching as Progress
from console.answers.resources import row_of
from console.page_thread import Engine
from console.picture import Picture
from console.web.bodies import body_of, form_of
from console.web.confirming import PATIENCE_S, Confirming, NotConfirmed, needs_login
from console.web.head_values import Head
from console.web.pages import address_of_order, render
from console.web.problems import API, problem
from console.web.request_context import RequestContext, context_of
from ipc import exit_codes
from ipc.decoding import from_json
from manage.ground.failure import Failure
from manage.status.locating import find_views

Result = TypeVar("Result")
PROGRAM_S = 100.0
"""A program waits so long for what an order would lead to."""
_ORDER_BYTES_MAX = 64 << 10
_STATUS = {exit_codes.NO_SUCH: 404, exit_codes.USAGE: 400, exit_codes.INSUFFICIENT_PRIVILEGES: 403}
"""Whatever else is refused: 422."""
_WHERE = ("resource.move", "resource.ban")
"""Actions that are shown for any other node, or for the one where it runs, and offer the nodes beside that."""
_WAITS = "x-waits"
"""By this header a page asks whether it is worth loading again."""


class Consent(msgspec.Struct, forbid_unknown_fields=True):
    """What a program sends for an order: the `expect` of its preview, and what has to be typed (`confirm`)."""

    expect: str
    confirm: str = ""


class Acting:
    """The addresses."""

    def __init__(self, engine: Engine, head: Head, order_queue: OrderQueue | None = None) -> None:
        """`order_queue`: one that other screens give orders to as well."""
        self._order_queue = order_queue or OrderQueue()
        self._agreeing = Confirming(engine, self._order_queue)
        self._engine, self._head = engine, head

    def routes(self) -> list[Route]:
        """For the application."""
        screens = (FencingRoutes, PatchingRoutes)  # they give orders to the same queue
        return [
            *(route for screen in screens for route in screen(self._engine, self._head, self._order_queue).routes()),
            Route("/act", self._ask, methods=["GET"]),
            Route("/act", self._agree, methods=["POST"]),
            Route("/jobs/{name}", self._follow),
            Route(f"{API}v1/previews", self._preview, methods=["POST"]),
            Route(f"{API}v1/actions", self._act, methods=["POST"]),
            Route(f"{API}v1/jobs/{{name}}", self._job),
        ]

    # --- pages

    async def _ask(self, request: Request) -> Response:
        """What an order would lead to, and the button that gives it."""
        given = dict(request.query_params)
        if not given:
            return RedirectResponse("/", 303)  # somebody loads the answer to a form again
        why = given.pop("why", "")
        order, visitor = _order(given | {"name": " ".join(request.query_params.getlist("name"))}), context_of(request)
        if not order.names and order.action in KINDS and KINDS[order.action].takes_many:
            return await self._engine.run(lambda: self._which(request, order))
        try:
            self._order_queue.kind(order, visitor.user)
            if _WAITS in request.headers:
                return Response(status_code=204 if await self._agreeing.is_found(visitor, order) else 202)
            shown = await self._agreeing.shown(visitor, order, PATIENCE_S)
            if shown is None:
                return self._without_waiting(order, visitor, why)
        except Failure as failure:
            error = failure
            return await self._engine.run(lambda: self._refused(request, visitor.watcher.picture(), error))
        found = shown
        return await self._engine.run(
            lambda: self._page(
                request, visitor.watcher.picture(), "act.html",
                shown=found, why=why, login_is_old=needs_login(visitor, found),
                other_nodes=_elsewhere(visitor.watcher.picture(), order),
            )
        )  # fmt: skip

    def _which(self, request: Request, order: Order) -> Response:
        """Several resources at once."""
        picture = context_of(request).watcher.picture()
        rows = [(each, for_resource(picture, each, has_failed=False)) for each in picture.glance.resources]
        fitting = [row_of(view, {}) for view, orders in rows if _is_among(order.action, orders)]
        return self._page(request, picture, "which.html", words=KINDS[order.action].words, order=order, rows=fitting)

    def _without_waiting(self, order: Order, visitor: RequestContext, why: str) -> Response:
        """A page that needs nothing of what others wait for."""
        shown = self._order_queue.unseen(order, visitor.user)
        return HTMLResponse(render("waiting.html", shown=shown, why=why, login_is_old=needs_login(visitor, shown)))

    async def _agree(self, request: Request) -> Response:
        """Begin, and go to where it is followed; or ask again."""
        form = await form_of(request)
        try:
            found = await self._agreeing.give(request, form.get("expect", ""), form.get("confirm", ""), PATIENCE_S)
        except NotConfirmed as missing:
            return RedirectResponse(address_of_order(missing.order, why=missing.why), 303)
        except Failure as failure:
            error = failure
            return await self._engine.run(lambda: self._refused(request, context_of(request).watcher.picture(), error))
        if isinstance(found, Job):
            is_patching = form.get("then") == "patching"
            return RedirectResponse(
                f"/patching/{quote(found.order.name)}?job={found.id}" if is_patching else f"/jobs/{found.id}", 303
            )
        return RedirectResponse(address_of_order(found.preview.order, why=found.why), 303)

    async def _follow(self, request: Request) -> Response:
        """What came of an order."""

        def make() -> Response:
            visitor = context_of(request)
            job = self._order_queue.job(request.path_params["name"], visitor.user)
            picture = visitor.watcher.picture()
            again = job.state == WORKING
            return self._page(request, picture, "job.html", job=job, is_taking_back=_is_taking_back(job), again=again)

        return await self._engine.run(make)

    def _page(
        self, request: Request, picture: Picture, template: str, status: int = 200, **values: object
    ) -> HTMLResponse:
        return HTMLResponse(render(template, place="/act", **self._head(picture, request), **values), status)

    def _refused(self, request: Request, picture: Picture, error: Failure) -> Response:
        """It can't be done, and nothing was."""
        return self._page(request, picture, "refused.html", _STATUS.get(error.rc, 422), error=error)

    # --- for programs

    async def _preview(self, request: Request) -> Response:
        order, visitor = await _decoded(request, Order), context_of(request)

        async def shown() -> Shown:
            self._order_queue.kind(order, visitor.user)
            found = await self._agreeing.shown(visitor, order, PROGRAM_S)
            if found is None:
                raise Failure(exit_codes.TIMEOUT, f"what follows was not found out within {PROGRAM_S:g} s")
            return found

        return await _told(request, shown())

    async def _act(self, request: Request) -> Response:
        given = await _decoded(request, Consent)
        return await _told(request, self._agreeing.give(request, given.expect, given.confirm, PROGRAM_S))

    async def _job(self, request: Request) -> Response:
        async def job() -> Job:
            return self._order_queue.job(request.path_params["name"], context_of(request).user)

        return await _told(request, job())


async def _told(request: Request, work: Awaitable[Job | Shown]) -> Response:
    try:
        found = await work
    except NotConfirmed as missing:
        return problem(request.url.path, 403, missing.text)
    except Failure as error:
        return problem(request.url.path, _STATUS.get(error.rc, 422), error.text, "\n".join(error.details))
    status = 409 if isinstance(found, Shown) and found.why else 200
    return Response(msgspec.json.encode(found), status, media_type="application/json")


def _elsewhere(picture: Picture, order: Order) -> list[Order]:
    """The same order for each other node for which it means anything."""
    if order.action not in _WHERE:
        return []
    there = {node.name for view in find_views(picture.glance.resources, order.name) for node in view.running_on()}
    left_out = {order.node, *there} if order.action == "resource.move" else {order.node}
    usable = (node for node in picture.glance.nodes if node.online and not node.standby)
    left_out.update(bundle_nodes(picture.reading.document))
    return [Order(order.action, order.name, node.name) for node in usable if node.name not in left_out]


def _is_among(action: str, orders: Iterable[Order]) -> bool:
    """Whether it can be ordered now."""
    return any(each.action == action for each in orders)


def _is_taking_back(job: Job) -> bool:
    return job.order.action == TAKING_BACK


def _order(given: dict[str, str]) -> Order:
    """The order that an address names. Raises HTTPException."""
    known = Order.__struct_fields__
    unknown = sorted(set(given) - set(known))
    if unknown or "action" not in given:
        found = f"'{unknown[0]}'" if unknown else "no action"
        raise HTTPException(400, f"This is no order: expected {', '.join(known)}, found {found}")
    return Order(**given)


async def _decoded(request: Request, kind: type[Result]) -> Result:
    """The JSON of a request. Raises HTTPException."""
    body = await body_of(request, _ORDER_BYTES_MAX)
    try:
        return from_json(body, kind)
    except msgspec.MsgspecError as error:
        raise HTTPException(400, f"The request can't be read: {error}") from None


# The addresses of the screen 'Fencing': who waits for it, what was tried, and the word that a node is off.


PLACE = "/fencing"


class FencingRoutes:
    """Its page, and the same for programs."""

    def __init__(self, engine: Engine, head: Head, order_queue: OrderQueue) -> None:
        """`order_queue`: that of the other screens."""
        self._engine, self._head, self._order_queue = engine, head, order_queue

    def routes(self) -> list[Route]:
        """For the application."""
        return [Route(PLACE, self._show), Route(f"{API}v1{PLACE}", self._tell)]

    async def _show(self, request: Request) -> Response:
        visitor = context_of(request)

        def make() -> str:
            picture = visitor.watcher.picture()
            found = fencing(picture)
            shown = {lost.name: self._word(lost, visitor) for lost in found.lost}
            login_is_old = any(one is not None and needs_login(visitor, one) for one in shown.values())
            head = self._head(picture, request)
            return render("fencing.html", place=PLACE, **head, fencing=found, shown=shown, login_is_old=login_is_old)

        return HTMLResponse(await self._engine.run(make))

    async def _tell(self, request: Request) -> Response:
        found = await self._engine.run(lambda: msgspec.json.encode(fencing(context_of(request).watcher.picture())))
        return Response(found, media_type="application/json")

    def _word(self, lost: Lost, visitor: RequestContext) -> Shown | None:
        """What somebody agrees to who says that a node is off. The page has shown him already what follows."""
        order = Order("node.confirm-off", lost.name)
        if all(choice.order != order for choice in lost.choices):
            return None
        return self._order_queue.unseen(order, visitor.user)


# The address that leads through the patching of a node: out of the cluster's way, and back.


_NEXT = {BEGIN: "node.standby", EMPTY: "node.online"}
"""What is ordered in a step."""


class PatchingRoutes:
    """Its page. What it orders goes the way of all orders, and leads back here."""

    def __init__(self, engine: Engine, head: Head, order_queue: OrderQueue) -> None:
        """`order_queue`: that of the other screens."""
        self._engine, self._head, self._order_queue = engine, head, order_queue
        self._agreeing = Confirming(engine, self._order_queue)

    def routes(self) -> list[Route]:
        """For the application."""
        return [Route("/patching/{name}", self._show)]

    async def _show(self, request: Request) -> Response:
        visitor, name = context_of(request), request.path_params["name"]
        found = await self._engine.run(lambda: patching(visitor.watcher.picture(), name))
        job = self._job(request, found)
        is_back = job is not None and job.order.action == "node.online" and found.step == BEGIN
        shown, refused = None, ""
        if found.step in _NEXT and not is_back and (job is None or job.state != WORKING):
            try:
                shown = await self._next(request, Order(_NEXT[found.step], found.node))
            except Failure as error:
                refused = error.text

        def make() -> str:
            head = self._head(visitor.watcher.picture(), request)
            values = {"it": found, "job": job, "is_back": is_back, "shown": shown, "refused": refused}
            again = found.step == MOVING or (job is not None and job.state == WORKING)
            return render("patching.html", place="/nodes", again=again, **head, **values)

        return HTMLResponse(await self._engine.run(make))

    async def _next(self, request: Request, order: Order) -> Shown:
        """What the next step leads to; where that takes too long, it can be done without knowing."""
        visitor = context_of(request)
        shown = await self._agreeing.shown(visitor, order, PATIENCE_S)
        return shown or self._order_queue.unseen(order, visitor.user)

    def _job(self, request: Request, found: Progress) -> Job | None:
        """The last order that was given here."""
        try:
            job = self._order_queue.job(request.query_params.get("job", ""), context_of(request).user)
        except Failure:
            return None
        return job if job.order.name == found.node else None
