"""A simulated cluster with the sweep's agents, its virtual time and its trace."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from cib.tree.xml import Element
from crmd.events import Scheduled
from ipc.log.record import Note
from lab.simulator.checks.suite import UNCHECKED
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.delays import steady
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.inspection import MachineView, ProcessView
from lab.simulator.nodes.controller import ControllerProcess
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.observer import Observer
from lab.simulator.scenario import Scenario
from lab.simulator.world import World
from pengine.graph import PSEUDO_EVENT
from tests.drivers.sweep.agents import PROVIDER, Agents, Services
from tests.drivers.sweep.setups import REMOTE, VM, Setup

DEADTIME_MS = 4_500
"""Short, because idle time is not free: the DC contacts every member once a second."""
_POLL_MS = 250
_SETTLE_MS = 30_000
_SCHEDULES_MAX = 400


class EndlessTransitions(BaseException):
    """Ends a sequence in which the scheduler runs without end. The shell's error handling does not catch it."""


class Site(Observer):
    """A running cluster. A fenced node stays off until a step starts it."""

    def __init__(self, setup: Setup) -> None:
        self.cluster = _make_cluster(setup)
        self.cluster.observers = [self]
        self.world = self.cluster.world
        self.machines = self.cluster.all_machines
        self.services = Services(self.cluster)
        self.trace: list[str] = []
        self.isolated: set[str] = set()
        self._schedules = 0
        for machine in self.machines.values():
            machine.resources = Agents(machine, self.services)
            machine.power_on()
        self.settle()

    def omit_stops(self) -> None:
        """Make the scheduler omit the stops and demotions of services. A delay limits the cost of the DC's retries."""
        self.cluster.scheduler_defect = _without_stops
        self.cluster.tempo.schedule = (2000, 2000)

    def log(self, text: str) -> None:
        self.trace.append(f"{self.world.now / 1000:8.2f} {text}")

    def on_log(self, process: ProcessView, note: Note) -> None:
        if note.level not in ("debug", "info"):
            self.log(f"    [{process}] {note.event}: {note.text}")

    def on_power(self, machine: MachineView, reason: str) -> None:
        self.log(f"{machine.name}: power {f'off ({reason})' if reason else 'on'}")
        if machine.name == REMOTE and self.cluster.remotes[REMOTE].launcher:
            self.reconnect()  # A guest gets a new network interface when it restarts.

    def reconnect(self) -> None:
        """End the isolation of all nodes."""
        if self.isolated:
            self.isolated.clear()
            self.cluster.network.heal()

    def on_schedule(self, node: str, answer: Scheduled) -> None:
        self._schedules += 1
        if self._schedules > _SCHEDULES_MAX:
            raise EndlessTransitions

    def run(self, duration_ms: int) -> None:
        self.world.run(self.world.now + duration_ms)

    def run_until(self, condition: Callable[[], object], limit_ms: int, poll_ms: int = _POLL_MS) -> bool:
        """Run until a condition holds or the time is up, and return whether it holds."""
        end = self.world.now + limit_ms
        while not condition():
            if self.world.now >= end:
                return False
            self.run(poll_ms)
        return True

    def settle(self) -> None:
        """Run until the cluster has been idle twice in a row, or is evidently blocked."""
        for _ in range(2):
            self.run(_POLL_MS)
            if not self.run_until(self.is_idle, _SETTLE_MS):
                return

    def is_reachable(self, machine: SimulatedMachine) -> bool:
        """Return whether a machine's cluster software runs and can communicate."""
        return machine.messaging is not None and not machine.paused and machine.name not in self.isolated

    def reachable_members(self) -> list[SimulatedMachine]:
        return [each for each in self.cluster.machines.values() if self.is_reachable(each)]

    def is_idle(self) -> bool:
        """Return whether the reachable members agree on the membership and have nothing to do."""
        members = self.reachable_members()
        states = (each.controller_state() if each.executor else None for each in members)
        return all(state and state.idle and state.dc and len(state.members) == len(members) for state in states)

    def has_quorum(self) -> bool:
        console = self.console()
        return bool(console and console.state and console.state.dc and console.state.quorate)

    def actions_in_progress(self) -> set[str]:
        """Return the actions that agents are executing, except recurring monitors."""
        runs = (run for each in self.machines.values() for run in each.resources.executions.values())
        return {run.operation.action for run in runs if not run.operation.interval_ms}

    def console(self) -> ControllerProcess | None:
        """Return the controller of the member on which the administrator works, if any member is usable."""
        usable = [each for each in self.reachable_members() if each.controller_state()]
        return max(usable, key=lambda each: each.wanted).controller if usable else None

    def select(self, path: str) -> list[Element]:
        """Return the elements of the administrator's CIB that match a path below `configuration`."""
        console = self.console()
        return console.core.document.root.findall(f"configuration/{path}") if console else []

    def is_configured(self, node: str) -> bool:
        if node == REMOTE:
            return any(self.select(f"resources/primitive[@id='{name}']") for name in (REMOTE, VM))
        return self.console() is None or bool(self.select(f"nodes/node[@uname='{node}']"))


def _make_cluster(setup: Setup) -> Infrastructure:
    world = World(1, traced=False)
    scenario = Scenario(
        world.seed,
        setup.members,
        fencing=True,
        faults=(),
        keepalive_ms=DEADTIME_MS // 3,
        warntime_ms=DEADTIME_MS * 2 // 3,
        deadtime_ms=DEADTIME_MS,
        initdead_ms=4 * DEADTIME_MS,
        remotes=(REMOTE,) if setup.connection else (),
        is_known_safe=False,
    )
    cluster: Infrastructure
    if setup.variant == "corosync":
        conf = CorosyncConf((1, 2, 3), token_ms=2000)
        cluster = CorosyncCluster(world, replace(scenario, corosync=conf), setup.first_cib())
        cluster.group_watch = UNCHECKED
    else:
        cluster = Infrastructure(world, scenario, setup.first_cib())
    # The simulator's checkers identify a service by its resource ID.
    cluster.invariants.disable()
    cluster.tempo = replace(steady(), controller_keepalive=5000)
    cluster.network.weather.delay_ms = (1, 1)
    cluster.boots_after_reset = False
    if setup.kind == "guest":
        cluster.remotes[REMOTE].launcher = VM
    return cluster


def _without_stops(answer: Scheduled) -> Scheduled:
    """Replace stops and demotions by actions that do nothing, which keeps the order of the remaining actions."""
    for synapse in answer.graph.synapses:
        action = synapse.actions[0]
        resource = action.resource
        if action.task in ("stop", "demote") and resource and resource.provider == PROVIDER and resource.id != VM:
            action.kind, action.task, action.resource = PSEUDO_EVENT, "omitted", None
    return answer
