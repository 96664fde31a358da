"""Judges incidents by what the simulator did and by what ran on its machines, without the CIB or the scheduler."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from crmd.incidents.records import Incident, Outage
from lab.simulator.scenario import GUEST, LAUNCHER
from manage.state.history.incidents import describe_incident
from tests.drivers.simulator.incidents.actions import Action
from tests.drivers.simulator.incidents.services import is_needed, service_of, with_dependents

UNKNOWN_MAX = 0.05
ERRORS = ("false cause", "false outage", "missed outage", "false recovery", "split incident")


@dataclass
class Episode:
    """The actions between two idle states of the cluster, and their true effects."""

    began: int
    actions: Sequence[Action]
    active: set[tuple[str, str]] = field(default_factory=set)
    """Every instance that was active at some time, with its machine."""
    ended: set[tuple[str, str]] = field(default_factory=set)
    """The instances that ended."""
    started: set[tuple[str, str]] = field(default_factory=set)
    has_quorum: bool = True
    """Whether any member had quorum at the end."""

    @property
    def interrupted(self) -> set[str]:
        """The services that were really down."""
        return {service_of(name) for _, name in self.ended if is_needed(name)}

    def reach(self, action: Action) -> set[str]:
        """Return the services that an action can have interrupted."""
        if not action.node and not action.service:
            return self.interrupted
        return with_dependents(
            {action.service, *(service_of(name) for node, name in self.active if node == action.node)}
        )


@dataclass
class Tally:
    """The verdicts of one or more seeds."""

    counts: Counter[str] = field(default_factory=Counter)
    explained: Counter[str] = field(default_factory=Counter)
    """The correctly explained incidents, by kind of action."""
    remarks: list[str] = field(default_factory=list)

    @property
    def has_passed(self) -> bool:
        """Whether nothing was false or missing, and few enough causes were unknown."""
        is_explained = self.counts["unknown cause"] <= UNKNOWN_MAX * self.counts["incidents"]
        return is_explained and not any(self.counts[each] for each in ERRORS)

    def judge(self, label: str, episode: Episode, incidents: Sequence[Incident], now: int) -> None:
        """Add the verdicts on the incidents that began in an episode."""
        done = ", ".join(f"{each.kind} {each.node or each.service}" for each in episode.actions)

        def remark(verdict: str, text: str) -> None:
            self.counts[verdict] += 1
            self.remarks.append(f"{label}: {verdict} after {done}: {text}")

        self.counts["incidents"] += len(incidents)
        for incident in incidents:
            if incident.code in ("unknown", "pending") or _lacks_only_the_author(episode, incident):
                remark("unknown cause", describe_incident(incident, now))
            elif action := next((each for each in episode.actions if _explains(episode, each, incident)), None):
                self.explained[action.kind] += 1
            else:
                remark("false cause", describe_incident(incident, now))
        reported = {outage.service for each in incidents for outage in each.outages}
        for name in sorted(reported ^ episode.interrupted):
            remark("false outage" if name in reported else "missed outage", name)
        for action in episode.actions:
            if sum(action.node in each.nodes for each in incidents) > 1:
                remark("split incident", action.node)

    def judge_recoveries(self, label: str, episode: Episode, outages: Sequence[Outage]) -> None:
        """Check the outages that ended in an episode as each member recorded them, because merging hides errors."""
        started = {(node, service_of(name)) for node, name in episode.started}
        for each in outages:
            if each.lost_with in each.nodes and (each.lost_with, each.service) not in started:
                self.counts["false recovery"] += 1
                self.remarks.append(f"{label}: false recovery of {each.service} on {each.lost_with}")


def _lacks_only_the_author(episode: Episode, incident: Incident) -> bool:
    """Return whether a change of the configuration is rightly reported, without its author. That counts as unknown."""
    objects = set(incident.steps[0].event.objects)
    anonymous = [{"code": "configuration", "program": ""}]
    changes = (each for each in episode.actions if each.causes[0]["code"] in ("configuration", "standby", "online"))
    fitting = (each for each in changes if objects <= {each.changes or each.node})
    return any(_explains(episode, replace(each, causes=anonymous), incident) for each in fitting)


def _explains(episode: Episode, action: Action, incident: Incident) -> bool:
    event, away = incident.steps[0].event, {each.service for each in incident.outages}
    if event.code == "quorum_lost":
        return bool(action.node) and not episode.has_quorum
    if not away <= episode.reach(action):
        return False
    # A request stays planned unless a simultaneous fault added a step to its incident.
    if incident.is_planned != (action.is_planned and len(incident.steps) == 1):
        return False
    if (event.code, event.node) == ("node_lost", GUEST):  # the guest may be missed before its host
        return not action.is_planned and LAUNCHER in episode.reach(action) and away <= with_dependents([LAUNCHER])
    return any(all(getattr(event, name) == value for name, value in each.items()) for each in action.causes)
