"""Routes for the History pages: events, logs, transitions and configuration versions."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from datetime import datetime, timedelta
from urllib.parse import urlencode

import msgspec
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import Route

from console.web.api_documents import (
    TransitionList,
)
from console.web.cluster_history import HistoryScope
from console.web.error_responses import API, problem
from console.web.history import HistoryQueries, ReportDownload
from console.web.history_query import kinds_in, requested_range
from console.web.page_layout_context import Head
from console.web.request_context import context_of
from console.web.template_rendering import render
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.history.rollback import ROLL_BACK, UNDO_VERSION, RollbackActions
from manage.frontend.page_render_thread import PageThread
from manage.frontend.view_models.last_operations import events
from manage.state.history.timeline import KINDS

HISTORY = "/history"
FRAMES = (("1h", "hour"), ("12h", "12 hours"), ("24h", "24 hours"), ("7d", "week"))
"""The preset time ranges."""
VIEWS = (("all events", ""), ("problems", "failure,fencing,node,trouble"), ("configuration changes", "change"))
"""The preset event filters."""
NO_FILES = (exit_codes.INSUFFICIENT_PRIVILEGES, exit_codes.UNIMPLEMENTED)
"""The errors after which the page falls back to the operation history in the CIB."""
_STATUS = {
    exit_codes.NO_SUCH: 404,
    exit_codes.USAGE: 400,
    exit_codes.INSUFFICIENT_PRIVILEGES: 403,
    exit_codes.UNIMPLEMENTED: 404,
}
_EVENTS_MAX = 200

Asked = Callable[[Request], Awaitable[object]]
Values = dict[str, object]


class HistoryRoutes:
    """The pages and API endpoints for cluster history."""

    def __init__(self, engine: PageThread, head: Head, undoing: RollbackActions) -> None:
        self._engine, self._head = engine, head
        self._history = HistoryQueries(engine, undoing)

    def routes(self) -> list[Route]:
        asked, decision = self._history, "/transitions/{decision}"
        return [
            Route(HISTORY, self._timeline),
            Route(f"{HISTORY}/log", self._page("history_log.html", self._lines)),
            Route(f"{HISTORY}/versions", self._page("history_versions.html", self._versions)),
            Route(f"{HISTORY}/versions/{{version}}", self._page("history_version.html", self._changes)),
            Route(f"{HISTORY}{decision}", self._page("history_transition.html", self._decision)),
            Route(f"{HISTORY}{decision}/why", _chosen),
            Route(f"{HISTORY}{decision}/{{resource:path}}", self._page("history_then.html", self._then)),
            Route(f"{API}v1/report", self._report),
            _data("/history", asked.timeline),
            _data("/log", asked.lines),
            _data("/transitions", self._transitions),
            _data(decision, asked.decision),
            _data(f"{decision}/explanation/{{resource:path}}", asked.past_placement),
            _data("/versions", asked.versions),
            _data("/versions/{version}/changes", asked.changes),
            _data("/versions/{version}/documents", asked.documents),
        ]

    async def causing_versions(self, request: Request) -> Values:
        """Return the template values that link problems on the Status page to the configuration changes that caused
        them.
        """
        return {"makers": await self._history.causing_versions(request)}

    def _page(self, template: str, make: Callable[[Request], Awaitable[Values]]) -> Callable[..., Awaitable[Response]]:
        async def show(request: Request) -> Response:
            try:
                return await self._show(request, template, await make(request))
            except Failure as error:
                return _refusal(request, error)

        return show

    async def _show(self, request: Request, template: str, values: Values) -> Response:
        def make() -> Response:
            snapshot = context_of(request).watcher.overview()
            return HTMLResponse(render(template, place=HISTORY, **{**self._head(snapshot, request), **values}))

        return await self._engine.run(make)

    async def _timeline(self, request: Request) -> Response:
        place = await self._history.place(request)
        values: Values = {"story": None, "why_not": "", "events": [], **_asked(request, place)}
        try:
            values["story"] = await self._history.timeline(request)
        except Failure as error:
            if error.rc not in NO_FILES:
                return _refusal(request, error)
            values["why_not"] = error.text
            values["events"] = await self._engine.run(lambda: _operations(context_of(request).watcher.snapshot()))
        return await self._show(request, "history.html", values)

    async def _lines(self, request: Request) -> Values:
        place = await self._history.place(request)
        since, until = requested_range(request, place)
        return {
            "found": await self._history.lines(request),
            "since": since,
            "until": until,
            "begin": _local(since, place) if since else "",
            "end": _local(until, place),
            "node": request.query_params.get("node", ""),
            "everything": bool(request.query_params.get("all")),
            "nodes": place.nodes,
        }

    async def _versions(self, request: Request) -> Values:
        return {"found": await self._history.versions(request)}

    async def _changes(self, request: Request) -> Values:
        found = await self._history.changes(request)
        orders = {order.action: order for order in found.orders}
        return {"found": found, "take_back": orders.get(UNDO_VERSION), "go_back": orders.get(ROLL_BACK)}

    async def _decision(self, request: Request) -> Values:
        return {"found": await self._history.decision(request)}

    async def _then(self, request: Request) -> Values:
        return {"found": await self._history.past_placement(request)}

    async def _report(self, request: Request) -> Response:
        try:
            found = await self._history.report(request)
        except Failure as error:
            return _refusal(request, error)
        if not isinstance(found, ReportDownload):
            return Response(msgspec.json.encode(found), media_type="application/json")
        headers = {"content-disposition": f'attachment; filename="{found.name}"'}
        return Response(found.content, media_type="application/gzip", headers=headers)

    async def _transitions(self, request: Request) -> TransitionList:
        """Return only the transitions in the timeline."""
        story = await self._history.timeline(request)
        told = [one for one in story.happenings if one.kind == "transition"]
        return TransitionList(told, story.since, story.more, story.missing)


def _asked(request: Request, place: HistoryScope) -> Values:
    """Return the template values for the timeline's filter form."""
    since, until = requested_range(request, place)
    given = request.query_params
    return {
        "since": since,
        "until": until,
        "begin": _local(since, place) if since else "",
        "end": _local(until, place) if given.get("until") else "",
        "kinds": KINDS,
        "chosen": kinds_in(given.getlist("kind")),
        "text": given.get("text", ""),
        "frames": FRAMES,
        "night": _last_night(place),
        "frame": given.get("since", "") if not given.get("until") else "",
        "views": [(words, kinds_in([kinds]), kinds) for words, kinds in VIEWS],
        "filter": _given(request, "kind", "text"),
        "period": _given(request, "since", "until"),
    }


def _last_night(place: HistoryScope) -> tuple[int, int]:
    """Return the current or most recent period from 18:00 to 08:00."""
    now = datetime.fromtimestamp(place.now, place.zone)
    evening = now.replace(hour=18, minute=0, second=0, microsecond=0) - timedelta(days=now.hour < 18)
    return int(evening.timestamp()), int((evening + timedelta(hours=14)).timestamp())


def _given(request: Request, *names: str) -> str:
    """Return the named query parameters with a leading '&', for links that preserve them."""
    found = [(name, value) for name, value in request.query_params.multi_items() if name in names and value]
    return f"&{urlencode(found)}" if found else ""


def _local(at: float, place: HistoryScope) -> str:
    """Format a time for a datetime-local input."""
    return datetime.fromtimestamp(int(at), place.zone).strftime("%Y-%m-%dT%H:%M:%S")


def _operations(snapshot: Snapshot) -> object:
    return events(snapshot.status, limit=_EVENTS_MAX)


async def _chosen(request: Request) -> Response:
    """Handle the form that asks why a resource was placed, by redirecting to the selected resource's explanation."""
    given, decision = request.query_params, request.path_params["decision"]
    node = given.get("node", "")
    address = f"{HISTORY}/transitions/{_part(decision)}/{_part(given.get('resource', ''))}"
    return RedirectResponse(address + (f"?{urlencode({'node': node})}" if node else ""), 303)


def _part(name: str) -> str:
    return urlencode({"": name})[1:].replace("+", "%20")


def _data(address: str, answer: Asked) -> Route:
    async def respond(request: Request) -> Response:
        try:
            found = await answer(request)
        except Failure as error:
            return _refusal(request, error)
        return Response(msgspec.json.encode(found), media_type="application/json")

    return Route(f"{API}v1{address}", respond)


def _refusal(request: Request, error: Failure) -> Response:
    text = error.text[:1].upper() + error.text[1:]
    return problem(request.scope["path"], _STATUS.get(error.rc, 503), text, "\n".join(error.details))
