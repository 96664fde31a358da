"""One simulated node: power, pause, disk, processes, and the resources that run on it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from heartbeat.supervision.events import StopNodeAsked
from ipc.log.record import Note, render
from lab.simulator.agents import SimulatedResources
from lab.simulator.controller import ControllerProcess
from lab.simulator.disk import Disk
from lab.simulator.executor import ExecutorProcess
from lab.simulator.process import SimulatedProcess, SimulatedSocket
from lab.simulator.watchdog import SimulatedWatchdog
from lab.simulator.world import BOOT_OFFSET_MS

if TYPE_CHECKING:
    from crmd.messages import ClusterState
    from lab.simulator.cluster import SimulatedCluster
    from lab.simulator.supervisor import SimulatedSupervisor

RECONNECT_MS = 100
WELCOME_MS = 20_000
"""How long a child waits for the messaging layer to answer."""
COUNTED_NOTES: dict[str, str] = {
    "dc.elected": "elections",
    "transition.aborted": "aborted transitions",
    "order.stale": "refused stale orders",
    "order.refused": "refused orders",
    "transition.begins": "transitions",
    "self-stop.begin": "executors that gave up",
    "node.gives_up": "nodes that gave up",
    "operation.unknown": "operations without a result",
    "action.lost": "lost actions",
    "fence.failed": "failed fencings",
    "join.fetch": "CIBs taken from another node",
    "join.gone": "members that did not join",
    "node.paused": "lives ended by a pause",
    "node.dropped": "lives ended by the word of others",
    "node.stalled": "lives ended by a silent Corosync",
    "peer.silent": "members found silent",
    "view.renewed": "views ended for a message",
    "quorum.left_behind": "nodes left behind by a one-way cut",
    "schedule.failed": "workers that died",
    "view.round_failed": "failed rounds of agreement",
    "remote.sought": "lost links",
    "remote.rival": "splits that a remote machine showed",
    "machine.empties": "remote machines that stopped everything",
    "guest.down": "guests that were recovered",
    "cib.refused": "refused writes of a DC",
}
"""The coverage counter that each log event increments."""
NOTICE_MS = (1_000, 10_000)
"""How long a node keeps running after it is cut off from its disks."""
INIT_RESTART_MS = (500, 4000)
"""How long init takes to restart a crashed heartbeat daemon."""


class SimulatedMachine:
    """A simulated node. It is off until `power_on` is called."""

    is_member = True

    def __init__(self, name: str, cluster: SimulatedCluster) -> None:
        self.name = name
        self.cluster = cluster
        self.world = cluster.world
        self.disk = Disk()
        self.resources = SimulatedResources(self)
        self.powered = False
        self.paused = False
        self.busy_until_us = 0
        self.cut_off = False
        """Whether fabric fencing has cut the running node off from the shared disks."""
        self.boots = 0
        self.booted_at = 0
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
        """The generations that shut down cleanly and left no resource running."""
        self.clock_error_ms = 0
        self.worker_deaths = 0
        """The number of upcoming scheduler runs in which the scheduler process crashes."""
        self._pids = 0
        self._paused_at = 0
        self._connections: list[SimulatedSocket] = []

    def next_pid(self) -> int:
        """Return a process id that this machine has never used."""
        self._pids += 1
        return self._pids

    # -- power -----------------------------------------------------------------------------------------------------

    def power_on(self) -> None:
        """Boot the machine and start its cluster services."""
        assert not self.powered
        self.powered = True
        self.cut_off = False
        self.boots += 1
        self.booted_at = self.world.now
        self.cluster.power_changed(self)
        self.start_messaging()

    def power_off(self, reason: str) -> None:
        """End all processes and resources immediately. Only synced data survives."""
        if not self.powered:
            return
        self.powered = False
        self.paused = False
        self.watchdog.disarm()
        self.cluster.power_changed(self, reason)
        self.cluster.invariants.interruption.node_down(self.name, reason)
        self.cluster.network.vanish(self.name)
        for process in self.processes():
            process.alive = False
        self._connections.clear()
        self.corosync = self.messaging = self.controller = self.executor = None
        self.cluster.invariants.cib.forget(self.name)
        self.resources.power_off()
        self.disk.power_cut()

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

    def wall_seconds(self, at: int) -> int:
        """Convert a virtual time to this machine's wall clock time in seconds."""
        return (at + BOOT_OFFSET_MS + self.clock_error_ms) // 1000

    def note(self, process: SimulatedProcess, note: Note) -> None:
        """Trace and count a core's log record."""
        self.world.trace(str(process), render(note))
        self.cluster.noted(process, note)
        name = COUNTED_NOTES.get(note.event)
        if name is not None:
            self.world.reached[name] += 1

    def processes(self) -> list[SimulatedProcess]:
        """Return the machine's live processes."""
        there = (self.corosync, self.messaging, self.controller, self.executor)
        return [process for process in there if process is not None]

    # -- processes -------------------------------------------------------------------------------------------------

    def process_died(self, process: SimulatedProcess, reason: str) -> None:
        """Close a dead process's connections and notify its parent."""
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
            self.controller = ControllerProcess(self)
            return self.controller
        if kind == "lrmd" and self.executor is None:
            self.executor = ExecutorProcess(self)
            return self.executor
        return None

    def executor_started(self, process: ExecutorProcess) -> None:
        """Connect a new executor to its supervisor and to the controller."""
        self._attach(process)
        if self.controller is not None:
            self._join_executor(self.controller)

    def controller_started(self, process: ControllerProcess) -> None:
        """Connect a new controller to heartbeat and to the executor."""
        self._attach(process)
        self._join_executor(process)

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
