"""Runs a fault storm: a series of bursts of faults, each starting when the cluster has recovered from the last.

Faster bursts would hit a cluster that is already down, and idle time between them would test nothing.
"""

from __future__ import annotations

import random
from functools import partial

from ipc.log.record import Note
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.inspection import ProcessView
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.supervisor import SimulatedSupervisor
from lab.simulator.observer import Observer
from lab.simulator.scenario import Fault, Scenario, configuration
from lab.simulator.world import World
from tests.drivers.simulator.concurrent_clients import BEGIN_MS, ConcurrentClients, with_the_list
from tests.drivers.simulator.coverage import CountingMessaging, PeerMessages
from tests.drivers.simulator.fault_counter import FaultCounter

POLL_MS = 100
RECOVERY_MS = 12_000
"""The next burst waits no longer than this."""
DEVICE_MS = 20_000
"""How long a fence device stays slow."""
NO_FAULTS = ("graceful_stop", "owner_stops", "remote_stops", "request")
"""The administrators' actions, which are not counted as faults."""


class StormCluster(SimulatedCluster, Observer):
    """A simulated cluster that suffers bursts of faults while clients write and read its CIB."""

    def __init__(self, world: World, scenario: Scenario, content: bytes = b"") -> None:
        super().__init__(world, scenario, with_the_list(content or configuration(scenario)))
        assert scenario.storm is not None
        self._storm = scenario.storm
        self._rng = random.Random(f"storm of {scenario.seed}")
        self._histories = ConcurrentClients(self, scenario.storm)
        self.hits = FaultCounter(self)
        self._messages = PeerMessages()
        self.observers.append(self)

    def start(self) -> None:
        """Start the cluster, and begin the storm once its services are running."""
        self.power_on()
        self.begin_storm(BEGIN_MS)

    def power_on(self) -> None:
        """Start the machines and the periodic checks."""
        super().start()

    def begin_storm(self, delay_ms: int) -> None:
        """Start the clients, and schedule the first burst after a delay."""
        self._histories.start()
        self.world.after(delay_ms, partial(self._await_recovery, RECOVERY_MS))

    def make_messaging(self, machine: SimulatedMachine) -> SimulatedSupervisor:
        """Create a messaging daemon that records coverage."""
        return CountingMessaging(machine, self._messages)

    def on_log(self, process: ProcessView, note: Note) -> None:
        """Count each log event as a measure of code coverage."""
        self.world.reached[f"note {note.event}"] += 1
        if note.event == "cib.diverged":
            self._histories.kept_aside[process.node] += 1

    def heal(self) -> None:
        """Count the faults that have taken effect, then repair all faults."""
        self.hits.poll()
        self.hits.forget()
        super().heal()

    def conclude(self) -> None:
        """Check the clients' history after the cluster has converged. Raises `InvariantBroken`."""
        self._histories.check_history()
        self.world.reached.update(self._messages.lost())

    def _await_recovery(self, left_ms: int) -> None:
        if self.world.now >= self.scenario.faults_end_ms:
            return
        self.hits.poll()
        if self._serves():
            self.world.reached["bursts after a recovery"] += 1
        elif left_ms > 0:
            self.world.after(POLL_MS, partial(self._await_recovery, left_ms - POLL_MS))
            return
        else:
            self.world.reached["bursts without a recovery"] += 1
            self.clients.cleanup()
            self.power.switch_on_all()
        self._strike(self._rng.randint(1, self._storm.burst))

    def _serves(self) -> bool:
        """Return whether a DC has quorum and every service is running."""
        states = (each.controller_state() for each in self.machines.values())
        if not any(state is not None and state.quorate and state.dc == state.node for state in states):
            return False
        running = {
            name
            for each in self.all_machines.values()
            for name, how in each.resources.active.items()
            if how == "started"
        }
        return running.issuperset(self._awaited())

    def _awaited(self) -> tuple[str, ...]:
        return self.scenario.services

    def inflict(self, kind: str) -> None:
        """Inject one fault of this kind now."""
        rng, power = self._rng, self.power
        fault = Fault(self.world.now, kind, rng.getrandbits(32))
        if fault.kind in NO_FAULTS:
            self.injector.inject(fault)
        else:
            self.hits.inject(fault)
        if fault.kind in ("slow_fencing", "late_fencing"):
            self.world.after(DEVICE_MS, power.restore_speed)

    def _strike(self, left: int) -> None:
        if self.world.now >= self.scenario.faults_end_ms:
            return
        rng = self._rng
        self.inflict(rng.choice(self._storm.kinds))
        if left > 1:
            self.world.after(rng.randint(0, rng.choice(self._storm.gaps_ms)), partial(self._strike, left - 1))
        else:  # Give the cluster time to detect the last fault.
            self.world.after(
                rng.randint(200, 2 * self.scenario.deadtime_ms), partial(self._await_recovery, RECOVERY_MS)
            )
