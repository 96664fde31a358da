"""Incidents as pages tell them, and what they add up to. Times are seconds since the epoch."""

from __future__ import annotations

from msgspec import Struct

from console.answers.findings import OFF
from console.picture import Picture
from crmd.incidents.records import Incident
from manage.history.incidents import Availability, Incidents, availability, bounds_in_words, story
from manage.status.finding import RISK, WRONG
from pengine.causes.occurrence import Occurrence

TOLD_MAX = 200


class Away(Struct, frozen=True):
    """One service in one incident."""

    service: str
    how_long: str
    """In words, with both bounds."""
    back_on: tuple[str, ...]
    is_over: bool


class IncidentView(Struct, frozen=True):
    """One incident."""

    id: int
    """When it began, in milliseconds."""
    began: float
    ended: float | None
    """null: it is not over."""
    level: str
    """wrong: it is not over; off: it was planned; else risk."""
    cause: str
    text: str
    """All of it in one sentence."""
    steps: list[tuple[float, str, int]]
    """When, what, and how often."""
    away: list[Away]
    left: list[str]
    """What was left to do at its end."""
    seen_by: list[str]
    events: list[Occurrence]
    """The code and fields of each step. The first is the cause."""


class Record(Struct, frozen=True):
    """Of a time frame."""

    since: float
    until: float
    incidents: list[IncidentView]
    """The newest TOLD_MAX, these first."""
    total: int
    availability: list[Availability]
    """Of the services that were away."""
    missing: dict[str, str]
    """Nodes that could not be asked, each with why."""


def last_incidents(picture: Picture) -> list[IncidentView]:
    """The newest first."""
    return [told(each, picture.at * 1000) for each in picture.contact.incidents] if picture.contact is not None else []


def record(found: Incidents, text: str = "") -> Record:
    """`text`: only what has that in it."""
    every = [told(each, found.until) for each in reversed(found.incidents)]
    fitting = [each for each in every if text.lower() in each.text.lower()]
    figures = [each for each in availability(found, ()) if text.lower() in each.service.lower()]
    return Record(found.since / 1000, found.until / 1000, fitting[:TOLD_MAX], len(fitting), figures, found.missing)


def told(incident: Incident, now_ms: int) -> IncidentView:
    """As it is known at a time."""
    level = OFF if incident.is_planned else RISK if incident.ended else WRONG
    return IncidentView(
        incident.began, incident.began / 1000, incident.ended / 1000 or None, level, incident.cause,
        story(incident, now_ms), [(step.at / 1000, step.text, step.times) for step in incident.steps],
        [
            Away(each.service, bounds_in_words(*each.bounds(0, now_ms)), each.nodes, bool(each.back_at))
            for each in incident.outages
        ],
        incident.left, incident.seen_by, [step.event for step in incident.steps],
    )  # fmt: skip
