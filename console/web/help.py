"""What the console can't do, its keys, and how programs use it."""

from __future__ import annotations

import msgspec
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from console.engine import Engine
from console.web.description import describe
from console.web.heads import Head
from console.web.pages import render
from console.web.problems import API
from console.web.request_context import context_of


class Help:
    """The page for people, and the description for programs."""

    def __init__(self, engine: Engine, head: Head) -> None:
        self._engine, self._head = engine, head

    def routes(self) -> list[Route]:
        """For the application."""
        return [Route("/help", self._show), Route(f"{API}v1/openapi.json", self._describe)]

    async def _show(self, request: Request) -> Response:
        def make() -> str:
            picture = context_of(request).watcher.picture()
            return render("help.html", place="/help", **self._head(picture, request))

        return HTMLResponse(await self._engine.run(make))

    async def _describe(self, request: Request) -> Response:
        """This description."""
        found = msgspec.json.encode(describe(request.app.routes))
        return Response(found, media_type="application/json")
