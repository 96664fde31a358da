"""Assembles the console's routes. Each page and its API endpoint use the same view model."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial
from http import HTTPStatus

import msgspec
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import HTMLResponse, Response
from starlette.routing import Route

from console.metrics.exporter import metrics
from console.metrics.text_format import TYPE
from console.view_models.constraints import ROWS_MAX, constraints
from console.view_models.resource_graph import resource_graph
from console.view_models.status_page import service_summary
from console.web.access_pages import AccessRoutes
from console.web.action_routes import ActionRoutes
from console.web.api_documents import (
    NodeList,
    OperationList,
    PlanList,
    ServiceList,
)
from console.web.configuration_api import Configuration
from console.web.draft_api import DraftApi
from console.web.draft_editing import EditorRoutes
from console.web.draft_pages import DraftPages
from console.web.draft_route_helpers import DraftContext
from console.web.drill_pages import DrillRoutes
from console.web.error_responses import API, path_of, problem
from console.web.event_stream import stream
from console.web.graph_layout import lay_out
from console.web.history_pages import HistoryRoutes
from console.web.incidents import IncidentRoutes
from console.web.journal import to_the_journal
from console.web.multi_cluster_page import Clusters
from console.web.openapi import describe
from console.web.page_layout_context import Head
from console.web.page_snapshots import FULL, snapshot_for
from console.web.peer_status import PeerStatusRoutes
from console.web.request_context import context_of, current_url
from console.web.template_rendering import STATIC, render
from console.web.time_range_errors import InvalidTimeRange, correction_page
from console.web.what_if import SimulatorRoutes
from console.web.wizard_pages import WizardPages
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.actions.action_queue import ActionQueue
from manage.frontend.cluster_snapshot import NEWEST, Snapshot
from manage.frontend.drafts.store import APPLY, Drafts
from manage.frontend.history.rollback import ROLL_BACK, UNDO_VERSION, RollbackActions
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.health_findings import health
from manage.frontend.view_models.incidents import last_incidents
from manage.frontend.view_models.last_operations import events
from manage.frontend.view_models.nodes import node_details, nodes, outline_has_node_states
from manage.frontend.view_models.overview import overview
from manage.frontend.view_models.resource_details import is_configured, resource_details
from manage.frontend.view_models.resources import (
    ResourceFilter,
    collapsed_fence_devices,
    filter_resources,
    listed_rows,
    without_rows,
)
from manage.state.simulation.placement_explanation import ExplainedPlacement, with_claims


class Help:
    """The routes for the Help page and the OpenAPI document."""

    def __init__(self, engine: PageThread, head: Head) -> None:
        self._engine, self._head = engine, head

    def routes(self) -> list[Route]:
        return [Route("/help", self._show), Route(f"{API}v1/openapi.json", self._describe)]

    async def _show(self, request: Request) -> Response:
        def make() -> str:
            snapshot = snapshot_for(request)
            return render("help.html", place="/help", **self._head(snapshot, request))

        return HTMLResponse(await self._engine.run(make))

    async def _describe(self, request: Request) -> Response:
        """Return the OpenAPI description of this API."""
        found = msgspec.json.encode(describe(request.app.routes))
        return Response(found, media_type="application/json")


Answer = Callable[[Snapshot, Request], object]
"""A function that builds the response data for a request. It may raise Failure."""

_API = "/api/v1"
_SCREENS = (IncidentRoutes, Clusters, SimulatorRoutes, DrillRoutes, AccessRoutes, PeerStatusRoutes, Help)
"""The route classes that need only the page thread and the shared template values."""
_AT_A_GLANCE = ("/cluster", "/services")
"""The API paths that can be served without loading a large cluster's full CIB."""
_STATUS = {exit_codes.NO_SUCH: 404, exit_codes.USAGE: 400, exit_codes.INSUFFICIENT_PRIVILEGES: 403}


def application(engine: PageThread, memory: int | None = None) -> Starlette:
    """Create the ASGI application. `RequestGuard` must wrap it to provide authentication.

    `memory` is the descriptor of the file that preserves jobs across restarts.
    """

    def page(address: str, template: str, answer: Callable[[Snapshot, Request], dict[str, object]]) -> Route:
        async def show(request: Request) -> Response:
            earlier = await past.causing_versions(request) if address == "/" else {}

            def make() -> str:
                snapshot = _snapshot_for(address, request)
                return render(
                    template, place=address, **_head(snapshot, request), **answer(snapshot, request), **earlier
                )

            return HTMLResponse(await engine.run(make))

        return Route(address, show)

    def data(address: str, answer: Answer) -> Route:
        async def respond(request: Request) -> Response:
            def make() -> bytes:
                return msgspec.json.encode(answer(_snapshot_for(address, request), request))

            return Response(await engine.run(make), media_type="application/json")

        return Route(f"{_API}{address}", respond)

    async def figures(request: Request) -> Response:
        visitor = context_of(request)
        follower = visitor.sight.follower if visitor.sight is not None else None
        disks = await follower.disks() if follower is not None and not follower.contact.is_lost else None
        found = await engine.run(lambda: metrics(visitor.watcher.snapshot(), disks))
        return Response(found, headers={"content-type": TYPE})

    drafts, undoing = Drafts(), RollbackActions()
    order_queue = ActionQueue(
        to_the_journal, {APPLY: drafts.kind, UNDO_VERSION: undoing.kind, ROLL_BACK: undoing.kind}, memory=memory
    )
    past = HistoryRoutes(engine, _head, undoing)
    return Starlette(
        routes=[
            *ActionRoutes(engine, _head, order_queue).routes(),
            *DraftRoutes(engine, _head, drafts, order_queue).routes(),
            *past.routes(),
            *(route for screen in _SCREENS for route in screen(engine, _head).routes()),
            page("/", "now.html", _status_page),
            page("/resources", "resources.html", _resources),
            page("/resources/{name:path}", "resource.html", lambda p, r: {"details": resource_details(p, _name(r))}),
            page(
                "/constraints",
                "constraints.html",
                lambda p, r: {"found": constraints(p, _text(r), ROWS_MAX), "text": _text(r)},
            ),
            page("/graph", "graph.html", _graph),
            page("/nodes", "nodes.html", lambda p, r: {"nodes": nodes(p)}),
            page("/nodes/{name:path}", "node.html", lambda p, r: {"details": node_details(p, _name(r))}),
            data("/cluster", lambda p, r: overview(p)),
            data("/health", lambda p, r: health(p, merged=False)),
            data("/services", _services),
            data("/resources", lambda p, r: filter_resources(p, _choice(r))),
            data("/resources/{name}", lambda p, r: resource_details(p, _name(r))),
            data("/resources/{name}/explanation", _explanation),
            data("/constraints", lambda p, r: constraints(p, _text(r))),
            data("/nodes", lambda p, r: NodeList(nodes(p))),
            data("/nodes/{name}", lambda p, r: node_details(p, _name(r))),
            data("/plans", lambda p, r: PlanList(p.plans)),
            data("/operations", lambda p, r: OperationList(events(p.status))),
            Route(f"{_API}/events", stream),
            Route("/metrics", figures),
            Route("/static/{name}", _static),
        ],
        exception_handlers={
            Failure: _failed,
            InvalidTimeRange: partial(correction_page, engine, _head),
            HTTPException: _refused,
            Exception: _broken,
        },
    )


def _snapshot_for(address: str, request: Request) -> Snapshot:
    if address in _AT_A_GLANCE:
        return context_of(request).watcher.overview()
    if address.startswith("/nodes"):
        return snapshot_for(request, outline_has_node_states)
    if address.startswith("/resources/"):
        return snapshot_for(request, lambda outline: is_configured(outline, _name(request)))
    if address == "/resources":
        return snapshot_for(request, lambda _: not _choice(request).tag and _choice(request).state != "failed")
    return snapshot_for(request)


def _head(snapshot: Snapshot, request: Request) -> dict[str, object]:
    """Return the template values for the header and footer of every page."""
    found, contact = overview(snapshot), snapshot.contact
    return {
        "overview": found,
        "is_outline": snapshot.is_outline,
        "zone": snapshot.reading.zone,
        "now": int(time.time()),
        "contact": contact,
        "others": [name for name in (*found.members, *found.missing) if contact and name != contact.node],
        "port": request.scope["server"][1],
        "user": context_of(request).user,
        "visitor": context_of(request),
        "here": current_url(request),
        "served": {getattr(route, "path", "") for route in request.app.routes},
    }


def _status_page(snapshot: Snapshot, request: Request) -> dict[str, object]:
    return {
        "health": health(snapshot),
        "plans": [step.text for step in snapshot.next_steps if not step.blocked],
        "nodes": nodes(snapshot),
        "services": service_summary(snapshot),
        "incidents": last_incidents(snapshot),
        "events": events(snapshot.brief_status, limit=NEWEST) if snapshot.contact is None else [],
        "is_empty": snapshot.is_whole and not snapshot.brief_status.services,
    }


def _resources(snapshot: Snapshot, request: Request) -> dict[str, object]:
    choice = _choice(request)
    named = [node.name for node in snapshot.listing.nodes if choice.text and choice.text.lower() in node.name.lower()]
    found = filter_resources(snapshot, choice)
    is_filtered = bool(choice.text or choice.state or choice.tag)
    is_complete = not (is_filtered or choice.node or snapshot.is_outline)
    devices = collapsed_fence_devices(snapshot.listing) if is_complete else []
    return {
        "choice": choice,
        "chosen": found,
        "rows": listed_rows(snapshot, without_rows(found.resources, devices), folds=not is_filtered),
        "fence_devices": [] if found.more else devices,
        "nodes": [node.name for node in snapshot.listing.nodes],
        "tags": sorted(snapshot.listing.tags),
        "named": named,
    }


def _graph(snapshot: Snapshot, request: Request) -> dict[str, object]:
    return {"graph": resource_graph(snapshot, _text(request)), "text": _text(request), "lay_out": lay_out}


def _services(snapshot: Snapshot, _request: Request) -> ServiceList:
    return ServiceList(snapshot.brief_status.summary.state, snapshot.brief_status.services)


def _explanation(snapshot: Snapshot, request: Request) -> ExplainedPlacement:
    """Explain a resource's placement, optionally for the node in the query string."""
    found = snapshot.explanation(_name(request), request.query_params.get("node", ""))
    return with_claims(found, snapshot.status.topics)


def _name(request: Request) -> str:
    name = request.path_params["name"]
    assert isinstance(name, str)
    return name


def _text(request: Request) -> str:
    return request.query_params.get("text", "").strip()


def _choice(request: Request) -> ResourceFilter:
    """Parse the resource filter from the query string. Raise HTTPException for an unknown parameter."""
    given = {name: value for name, value in request.query_params.items() if name != FULL}
    unknown = sorted(set(given) - set(ResourceFilter.__struct_fields__))
    if unknown:
        known = ", ".join(ResourceFilter.__struct_fields__)
        raise HTTPException(400, f"Unknown filter '{unknown[0]}': expected {known}")
    return ResourceFilter(**{name: value.strip() for name, value in given.items()})


async def _static(request: Request) -> Response:
    content, kind = STATIC.get(_name(request), (None, ""))
    if content is None:
        raise HTTPException(404, "There is no such file")
    return Response(content, media_type=kind, headers={"cache-control": "max-age=31536000, immutable"})


async def _failed(request: Request, error: Exception) -> Response:
    """Convert a Failure, such as an unreadable CIB or an unknown object, to an error response."""
    assert isinstance(error, Failure)
    status = _STATUS.get(error.rc, 503)
    title = error.text[:1].upper() + error.text[1:]
    return problem(path_of(request), status, title, "\n".join(error.details), user=context_of(request).user)


async def _refused(request: Request, error: Exception) -> Response:
    assert isinstance(error, HTTPException)
    titles = {404: "There is no such page", 405: f"The {request.method} method is not allowed for this URL"}
    is_told = error.detail != HTTPStatus(error.status_code).phrase
    title = error.detail if is_told else titles.get(error.status_code, error.detail)
    answer = problem(path_of(request), error.status_code, title)
    answer.headers.update(error.headers or {})
    return answer


async def _broken(request: Request, error: Exception) -> Response:
    """Return the response for an internal error. The server logs the traceback."""
    text = "The error is in the console, not in the cluster. Use 'crm status' or 'crm cluster health' instead."
    return problem(path_of(request), 500, "Internal console error", text)


class DraftRoutes:
    """The pages and API endpoints for configuration editing, drafts and wizards."""

    def __init__(
        self, engine: PageThread, head: Head, drafts: Drafts | None = None, order_queue: ActionQueue | None = None
    ) -> None:
        """Create the web routes for editing the configuration.

        `order_queue` is an optional existing action queue. The caller must already have registered the "apply draft"
        action of `drafts` with that queue.
        """
        drafts = drafts or Drafts()
        room = DraftContext(engine, head, drafts, order_queue or ActionQueue(to_the_journal, {APPLY: drafts.kind}))
        self._parts = (EditorRoutes(room), DraftPages(room), WizardPages(room), Configuration(room), DraftApi(room))

    def routes(self) -> list[Route]:
        return [route for part in self._parts for route in part.routes()]
