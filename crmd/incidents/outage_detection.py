"""Turns facts into outages and incidents.

`pengine.explain.service_availability` reports whether each service is served, shortly after a change. The facts since
the previous report give the times at which a service stopped and returned. An outage needs evidence: a service whose
history was erased is assumed to keep running until a result shows otherwise.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct
from msgspec.structs import replace

from cib.values.attribute_names import base_name, promotion_score_name
from crmd.incidents.grouping import STEPS_MAX, OpenIncidents
from crmd.incidents.input_events import (
    DrillChanged,
    Fact,
    Fenced,
    FencingBegan,
    FencingCancelled,
    NodeJoined,
    NodeLost,
    OperationEnded,
    OutOfView,
    PeersRan,
)
from crmd.incidents.node_losses import NodeLosses
from crmd.incidents.records import Incident, Outage
from lrmd.messages import OcfExit, OperationStatus
from pengine.causes.incident_events import Cause, Code, Interruption, Occurrence
from pengine.explain.availability_types import Service, ServicePart

FENCING_MS = 5000
"""A node may have lost power this long before its fencing is confirmed."""
RESTART_MS = 300_000
"""A requested stop is recorded as a restart, with downtime, if the service runs again within this time."""
BUSY_OPEN_MS = 300_000
"""An incident of this age ends once its services are back, even if the cluster is not idle.

Otherwise the open incidents of a cluster that never rests would grow without limit.
"""
BUSY_OPEN_MAX = 100
"""At most this many resolved incidents stay open. Incidents whose cause is not traced yet do not count."""
LATE_MS = 2000
"""How far a service report may lag behind the agents. An operation appears in the CIB only after a second."""


class UnfinishedIncidents(Struct):
    """The open incidents and related state, saved so that they survive a restart of the controller."""

    since: int
    """When this node began recording incidents."""
    served: list[str] = []
    incidents: list[Incident] = []


class IncidentBuilder:
    """Builds incident and outage records from cluster events and service states.

    A service has at most one ongoing outage at a time.
    """

    def __init__(self, node: str, kept: UnfinishedIncidents, alive_at: int) -> None:
        """Create the incident builder, resuming from the saved state `kept`.

        `alive_at` is when the previous controller was last known to be running.
        """
        self._node = node
        self._since = kept.since
        self._incidents = OpenIncidents(node, [each for each in kept.incidents if each.steps])
        self._losses = NodeLosses(node, self._incidents)
        self._services: dict[str, Service] = {}
        self._parts: dict[str, tuple[str, ServicePart]] = {}
        """The service name and the service part of each primitive."""
        self._places: dict[str, set[str]] = {}
        self._open_outages = {
            each.service: (one, each) for one in self.open for each in one.outages if not each.back_at
        }
        self._stopped: dict[str, Outage] = {}
        """The services that were recently stopped on request."""
        self._unwatched: dict[str, int] = {}
        """When the state of each previously available service became unknown."""
        self._suspect_since: dict[str, int] = {}
        """When each service ceased to be reported as available, although no result shows that it stopped."""
        self._unconfirmed: dict[str, set[str]] = {}
        """The last nodes of the services whose outage no operation or node loss has confirmed."""
        self._added: set[str] = set()
        """Resources that were added to a running service and have not started yet.

        Waiting for them is not an outage.
        """
        self._last_nodes: dict[str, str] = {}
        """A node on which each part was last seen running."""
        self._unmissed: set[str] = set()
        """Nodes that were fenced but are not yet reported as lost. Service reports still show their old state."""
        self._down_until: dict[str, int] = {}
        """The latest time at which each service was reported as down."""
        self._is_idle = False
        self._changed_at = 0
        """The time of the first change since the previous report."""
        for incident in self.open:
            incident.is_whole, incident.is_resting = False, True
        if served := [name for name in kept.served if name not in self._open_outages]:
            unseen = self._incidents.begin(alive_at, Occurrence(Code.SOFTWARE_STOPPED, node))
            unseen.is_whole, unseen.is_resting = False, True
            for name in served:
                self._open_outage(unseen, Outage(name, alive_at))

    @property
    def open(self) -> list[Incident]:
        """The incidents that have not ended."""
        return self._incidents.all

    @property
    def untraced(self) -> tuple[Interruption, ...]:
        """The service interruptions whose cause is not known yet.

        The caller must find the causes and pass them to `traced`. Until then, recent incidents stay open.
        """
        return tuple(each for each, _ in self._incidents.untraced)

    @property
    def is_recovering(self) -> bool:
        """Whether the cluster is recovering from a known fault."""
        return any(not (each.is_resting or each.is_planned or each.code == Code.PENDING) for each in self.open)

    @property
    def unfinished(self) -> UnfinishedIncidents:
        """The open incidents and related state to save, so that they survive a restart of the controller."""
        assumed = self._unwatched | self._suspect_since
        served = [name for name, each in self._services.items() if each.is_served or name in assumed]
        return UnfinishedIncidents(self._since, served, self.open)

    def update(
        self,
        facts: Iterable[Fact],
        services: Sequence[Service],
        at: int,
        *,
        changed_at: int,
        is_idle: bool,
        quorate: bool,
    ) -> list[Incident]:
        """Update the incidents from the events observed since `changed_at` and the service states at time `at`.

        Return the incidents that ended.
        """
        self._is_idle, self._changed_at = is_idle, changed_at
        self._stopped = {name: each for name, each in self._stopped.items() if self._may_be_restart(each)}
        self._learn(each for each in services if each.name not in self._services or not self._services[each.name].parts)
        for fact in sorted(facts, key=lambda fact: fact.at):
            self._fact(fact)
        for name in self._open_outages.keys() - {each.name for each in services}:
            self._switched_off(name, at)
        self._unmissed &= {node for each in services for part in each.parts for node in part.nodes}
        for service in services:
            if not (
                service.name in self._open_outages and self._open_outages[service.name][1].lost_with in self._unmissed
            ):
                self._compare(service, at)
        services = [self._with_stopping_parts(each) for each in services]
        self._services, self._parts = {}, {}
        self._learn(services)
        self._suspect_since = {name: since for name, since in self._suspect_since.items() if name in self._services}
        self._places = {
            part.name: set(part.nodes or (self._places.get(part.name, ()) if each.name in self._suspect_since else ()))
            - self._unmissed
            for each in services
            if each.state != "unknown"
            for part in each.parts
        }
        self._added = {
            name for name in self._added if name in self._parts and self._parts[name][0] in self._suspect_since
        }
        self._last_nodes = {
            name: min(part.nodes, default=self._last_nodes.get(name, "")) for name, (_, part) in self._parts.items()
        }
        self._down_until = {
            each.name: at - LATE_MS if each.is_found_down or each.state == "off" else self._down_until.get(each.name, 0)
            for each in services
            if not each.is_served
        }
        for incident in self.open:
            incident.is_whole = incident.is_whole and quorate
        return self._close_finished()

    def traced(self, causes: Sequence[Cause | None]) -> list[Incident]:
        """Record the causes that were found for the first service interruptions listed in `untraced`.

        Return the incidents that have now ended.
        """
        untraced = self._incidents.untraced[: len(causes)]
        del self._incidents.untraced[: len(causes)]
        for (_, incident), cause in zip(untraced, causes, strict=True):
            if cause is None:
                target = self._incidents.resolve(incident, None)
            else:
                target = self._incidents.resolve(incident, self._losses.with_drill(cause), self._scored(cause.event))
            self._open_outages |= {each.service: (target, each) for each in incident.outages if not each.back_at}
        return self._close_finished()

    def _scored(self, event: Occurrence) -> str:
        """Return the service whose promotion score an event changes, or an empty string."""
        if event.code != Code.ATTRIBUTE:
            return ""
        score = base_name(event.attribute)
        return next((name for name, part in self._parts.values() if promotion_score_name(part.name) == score), "")

    def _may_be_restart(self, stop: Outage) -> bool:
        """Return whether a requested stop still counts as downtime. Slow operations do not use up `RESTART_MS`."""
        if (service := self._services.get(stop.service)) is None:
            return False
        is_in_progress = service.state == "changing" or (service.state == "off" and not stop.down_at)
        return is_in_progress or self._changed_at - (stop.down_at or stop.well_at) < RESTART_MS

    def _with_stopping_parts(self, service: Service) -> Service:
        """Return a service with its former parts while a requested stop is unfinished.

        A service is reported without parts as soon as its target role changes, but their results are still to come.
        """
        name = service.name
        if service.state != "off" or service.is_stop_complete or not (self._is_served(name) or name in self._stopped):
            return service
        parts = self._services[name].parts
        return replace(service, parts=tuple(replace(p, nodes=tuple(self._places.get(p.name, ()))) for p in parts))

    def _learn(self, services: Iterable[Service]) -> None:
        for service in services:
            self._services[service.name] = service
            self._parts |= {part.name: (service.name, part) for part in service.parts}

    def _is_served(self, name: str) -> bool:
        parts = self._services[name].parts
        return bool(parts) and all(self._places.get(part.name) or part.name in self._added for part in parts)

    # facts

    def _fact(self, fact: Fact) -> None:
        match fact:
            case DrillChanged():
                self._losses.drill_changed(fact.mark)
            case NodeJoined():
                self._losses.joined(fact.node)
                self._unmissed.discard(fact.node)
            case PeersRan():
                for name, (incident, _) in list(self._open_outages.items()):
                    if incident.code == Code.SOFTWARE_STOPPED and fact.at <= incident.began:
                        self._withdraw(name)
            case NodeLost() if not self._is_aftermath(fact):
                if (loss := self._losses.lost(fact)) is not None:
                    self._node_gone(loss, fact.node, fact.heard_at, fact.inside)
            case OutOfView():
                if (loss := self._losses.lost(NodeLost(fact.at, self._node, fact.ran_at, fact.why))) is not None:
                    loss.is_whole = False
                    self._node_gone(loss, self._node, fact.ran_at)
            case FencingBegan():
                self._losses.fencing_began(fact)
            case FencingCancelled():
                self._losses.fencing_cancelled(fact.node)
            case Fenced():
                self._fenced(fact)
            case OperationEnded():
                self._operation(fact)

    def _is_aftermath(self, fact: NodeLost) -> bool:
        """Return whether a lost guest node was fenced because of an earlier fault that the local node did not observe.

        Such a loss is not a new fault.
        """
        is_observed = fact.node in self._incidents.of_node or any(fact.node in each for each in self._places.values())
        return fact.is_guest and fact.was_fenced and not is_observed

    def _fenced(self, fact: Fenced) -> None:
        incident, node = self._losses.fenced(fact), fact.event.node
        if fact.is_off:
            if node in self._losses.loss_expected:
                self._unmissed.add(node)
            self._node_gone(incident, node, fact.at - FENCING_MS, fact.inside)
            for _, outage in self._open_outages.values():
                if outage.lost_with == node:
                    outage.down_at = outage.down_at or fact.at

    def _node_gone(self, incident: Incident, node: str, heard_at: int, inside: tuple[str, ...] = ()) -> None:
        served = [name for name in self._services if self._is_served(name)]
        for places in self._places.values():
            places.difference_update((node, *inside))
        for name in served:
            if not self._is_served(name):
                self._open_outage(incident, Outage(name, heard_at - _interval_ms(self._services[name]), lost_with=node))
        for name in [name for name, nodes in self._unconfirmed.items() if node in nodes]:
            del self._unconfirmed[name]
            self._open_outages[name][1].lost_with = node

    def _operation(self, fact: OperationEnded) -> None:
        found = self._parts.get(fact.part) or self._parts.get(fact.resource)
        # A running container or connection does not show that the resource inside runs.
        is_relevant = not fact.guest or fact.has_failed
        if found is not None and is_relevant and not fact.has_sibling:
            self._done(fact, *found)
        elif fact.has_failed and (name := found[0] if found is not None else fact.bundle):
            self._failed(fact, name, fact.failure)
        elif not fact.has_failed and fact.task in ("start", "promote"):
            self._places.setdefault(fact.resource, set()).add(fact.node)

    def _done(self, fact: OperationEnded, name: str, part: ServicePart) -> None:
        places = self._places.setdefault(part.name, set())
        is_start = fact.task == ("promote" if part.promoted else "start")
        is_unreported = name in self._suspect_since and not part.nodes
        if is_start and places and (part.single or is_unreported) and self._is_served(name):
            self._open_unobserved_outage(name, part, self._changed_at, fact.at)
            for each in self._services[name].parts:  # the other parts may have stopped unobserved too
                self._places.get(each.name, set()).clear()
        elif is_start and part.single and name in self._unwatched:
            self._open_unobserved_outage(name, part, self._unwatched[name], fact.at)
        was_served = self._is_served(name)
        incident = self._open_outages[name][0] if name in self._open_outages else None
        if (fault := _fault(fact, part, places)) is not None:
            incident = self._failed(fact, name, fault)
        _update_places(fact, part, places)
        self._added.discard(part.name)
        if was_served and not self._is_served(name):
            incident = incident or self._stopping(fact, name)
            self._open_outage(incident, Outage(name, fact.began - fact.interval_ms))
        elif fact.has_failed and incident is not None and not self._is_served(name):  # The service failed to start.
            self._open_outage(incident, self._stopped.pop(name, Outage(name, fact.began, fact.at)))
        is_other_replica = part.promoted and not is_start and fact.node not in self._unconfirmed.get(name, ())
        if fault is not None or not (fact.task == "probe" or is_other_replica):
            self._unconfirmed.pop(name, None)
        outage = self._open_outages[name][1] if name in self._open_outages else self._stopped.get(name)
        if outage is not None and not self._is_served(name):
            is_down = fact.task in ("stop", "demote", "monitor") and fact.status != OperationStatus.PENDING
            if fact.has_failed and fact.task == "stop":  # It may keep running until its node is fenced.
                outage.lost_with = fact.node
            elif is_down or (fault is not None and fault.code == Code.NOT_RUNNING):
                outage.down_at = outage.down_at or fact.at
        elif not was_served and self._is_served(name) and fact.task != "probe":  # a probe does not show since when
            nodes = {node for each in self._services[name].parts for node in self._places.get(each.name, ())}
            self._close_outage(name, fact.began, fact.at, tuple(sorted(nodes)))
        if incident is not None and fact.status != OperationStatus.PENDING:
            incident.key = incident.key or fact.key
            self._incidents.touch(incident, fact.at)

    def _failed(self, fact: OperationEnded, name: str, fault: Occurrence) -> Incident:
        """Add a resource failure to the related incident, and return that incident.

        Use the incident of the service's current outage if there is one. Otherwise use the incident in which the
        service last failed on the same node, or else the incident in which that node was lost. If none of these exists,
        open a new incident.
        """
        node = fact.guest or fact.node
        place = name, "" if fault.code == Code.MULTIPLY_ACTIVE else node
        incident = self._open_outages[name][0] if name in self._open_outages else self._incidents.of_failure.get(place)
        if incident is None and fact.node in self._losses.absent:
            incident = self._incidents.of_node.get(fact.node)
        is_symptom = incident is None and fault.code == Code.NOT_RUNNING
        is_first_monitor = incident is None and fact.interval_ms
        incident = self._incidents.of_failure[place] = self._incidents.add(incident, fact.at, fault)
        if is_first_monitor:
            incident.detection_ms = fact.at - fact.began + fact.interval_ms
        if is_symptom:  # the resource may have ended with its guest node
            since = self._suspect_since.setdefault(name, self._changed_at)
            self._incidents.untraced.append((Interruption(fact.resource, fact.node, since, fact.at), incident))
        if name not in incident.services:
            incident.services.append(name)
        return incident

    def _stopping(self, fact: OperationEnded, name: str) -> Incident:
        """Return the incident under which to record that a healthy service is being stopped.

        If no related incident exists, open one whose cause is still unknown.
        """
        interruption = Interruption(fact.resource, fact.node, fact.began - LATE_MS, fact.at)
        return self._incidents.of_failure.get((name, "")) or self._incidents.begin_untraced(interruption)

    # service reports

    def _compare(self, service: Service, at: int) -> None:
        """Open or close a service's outage to match its current state, in case the observed events missed a change."""
        name = service.name
        if service.state == "off":
            self._switched_off(name, at)
            if service.is_stop_complete:
                self._found_stopped(name, at)
        elif service.state == "unknown":
            if self._is_served(name):
                self._unwatched[name] = self._suspect_since.pop(name, self._changed_at)
            return
        elif service.is_served:
            self._found_served(service, at)
        else:
            self._found_unserved(service, at)
            return
        self._unwatched.pop(name, None)
        self._suspect_since.pop(name, None)

    def _found_stopped(self, name: str, at: int) -> None:
        """Complete the record of a requested stop whose result was not observed."""
        if self._is_served(name):
            self._stopped[name] = Outage(name, self._changed_at - LATE_MS)
        if (stop := self._stopped.get(name)) is not None:
            stop.down_at = stop.down_at or at

    def _found_unserved(self, service: Service, at: int) -> None:
        name = service.name
        if name not in self._open_outages and (self._is_served(name) or name in self._unwatched):
            since = self._suspect_since.setdefault(name, self._unwatched.get(name, self._changed_at))
            nodes = {node for part in service.parts for node in self._places.get(part.name, ())}
            is_stuck = self._is_idle and service.state != "changing"
            self._added |= {part.name for part in service.parts if part.name not in self._parts}
            missing = [part for part in service.parts if not part.nodes and (is_stuck or part.name not in self._added)]
            may_have_stopped = name in self._unwatched and not service.is_presumed_up
            if missing and (service.is_found_down or service.awaited or is_stuck or may_have_stopped):
                self._open_unobserved_outage(name, missing[0], since, at)
                self._unconfirmed[name] = nodes
        if name in self._open_outages and service.is_found_down:
            outage = self._open_outages[name][1]
            outage.down_at = outage.down_at or (0 if outage.lost_with else at)
            if self._is_idle and service.state != "changing":
                self._unconfirmed.pop(name, None)

    def _found_served(self, service: Service, at: int) -> None:
        name, down_until = service.name, self._down_until.get(service.name, 0)
        if name in self._stopped:
            self._close_outage(name, max(down_until, self._stopped[name].down_at) or at, at, service.nodes)
        if name in self._suspect_since:
            for part in service.parts:
                if (before := self._places.get(part.name)) and before.isdisjoint(part.nodes):  # it has moved
                    self._open_unobserved_outage(name, part, self._changed_at, at)
        if name not in self._open_outages:
            return
        incident, outage = self._open_outages[name]
        last_nodes = self._unconfirmed.get(name)
        if last_nodes is not None and (not last_nodes or last_nodes.intersection(service.nodes)):
            self._withdraw(name)
        # A service on a fenced node was certainly down. Other nodes may not know about this node's own pause.
        elif incident.is_whole or (outage.lost_with and outage.down_at) or outage.lost_with == self._node:
            self._close_outage(name, max(down_until, outage.down_at) or at, at, service.nodes)
        else:  # this node has not seen when the service returned, or whether it ever stopped; others have
            self._withdraw(name)

    def _switched_off(self, name: str, at: int) -> None:
        if name not in self._open_outages:
            return
        incident, outage = self._open_outages[name]
        if incident.is_planned or (incident.code in (Code.PENDING, Code.UNKNOWN) and len(incident.steps) == 1):
            self._withdraw(name)
            self._stopped[name] = outage
        elif incident.is_whole:
            self._close_outage(name, at, at, ())
        else:
            self._withdraw(name)

    def _close_finished(self) -> list[Incident]:
        over = [each for each in self.open if all(outage.back_at for outage in each.outages)]
        over = [each for each in over if not self._losses.awaits_fencing(each)]
        if self._is_idle and not self._incidents.untraced:
            self._incidents.rest()
        else:
            traced_until = min((each.until for each in self.untraced), default=self._changed_at)
            waiting = {id(incident) for _, incident in self._incidents.untraced}
            resolved = [each for each in over if id(each) not in waiting]
            over = resolved[:-BUSY_OPEN_MAX]
            over += [each for each in resolved[-BUSY_OPEN_MAX:] if traced_until - each.began > BUSY_OPEN_MS]
        self._incidents.end(over)
        for incident in over:
            incident.left = self._left_to_do(incident)
        return [each for each in over if each.outages or (each.is_whole and _has_fault(each))]

    def _left_to_do(self, incident: Incident) -> list[str]:
        if incident.is_planned:
            return []
        troubled = [name for name in incident.services if name in self._services]
        troubled = [name for name in troubled if self._services[name].state == "troubled"]
        return [
            *(f"start {node} again" for node in incident.nodes if node in self._losses.absent),
            *(f"run 'crm resource cleanup {name}'" for name in troubled[:STEPS_MAX]),
        ]

    # outages

    def _open_outage(self, incident: Incident, outage: Outage) -> None:
        name = outage.service
        if name in self._open_outages:
            return
        self._unwatched.pop(name, None)
        if name in self._suspect_since:
            outage.well_at = min(outage.well_at, self._suspect_since.pop(name) - _interval_ms(self._services[name]))
        incident.outages.append(outage)
        self._open_outages[name] = incident, outage
        if name not in incident.services:
            incident.services.append(name)

    def _open_unobserved_outage(self, name: str, part: ServicePart, since: int, at: int) -> None:
        """Record the start of a service outage when one of its resources is found stopped, although no operation result
        reported it.

        The exact time is unknown and lies between `since` and `at`.
        """
        if name not in self._open_outages:
            since = self._suspect_since.get(name, since)
            node = min(self._places.get(part.name, ()), default=self._last_nodes.get(part.name, ""))
            incident = self._incidents.begin_untraced(Interruption(part.name, node, since, at))
            self._open_outage(incident, Outage(name, since - _interval_ms(self._services[name])))

    def _withdraw(self, name: str) -> None:
        incident, outage = self._open_outages.pop(name)
        incident.outages.remove(outage)
        self._unconfirmed.pop(name, None)

    def _close_outage(self, name: str, rising_at: int, at: int, nodes: tuple[str, ...]) -> None:
        if (stopped := self._stopped.pop(name, None)) is not None and name not in self._open_outages:
            self._open_outage(
                self._incidents.begin(stopped.down_at or at, Occurrence(Code.RESTARTED, resource=name)), stopped
            )
        self._unconfirmed.pop(name, None)
        if name in self._open_outages:
            _, outage = self._open_outages.pop(name)
            outage.rising_at, outage.back_at, outage.nodes = rising_at, at, nodes


def _fault(fact: OperationEnded, part: ServicePart, places: set[str]) -> Occurrence | None:
    """Return the fault that an operation result reveals, or None.

    `places` holds the nodes on which the resource was known to be running, so that a probe can reveal an unexpected
    stop or a second active instance.
    """
    if fact.has_failed:
        return fact.failure
    if fact.task != "probe":
        return None
    if fact.rc == OcfExit.NOT_RUNNING:
        return Occurrence(Code.NOT_RUNNING, fact.node, part.name) if fact.node in places else None
    if part.single and (others := places - {fact.node}):
        return Occurrence(Code.MULTIPLY_ACTIVE, fact.node, part.name, objects=(min(others),), detail=fact.exit_reason)
    return None


def _update_places(fact: OperationEnded, part: ServicePart, places: set[str]) -> None:
    is_stop = fact.task == "stop" or (fact.task == "demote" and part.promoted)
    if fact.has_failed or is_stop or fact.rc == OcfExit.NOT_RUNNING:
        places.discard(fact.guest or fact.node)
    elif fact.task in (("promote",) if part.promoted else ("start", "migrate_from", "probe")):
        places.add(fact.node)


def _has_fault(incident: Incident) -> bool:
    faults = (Code.OPERATION_FAILED, Code.MULTIPLY_ACTIVE, Code.NOT_RUNNING)
    return bool(incident.nodes) or any(step.event.code in faults for step in incident.steps)


def _interval_ms(service: Service) -> int:
    return max((part.interval_ms for part in service.parts), default=0)
