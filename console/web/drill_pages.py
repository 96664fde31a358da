"""Routes for the failure drill. One forecast runs at a time, and all viewers share it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial

import msgspec
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from cib.catalogue.effective_options import EffectiveOptions
from cib.configuration import cluster_options
from console.forked_worker import ForkedWorker
from console.web import what_if
from console.web.action_confirmation import PATIENCE_S
from console.web.error_responses import API, problem
from console.web.page_layout_context import Head
from console.web.request_context import RequestContext, context_of
from console.web.template_rendering import render
from crmd.incidents.last_drill_result import Drilled, newest_drill
from crmd.incidents.operation_timings import Starts
from crmd.incidents.storage import ONLY_STARTS, NodeIncidents
from crmd.messages import FencingChecked
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.drill import forecast_output
from manage.drill.forecast_inputs import Evidence, fence_agent_names, with_disks, with_fence_agent, with_ha_cf
from manage.frontend.cluster_subscription import ClusterFeed
from manage.frontend.page_render_thread import PageThread
from manage.frontend.what_if.drill_results import Losses, losses, page_rows
from manage.nodes.remote_execution.run_on_nodes import PARALLEL_NODES_MAX

PLACE = "/drill"
FRESH_S = 10.0
"""How long a forecast is reused for an unchanged CIB. Fence device and link states can change independently."""
RESTS = 3
"""Pages reuse a slow forecast for this multiple of its run time, even if the CIB changes."""


class DrillRoutes:
    """The page and API endpoint for the failure drill."""

    def __init__(self, engine: PageThread, head: Head) -> None:
        self._engine, self._head = engine, head
        self._apart = ForkedWorker(engine, Losses)
        self._making: asyncio.Task[None] | None = None
        self._last: Losses | Failure | None = None
        self._of: object = None
        """Identifies the CIB on which the last forecast was based."""
        self._ended = self._took_s = 0.0

    def routes(self) -> list[Route]:
        return [Route(PLACE, self._show), Route(f"{API}v1{PLACE}", self._get_json)]

    async def _show(self, request: Request) -> Response:
        visitor = context_of(request)
        is_fresh = await self._renew(visitor, PATIENCE_S, rests=True)
        found = self._last
        if isinstance(found, Failure):
            if is_fresh:
                raise found.with_traceback(None)
            found = None

        def make() -> str:
            snapshot = visitor.watcher.snapshot()
            nightly = EffectiveOptions(cluster_options(snapshot.reading.document).values).text("drill-time")
            values = {"found": found, "again": not is_fresh, "nightly": nightly}
            words = {
                "page_rows": page_rows,
                "cells": forecast_output.cells,
                "service_cells": forecast_output.service_cells,
                "alarming_columns": forecast_output.alarming_columns,
            }
            return render("drill.html", place=what_if.PLACE, **self._head(snapshot, request), **values, **words)

        return HTMLResponse(await self._engine.run(make))

    async def _get_json(self, request: Request) -> Response:
        visitor = context_of(request)
        if self._making is not None and not self._making.done():  # The running forecast may predate this request.
            await asyncio.wait((self._making,))
        if not await self._renew(visitor, what_if.PROGRAM_S, rests=False):
            return problem(request.url.path, 504, f"The drill timed out after {what_if.PROGRAM_S:g} s")
        if isinstance(self._last, Failure):
            raise self._last.with_traceback(None)
        return Response(msgspec.json.encode(self._last), media_type="application/json")

    async def _renew(self, visitor: RequestContext, within_s: float, *, rests: bool) -> bool:
        """Rerun the drill, a simulation of cluster failures, if its cached result is outdated.

        Return whether an up-to-date result is now available. Raise Failure if the user may not see the result.
        """
        state = await self._engine.run(lambda: _state_of(visitor))
        if self._making is None or self._making.done():
            age_s = time.monotonic() - self._ended
            if state == self._of and age_s < max(FRESH_S, RESTS * self._took_s if rests else 0):
                return True
            if rests and self._took_s > PATIENCE_S and age_s < RESTS * self._took_s:
                return False
            self._making = asyncio.create_task(self._make(visitor, state))
        making = self._making
        await asyncio.wait((making,), timeout=within_s)
        if making.done():
            making.result()
        return making.done()

    async def _make(self, visitor: RequestContext, state: object) -> None:
        began = time.monotonic()
        try:
            agents = await self._engine.run(lambda: fence_agent_names(visitor.watcher.snapshot().reading.document))
            evidence, nightly = await _gathered(visitor.sight.follower, agents) if visitor.sight else (Evidence(), None)

            def prepare() -> Callable[[], Losses]:
                _state_of(visitor)  # The ACLs may have changed in the meantime.
                reading = visitor.watcher.snapshot().reading
                known = msgspec.structs.replace(evidence, fencings=tuple(reading.live.fencing if reading.live else ()))
                known = msgspec.structs.replace(known, failover=tuple(reading.failover))
                return partial(losses, reading.document, known, reading.at, nightly)

            self._last = await self._apart.run(prepare)
        except Failure as error:
            self._last = error
        self._of, self._ended = state, time.monotonic()
        self._took_s = self._ended - began


def _state_of(visitor: RequestContext) -> object:
    """Return a value that identifies the current CIB. Raise Failure if the user cannot read all of it."""
    reading = visitor.watcher.snapshot().reading
    if reading.part is not None:
        raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, "the drill requires read access to the whole CIB")
    return reading.document.version, 0 if reading.live else reading.document.digest()


async def _gathered(feed: ClusterFeed, agents: dict[str, str]) -> tuple[Evidence, Drilled | None]:
    """Collect the failure drill's inputs from the members that respond.

    These are resource start timings, fence device test results, the metadata of the fence `agents`, and the result
    of the last nightly drill.
    """
    turns, status = asyncio.Semaphore(PARALLEL_NODES_MAX), feed.contact.messaging
    starts: list[Starts] = []
    checks: list[FencingChecked] = []

    async def ask(member: str) -> Drilled | None:
        async with turns:
            asked = feed.node_incidents(member, ONLY_STARTS), feed.last_check(member), feed.last_drill(member)
            account, check, drilled = await asyncio.gather(*asked)
        starts.extend([account.starts] if isinstance(account, NodeIncidents) and account.starts else ())
        checks.extend([check] if check else ())
        return drilled

    nights = await asyncio.gather(*map(ask, feed.members))
    found = Evidence(tuple(starts), tuple(checks), (), status, status.deadtime_ms if status else 0)
    for name, agent in agents.items():
        found = with_fence_agent(found, name, await feed.metadata(agent))
    return await asyncio.to_thread(with_ha_cf, with_disks(found, await feed.disks())), newest_drill(
        nights, int(time.time())
    )
