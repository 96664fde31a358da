"""Assembles a simulated cluster from machines, a network, fence devices and clients."""

from __future__ import annotations

from typing import TYPE_CHECKING

from cib.configuration import remote_nodes, resources
from cib.document import Document
from cib.typed.status_view import node_states
from lab.simulator.clients import Administrators
from lab.simulator.faults import Injector
from lab.simulator.invariants import Invariants
from lab.simulator.machine import SimulatedMachine
from lab.simulator.messaging import MessagingProcess
from lab.simulator.network import Network
from lab.simulator.power import Power
from lab.simulator.remote_machine import SimulatedRemote
from lab.simulator.scenario import configuration
from lab.simulator.tempo import Tempo
from lab.simulator.third_party import ARBITER, ROUTER, ArbiterMachine, Router

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from crmd.events import Effect, Event, Scheduled
    from crmd.messages import ClientReply
    from ipc.log.record import Note
    from lab.simulator.agents import AgentFault
    from lab.simulator.controller import ControllerProcess
    from lab.simulator.process import SimulatedProcess
    from lab.simulator.scenario import Scenario
    from lab.simulator.supervisor import SimulatedSupervisor
    from lab.simulator.world import World
    from lrmd.messages import Operation


CHECK_REST_MS = 1_000
"""The interval between checks of an idle cluster."""


class SimulatedCluster:
    """A cluster that is built from a scenario. Its machines are off until `start` is called."""

    def __init__(self, world: World, scenario: Scenario, content: bytes = b"", tempo: Tempo | None = None) -> None:
        """Build the cluster. `content` is the initial cib.xml, and defaults to the scenario's configuration."""
        self.tempo = tempo or Tempo(event_us=scenario.event_us)
        self.world = world
        self.scenario = scenario
        self.observers: list[Callable[[ControllerProcess], Callable[[Event, Sequence[Effect]], None]]] = []
        """Each is called for every new controller, and returns a function that receives its events and effects."""
        self.network = Network(world)
        self.invariants = Invariants(world, scenario, content)
        self.power = Power(self)
        self.machines = {name: SimulatedMachine(name, self) for name in scenario.nodes}
        self.arbiter = ArbiterMachine(self)
        self.router = Router(self)
        self.clients = Administrators(self)
        self.injector = Injector(self)
        content = content or configuration(scenario)
        for machine in self.machines.values():
            machine.disk.write_first_cib(content)
        configured = remote_nodes(Document.from_bytes(content)) if scenario.remotes else {}
        self.remotes = {
            name: SimulatedRemote(name, self, configured[name].launcher if name in configured else "")
            for name in scenario.remotes
        }
        self.all_machines: dict[str, SimulatedMachine] = {**self.machines, **self.remotes}
        self.has_connections = bool(self.remotes) or b"<bundle" in content or b'type="remote"' in content
        self._guests = {each.launcher: each for each in self.remotes.values() if each.launcher}

    @property
    def third_party(self) -> str:
        """The network name of the cluster's tiebreaker."""
        return ARBITER if self.scenario.third_party == "arbiter" else ROUTER

    def start(self) -> None:
        """Power on all machines within one second, and schedule the scenario's faults and writes."""
        self.arbiter.start()
        for machine in self.all_machines.values():
            self.world.after(self.world.rng.randint(0, 1000), machine.power_on)
        for fault in self.scenario.faults:
            self.world.after(fault.at_ms, lambda fault=fault: self.injector.inject(fault))  # type: ignore[misc]
        self.world.after(CHECK_REST_MS, self._check_rest)
        if self.remotes:
            self.invariants.remotes.look(self)
        for number, at_ms in enumerate(self.scenario.marks_at_ms):
            self.world.after(at_ms, lambda number=number: self.clients.write_mark(number))  # type: ignore[misc]

    # -- what a cluster that is played does otherwise ----------------------------------------------------------------

    def make_messaging(self, machine: SimulatedMachine) -> SimulatedSupervisor:
        """Create the messaging daemon for a machine."""
        return MessagingProcess(machine)

    def tell(self, name: str, event: object) -> None:
        """Send an event from the tiebreaker to a node's messaging daemon."""
        self.network.datagram(self.third_party, name, lambda: self._arrives(name, event))

    def _arrives(self, name: str, event: object) -> None:
        messaging = self.machines[name].messaging
        if messaging is not None:
            messaging.post(event)

    def in_flight(self, node: str) -> list[tuple[str, Operation]]:
        """Return the operations in progress on all members that follow the same DC as `node`."""
        served = self._served_by(self.all_machines[node])
        return [
            (machine.name, execution.operation)
            for machine in self.machines.values()
            if served and self._served_by(machine) == served and not machine.cut_off
            for execution in machine.resources.executions.values()
            if not execution.over
        ]

    def _served_by(self, machine: SimulatedMachine) -> tuple[int, str] | None:
        """Return a machine's view number and DC, or None if it has no DC."""
        state = machine.controller_state()
        return (state.view, state.dc) if state is not None and state.dc else None

    def fault_of(self, _node: str, _operation: Operation) -> AgentFault | None:
        """What is wrong with an agent from outside of its machine."""
        return None

    def answered(self, _node: str, _client: int, reply: ClientReply) -> None:
        """A controller answers a tool."""
        self.clients.answered(reply)

    def decided(self, node: str, answer: Scheduled) -> None:
        """The policy engine of a node has made a graph."""

    def noted(self, process: SimulatedProcess, note: Note) -> None:
        """A core says what it decided."""

    def trusts_reset(self, name: str, life: int) -> None:
        """Somebody takes a node for reset by its own watchdog."""
        machine = self.machines[name]
        self.world.reached["resets that were counted on"] += 1
        if machine.powered and machine.lives.get(life) == machine.boots and life not in machine.ended_empty:
            self.invariants.resources.fail(5, f"{name} counts as reset by its watchdog in its life {life}, and runs on")
        self.invariants.resources.down(name)

    # ----------------------------------------------------------------------------------------------------------------

    def resource_changed(self, machine: SimulatedMachine, resource: str) -> None:
        """It has become active there, or is no more: a guest may run in it."""
        if resource in self._guests:
            self._guests[resource].follow_launcher(machine)

    def guest_moved(self, resource: str, host: SimulatedMachine) -> None:
        """A resource has migrated live: what runs in it notices nothing."""
        if resource in self._guests:
            self._guests[resource].host = host

    def _check_rest(self) -> None:
        self.invariants.rest.check(self)
        for machine in self.machines.values():
            self.invariants.cib.check_disk(machine)
        self.world.after(CHECK_REST_MS, self._check_rest)

    def boot_later(self, machine: SimulatedMachine, delay_ms: int) -> None:
        """Power on a machine after a delay, unless it is already on or a fence device keeps it off."""

        def boot() -> None:
            if not machine.powered and self.power.has_power(machine.name):
                machine.power_on()

        self.world.after(delay_ms, boot)

    def dc(self) -> SimulatedMachine | None:
        """Return the machine of the DC, or of the first DC if several partitions have one."""
        for machine in self.machines.values():
            if machine.controller is not None and machine.controller.is_dc():
                return machine
        return None

    def power_changed(self, machine: SimulatedMachine, reason: str = "") -> None:
        """Record that a machine was powered on or off."""
        self.world.trace(machine.name, "power on" if machine.powered else f"power off: {reason}")

    def heal(self) -> None:
        """Repair all faults of power, network, clocks, disks and agents."""
        self.world.trace("fault", "everything heals")
        self.network.heal()
        self.power.restore()
        self.arbiter.start()
        self.router.answers = True
        for machine in self.all_machines.values():
            machine.resources.faults.clear()
            machine.disk.full = machine.disk.slow = False
            machine.worker_deaths = 0
            machine.set_clock(0)
            machine.resume()
            for process in machine.processes():
                process.go_on()
            machine.wanted = True
            if not machine.powered:
                machine.power_on()
            else:
                machine.start_messaging()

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
                self.invariants.rest.fail(
                    6, f"{name} is active on {sorted(holders)}, but the CIB of {member} lists {said}"
                )
