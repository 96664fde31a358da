"""Which time an address asks for, and what of it."""

from __future__ import annotations

import re
from collections.abc import Sequence

from starlette.exceptions import HTTPException
from starlette.requests import Request

from cib.values.scalars import ValueFormatError
from console.history.timeline import TimelineFilter
from console.web.cluster_history import HistoryPlace
from manage.history.timeline import KINDS, Kind
from manage.history.times import parse_time

DAY_S = 86_400.0
_AGO = re.compile(r"\d+[mhdw]")
_SECONDS = re.compile(r"@?(\d{8,12}(?:\.\d+)?)")


def frame_in(request: Request, place: HistoryPlace) -> tuple[float, float]:
    """From when to when; without a word the last day, of a report all of it."""
    until = moment(request, "until", place)
    since = moment(request, "since", place)
    until = place.now if until is None else until
    if since is None:
        since = 0.0 if place.source is not None else until - DAY_S
    if since >= until:
        raise HTTPException(400, f"'{request.query_params.get('since', '')}' is not before the end of the time frame")
    return since, until


def asked_frame(request: Request, place: HistoryPlace) -> dict[str, object]:
    """The same for another node. What is open, or counts from now, stays so: then it is the same question again."""
    given = {name: request.query_params.get(name, "").strip() for name in ("since", "until")}
    return {name: text if _AGO.fullmatch(text) else moment(request, name, place) for name, text in given.items()}


def moment(request: Request, name: str, place: HistoryPlace) -> float | None:
    """A time that somebody gives, in seconds since the epoch or in any other way that `crm history limit` takes."""
    text = request.query_params.get(name, "").strip()
    if not text:
        return None
    if seconds := _SECONDS.fullmatch(text):
        return float(seconds[1])
    try:
        return float(parse_time(text, int(place.now), place.zone))
    except ValueFormatError as error:
        raise HTTPException(400, f"{name}: {error}") from None


def wanted_in(request: Request, place: HistoryPlace) -> TimelineFilter:
    """What of the time line is asked for."""
    since, until = frame_in(request, place)
    return TimelineFilter(
        since, until, kinds_in(request.query_params.getlist("kind")), request.query_params.get("text", "")
    )


def kinds_in(given: Sequence[str]) -> tuple[Kind, ...]:
    """Each may have several, parted by commas."""
    words = [word for each in given for word in each.split(",") if word]
    for word in words:
        if word not in KINDS:
            raise HTTPException(400, f"'{word}' is no kind of event: expected {', '.join(KINDS)}")
    return tuple(kind for kind in KINDS if kind in words)
