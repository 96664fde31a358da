"""Assigns steps and outages to incidents. They share an incident only if they share a cause, never by timing."""

from __future__ import annotations

from collections.abc import Iterable

from crmd.incidents.incident_text import step_of
from crmd.incidents.records import Incident, Step
from pengine.causes.incident_events import Cause, Code, Interruption, Occurrence

STEPS_MAX = 30
PLANNED = frozenset(
    {
        Code.CONFIGURATION, Code.STANDBY, Code.ONLINE, Code.SHUTDOWN, Code.NODE_JOINED, Code.FAILURES_CLEARED,
        Code.TIME, Code.RESTARTED, Code.DRILL,
    }
)  # fmt: skip
_FAILURES = (Code.OPERATION_FAILED, Code.MULTIPLY_ACTIVE)


class OpenIncidents:
    """Holds the incidents that have not ended, and the service interruptions whose cause has not been found yet."""

    def __init__(self, node: str, incidents: list[Incident]) -> None:
        self._node = node
        self._all = {id(each): each for each in incidents}
        self._last_at: dict[int, int] = {}
        self.untraced: list[tuple[Interruption, Incident]] = []
        self.of_node: dict[str, Incident] = {}
        """The incident in which each node was last lost or fenced."""
        self.of_failure: dict[tuple[str, str], Incident] = {}
        """The incident in which a service last failed on a node."""
        for incident in incidents:
            _give_up(incident)

    @property
    def all(self) -> list[Incident]:
        """The incidents, oldest first."""
        return list(self._all.values())

    def begin(self, at: int, cause: Occurrence) -> Incident:
        """Open an incident whose cause is known."""
        incident = Incident([self._node], [step_of(at, cause)], is_planned=cause.code in PLANNED)
        self._all[id(incident)] = incident
        return incident

    def begin_untraced(self, interruption: Interruption) -> Incident:
        """Open an incident for a resource that stopped for a reason that is not known yet.

        `resolve` adds the cause later.
        """
        incident = self.begin(interruption.until, Occurrence(Code.PENDING))
        self.untraced.append((interruption, incident))
        return incident

    def add(self, incident: Incident | None, at: int, event: Occurrence, *, is_planned: bool = False) -> Incident:
        """Add an event to an incident's timeline.

        If no incident is given, open a new one that begins with the event.
        """
        if incident is None:
            incident = self.begin(at, event)
        else:
            _add_steps(incident, [step_of(at, event)])
        incident.is_planned, incident.is_resting = incident.is_planned and is_planned, False
        self.touch(incident, at)
        return incident

    def touch(self, incident: Incident, at: int) -> None:
        """Record that an incident was still in progress at the time `at`."""
        self._last_at[id(incident)] = max(at, self._last_at.get(id(incident), 0))

    def resolve(self, incident: Incident, cause: Cause | None, scored_service: str = "") -> Incident:
        """Record the cause of an incident, and return the incident.

        If another incident has the same cause, this incident's timeline and outages may be merged into it. The other
        incident is then returned instead.

        If the cause is a changed promotion score, `scored_service` is the service that the score belongs to.
        """
        if cause is not None and incident.outages and incident.code == Code.PENDING:
            incident.outages[0].stop = cause.stop
        target = self._with_cause(cause) if cause is not None else None
        if target is None and cause is not None and scored_service:
            # An agent changes its scores as it demotes, stops and starts. That is an effect of the ongoing outage.
            others = (each for each in reversed(self._all.values()) if each is not incident)
            target = next((each for each in others if _was_down(each, scored_service, cause.at)), None)
        if target is None and cause is not None and cause.event.code != Code.UNKNOWN:
            target = self.begin(min(cause.at, incident.began), cause.event)
        if target is None or target is incident:
            _give_up(incident)
            return incident
        self._merge(incident, target)
        return target

    def rest(self) -> None:
        """Record that the cluster is idle. A later failure is not part of an earlier recovery."""
        for incident in self._all.values():
            incident.is_resting = True
        self.of_failure.clear()

    def end(self, incidents: Iterable[Incident]) -> None:
        """Close incidents, and set their end times."""
        for incident in incidents:
            del self._all[id(incident)]
            last = self._last_at.pop(id(incident), 0)
            incident.ended = max(last, incident.steps[-1].at, *(each.back_at for each in incident.outages))
            incident.is_resting = False
        self.of_node = {node: each for node, each in self.of_node.items() if not each.ended}
        self.of_failure = {place: each for place, each in self.of_failure.items() if not each.ended}

    def _with_cause(self, cause: Cause) -> Incident | None:
        event = cause.event
        if event.code in (Code.NODE_LOST, Code.UNKNOWN) and event.node in self.of_node:
            return self.of_node[event.node]
        if event.code == Code.OPERATION_FAILED and event.resource in self.of_node:  # a remote node's connection
            return self.of_node[event.resource]
        for incident in reversed(self.of_failure.values()) if event.code in _FAILURES else ():
            if any(_failure_key(step.event) == _failure_key(event) for step in incident.steps):
                return incident
        for incident in reversed(self._all.values()):
            if incident.steps[0].event == event and (incident.began == cause.at or event.code == Code.DRILL):
                return incident
        return None

    def _merge(self, incident: Incident, target: Incident) -> None:
        steps = [each for each in incident.steps if each.event.code != Code.PENDING]
        _add_steps(target, steps)
        target.outages += incident.outages
        target.services += [name for name in incident.services if name not in target.services]
        target.nodes += [name for name in incident.nodes if name not in target.nodes]
        # The guests of a node that a drill resets are lost as planned.
        is_expected = target.code == Code.DRILL and all(each.event.code == Code.NODE_LOST for each in steps)
        target.is_planned = target.is_planned and (is_expected or not steps)
        target.is_whole, target.is_resting = target.is_whole and incident.is_whole, False
        target.key = target.key or incident.key
        self.touch(target, self._last_at.pop(id(incident), 0))
        del self._all[id(incident)]
        self.of_node |= {key: target for key, each in self.of_node.items() if each is incident}
        self.of_failure |= {key: target for key, each in self.of_failure.items() if each is incident}


def _was_down(incident: Incident, service: str, at: int) -> bool:
    return any(each.service == service and each.well_at <= at <= (each.back_at or at) for each in incident.outages)


def _failure_key(event: Occurrence) -> tuple[str, str, str, str]:
    return event.code, event.resource, event.node, event.task


def _add_steps(incident: Incident, steps: Iterable[Step]) -> None:
    for step in steps:
        if (same := next((each for each in incident.steps if each.event == step.event), None)) is not None:
            same.times += step.times
        elif len(incident.steps) < STEPS_MAX:
            incident.steps[1:] = sorted([*incident.steps[1:], step], key=lambda each: each.at)


def _give_up(incident: Incident) -> None:
    if incident.code == Code.PENDING:
        incident.steps[0] = step_of(incident.began, Occurrence(Code.UNKNOWN))
