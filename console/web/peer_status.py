"""Shows the status from other nodes when the local controller is not responding."""

from __future__ import annotations

import asyncio
import time

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from console.web.error_responses import API
from console.web.page_layout_context import Head
from console.web.request_context import RequestContext, context_of
from console.web.template_rendering import render
from ipc.tool_error import Failure
from ipc.transport.safe_decoding import from_json
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.health_findings import Health
from manage.frontend.view_models.nodes import Node
from manage.frontend.view_models.overview import Overview

FRESH_S = 12
"""The age beyond which another node's status is also considered stale."""
_KEPT_S = 3.0
"""How long a response is shared between a user's tabs, which each poll on every tick."""


class _Nodes(msgspec.Struct):
    nodes: list[Node]


class Seen(msgspec.Struct, frozen=True):
    """The cluster status as reported by another node. `node` is empty if no node had current data."""

    node: str = ""
    overview: Overview | None = None
    health: Health | None = None
    nodes: list[Node] = []
    silent: list[str] = []
    """The errors from the nodes that had no current data."""


class PeerStatusRoutes:
    """The page and API endpoint for the status from other nodes."""

    def __init__(self, engine: PageThread, head: Head) -> None:
        self._engine, self._head = engine, head
        self._seen: dict[str, tuple[float, asyncio.Task[Seen]]] = {}
        """The start time and task of each user's latest query."""

    def routes(self) -> list[Route]:
        return [Route("/elsewhere", self._show), Route(f"{API}v1/elsewhere", self._get_json)]

    async def _show(self, request: Request) -> Response:
        seen = await self._ask(request)

        def make() -> str:
            head = self._head(context_of(request).watcher.overview(), request)
            return render("elsewhere.html", place="/elsewhere", seen=seen, **head)

        return HTMLResponse(await self._engine.run(make))

    async def _get_json(self, request: Request) -> Response:
        return Response(msgspec.json.encode(await self._ask(request)), media_type="application/json")

    async def _ask(self, request: Request) -> Seen:
        """Return the status from another node. Raise HTTPException if the console has no live cluster."""
        visitor, now = context_of(request), time.monotonic()
        if visitor.ask is None:
            raise HTTPException(404, "This console shows a file or report, so there are no other nodes to query")
        self._seen = {user: (at, task) for user, (at, task) in self._seen.items() if at > now - _KEPT_S}
        if visitor.user not in self._seen:
            self._seen[visitor.user] = now, asyncio.create_task(self._query_peers(visitor))
        return await asyncio.shield(self._seen[visitor.user][1])

    async def _query_peers(self, visitor: RequestContext) -> Seen:
        def others() -> list[str]:
            snapshot = visitor.watcher.overview()
            own = snapshot.contact.node if snapshot.contact is not None else ""
            return [each.name for each in snapshot.brief_status.nodes if each.kind == "cluster" and each.name != own]

        names = await self._engine.run(others)
        answers = await asyncio.gather(*(_answer(visitor, name, "cluster", Overview) for name in names))
        found = dict(zip(names, answers, strict=True))
        silent = [told for told in found.values() if isinstance(told, str)]
        fresh = {
            name: told
            for name, told in found.items()
            if isinstance(told, Overview) and told.at > time.time() - FRESH_S
        }  # fmt: skip
        silent += [
            f"{name} has no current status either" for name in found if name not in fresh and found[name] not in silent
        ]
        if not fresh:
            return Seen(silent=silent)
        best = max(fresh, key=lambda name: (fresh[name].quorate, len(fresh[name].members)))
        health, nodes = await asyncio.gather(
            _answer(visitor, best, "health", Health), _answer(visitor, best, "nodes", _Nodes)
        )
        return Seen(
            best, fresh[best], health if isinstance(health, Health) else None,
            nodes.nodes if isinstance(nodes, _Nodes) else [], silent,
        )  # fmt: skip


async def _answer[Answer](visitor: RequestContext, node: str, path: str, kind: type[Answer]) -> Answer | str:
    """Query a node's API, and return the decoded response or an error message."""
    assert visitor.ask is not None
    try:
        return from_json(await visitor.ask(node, f"{API}v1/{path}"), kind)
    except Failure as error:
        return error.text
    except msgspec.MsgspecError:
        return f"cannot decode the response from {node}, which may run a different version"
