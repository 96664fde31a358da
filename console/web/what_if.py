"""Routes for the Simulator page.

The whole scenario is encoded in the URL, so results can be bookmarked and shared without server-side state.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from urllib.parse import urlencode

import msgspec
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import Route

from console.background_computations import BackgroundResults
from console.web.action_confirmation import PATIENCE_S
from console.web.error_responses import API, problem
from console.web.page_layout_context import Head
from console.web.request_bodies import body_of, decode_json
from console.web.request_context import RequestContext, context_of
from console.web.template_rendering import render
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.page_render_thread import PageThread
from manage.frontend.what_if.injected_events import LOST, NODES, QUORUM, RESULTS, TASKS, TICKETS, Supposition, parse
from manage.frontend.what_if.scenario_simulation import Supposed, simulate_scenario

PLACE = "/what-if"
PROGRAM_S = 100.0
"""How long an API request waits for a simulation."""
_BYTES_MAX = 64 << 10
_STATUS = {exit_codes.NO_SUCH: 404, exit_codes.USAGE: 400, exit_codes.TIMEOUT: 504}
"""HTTP statuses by exit code. Other errors map to 422."""
_KNOWN = ("step", "lost", "explain", "kind", "name", "becomes", "task", "node")


class Question(msgspec.Struct, forbid_unknown_fields=True):
    """A simulation request: the events to inject and, optionally, a resource to explain."""

    steps: tuple[Supposition, ...]
    explain: str = ""


class SimulatorRoutes:
    """The page and API endpoint for what-if simulations."""

    def __init__(self, engine: PageThread, head: Head) -> None:
        self._engine, self._head = engine, head
        self._asking = BackgroundResults(engine, Supposed)

    def routes(self) -> list[Route]:
        return [Route(PLACE, self._show), Route(f"{API}v1{PLACE}", self._simulate_json, methods=["POST"])]

    async def _show(self, request: Request) -> Response:
        query = request.query_params
        unknown = sorted(set(query) - set(_KNOWN))
        if unknown:
            raise HTTPException(400, f"Unknown parameter '{unknown[0]}': expected {', '.join(_KNOWN)}")
        visitor, explain = context_of(request), query.get("explain", "").strip()
        steps: list[Supposition] = []
        try:
            steps = [parse(words) for words in query.getlist("step")]
            added = _added(request)
            if added:
                return RedirectResponse(address([*steps, *added], explain), 303)
            found = await self._find(visitor, steps, explain, PATIENCE_S)
        except Failure as error:
            return await self._page(
                request, error=error, steps=steps, supposed=None, explain=explain, status=_status(error)
            )
        return await self._page(request, error=None, steps=steps, supposed=found, explain=explain, again=found is None)

    async def _find(
        self, visitor: RequestContext, steps: Sequence[Supposition], explain: str, within_s: float
    ) -> Supposed | None:
        def prepare() -> Callable[[], Supposed]:
            return partial(simulate_scenario, visitor.watcher.snapshot(), steps, explain)

        return await self._asking.find((visitor.user, (*steps, explain)), prepare, within_s)

    async def _page(self, request: Request, *, status: int = 200, **values: object) -> Response:
        def make() -> str:
            snapshot = context_of(request).watcher.snapshot()
            known = {**_choices(snapshot), **values}
            return render("what-if.html", place=PLACE, **self._head(snapshot, request), **known)

        return HTMLResponse(await self._engine.run(make), status)

    async def _simulate_json(self, request: Request) -> Response:
        asked = decode_json(await body_of(request, _BYTES_MAX), Question)
        try:
            found = await self._find(context_of(request), asked.steps, asked.explain, PROGRAM_S)
            if found is None:
                raise Failure(exit_codes.TIMEOUT, f"the simulation timed out after {PROGRAM_S:g} s")
        except Failure as error:
            return problem(request.url.path, _status(error), error.text, "\n".join(error.details))
        return Response(msgspec.json.encode(found), media_type="application/json")


def address(steps: Sequence[Supposition], explain: str = "") -> str:
    """Return the URL of the simulation of these events."""
    given = [("step", step.words) for step in steps] + ([("explain", explain)] if explain else [])
    return f"{PLACE}?{urlencode(given)}" if given else PLACE


def _added(request: Request) -> list[Supposition]:
    """Return the simulated events that a request adds to the what-if scenario.

    They come from form fields, or from the `lost` parameter, which names a failed node.
    """
    given = {name: value.strip() for name, value in request.query_params.items() if name not in ("step", "explain")}
    lost = given.pop("lost", "")
    steps = [Supposition("node", LOST, lost)] if lost else []
    if given:
        words = " ".join(given.get(name, "") for name in ("kind", "name", "task", "becomes", "node"))
        steps.append(parse(words))
    return steps


def _choices(snapshot: Snapshot) -> dict[str, object]:
    """Return the options for the simulator's forms."""
    status = snapshot.brief_status
    return {
        "nodes": [node.name for node in status.nodes],
        "tickets": [ticket.id for ticket in status.tickets],
        "resources": sorted({each.id for view in status.resources for each in view.primitives()}),
        "becomes": {"node": list(NODES), "quorum": list(QUORUM), "ticket": list(TICKETS), "operation": list(RESULTS)},
        "tasks": TASKS,
        "address": address,
    }


def _status(error: Failure) -> int:
    return _STATUS.get(error.rc, 422)
