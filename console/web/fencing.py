"""The addresses of the screen 'Fencing': who waits for it, what was tried, and the word that a node is off."""

from __future__ import annotations

import msgspec
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from console.actions.kinds import Order
from console.actions.order_queue import OrderQueue, Shown
from console.answers.fencing import Lost, fencing
from console.engine import Engine
from console.web.confirming import needs_login
from console.web.heads import Head
from console.web.pages import render
from console.web.problems import API
from console.web.request_context import RequestContext, context_of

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
