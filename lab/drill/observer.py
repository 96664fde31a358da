"""Records the events of a random drill, and detects problems such as a resource that is active on two nodes."""

from __future__ import annotations

from collections import Counter
from typing import NamedTuple

from crmd.events import Scheduled
from ipc.log.record import Note
from lab.drill.dependencies import Dependency
from lab.drill.model import SWITCH_NOTHING, ClusterModel, configured_name
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.inspection import MachineView, ProcessView
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.observer import Observer
from lrmd.messages import Operation, inner_name
from manage.common.durations import human_duration
from manage.drill.random_messages import Event, Finding, Kind
from pengine.constants import CLONE
from stonith.device import Device

USUAL_PACE, BUSY_PACE = (0.8, 1.2), (1.5, 2.0)
"""The ranges of the factor by which an operation's last observed duration is multiplied."""
UNSEEN_MS = (200, 1_500)
REPEATED_MAX = 20
"""The number of times that one operation may repeat after a fault before the cluster is considered to loop."""
FENCED_MAX = 5
ACTION_VERBS = {
    "start": "starts", "stop": "stops", "promote": "promotes", "demote": "demotes",
    "migrate_to": "begins to migrate", "migrate_from": "completes the migration of",
}  # fmt: skip
_TIMELINE_EVENTS = frozenset({
    "peer.lost", "fence.ordered", "fence.attempt_failed", "fence.own_reset", "fence.failed", "self-stop.begin",
    "remote.lost", "remote.sought", "guest.down", "machine.empties", "operation.failed", "quorum.changed",
})  # fmt: skip
"""The log events that are included in a finding's timeline."""
_ACTIVITY_EVENTS = frozenset({"view.installed", "dc.elected", "remote.joined"})
_FENCING = "set up fencing with 'crm cluster fence-setup'"


class AgentAction(NamedTuple):
    """An operation that a resource agent has begun."""

    task: str
    name: str
    node: str


class DrillObserver(Observer):
    """Collects the timeline and the findings of one drill seed, and supplies the durations of its operations."""

    def __init__(self, model: ClusterModel, cluster: SimulatedCluster) -> None:
        self.model, self.cluster, self.world, self.scenario = model, cluster, cluster.world, cluster.scenario
        self.findings: list[Finding] = []
        self.chains: list[list[Event]] = []
        self.begin_episode()

    def begin_episode(self) -> None:
        """Start a new timeline and reset the state of the previous episode."""
        self.began = self.world.now
        self.last_activity_at: int = self.world.now
        self.chain: list[Event] = []
        self.chains.append(self.chain)
        self.actions: list[AgentAction] = []
        self.booted_at: dict[str, int] = {}
        self.is_busy = False
        self.has_root_cause = False
        """Whether a problem was found that would explain any later problem of this episode."""
        self.is_looping = False
        self.without_quorum: set[str] = set()
        """The nodes that ran the scheduler without quorum."""
        self.to_fail: set[tuple[str, str]] = set()
        """The (action, resource) pairs whose next execution fails."""
        self._stop_failed: set[tuple[str, str]] = set()
        self._counts: Counter[tuple[str, ...]] = Counter()
        self._fenced_by: dict[str, tuple[str, int]] = {}
        """For each fenced node, the node that last fenced it and the target's boot count at that time."""

    # Timeline and findings

    def add_event(self, text: str, resource: str = "", *, is_fault: bool = False) -> None:
        """Append an event to the current episode's timeline."""
        self.chain.append(Event(self.world.now - self.began, text, resource, is_fault))

    def add_finding(self, kind: Kind, cause: str, subject: str, text: str, *mends: str, about: str = "") -> None:
        """Record a finding unless it repeats or follows from an earlier one.

        If `about` names a primitive, the finding's timeline omits unrelated resources.
        """
        if self.has_root_cause or any((kind, cause, subject) == (e.kind, e.cause, e.subject) for e in self.findings):
            return
        self.findings.append(Finding(kind, cause, subject, text, mends, self.timeline_of(about)))

    def timeline_of(self, name: str) -> tuple[Event, ...]:
        """Return the episode's timeline without the events of resources that are unrelated to `name`."""
        if name not in self.model.primitives:
            return tuple(self.chain)
        tied = {self.model.tied_to(each) for each in (name, *(need.base for need in self.model.needs.get(name, ())))}
        return tuple(each for each in self.chain if not each.resource or self.model.tied_to(each.resource) in tied)

    def on_log(self, process: ProcessView, note: Note) -> None:
        """Add a daemon's log record to the timeline if it is relevant."""
        if note.event in _ACTIVITY_EVENTS and self._counted(note.event, process.node) <= REPEATED_MAX:
            self.last_activity_at = self.world.now
        if note.event not in _TIMELINE_EVENTS or (note.event == "quorum.changed" and note.fields["quorate"]):
            return
        text = f"{process.node}: {note.text}"
        if note.event == "quorum.changed":
            text = f"{process.node} has no quorum"
        is_news = self._counted(text) <= 2 and (note.event != "peer.lost" or self._counted(note.text) == 1)
        if is_news and len(self.chains) > 1:
            self.add_event(text, configured_name(str(note.fields.get("resource", ""))))

    def on_schedule(self, node: str, answer: Scheduled) -> None:
        """Record whether a node ran the scheduler without quorum."""
        controller = self.cluster.machines[node].controller
        if controller is not None and not controller.core.cluster_state().quorate:
            self.without_quorum.add(node)

    def on_power(self, machine: MachineView, reason: str) -> None:
        """Record machines that boot or reset themselves."""
        who = machine.name
        if who in self.cluster.remotes and self.cluster.remotes[who].launcher:
            return
        if machine.powered and machine.boots > 1:
            self.add_event(f"{who} has booted")
            self.booted_at[who] = self.world.now
            if self._counted("boot", who) <= FENCED_MAX:
                self.last_activity_at = self.world.now
        elif not machine.powered and self.cluster.power.has_power(who):
            self.add_event(f"{who} resets itself: {reason}")

    def _counted(self, *what: str) -> int:
        self._counts[what] += 1
        return self._counts[what]

    # Resource agents

    def pace(self) -> float:
        """Draw the factor by which an operation's last observed duration is multiplied."""
        return self.world.rng.uniform(*(BUSY_PACE if self.is_busy else USUAL_PACE))

    def begin_operation(self, node: str, operation: Operation) -> AgentFault | None:
        """Check an operation that is about to begin, and return its simulated duration and outcome."""
        name, task = configured_name(operation.resource), operation.action
        if task not in ACTION_VERBS or name not in self.model.primitives:
            return None
        machine = self.cluster.all_machines[node]
        took_ms = self.model.took_ms(name, inner_name(operation.resource)[1] or node, task)
        is_idle_stop = task == "stop" and operation.resource not in machine.resources.active
        fails = (task, name) in self.to_fail and not is_idle_stop
        if fails or is_idle_stop:
            took_ms = None  # The recorded duration applies only to an operation that does its work.
        usual_ms = min(self.world.rng.randint(*UNSEEN_MS), operation.timeout_ms // 4) if took_ms is None else took_ms
        duration = int(usual_ms * self.pace())
        how = f", which fails after {_time(duration)}" if fails else f" ({_time(duration)})"
        self.add_event(f"{node} {ACTION_VERBS[task]} {name}{how}", name)
        self.actions.append(AgentAction(task, name, node))
        self.last_activity_at = self.world.now
        if task in ("start", "promote"):
            self._check_single_active(machine, operation)
        for need in self.model.needs.get(name, ()):
            self._check_dependency(need, machine, name, task)
        if took_ms is not None and duration >= operation.timeout_ms:
            self._stop_failed.add((node, name))
            self.report_timeout(name, f"the {task} of {name}", took_ms, operation.timeout_ms, task)
        if self._counted(task, operation.resource, node) > REPEATED_MAX:
            self._report_loop(name, f"{node} {ACTION_VERBS[task]} {name} repeatedly", about=name)
        if fails:
            self.to_fail.remove((task, name))
            self._stop_failed.add((node, name))
        return AgentFault("fail" if fails else "slow", 1, lasts_ms=duration)

    def report_timeout(self, name: str, what: str, took_ms: int, timeout_ms: int, task: str = "") -> None:
        """Report that an operation will time out. `task` is the resource action, or empty for a fence device."""
        when = (
            "on a busy machine"
            if self.is_busy
            else "if it takes slightly longer than last time"
            if took_ms < timeout_ms
            else "every time"
        )
        then = {"stop": "; a failed stop causes the node to be fenced" * self.scenario.fencing}.get(task, "")
        ended = f"{what} times out after {_time(timeout_ms)}"
        self.world.after(timeout_ms, lambda: self.add_event(ended, name if task else ""))
        enough = f"{-(-took_ms * 3 // 10_000) * 10}s"
        mend = (
            (f"set 'op {task} timeout={enough}' for {name}") if task else f"set pcmk_reboot_timeout={enough} for {name}"
        )
        text = f"{what} times out {when}: it last took {_time(took_ms)}, and its timeout is {_time(timeout_ms)}{then}"
        self.add_finding("timeout", f"{name} {task}", name, text, mend, about=name if task else "")
        self.has_root_cause = True

    def _report_loop(self, subject: str, text: str, about: str = "") -> None:
        self.add_finding(
            "restless", self.model.tied_to(about), subject, f"the cluster does not stabilise: {text}", about=about
        )
        self.has_root_cause = self.is_looping = True

    def _check_single_active(self, here: SimulatedMachine, operation: Operation) -> None:
        """Report a finding if the resource that is being started or promoted already has that role elsewhere."""
        name = configured_name(operation.resource)
        part = self.model.primitives[name]
        others = [each for each in self.cluster.all_machines.values() if each is not here]
        if operation.action == "promote":
            holders = [each for each in others if name in map(configured_name, each.resources.promoted)]
            is_twice = len(holders) >= part.top().settings.promoted_max
        else:
            holders = [each for each in others if operation.resource in each.resources.active]
            is_twice = bool(holders) and (part.top().kind != CLONE or part.settings.unique) and not operation.container
        if is_twice and holders:
            cause, why, mend = self._why_twice(name, holders[0])
            role = "is promoted" if operation.action == "promote" else "runs"
            text = f"{name} {role} on {holders[0].name} and {here.name} at the same time: {why}"
            self.add_finding("twice", cause, name, text, *filter(None, [mend]), about=name)

    def _why_twice(self, name: str, other: SimulatedMachine) -> tuple[str, str, str]:
        """Return the cause code, the explanation and the advice for a resource that is active on two nodes."""
        if (other.name, name) in self._stop_failed:
            return (
                "stop",
                "its stop failed, and its on-fail setting lets the cluster continue",
                (f"remove on-fail from the stop operation of {name}"),
            )
        if not self.scenario.fencing:
            is_stopping = any(
                each.operation.action in ("stop", "demote") for each in other.resources.executions.values()
            )
            if is_stopping and not other.paused and self.scenario.stop_grace_ms and not self.scenario.waits_for_stops:
                why = (
                    f"{other.name} did not stop all resources within stop-grace ({_time(self.scenario.stop_grace_ms)})"
                )
                return (
                    "stop-grace",
                    why,
                    (f"set stop-grace in ha.cf to more than the total stop time of all resources, or {_FENCING}"),
                )
            return "no fencing", f"fencing is disabled, so nothing ensures that {other.name} has stopped it", _FENCING
        part = self.model.primitives[name]
        if not part.needs_fencing:
            why = f"with requires={part.meta.get('requires', 'quorum')}, it starts before {other.name} is fenced"
            return "requires", why, f"run 'crm resource meta {name} set requires fencing'"
        if idle := [each.id for each in self.model.devices.values() if each.agent in SWITCH_NOTHING]:
            return "device", f"the fence device {idle[0]} reports success without powering off the node", _FENCING
        if not self.model.options.startup_fencing:
            why = f"with startup-fencing=false, the cluster assumes that the unseen node {other.name} is down"
            return "startup-fencing", why, "run 'crm configure property startup-fencing=true'"
        return "unfenced", f"{other.name} was not fenced first", ""

    def _check_dependency(self, need: Dependency, machine: SimulatedMachine, name: str, task: str) -> None:
        """Report a finding if an operation violates the order that a dependency between two resources requires."""
        resources = machine.resources
        rise, fall = ("promote", "demote") if need.promoted else ("start", "stop")
        under_way = {(configured_name(e.operation.resource), e.operation.action) for e in resources.executions.values()}
        running = {configured_name(each) for each, state in resources.active.items() if state == "started"}
        is_used = need.user in running or (need.user, "start") in under_way
        base = f"{need.base} is {'promoted' if need.promoted else 'started'}"
        if ((name, task) == (need.user, "start") and (need.base, rise) in under_way) or (
            (name, task) == (need.base, rise) and is_used
        ):
            text = f"{need.user} is started on {machine.name} before {base} there"
        elif (name, task) == (need.base, fall) and is_used and need.base in running:
            text = f"{machine.name} {ACTION_VERBS[fall]} {need.base} while {need.user} is still running"
        else:
            return
        first, then = (self._ordered_as(each) for each in (need.base, need.user))
        first += f":promote {then}:start" if need.promoted else f" {then}"
        mend = f"run 'crm configure order {need.base}-before-{need.user} Mandatory: {first}'"
        if self.model.primitives[need.base].parent is self.model.primitives[need.user].parent is not None:
            mend = f"put {need.base} before {need.user} in their group"
        self.add_finding(
            "order", f"{need.user} {need.base}", need.user, f"{text}, but {need.why}", mend, about=need.user
        )

    def _ordered_as(self, name: str) -> str:
        """Return the id to use for a primitive in an order constraint: its clone's id if it is cloned."""
        top = self.model.primitives[name].top()
        return top.id if top.kind == CLONE else name

    # Fencing

    def fenced(self, target: SimulatedMachine, by: SimulatedMachine, device: Device) -> None:
        """Record that a device is powering off `target`, and check for fence races and fencing loops."""
        self.add_event(f"{device.id} powers off {target.name} at the request of {by.name}")
        self.last_activity_at = self.world.now
        if not target.powered:
            return
        self._fenced_by[target.name] = by.name, target.boots
        if not by.powered and self._fenced_by.get(by.name) == (target.name, by.boots):
            first, second = sorted((by.name, target.name))
            text = f"{first} and {second} fence each other at the same time (fence race), and both are powered off"
            mend = "add an arbiter, or set the devices' power_timeout above the time that they need to cut the power"
            if len(self.cluster.machines) > 2 and self.scenario.no_quorum_policy == "ignore":
                mend = "allow only a partition with quorum to fence: run 'crm configure property no-quorum-policy=stop'"
            self.add_finding("both fenced", "", first, text, mend)
            self.has_root_cause = True
        if self._counted("fenced", target.name) > FENCED_MAX:
            self._report_loop(target.name, f"{target.name} is fenced repeatedly")

    def on_reset_assumed(self, node: str) -> None:
        """Record that the cluster assumes a node's watchdog has reset it."""
        self.add_event(f"{node} is assumed to have been reset by its watchdog")
        self.last_activity_at = self.world.now


def _time(milliseconds: int) -> str:
    return human_duration(round(milliseconds / 1000, 1))
