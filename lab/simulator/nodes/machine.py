"""One simulated node: power, pause, disk, processes, and the resources that run on it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from crmd.messages import ClusterState
from heartbeat.packets import Machine, Packet
from heartbeat.supervision.events import StopNodeAsked
from lab.simulator.inspection import ProcessView
from lab.simulator.nodes.agents import AgentServices, SimulatedResources
from lab.simulator.nodes.controller import ControllerProcess, ControllerServices
from lab.simulator.nodes.executor import ExecutorProcess
from lab.simulator.nodes.host import Environment
from lab.simulator.nodes.process import SimulatedProcess, SimulatedSocket
from lab.simulator.nodes.supervisor import SimulatedSupervisor, SupervisorHost
from lab.simulator.nodes.watchdog import SimulatedWatchdog
from lab.simulator.tiebreakers import ArbiterMachine, Router
from lrmd.events import TargetLost

RECONNECT_MS = 100
WELCOME_MS = 20_000
"""How long a child waits for the messaging layer to answer."""
NOTICE_MS = (1_000, 10_000)
"""How long a node keeps running after it is cut off from its disks."""
INIT_RESTART_MS = (500, 4000)
"""How long init takes to restart a crashed heartbeat daemon."""


class MachineCluster(Environment, AgentServices, ControllerServices, Protocol):
    """The cluster as its machines and their daemons use it."""

    machines: dict[str, SimulatedMachine]
    all_machines: dict[str, SimulatedMachine]
    arbiter: ArbiterMachine
    router: Router

    def make_messaging(self, machine: SimulatedMachine) -> SimulatedSupervisor: ...
    def boot_later(self, machine: SimulatedMachine, delay_ms: int) -> None: ...
    def booted(self, machine: SimulatedMachine) -> None: ...
    def resource_changed(self, machine: SimulatedMachine, resource: str) -> None: ...
    def guest_moved(self, resource: str, host: SimulatedMachine) -> None: ...


class SimulatedMachine(SupervisorHost):
    """A simulated node. It is off until `power_on` is called."""

    cluster: MachineCluster

    def __init__(self, name: str, cluster: MachineCluster) -> None:
        super().__init__(name, cluster)
        self.resources = SimulatedResources(self, cluster)
        self.wanted = False
        """Whether init keeps the messaging layer running."""
        self.messaging: SimulatedSupervisor | None = None
        self.corosync: SimulatedProcess | None = None
        self.controller: ControllerProcess | None = None
        self.executor: ExecutorProcess | None = None
        self.executor_was_killed = False
        """Whether the previous executor was killed rather than exiting by itself."""
        self.watchdog = SimulatedWatchdog(self)
        self.lives: dict[int, int] = {}
        """For each generation of the heartbeat daemon, the boot count at which it ran."""
        self.ended_empty: set[int] = set()
        """The generations up to the last one that shut down cleanly and left no resource running."""
        self.hardware = Machine(board=1)
        self.clones: dict[Callable[[Packet], None], str] = {}
        """The datagram handler and network address of each running copy of this machine."""
        self._paused_at = 0
        self._connections: list[SimulatedSocket] = []

    # -- power -----------------------------------------------------------------------------------------------------

    def power_on(self) -> None:
        """Boot the machine and start its cluster services."""
        assert not self.powered
        self.powered = True
        self.cut_off = False
        self.boots += 1
        self.booted_at = self.world.now
        self._power_changed()
        self.cluster.booted(self)
        self.start_messaging()

    def power_off(self, reason: str) -> None:
        """End all processes and resources immediately. Only synced data survives."""
        if not self.powered:
            return
        self.powered = False
        self.paused = False
        self.watchdog.disarm()
        self._power_changed(reason)
        self.cluster.invariants.interruption.node_down(self.name, reason)
        self.cluster.network.vanish(self.name)
        for process in self.processes():
            process.alive = False
        self._connections.clear()
        self.corosync = self.messaging = self.controller = self.executor = None
        self.cluster.invariants.cib.forget(self.name)
        self.resources.power_off()
        self.disk.power_cut()

    def _power_changed(self, reason: str = "") -> None:
        self.world.trace(self.name, "power on" if self.powered else f"power off: {reason}")
        for observer in self.cluster.observers:
            observer.on_power(self, reason)

    def lose_disks(self) -> None:
        """Cut the node off from the shared disks. It resets itself after a delay."""
        if not self.powered or self.cut_off:
            return
        self.cut_off = True
        self.world.trace(self.name, "cut off from its disks")
        self.cluster.invariants.interruption.node_down(self.name, "fabric fencing")
        boots = self.boots
        self.resources.lose_disks()

        def notice() -> None:
            if self.cut_off and self.boots == boots:
                self.reboot("its disks are gone")

        self.world.after(self.world.delay(*NOTICE_MS), notice)

    def get_disks_back(self) -> None:
        """Restore the node's access to the shared disks."""
        if self.powered and self.cut_off:
            self.cut_off = False
            self.resources.get_disks_back()

    def start_messaging(self) -> None:
        """Simulate `heartbeat start`."""
        self.wanted = True
        if self.powered and self.messaging is None:
            self.messaging = self.cluster.make_messaging(self)
            self.messaging.boot()

    def reboot(self, reason: str) -> None:
        """Reset the node, as its watchdog or one of its daemons would."""
        self.world.reached["self resets"] += 1
        self.power_off(reason)
        self.cluster.boot_later(self, self.world.delay(4_000, 15_000))

    def stop_messaging(self) -> None:
        """Simulate `heartbeat stop`."""
        self.wanted = False
        if self.messaging is not None:
            self.messaging.post(StopNodeAsked("heartbeat stop"))

    def set_clock(self, error_ms: int) -> None:
        """Set the wall clock's offset from the true time."""
        if error_ms == self.clock_error_ms:
            return
        self.clock_error_ms = error_ms
        if self.controller is not None:
            self.controller.clock_set()

    def resource_changed(self, resource: str) -> None:
        self.cluster.resource_changed(self, resource)

    def container_died(self, resource: str) -> None:
        if self.executor is not None:
            self.executor.post(TargetLost(resource, "the container has exited"))

    def processes(self) -> list[SimulatedProcess]:
        """Return the machine's live processes."""
        there = (self.corosync, self.messaging, self.controller, self.executor)
        return [process for process in there if process is not None]

    # -- processes -------------------------------------------------------------------------------------------------

    def process_died(self, process: ProcessView, reason: str) -> None:
        """Close a dead process's connections and notify its parent."""
        assert isinstance(process, SimulatedProcess)
        for connection in list(self._connections):
            if process in connection.ends:
                connection.end(process)
                self._connections.remove(connection)
        if process is self.corosync:
            self.corosync = None
            return
        if process is self.messaging:
            self.messaging = None
            self.cluster.network.process_ended(self.name)
            self.world.after(self.world.delay(*INIT_RESTART_MS), self._init_restarts)
            return
        if process is self.controller:
            self.controller = None
            self.cluster.invariants.cib.forget(self.name)
        if self.executor is not None and process is self.executor:
            self.executor_was_killed = not self.executor.core.has_finished
            self.executor = None
            self.resources.executor_died()
        if self.messaging is not None:
            self.messaging.child_died(process, reason)

    def _init_restarts(self) -> None:
        if self.powered and self.wanted and self.messaging is None:
            self.start_messaging()

    def spawn(self, kind: str) -> SimulatedProcess | None:
        """Start lrmd or crmd. Return None if a previous instance still holds the lock."""
        if kind == "crmd" and self.controller is None:
            self.controller = ControllerProcess(self, self.resources, self.cluster)
            for observer in self.cluster.observers:
                observer.on_controller_start(self.name)
            return self.controller
        if kind == "lrmd" and self.executor is None:
            self.executor = ExecutorProcess(self, self.resources)
            return self.executor
        return None

    def child_ready(self, process: ProcessView) -> None:
        assert isinstance(process, ExecutorProcess | ControllerProcess)
        self._attach(process)
        if self.controller is not None:
            self._join_executor(self.controller)

    def _join_executor(self, controller: ControllerProcess) -> None:
        executor = self.executor
        if executor is None or not executor.listening:
            return
        connection = self.connect(controller, executor)
        executor.attach_crmd(connection)
        controller.attach_executor(connection)

    def _attach(self, child: ExecutorProcess | ControllerProcess) -> None:
        """Connect a child to its supervisor, retrying until it succeeds or the child times out."""
        messaging = self.messaging
        if messaging is None or child.pid not in messaging.children:
            if self.world.now - child.born_at >= WELCOME_MS:
                child.die("the messaging layer that started it does not answer")
            else:
                child.later(RECONNECT_MS, lambda: self._attach(child))
            return
        messaging.attached(child)

    def connect(self, first: SimulatedProcess, second: SimulatedProcess) -> SimulatedSocket:
        """Create a socket between two processes of this machine."""
        connection = SimulatedSocket(first, second)
        self._connections.append(connection)
        return connection

    def view_number(self) -> int:
        return 0 if self.messaging is None or self.messaging.stalled else self.messaging.view_number()

    def controller_state(self) -> ClusterState | None:
        """Return the cluster state that the controller last published, if any."""
        return self.controller.state if self.controller is not None else None

    # -- pause -----------------------------------------------------------------------------------------------------

    def pause(self) -> None:
        """Freeze the whole machine until `resume` is called."""
        if self.powered and not self.paused:
            self.paused = True
            self._paused_at = self.world.now
            self.world.trace(self.name, "paused")

    def resume(self) -> None:
        """Unfreeze the machine and notify its processes of the pause's duration."""
        if not self.powered or not self.paused:
            return
        self.paused = False
        duration = self.world.now - self._paused_at
        self.world.trace(self.name, f"resumed after {duration} ms")
        for process in self.processes():
            process.resume(duration)
        self.resources.resume()
