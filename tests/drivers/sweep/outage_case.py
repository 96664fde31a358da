"""Runs one fault for a given time, and checks the cluster's reaction. No administrator intervenes."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from heartbeat.config.initial_timeouts import TOLERATED_FAULT_MS
from ipc.log.record import Note
from lab.simulator.faults.fence_races import fence_each_node
from lab.simulator.inspection import MachineView, ProcessView
from lab.simulator.observer import Observer
from lab.simulator.race_scenario import REBOOT_MS
from lab.simulator.scenario import SBD
from lrmd.messages import Operation
from tests.drivers.sweep.oracle import Harm
from tests.drivers.sweep.outage_faults import PAUSE_BETWEEN_MS, Outage
from tests.drivers.sweep.outage_setups import OutageSetup
from tests.drivers.sweep.race_faults import FAULTS
from tests.drivers.sweep.setups import APP

RECOVERY_MS = 300_000
"""The time after a fault within which the cluster must be healthy. It is less than `cluster-recheck-interval`."""
_POLL_MS = 500
_QUIET_MS = 3000
_BOOTS_APART_MS = 170


class OutageCase(Observer):
    """A settled cluster with one service. Call `begin`, `run_to` and `finish` in this order."""

    _outage: Outage
    _script: Iterator[None]

    def __init__(self, setup: OutageSetup) -> None:
        self.setup = setup
        self.cluster = setup.make_cluster()
        self.failures: dict[Harm, str] = {}
        self.trace: list[str] = []
        self._world = self.cluster.world
        self._machines = self.cluster.all_machines
        self._resets: Counter[str] = Counter()
        self._stops: list[str] = []
        self._blocked_stops = 0
        """The stops that hang on paused storage. Each can time out, which is a new reason for fencing."""
        self._began = 0
        self.cluster.observers = [self]
        self.cluster.agent_behaviour = self._operation_begins
        self.cluster.arbiter.start()
        for machine in self._machines.values():
            machine.power_on()
            self._run(_BOOTS_APART_MS)
        self._run(40_000)
        if setup.device.is_measured:
            self._measure_devices()
        if self._problem() or self._hosts() != [setup.active] or self._resets:
            raise RuntimeError("\n".join((f"cannot prepare the cluster for '{setup}':", *self.trace)))
        self._stops.clear()
        self.trace.clear()

    def _measure_devices(self) -> None:
        """Reset each node once, and return the service to its node."""
        fence_each_node(self.cluster)
        self._run(REBOOT_MS * len(self.setup.members))
        self.cluster.clients.ban(APP, self.setup.passive)
        self._run(_QUIET_MS)
        self.cluster.clients.end_ban(APP)
        self._run(_QUIET_MS)
        self._resets.subtract(self.setup.members)
        self._resets = +self._resets

    def begin(self, name: str) -> None:
        """Begin a fault of `FAULTS`."""
        self._outage = FAULTS[name]
        self._began = self._world.now
        self._begin_script()
        self._began = self._world.now  # A script may take time to prepare its fault.

    def run_to(self, duration_ms: int) -> None:
        """Continue until the fault has lasted for the given time."""
        self._world.run(self._began + duration_ms)

    def finish(self) -> None:
        """End the fault, repeat it if it occurs twice, and check the outcome."""
        duration_ms = self._world.now - self._began
        self._world.rng.seed(duration_ms)
        self._end_script()
        if self._outage.must_fence and not (self._resets and self._hosts()):
            self.report(Harm.NO_FAILOVER, "the service is down" if self._resets else "no node was fenced")
        is_brief = self._world.now - self._began <= TOLERATED_FAULT_MS and not self._outage.cuts_power
        for _ in range(self._outage.times - 1):
            self._run(PAUSE_BETWEEN_MS)
            self._begin_script()
            self._run(duration_ms)
            self._end_script()
        self._await_recovery()
        self._check_disruption(is_tolerated=is_brief and self.setup.moment == "patient")

    def log(self, text: str) -> None:
        self.trace.append(f"{(self._world.now - self._began) / 1000:8.2f} {text}")

    def report(self, harm: Harm, text: str) -> None:
        self.failures.setdefault(harm, text)
        self.log(f"*** {harm}: {text}")

    def on_log(self, process: ProcessView, note: Note) -> None:
        if note.level != "debug":
            self.log(f"    [{process}] {note.event}: {note.text}")

    def on_power(self, machine: MachineView, reason: str) -> None:
        self.log(f"{machine.name}: power {f'off ({reason})' if reason else 'on'}")
        if not machine.powered:
            self._resets[machine.name] += 1
            if self.setup.is_power_fenced_pair and not any(each.powered for each in self._machines.values()):
                self.report(Harm.NO_SURVIVOR, "both nodes are down")

    def _operation_begins(self, node: str, operation: Operation) -> None:
        if operation.resource != APP or operation.action == "monitor":
            return
        what = f"{operation.action} of {APP} on {node}"
        self.log(what)
        if operation.action == "stop":
            self._stops.append(what)
            self._blocked_stops += APP in self._machines[node].resources.blocked
        elif rivals := [each for each in self._hosts() if each != node]:
            self.report(Harm.DOUBLE_START, f"{what} while it is active on {rivals[0]}")

    def _begin_script(self) -> None:
        node = self.setup.passive if self._outage.on_passive else self.setup.active
        self.log(f"the fault begins; {APP} runs on {', '.join(self._hosts()) or 'no node'}")
        self._script = self._outage.script(self.cluster, node)
        next(self._script)

    def _end_script(self) -> None:
        next(self._script, None)
        self.log("the fault has ended")

    def _run(self, duration_ms: int) -> None:
        self._world.run(self._world.now + duration_ms)

    def _await_recovery(self) -> None:
        """Run until the cluster has been healthy for a while, and the timeouts that the fault started have expired."""
        ended = troubled_at = self._world.now
        earliest = max(ended, self._began + 2 * self.cluster.scenario.deadtime_ms)
        while self._world.now < max(earliest, troubled_at + _QUIET_MS):
            self._run(_POLL_MS)
            if problem := self._problem():
                troubled_at = self._world.now
                if troubled_at - ended >= RECOVERY_MS:
                    self.report(Harm.STUCK, problem)
                    return

    def _hosts(self) -> list[str]:
        return [name for name, each in self._machines.items() if APP in each.resources.active]

    def _problem(self) -> str:
        """Return the reason why the cluster is not healthy and idle, or an empty string."""
        if [self._machines[each].resources.active[APP] for each in self._hosts()] != ["started"]:
            return "the service is not running"
        if off := [name for name, each in self._machines.items() if not each.powered]:
            return f"{off[0]} is off"
        for name, machine in self.cluster.machines.items():
            state = machine.controller_state()
            if not (state and state.idle and state.dc and state.quorate and state.members == self.setup.members):
                return f"{name} is not an idle member of the whole cluster"
            if any(run.program for run in machine.resources.executions.values()):
                return f"a fence agent is running on {name}"
        if unowned := [name for name, each in self.cluster.remotes.items() if not each.holder]:
            return f"{unowned[0]} is not connected"
        return "TCP is still retransmitting" if self._world.now <= self.cluster.network.last_retry_at else ""

    def _check_disruption(self, *, is_tolerated: bool) -> None:
        outage = self._outage
        resets = self._resets + self.cluster.power.interrupted_boots
        text = f"resets: {', '.join(sorted(resets.elements()))}"
        # A switch outage is a loss of every node, but the two nodes of a pair have only lost each other.
        losses = resets.total() if self.setup.is_power_fenced_pair else max(resets.values(), default=0)
        if losses > max(outage.times * outage.losses + outage.cuts_power, self._blocked_stops):
            self.report(Harm.REPEATED_RESET, text)
        if outage.spares_active and self.setup.kind in ("pair", "pair-dc") and resets[self.setup.active]:
            self.report(Harm.WRONG_SURVIVOR, text)
        is_tolerated = is_tolerated or (outage.hides_bmcs and self.setup.kind != SBD)
        if resets and (is_tolerated or outage.breaks_service):
            self.report(Harm.NEEDLESS_FENCING, text)
        if self._stops and is_tolerated and not outage.breaks_service:
            self.report(Harm.NEEDLESS_STOP, self._stops[0])
