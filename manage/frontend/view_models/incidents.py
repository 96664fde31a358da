"""View models for incidents and availability. Times are in seconds since the epoch."""

from __future__ import annotations

from msgspec import Struct

from crmd.incidents.records import Incident
from manage.frontend.cluster_snapshot import Snapshot
from manage.health.findings.health_finding import RISK, WRONG
from manage.state.history.incidents import (
    Availability,
    Incidents,
    availability,
    describe_incident,
    format_bounds,
    timeline,
)
from manage.state.status.display_words import OFF
from pengine.causes.incident_events import Occurrence


class Away(Struct, frozen=True):
    """The downtime of one service during an incident."""

    service: str
    how_long: str
    """The minimum and maximum downtime as display text."""
    back_on: tuple[str, ...]
    is_over: bool
    ended: float | None = None
    """When the outage ended, or null if it is ongoing."""


class IncidentView(Struct, frozen=True):
    """An incident with its cause, events and service downtime."""

    id: int
    """The start time in milliseconds, which identifies the incident."""
    began: float
    ended: float | None
    """The end time, or null if the incident is ongoing."""
    level: str
    """The display level: off if planned, wrong if ongoing, otherwise risk."""
    cause: str
    text: str
    """A description of the whole incident."""
    steps: list[tuple[float, str, int]]
    """The time, description and repeat count of each event."""
    away: list[Away]
    left: list[str]
    """The tasks that remained when the incident ended."""
    seen_by: list[str]
    events: list[Occurrence]
    """The code and fields of each step. The first is the cause."""
    timeline: list[tuple[float, str, int]]
    """Like `steps`, but including the recovery of the services."""
    detection: float | None
    """The longest time in seconds that detecting the fault may have taken, or null if it is not known."""

    @property
    def impact(self) -> str:
        """Summarise the downtime in a few words. Ongoing outages take precedence."""
        if down := {each.service for each in self.away if not each.is_over}:
            return f"{len(down)} services are still down" if len(down) > 1 else f"{down.pop()} is still down"
        if not self.away:
            return "No downtime" if self.ended else "No downtime so far"
        if (count := len({each.service for each in self.away})) > 1:
            return f"{count} services were down"
        extent = f"{len(self.away)} times" if self.away[1:] else f"for {self.away[0].how_long}"
        return f"{self.away[0].service} was down {extent}"


class Record(Struct, frozen=True):
    """The incidents and service availability in a time range."""

    since: float
    until: float
    incidents: list[IncidentView]
    """The incidents, newest first."""
    total: int
    availability: list[Availability]
    """The availability of each service that had an outage."""
    missing: dict[str, str]
    """The nodes that could not be queried, each with the reason."""


def last_incidents(snapshot: Snapshot) -> list[IncidentView]:
    """Return the most recent incidents, newest first."""
    return (
        [incident_view(each, snapshot.at * 1000) for each in snapshot.contact.incidents]
        if snapshot.contact is not None
        else []
    )


def record(found: Incidents, text: str = "") -> Record:
    """Build the console's list of incidents and its availability statistics per service.

    `text` is a case-insensitive search filter. It selects incidents by their description and services by their name.
    """
    every = [incident_view(each, found.until) for each in reversed(found.incidents)]
    fitting = [each for each in every if text.lower() in each.text.lower()]
    figures = [each for each in availability(found, ()) if text.lower() in each.service.lower()]
    return Record(found.since / 1000, found.until / 1000, fitting, len(fitting), figures, found.missing)


def incident_view(incident: Incident, now_ms: int) -> IncidentView:
    """Convert an incident for display. Ongoing downtime is counted up to `now_ms`."""
    level = OFF if incident.is_planned else RISK if incident.ended else WRONG
    return IncidentView(
        incident.began,
        incident.began / 1000,
        incident.ended / 1000 or None,
        level,
        incident.cause,
        describe_incident(incident, now_ms),
        [(step.at / 1000, step.text, step.times) for step in incident.steps],
        [
            Away(
                each.service,
                format_bounds(*each.bounds(0, now_ms)),
                each.nodes,
                bool(each.back_at),
                each.back_at / 1000 or None,
            )
            for each in incident.outages
        ],
        incident.left,
        incident.seen_by,
        [step.event for step in incident.steps],
        [(each.at / 1000, each.text, each.times) for each in timeline(incident)],
        incident.detection_ms / 1000 or None,
    )
