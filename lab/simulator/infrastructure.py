"""Assembles a simulated cluster from machines, a network, fence devices and clients."""

from __future__ import annotations

from collections.abc import Callable
from itertools import permutations

from cib.configuration import cluster_options, remote_nodes
from cib.document import Document
from crmd.events import Link, Scheduled
from lab.simulator.checks.interruption import Instance
from lab.simulator.checks.invariant import Invariant
from lab.simulator.checks.resources import promotion_of
from lab.simulator.checks.suite import Invariants
from lab.simulator.clients import Administrators
from lab.simulator.delays import Tempo
from lab.simulator.fence_devices import Power
from lab.simulator.network import Network
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.nodes.hypervisor import Transfer
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.native_messaging import MessagingProcess
from lab.simulator.nodes.process import SimulatedProcess
from lab.simulator.nodes.remote_links import SimulatedLink
from lab.simulator.nodes.remote_node import SimulatedRemote
from lab.simulator.nodes.supervisor import SimulatedSupervisor
from lab.simulator.observer import Observer
from lab.simulator.sbd_disk import DISK, LOOP_MS
from lab.simulator.scenario import SBD, Scenario, configuration
from lab.simulator.tiebreakers import ARBITER, ROUTER, ArbiterMachine, Router
from lab.simulator.world import World
from lrmd.messages import Operation


class Infrastructure:
    """The components of a simulated cluster, on which faults act. It implements `MachineCluster`."""

    def __init__(self, world: World, scenario: Scenario, content: bytes = b"", tempo: Tempo | None = None) -> None:
        """Build the cluster. `content` is the initial cib.xml, and defaults to the scenario's configuration."""
        self.tempo = tempo or Tempo(event_us=scenario.event_us)
        self.world = world
        self.scenario = scenario
        self.network = Network(world)
        self.invariants = Invariants(world, scenario, content)
        self.power = Power(self)
        self.machines = {name: SimulatedMachine(name, self) for name in scenario.nodes}
        self.invariants.members.update(self.machines)
        self.arbiter = ArbiterMachine(world, self._send_from_arbiter)
        self.router = Router(world, self.network)
        self.clients = Administrators(self)
        self.observers: list[Observer] = [self.clients]
        self.agent_behaviour: Callable[[str, Operation], AgentFault | None] = lambda _node, _operation: None
        """Decides an operation's duration and outcome on a node. A result of None selects the default behaviour."""
        self.scheduler_defect: Callable[[Scheduled], Scheduled] = lambda answer: answer
        """Alters each result of the scheduler before the controller receives it."""
        self.boots_after_reset = True
        """Whether a machine boots by itself after it was fenced or has reset itself."""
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

    def paths(self, *nodes: str) -> list[tuple[str, str]]:
        """Return the network paths between the given nodes and all machines and the tiebreaker, in both directions."""
        ways = permutations((*self.all_machines, self.third_party), 2)
        return [way for way in ways if way[0] in nodes or way[1] in nodes]

    def dc(self) -> SimulatedMachine | None:
        """Return the machine of the DC, or of the first DC if several partitions have one."""
        for machine in self.machines.values():
            if machine.controller is not None and machine.controller.is_dc():
                return machine
        return None

    def boot_later(self, machine: SimulatedMachine, delay_ms: int) -> None:
        """Power on a machine after a delay, unless it is already on or a fence device keeps it off."""

        def boot() -> None:
            if not self.network.passes(machine.name, DISK) and self.scenario.devices == SBD:
                self.world.after(LOOP_MS, boot)  # sbd's start blocks on the paused disk.
            elif self.boots_after_reset and not machine.powered and self.power.has_power(machine.name):
                machine.power_on()

        self.world.after(delay_ms + self.power.sbd.start_delay_ms, boot)

    def booted(self, machine: SimulatedMachine) -> None:
        """Start sbd on a machine that has booted, if the cluster uses it."""
        if self.scenario.devices == SBD and machine not in self._guests.values():
            self.power.sbd.start_daemon(machine)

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

    def make_messaging(self, machine: SimulatedMachine) -> SimulatedSupervisor:
        """Create the messaging daemon for a machine."""
        return MessagingProcess(machine)

    def _send_from_arbiter(self, name: str, event: object) -> None:
        """Send an event from the tiebreaker to a node's messaging daemon."""
        self.network.datagram(self.third_party, name, lambda: self._arrives(name, event))

    def _arrives(self, name: str, event: object) -> None:
        messaging = self.machines[name].messaging
        if messaging is not None:
            messaging.post(event)

    def resource_changed(self, machine: SimulatedMachine, resource: str) -> None:
        """Power a guest node on or off if its resource has become active or inactive on a machine."""
        if resource in self._guests:
            self._guests[resource].follow_launcher(machine)

    def guest_moved(self, resource: str, host: SimulatedMachine) -> None:
        """Record the new host of a guest node after a live migration."""
        if resource in self._guests:
            self._guests[resource].host = host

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

    def instances(self) -> list[Instance]:
        """Return every active resource and promoted role, with its machine."""
        return [
            (node, name)
            for node, machine in self.all_machines.items()
            for name in (*machine.resources.active, *map(promotion_of, machine.resources.promoted))
        ]

    def in_maintenance(self, member: str) -> bool:
        """Return whether a member's own replica of the CIB has maintenance mode on."""
        controller = self.machines[member].controller
        return controller is not None and cluster_options(controller.core.document).maintenance_mode

    def fault_of(self, node: str, operation: Operation) -> AgentFault | None:
        """Return the duration and outcome that `agent_behaviour` prescribes for an operation, if any."""
        return self.agent_behaviour(node, operation)

    def run_fence_agent(self, node: str, operation: Operation, done: Callable[[int, str], None]) -> None:
        """Pass the request of a node's fence agent to the simulated device."""
        self.power.ask(self.all_machines[node], operation, done)

    def reaches_fence_device(self, node: str, operation: Operation) -> bool:
        """Return whether a node's fence agent can reach its device now."""
        return self.power.is_reachable(node, operation)

    def begin_migration(self, node: str, operation: Operation) -> Transfer:
        """Begin the live migration that a `migrate_to` operation on `node` requests."""
        return Transfer(self.all_machines[node], operation)

    def open_link(self, controller: SimulatedProcess, link: Link) -> SimulatedLink:
        """Begin to connect a controller to a remote node."""
        return SimulatedLink(controller, link, self.remotes.get(link.node))

    def reset_assumed(self, name: str, generation: int) -> None:
        """Check a controller's conclusion that a node's watchdog has ended the given incarnation."""
        for observer in self.observers:
            observer.on_reset_assumed(name)
        if not self.scenario.is_known_safe:
            return
        machine = self.machines[name]
        self.world.reached["resets that were counted on"] += 1
        if machine.powered and machine.lives.get(generation) == machine.boots and generation not in machine.ended_empty:
            text = f"{name} (generation {generation}) is assumed to be reset by its watchdog, but is still running"
            self.invariants.fail(Invariant.EXCLUSIVE_CLAIM, text)
        self.invariants.resources.down(name)
