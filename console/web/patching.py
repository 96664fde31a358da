"""The address that leads through the patching of a node: out of the cluster's way, and back."""

from __future__ import annotations

from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from console.actions.kinds import Order
from console.actions.order_queue import WORKING, Job, OrderQueue, Shown
from console.answers.patching import BEGIN, EMPTY, MOVING, patching
from console.answers.patching import Patching as Progress
from console.engine import Engine
from console.web.confirming import PATIENCE_S, Confirming
from console.web.heads import Head
from console.web.pages import render
from console.web.request_context import context_of
from manage.ground.failure import Failure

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
