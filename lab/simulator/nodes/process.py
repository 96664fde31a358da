"""Simulated processes with event queues and timers, and the Unix sockets between them."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Protocol

from ipc.timers import TimerFired
from lab.simulator.nodes.host import Host
from lab.simulator.world import World


class RemoteLink(Protocol):
    """A connection between a controller and the daemon of a remote node."""

    controller: SimulatedProcess

    def send(self, sender: SimulatedProcess, message: object) -> None: ...
    def close(self, closer: SimulatedProcess) -> None: ...


class SimulatedProcess:
    """The base class of simulated daemons. Subclasses implement `dispatch`."""

    name = "process"

    def __init__(self, machine: Host) -> None:
        self.machine = machine
        self.node = machine.name
        self.world: World = machine.world
        self.pid = machine.next_pid()
        self.alive = True
        self.born_at = machine.world.now
        self.links: dict[object, RemoteLink] = {}
        """The connections between controllers and remote nodes, keyed by this process's identifier for each."""
        self._timers: dict[str, object] = {}
        self._backlog: list[Callable[[], None]] = []
        self._ready: deque[Callable[[], None]] = deque()
        """The actions that are waiting for the machine's CPU."""
        self._stalled_at: int | None = None

    def __str__(self) -> str:
        return f"{self.machine.name}/{self.name}"

    def dispatch(self, event: object) -> None:
        """Pass one event to the core and perform its effects."""
        raise NotImplementedError

    def paused_for(self, duration_ms: int) -> None:
        """Handle the end of a pause. This is called before any event that arrived during the pause."""

    def post(self, event: object, delay_ms: int = 0) -> None:
        """Dispatch an event after a delay, if the process is still alive. A pause postpones the event."""
        self.later(delay_ms, lambda: self.dispatch(event))

    def later(self, delay_ms: int, action: Callable[[], None]) -> None:
        """Run an action in this process after a delay, if the process is still alive."""
        self.world.after(delay_ms, lambda: self._arrive(action))

    def take(self, event: object) -> None:
        """Dispatch an event now, or as soon as the process resumes."""
        self._arrive(lambda: self.dispatch(event))

    def _arrive(self, action: Callable[[], None]) -> None:
        if not self.machine.cluster.tempo.event_us:
            self._run(action)
            return
        self._ready.append(action)
        if len(self._ready) == 1:
            self._use_processor()

    def _use_processor(self) -> None:
        machine, now = self.machine, self.world.now
        while self._ready and machine.busy_until_us // 1000 <= now:
            machine.busy_until_us = max(machine.busy_until_us, now * 1000) + machine.cluster.tempo.event_us
            self._run(self._ready[0])
            self._ready.popleft()
        if self._ready:
            self.world.after(machine.busy_until_us // 1000 - now, self._use_processor)

    def _run(self, action: Callable[[], None]) -> None:
        if not self.alive:
            return
        if self.stalled:
            self._backlog.append(action)
        else:
            action()

    @property
    def stalled(self) -> bool:
        """Whether the process or its whole machine is paused."""
        return self.machine.paused or self._stalled_at is not None

    def stall(self) -> None:
        """Pause this process until `go_on` is called, as SIGSTOP or CPU starvation would."""
        if self.alive and self._stalled_at is None:
            self._stalled_at = self.world.now
            self.world.trace(str(self), "stalls")

    def go_on(self) -> None:
        """Resume a process that `stall` paused."""
        if not self.alive or self._stalled_at is None:
            return
        duration, self._stalled_at = self.world.now - self._stalled_at, None
        self.world.trace(str(self), f"goes on after {duration} ms")
        if not self.machine.paused:
            self.resume(duration)

    def resume(self, duration_ms: int) -> None:
        """Notify the process of a pause, then run the actions that were queued during it."""
        if self._stalled_at is not None:
            return
        backlog, self._backlog = self._backlog, []
        if self.alive:
            self.paused_for(duration_ms)
        for action in backlog:
            if self.alive:
                action()

    def set_timer(self, name: str, at: int) -> None:
        """Set or replace a named timer."""
        token = object()
        self._timers[name] = token
        self.later(at - self.world.now, lambda: self._fire(name, token))

    def cancel_timer(self, name: str) -> None:
        """Cancel a named timer."""
        self._timers.pop(name, None)

    def _fire(self, name: str, token: object) -> None:
        if self._timers.get(name) is token:
            del self._timers[name]
            self.dispatch(TimerFired(name))

    def die(self, reason: str) -> None:
        """End the process immediately. Its connections close after their pending data has been read."""
        if not self.alive:
            return
        self.alive = False
        self._timers.clear()
        self.world.trace(str(self), f"dies: {reason}")
        for link in self.links.values():
            link.close(self)
        self.machine.process_died(self, reason)


@dataclass(frozen=True)
class EndPoint:
    """The receiving side of a simulated socket."""

    received: Callable[[Any], None]
    """Handles a message from the peer."""
    closed: Callable[[], None]
    """Handles the end of the connection."""


class SimulatedSocket:
    """An ordered, reliable Unix socket between two processes, which closes when either dies."""

    def __init__(self, first: SimulatedProcess, second: SimulatedProcess) -> None:
        self.ends = (first, second)
        self.open = True
        self._busy_until = [0, 0]
        self.handlers: dict[SimulatedProcess, EndPoint] = {}

    def send(self, sender: SimulatedProcess, message: object) -> None:
        """Queue a message for the peer. It is lost if the peer has died."""
        if not self.open:
            return
        side = self.ends.index(sender)
        receiver = self.ends[1 - side]
        at = max(self._busy_until[side], _next_read(sender))
        self._busy_until[side] = at
        receiver.later(at - sender.world.now, lambda: self._deliver(receiver, message))

    def _deliver(self, receiver: SimulatedProcess, message: object) -> None:
        if receiver in self.handlers:
            self.handlers[receiver].received(message)

    def end(self, dead: SimulatedProcess) -> None:
        """Close the socket because one process has died. The peer first receives any pending messages."""
        if not self.open:
            return
        self.open = False
        side = self.ends.index(dead)
        survivor = self.ends[1 - side]
        at = max(
            self._busy_until[side], survivor.world.now + survivor.world.delay(*survivor.machine.cluster.tempo.socket)
        )
        survivor.later(at - survivor.world.now, lambda: self._finish(survivor))

    def _finish(self, survivor: SimulatedProcess) -> None:
        handler = self.handlers.pop(survivor, None)
        if handler is not None:
            handler.closed()


def _next_read(process: SimulatedProcess) -> int:
    """Draw the arrival time of a message that is sent now."""
    return process.world.now + process.world.delay(*process.machine.cluster.tempo.socket)
