"""Puts facts together into incidents.

Whether a service is served is the word of `pengine.explain.services`, which is asked a moment after something has
changed. The facts since the last time say when within that moment it went and came, however short that was.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct

from crmd.drill_mark import DrillMark
from crmd.incidents.facts import Came, Drilled, Fact, Fenced, NodeLost, Occasion, OperationEnded, OutOfView
from crmd.incidents.records import Incident, Outage, Step
from pengine.explain.service_values import Service, ServicePart

TOGETHER_MS = 5000
"""What happens to another service so soon after the last step of an incident belongs to it."""
RESTART_MS = 300_000
"""A service that was stopped on request and runs again within this time was restarted, and away."""
LATE_MS = 2000
"""So far a look may be behind the agents: an operation is in the CIB when it has run for a second."""
STEPS_MAX = 30
_ATTEMPTS = {"start": "start", "stop": "stop", "promote": "promote", "demote": "demote", "migrate_to": "migrate"}
_UNEXPLAINED = "moved by the cluster's rules"


class UnfinishedIncidents(Struct):
    """What a node's next controller goes on with."""

    since: int
    """When this node began to keep incidents."""
    served: list[str] = []
    incidents: list[Incident] = []


class Chronicle:
    """Owns the incidents that are not over. Invariant: a service has at most one outage that has not ended."""

    def __init__(self, node: str, kept: UnfinishedIncidents, alive_at: int) -> None:
        """`alive_at`: when the controller that left `kept` was known to run last."""
        self._node = node
        self._since = kept.since
        self.open = kept.incidents
        self._services: dict[str, Service] = {}
        self._parts: dict[str, tuple[str, ServicePart]] = {}
        """By primitive, with the name of its service."""
        self._places: dict[str, set[str]] = {}
        self._away = {each.service: (one, each) for one in self.open for each in one.outages if not each.back_at}
        self._stopped: dict[str, Outage] = {}
        """On request, and not long ago."""
        self._unwatched: dict[str, int] = {}
        """Since when nobody knows of a service that was served."""
        self._absent: set[str] = set()
        self._unmissed: set[str] = set()
        """Nodes that were switched off before they were missed. Until then looks show them as they were."""
        self._occasion = Occasion(0, "")
        self._drill: DrillMark | None = None
        self._to_be_reset = ""
        """The node whose loss a drill wants, until it is back: a second loss is nobody's plan."""
        self._down_until: dict[str, int] = {}
        """Until when looks have shown that a service was down."""
        self._last_at: dict[int, int] = {}
        """When something happened last in each open incident, by its identity."""
        for incident in self.open:
            incident.is_whole, incident.is_resting = False, True
        if served := [name for name in kept.served if name not in self._away]:
            unseen = self._begin(alive_at, "the cluster software did not run")
            unseen.is_whole, unseen.is_resting = False, True
            for name in served:
                self._goes(unseen, Outage(name, alive_at))

    @property
    def unfinished(self) -> UnfinishedIncidents:
        """All that is to outlive this controller."""
        served = [name for name, each in self._services.items() if each.is_served or name in self._unwatched]
        return UnfinishedIncidents(self._since, served, self.open)

    def take(
        self,
        facts: Iterable[Fact],
        services: Sequence[Service],
        at: int,
        *,
        changed_at: int,
        is_idle: bool,
        quorate: bool,
    ) -> list[Incident]:
        """Go on with what has happened since `changed_at`, and with how things are `at`; returns what is over."""
        self._learn(each for each in services if each.name not in self._services or not self._services[each.name].parts)
        for fact in sorted(facts, key=lambda fact: fact.at):
            self._fact(fact)
        for name in self._away.keys() - {each.name for each in services}:
            self._switched_off(name, at)
        self._unmissed &= {node for each in services for part in each.parts for node in part.nodes}
        for service in services:
            if not (service.name in self._away and self._away[service.name][1].lost_with in self._unmissed):
                self._compare(service, at, changed_at)
        self._services, self._parts = {}, {}
        self._learn(services)
        self._places = {
            part.name: set(part.nodes) - self._unmissed
            for each in services
            if each.state != "unknown"
            for part in each.parts
        }
        self._down_until = {
            each.name: at - LATE_MS if each.is_found_down or each.state == "off" else self._down_until.get(each.name, 0)
            for each in services
            if not each.is_served
        }
        self._stopped = {name: each for name, each in self._stopped.items() if at - each.well_at < RESTART_MS}
        for incident in self.open:
            incident.is_whole = incident.is_whole and quorate
            if _UNEXPLAINED in incident.cause:
                self._explain(incident)
        return self._come_to_rest() if is_idle else []

    def _learn(self, services: Iterable[Service]) -> None:
        for service in services:
            self._services[service.name] = service
            self._parts |= {part.name: (service.name, part) for part in service.parts}

    def _is_served(self, name: str) -> bool:
        parts = self._services[name].parts
        return bool(parts) and all(self._places.get(part.name) for part in parts)

    # facts

    def _fact(self, fact: Fact) -> None:
        match fact:
            case Occasion():
                self._occasion = fact
            case Drilled():
                if fact.mark is None and self._drill is not None:
                    self._occasion = Occasion(fact.at, self._drill.text)  # services may still go back
                self._drill = fact.mark
                self._to_be_reset = fact.mark.node if fact.mark is not None and fact.mark.kind == "reset" else ""
            case Came():
                if fact.node == self._to_be_reset and fact.node in self._absent:
                    self._to_be_reset = ""
                self._absent.discard(fact.node)
                self._unmissed.discard(fact.node)
            case NodeLost():
                text, is_meant = f"{fact.node} lost ({fact.why})", fact.node == self._to_be_reset
                incident = self._trouble(fact.at, text, node=fact.node, is_meant=is_meant)
                self._node_gone(incident, fact.node, fact.heard_at, fact.inside)
            case OutOfView():
                incident = self._trouble(fact.at, f"{self._node} lost ({fact.why})", node=self._node)
                incident.is_whole = False
                self._node_gone(incident, self._node, fact.ran_at)
            case Fenced():
                self._fenced(fact)
            case OperationEnded() if fact.resource in self._parts:
                self._done(fact, *self._parts[fact.resource])
            case OperationEnded() if not fact.failure and fact.task in ("start", "promote"):
                self._places.setdefault(fact.resource, set()).add(fact.node)

    def _fenced(self, fact: Fenced) -> None:
        is_drilled = self._drill is not None and (self._drill.kind, self._drill.node) == ("reset", fact.node)
        incident = self._trouble(fact.at, fact.text, node=fact.node, is_meant=is_drilled and fact.is_off)
        if fact.is_off:
            was_lost = any(step.text.startswith(f"{fact.node} lost") for step in incident.steps)
            is_back = was_lost and fact.node not in self._absent  # before its device has answered
            if not was_lost and fact.node not in (*self._absent, self._node):
                self._unmissed.add(fact.node)
            self._node_gone(incident, fact.node, fact.at - TOGETHER_MS)
            if is_back:
                self._absent.discard(fact.node)
            for _, outage in self._away.values():
                if outage.lost_with == fact.node:
                    outage.down_at = outage.down_at or fact.at

    def _node_gone(self, incident: Incident, node: str, heard_at: int, inside: tuple[str, ...] = ()) -> None:
        if node != self._node:
            self._absent.add(node)
        served = [name for name in self._services if self._is_served(name)]
        for places in self._places.values():
            places.difference_update((node, *inside))
        for name in served:
            if not self._is_served(name):
                self._goes(incident, Outage(name, heard_at - _interval_ms(self._services[name]), lost_with=node))

    def _done(self, fact: OperationEnded, name: str, part: ServicePart) -> None:
        was_served, places = self._is_served(name), self._places.setdefault(part.name, set())
        incident = self._away[name][0] if name in self._away else None
        if fact.failure:
            incident = self._trouble(fact.at, _failure(fact), service=name)
            places.discard(fact.node)
        elif fact.task == "probe":
            if part.single and places - {fact.node}:
                why = f" ({fact.said})" if fact.said else ""
                text = f"{part.name} found running on {fact.node}{why} as well as on {min(places - {fact.node})}"
                incident = self._trouble(fact.at, text, service=name)
                places.add(fact.node)
            elif not part.promoted:
                places.add(fact.node)
        elif fact.task == "stop" or (fact.task == "demote" and part.promoted):
            places.discard(fact.node)
        elif fact.task in (("promote",) if part.promoted else ("start", "migrate_from")):
            places.add(fact.node)
        if was_served and not self._is_served(name):
            incident = incident or self._planned(fact.at, name)
            self._goes(incident, Outage(name, fact.began - fact.interval_ms))
        elif fact.failure and incident is not None and not self._is_served(name):  # it was to come up, and does not
            self._goes(incident, self._stopped.pop(name, Outage(name, fact.began, fact.at)))
        if name in self._away and not self._is_served(name):
            outage = self._away[name][1]
            if fact.failure and fact.task == "stop":  # it may serve on, until its node is fenced
                outage.lost_with = fact.node
            elif not outage.down_at and fact.task in ("stop", "demote", "monitor"):
                outage.down_at = fact.at
        elif not was_served and self._is_served(name) and fact.task != "probe":  # since when, a probe does not tell
            nodes = {node for each in self._services[name].parts for node in self._places[each.name]}
            self._is_back(name, fact.began, fact.at, tuple(sorted(nodes)))
        if incident is not None:
            incident.key = incident.key or fact.key
            self._last_at[id(incident)] = fact.at

    # looks

    def _compare(self, service: Service, at: int, changed_at: int) -> None:
        """Where the facts have left something out, the look counts."""
        name = service.name
        if service.state == "off":
            self._switched_off(name, at)
        elif service.state == "unknown":
            if self._is_served(name):
                self._unwatched[name] = changed_at
            return
        elif service.is_served:
            self._found_served(service, at)
        elif name in self._away:
            outage = self._away[name][1]
            if not outage.lost_with and service.is_found_down:
                outage.down_at = outage.down_at or at
        elif self._is_served(name) or name in self._unwatched:
            well_at = self._unwatched.get(name, changed_at) - _interval_ms(service)
            is_awaited = service.awaited == (self._to_be_reset,)
            is_planned = is_awaited or (service.state == "changing" and not service.cause)
            why = service.cause or f"{name} {service.text}"
            incident = self._planned(at, name) if is_planned else self._trouble(at, why, service=name)
            self._goes(incident, Outage(name, well_at, at if service.is_found_down else 0))
        self._unwatched.pop(name, None)

    def _found_served(self, service: Service, at: int) -> None:
        name, down_until = service.name, self._down_until.get(service.name, 0)
        if name in self._stopped:
            self._is_back(name, max(down_until, self._stopped[name].down_at) or at, at, service.nodes)
        if name not in self._away:
            return
        incident, outage = self._away[name]
        # One that went with a fenced node was away; of this node's own pause nobody else may know.
        if incident.is_whole or (outage.lost_with and outage.down_at) or outage.lost_with == self._node:
            self._is_back(name, max(down_until, outage.down_at) or at, at, service.nodes)
        else:  # who was away has not seen when it came back, or whether it ever went; others have
            incident.outages.remove(outage)
            del self._away[name]

    def _switched_off(self, name: str, at: int) -> None:
        if name not in self._away:
            return
        incident, outage = self._away.pop(name)
        if incident.is_planned or not incident.is_whole:
            incident.outages.remove(outage)
            if incident.is_planned:
                self._stopped[name] = outage
        else:
            outage.rising_at = outage.back_at = at

    def _explain(self, incident: Incident) -> None:
        """Why a node's services move may be known only afterwards."""
        if self._occasion.at >= incident.began - TOGETHER_MS:
            incident.steps[0].text = self._occasion.text
        causes = (self._services[name].cause for name in incident.services if name in self._services)
        if cause := next((each for each in causes if each.endswith(("standby", "shuts down", "quorum"))), ""):
            incident.steps[0].text = cause

    def _come_to_rest(self) -> list[Incident]:
        over = []
        for incident in self.open:
            incident.is_resting = True
            if all(outage.back_at for outage in incident.outages):
                last = self._last_at.pop(id(incident), 0)
                incident.ended = max(last, incident.steps[-1].at, *(each.back_at for each in incident.outages))
                incident.left = self._left_to_do(incident)
                incident.is_resting = False
                over.append(incident)
        self.open = [each for each in self.open if not each.ended]
        return [each for each in over if each.outages or (each.is_whole and (each.nodes or not each.is_planned))]

    def _left_to_do(self, incident: Incident) -> list[str]:
        troubled = [name for name in incident.services if name in self._services]
        troubled = [name for name in troubled if self._services[name].state == "troubled"]
        return [
            *(f"start {node} again" for node in incident.nodes if node in self._absent and not incident.is_planned),
            *(f"'crm resource cleanup {name}'" for name in troubled[:STEPS_MAX] if not incident.is_planned),
        ]

    # incidents

    def _goes(self, incident: Incident, outage: Outage) -> None:
        if outage.service in self._away:
            return
        incident.outages.append(outage)
        self._away[outage.service] = incident, outage
        if outage.service not in incident.services:
            incident.services.append(outage.service)

    def _is_back(self, name: str, rising_at: int, at: int, nodes: tuple[str, ...]) -> None:
        if (stopped := self._stopped.pop(name, None)) is not None and name not in self._away:
            self._goes(
                self._planned(stopped.down_at or at, name, f"{name} was stopped and started on request"), stopped
            )
        if name in self._away:
            _, outage = self._away.pop(name)
            outage.rising_at, outage.back_at, outage.nodes = rising_at, at, nodes

    def _current(self, at: int, service: str, node: str) -> Incident | None:
        """The incident that something about a service, or a node, belongs to."""
        if service in self._away:
            return self._away[service][0]
        for incident in reversed(self.open):
            is_missed = node in self._absent or any(
                one.lost_with == node and not one.back_at for one in incident.outages
            )
            if node and node in incident.nodes and is_missed and incident.is_whole:
                return incident
            is_near = at - self._last_at.get(id(incident), 0) <= TOGETHER_MS
            if not incident.is_resting and (node or is_near or incident.nodes or service in incident.services):
                return incident
        return None

    def _begin(self, at: int, cause: str) -> Incident:
        self.open.append(Incident([self._node], [Step(at, cause)]))
        return self.open[-1]

    def _planned(self, at: int, service: str, cause: str = "") -> Incident:
        incident = self._current(at, service, "")
        if incident is None:
            is_recent = at - self._occasion.at <= RESTART_MS
            occasion = self._occasion.text if is_recent else _UNEXPLAINED
            incident = self._begin(at, cause or (self._drill.text if self._drill is not None else occasion))
            incident.is_planned, self._occasion = True, Occasion(0, "")
        return incident

    def _trouble(self, at: int, text: str, *, service: str = "", node: str = "", is_meant: bool = False) -> Incident:
        """`is_meant`: a drill has asked for just this, so that it makes nothing unplanned."""
        incident = self._current(at, service, node)
        if incident is None and is_meant:
            incident = self._planned(at, "")
        if incident is None:
            incident = self._begin(at, text)
        elif (same := next((step for step in incident.steps if step.text == text), None)) is not None:
            same.times += 1
        elif len(incident.steps) < STEPS_MAX:
            incident.steps.append(Step(at, text))
        incident.is_planned, incident.is_resting = incident.is_planned and is_meant, False
        self._last_at[id(incident)] = at
        incident.services += [service] if service and service not in incident.services else []
        incident.nodes += [node] if node and node not in incident.nodes else []
        return incident


def _failure(fact: OperationEnded) -> str:
    if fact.task in _ATTEMPTS:
        return f"attempt to {_ATTEMPTS[fact.task]} {fact.resource} on {fact.node} failed ({fact.failure})"
    return f"{fact.task} of {fact.resource} failed on {fact.node} ({fact.failure})"


def _interval_ms(service: Service) -> int:
    return max((part.interval_ms for part in service.parts), default=0)
