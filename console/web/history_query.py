"""Parses the time range and event filters of history requests."""

from __future__ import annotations

import re
from collections.abc import Sequence

from starlette.exceptions import HTTPException
from starlette.requests import Request

from cib.values.scalars import ValueFormatError
from console.web.cluster_history import HistoryScope
from console.web.time_range_errors import InvalidTimeRange
from manage.frontend.history.timeline import TimelineFilter
from manage.state.history.time_formats import parse_time
from manage.state.history.timeline import KINDS, Kind

DAY_S = 86_400.0
_AGO = re.compile(r"\d+[mhdw]")
_SECONDS = re.compile(r"@?(\d{8,12}(?:\.\d+)?)")


def requested_range(request: Request, place: HistoryScope, default_s: float | None = None) -> tuple[float, float]:
    """Return the requested time range.

    Without a start time, it lasts `default_s`, or else one day or the whole period of a `crm report` archive.
    """
    until = moment(request, "until", place)
    since = moment(request, "since", place)
    until = place.now if until is None else until
    if since is None and default_s is not None:
        since = until - default_s
    if since is None:
        since = 0.0 if place.source is not None else until - DAY_S
    if since >= until:
        raise InvalidTimeRange(f"The start time '{request.query_params.get('since', '')}' must be before the end time")
    return since, until


def forwarded_range(request: Request, place: HistoryScope) -> dict[str, object]:
    """Return the request's time range in the form to send to another node.

    Open-ended and relative times are not converted to timestamps, so that responses can be cached.
    """
    given = {name: request.query_params.get(name, "").strip() for name in ("since", "until")}
    return {name: text if _AGO.fullmatch(text) else moment(request, name, place) for name, text in given.items()}


def moment(request: Request, name: str, place: HistoryScope) -> float | None:
    """Parse a time parameter, given in seconds since the epoch or in any format of `crm history limit`."""
    text = request.query_params.get(name, "").strip()
    if not text:
        return None
    if seconds := _SECONDS.fullmatch(text):
        return float(seconds[1])
    try:
        return float(parse_time(text, int(place.now), place.zone))
    except ValueFormatError as error:
        raise InvalidTimeRange(f"{name}: {error}") from None


def requested_filter(request: Request, place: HistoryScope) -> TimelineFilter:
    """Return the timeline filter of a request."""
    since, until = requested_range(request, place)
    return TimelineFilter(
        since, until, kinds_in(request.query_params.getlist("kind")), request.query_params.get("text", "")
    )


def kinds_in(given: Sequence[str]) -> tuple[Kind, ...]:
    """Parse event types from comma-separated parameter values."""
    words = [word for each in given for word in each.split(",") if word]
    for word in words:
        if word not in KINDS:
            raise HTTPException(400, f"Unknown event type '{word}': expected {', '.join(KINDS)}")
    return tuple(kind for kind in KINDS if kind in words)
