"""A simulated cluster that runs a scenario's faults and checks that it converges afterwards."""

from __future__ import annotations

from cib.configuration import resources
from cib.document import Document
from cib.typed_views.status_view import node_states
from lab.simulator.checks.invariant import Invariant
from lab.simulator.delays import Tempo
from lab.simulator.faults.injector import Injector
from lab.simulator.idle_check import IdleWatch
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.nodes.controller import ControllerProcess
from lab.simulator.scenario import Scenario
from lab.simulator.world import World

REACHABILITY_MS = 100
IDLE_CHECK_MS = 1_000
"""The interval between checks of an idle cluster."""


class SimulatedCluster(Infrastructure):
    """A cluster that is built from a scenario. Its machines are off until `start` is called."""

    def __init__(self, world: World, scenario: Scenario, content: bytes = b"", tempo: Tempo | None = None) -> None:
        super().__init__(world, scenario, content, tempo)
        self.injector = Injector(self)
        self._idle_check = IdleWatch(world, scenario)

    def start(self) -> None:
        """Power on all machines within one second, and schedule the scenario's faults and writes."""
        self.arbiter.start()
        for machine in self.all_machines.values():
            self.world.after(self.world.rng.randint(0, 1000), machine.power_on)
        for fault in self.scenario.faults:
            self.world.after(fault.at_ms, lambda fault=fault: self.injector.inject(fault))  # type: ignore[misc]
        self.world.after(IDLE_CHECK_MS, self._check_idle)
        if self.remotes:
            self._sample_reachability()
        for number, at_ms in enumerate(self.scenario.marks_at_ms):
            self.world.after(at_ms, lambda number=number: self.clients.write_mark(number))  # type: ignore[misc]

    def _check_idle(self) -> None:
        self._idle_check.check(self)
        for machine in self.machines.values():
            self.invariants.cib.check_disk(machine)
        self.world.after(IDLE_CHECK_MS, self._check_idle)

    def _sample_reachability(self) -> None:
        """Sample the reachability of all remote nodes now and periodically afterwards."""
        passes = self.network.stream_passes
        awake = [name for name, each in self.machines.items() if each.controller and not each.controller.stalled]
        for name, remote in self.remotes.items():
            answers = remote.daemon is not None and remote.daemon.answers and self.network.weather.loss < 0.1
            members = frozenset(each for each in awake if answers and passes(each, name) and passes(name, each))
            self.invariants.remotes.reachable(name, members)
        self.world.after(REACHABILITY_MS, self._sample_reachability)

    def unsettled(self) -> str:
        """Return the reason why the cluster has not converged, or an empty string if it has."""
        for machine in self.machines.values():
            if machine.controller is None or machine.messaging is None or machine.executor is None:
                return f"{machine.name}: a daemon is missing"
        states = {name: machine.controller_state() for name, machine in self.machines.items()}
        everyone = tuple(sorted(self.machines))
        for name, state in states.items():
            if state is None or state.members != everyone:
                return f"{name} sees {state.members if state else 'no view'}"
            if not state.idle:
                return f"{name} is not idle (state {state.fsa_state})"
        if len({state.dc for state in states.values() if state is not None}) != 1:
            return "the nodes do not agree on a DC"
        dc = self.dc()
        assert dc is not None
        assert dc.controller is not None
        document = dc.controller.core.document
        if held := [row.uname for row in node_states(document) if row.join == "pending"]:
            return f"{', '.join(held)} has not been admitted yet"
        if unowned := [name for name, remote in self.remotes.items() if not remote.owner]:
            return f"{', '.join(unowned)} is not connected"
        return self._missing_resources(document)

    def _missing_resources(self, document: Document) -> str:
        if deleted := set(self.clients.expected_resources()) - {entry.id for entry in resources(document)}:
            return f"{', '.join(deleted)} is missing from the configuration"
        for name in self.clients.expected_resources():
            holders = [machine.name for machine in self.all_machines.values() if name in machine.resources.active]
            if len(holders) != 1:
                return f"{name} is active on {holders or 'no node'}"
        return ""

    def check_recorded(self, controller: ControllerProcess) -> None:
        """Check that a replica of the CIB has every resource active exactly where it is."""
        recorded = controller.recorded_active()
        for name in self.clients.expected_resources():
            holders = {other.name for other in self.all_machines.values() if name in other.resources.active}
            said = recorded.get(name, set())
            # After a failed stop or monitor the state is unknown, and the CIB rightly counts the resource as active.
            unsure = {node for node in said - holders if controller.unsure(name, node)}
            if said - unsure != holders:
                member = controller.machine.name
                self.invariants.fail(
                    Invariant.EXACTLY_ONCE,
                    f"{name} is active on {sorted(holders)}, but the CIB of {member} lists {said}",
                )
