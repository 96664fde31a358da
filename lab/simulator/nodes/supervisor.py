"""Simulates how heartbeat and remoted start their child daemons and communicate with them."""

from __future__ import annotations

from abc import abstractmethod

from heartbeat.events import ControllerSaid
from heartbeat.supervision.events import (
    ChildAttached,
    ChildDetached,
    ExecutorReported,
    ProcessExited,
    ProcessStarted,
)
from ipc.supervision import ExecutorState
from lab.simulator.nodes.controller import ControllerProcess
from lab.simulator.nodes.executor import ExecutorProcess
from lab.simulator.nodes.host import Host
from lab.simulator.nodes.process import EndPoint, SimulatedProcess, SimulatedSocket

TAKES_THE_LOCK_MS = (10, 100)


class SupervisorHost(Host):
    """A machine on which a supervisor can start child processes and connect to them."""

    @abstractmethod
    def spawn(self, kind: str) -> SimulatedProcess | None: ...

    @abstractmethod
    def connect(self, first: SimulatedProcess, second: SimulatedProcess) -> SimulatedSocket: ...


class SimulatedSupervisor(SimulatedProcess):
    """The base class of simulated parent daemons. Subclasses handle their children's events in `dispatch`."""

    name = "heartbeat"
    machine: SupervisorHost

    def __init__(self, machine: SupervisorHost) -> None:
        super().__init__(machine)
        self.children: set[int] = set()
        """The pids of the processes that this supervisor started."""
        self._sockets: dict[str, SimulatedSocket] = {}
        self._waiting: list[str] = []

    def boot(self) -> None:
        """Start the daemon."""
        raise NotImplementedError

    def view_number(self) -> int:
        """Return the number of the view that a status query would report, or 0."""
        return 0

    def start_child(self, kind: str) -> None:
        """Start lrmd or crmd as soon as no previous instance holds its lock."""
        child = self.machine.spawn(kind)
        if child is None:
            self._waiting.append(kind)
            return
        self.children.add(child.pid)
        self.post(ProcessStarted(kind, child.pid), 1)  # type: ignore[arg-type]

    def attached(self, child: ControllerProcess | ExecutorProcess) -> None:
        """Accept a child's connection."""
        connection = self.machine.connect(self, child)
        self._sockets[child.name] = connection
        detached = ChildDetached(child.name, child.pid)  # type: ignore[arg-type]
        connection.handlers[self] = EndPoint(self._from_child, lambda: self.dispatch(detached))
        child.attach_supervisor(connection)
        self.post(ChildAttached(child.name, child.pid))  # type: ignore[arg-type]

    def _from_child(self, message: object) -> None:
        if isinstance(message, ExecutorState):
            self.dispatch(ExecutorReported(message))
        else:
            self.dispatch(ControllerSaid(message))  # type: ignore[arg-type]

    def child_died(self, child: SimulatedProcess, reason: str) -> None:
        """Handle a process's exit, and start any child that was waiting for its lock."""
        if child.pid in self.children:
            self.post(ProcessExited(child.name, child.pid, reason), 1)  # type: ignore[arg-type]
        if child.name in self._waiting:
            self._waiting.remove(child.name)
            self.later(self.world.delay(*TAKES_THE_LOCK_MS), lambda: self.start_child(child.name))

    def tell(self, kind: str, message: object) -> None:
        """Send a message to a child, if it is connected."""
        connection = self._sockets.get(kind)
        if connection is not None:
            connection.send(self, message)
