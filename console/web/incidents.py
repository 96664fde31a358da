"""Routes for incidents. Records are fetched through the cluster, so other nodes need no console."""

from __future__ import annotations

import asyncio

import msgspec
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from console.view_models.availability_chart import availability_chart
from console.web.cluster_history import HistoryScope, history_scope
from console.web.error_responses import API
from console.web.history_pages import HISTORY
from console.web.history_query import requested_range
from console.web.page_layout_context import Head
from console.web.request_context import context_of
from console.web.template_rendering import render
from crmd.incidents.storage import NodeIncidents
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.incidents import Record, incident_view, record
from manage.nodes.remote_execution.run_on_nodes import PARALLEL_NODES_MAX
from manage.state.history import incidents

PLACE = f"{HISTORY}/incidents"
_LISTED_MAX = 200
FRAMES = (("24h", "24 hours"), ("7d", "week"), ("30d", "30 days"), ("365d", "year"))
_USUAL_S = 30 * 86400
_SAME_MS = 60_000
"""The tolerance for finding an incident by its start time.

Nodes detect it at different times, and their clocks differ.
"""


class IncidentRoutes:
    """The pages and API endpoint for incidents and availability."""

    def __init__(self, engine: PageThread, head: Head) -> None:
        self._engine, self._head = engine, head

    def routes(self) -> list[Route]:
        return [
            Route(PLACE, self._all),
            Route(f"{PLACE}/{{began:int}}", self._one),
            Route(f"{API}v1/incidents", self._get_json),
        ]

    async def _all(self, request: Request) -> Response:
        given = request.query_params
        chosen = {"frames": FRAMES, "frame": given.get("since", "30d"), "text": given.get("text", "")}
        since, found = await self._in_range(request)
        chart = await self._engine.run(lambda: availability_chart(found, since, given.get("text", "").strip()))
        summary = await self._record(request, found)
        summary = msgspec.structs.replace(summary, incidents=summary.incidents[:_LISTED_MAX])
        return await self._page(request, "incidents.html", found=summary, chart=chart, **chosen)

    async def _get_json(self, request: Request) -> Response:
        _, found = await self._in_range(request)
        return Response(msgspec.json.encode(await self._record(request, found)), media_type="application/json")

    async def _one(self, request: Request) -> Response:
        began, place = request.path_params["began"], await self._place(request)
        now = int(place.now * 1000)
        found = await self._gather(request, place, min(began - _SAME_MS, now), now)
        near = min(found.incidents, key=lambda each: abs(each.began - began), default=None)
        if near is None or abs(near.began - began) > _SAME_MS:
            raise Failure(exit_codes.NO_SUCH, "no reachable node has recorded an incident at that time")
        return await self._page(request, "incident.html", it=incident_view(near, now))

    async def _place(self, request: Request) -> HistoryScope:
        return await self._engine.run(lambda: history_scope(context_of(request)))

    async def _in_range(self, request: Request) -> tuple[int, incidents.Incidents]:
        """Return the start of the requested time range, in milliseconds, and the incidents in that range.

        For a live cluster, the range ends no later than now, so that future time does not count as uptime.
        """
        place = await self._place(request)
        since, until = requested_range(request, place, _USUAL_S)
        if place.source is None:
            until = min(until, place.now)
        return int(since * 1000), await self._gather(request, place, int(since * 1000), int(until * 1000))

    async def _record(self, request: Request, found: incidents.Incidents) -> Record:
        return await self._engine.run(lambda: record(found, request.query_params.get("text", "").strip()))

    async def _gather(self, request: Request, place: HistoryScope, since: int, until: int) -> incidents.Incidents:
        """Collect the incidents of all nodes.

        Raise Failure if they are unavailable or the user cannot read the whole CIB.
        """
        source, sight = place.source, context_of(request).sight
        if source is not None:
            return await self._engine.run(lambda: incidents.gather(source, place.nodes, since, until))
        if sight is None:
            raise Failure(
                exit_codes.NO_SUCH,
                "a CIB file has no incidents: to view the incidents in a cluster report, run 'crm console REPORT'",
            )
        if sight.follower.is_part:
            text = "viewing incidents requires read access to the whole CIB"
            raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, text)
        turns = asyncio.Semaphore(PARALLEL_NODES_MAX)

        async def ask(node: str) -> NodeIncidents | str:
            async with turns:
                return await sight.follower.node_incidents(node, since)

        asked = dict(zip(place.nodes, await asyncio.gather(*map(ask, place.nodes)), strict=True))
        return await self._engine.run(lambda: incidents.merge_records(asked, since, until))

    async def _page(self, request: Request, template: str, **values: object) -> Response:
        def make() -> str:
            head = self._head(context_of(request).watcher.overview(), request)
            return render(template, place=HISTORY, **head, **values)

        return HTMLResponse(await self._engine.run(make))
