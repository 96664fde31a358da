"""Simulates the TLS connections between controllers and remote nodes.

A network cut drops packets silently. Pending data arrives when the path is restored, even if the sender has closed the
connection. A powered-off machine is equally silent, and resets the connection after it boots.
"""

from __future__ import annotations

from collections import deque

from crmd.events import FromLink, Link, LinkEnded
from lab.simulator.network import RESEND_MS
from lab.simulator.nodes.process import SimulatedProcess
from lab.simulator.nodes.remote_node import SimulatedRemote
from remoted.events import FromMember, MemberGone

SYN_AGAIN_MS = 1000
ORPHAN_MS = 30_000
"""How long the kernel keeps retransmitting on a closed connection."""


class _End:
    """One process's side of a link."""

    def __init__(self, process: SimulatedProcess) -> None:
        self.process = process
        self.boot = process.machine.boots
        self.unsent: deque[object] = deque()
        """The queued messages. None marks the end of the stream."""
        self.sending = False
        self.closed_at: int | None = None

    @property
    def is_known(self) -> bool:
        """Whether the machine is still up in the boot that created this endpoint."""
        return self.process.machine.powered and self.process.machine.boots == self.boot


class SimulatedLink:
    """A connection from a controller to a remote node. It delivers in order and fails as a whole."""

    def __init__(self, controller: SimulatedProcess, link: Link, remote: SimulatedRemote | None) -> None:
        """Begin to connect. If `remote` is None, no machine has the address and the attempt never completes."""
        self.controller = controller
        self._remote = remote
        self._cluster = controller.machine.cluster
        self._world = controller.world
        self._link = link
        self._number = 0
        """The remote node's identifier for this connection."""
        self.member = _End(controller)
        self._machine: _End | None = None
        self._stands = False
        self._world.after(self._delay(), self._connect)

    def _delay(self) -> int:
        weather = self._cluster.network.weather
        delay = self._world.delay(*self._cluster.tempo.link) + self._world.delay(0, weather.delay_ms[1] // 4)
        while weather.loss and self._world.chance(weather.loss / 2):
            delay += RESEND_MS
        return delay

    def _connect(self) -> None:
        controller, passes = self.member.process, self._cluster.network.stream_passes
        if self.member.closed_at is not None or not controller.alive:
            return
        here, machine = controller.machine.name, self._remote
        if machine is None or not machine.powered or not (passes(here, machine.name) and passes(machine.name, here)):
            self._world.after(SYN_AGAIN_MS, self._connect)
        elif machine.stranger:
            controller.post(LinkEnded(self._link, machine.stranger, stranger=True), self._delay())
        elif (daemon := machine.daemon) is None:
            controller.post(LinkEnded(self._link, "connection refused"), self._delay())
        else:
            self._machine, self._number = _End(daemon), daemon.accept(self)
            daemon.later(self._delay(), lambda: controller.later(self._delay(), self._shaken_hands))

    def _shaken_hands(self) -> None:
        if self.member.closed_at is None:
            self._stands = True
            self._flush(self.member)

    def send(self, sender: SimulatedProcess, message: object) -> None:
        """Queue a message for the other end."""
        end = self._end_of(sender)
        if end.closed_at is None:
            end.unsent.append(message)
            self._flush(end)

    def close(self, closer: SimulatedProcess) -> None:
        """Close one end, either explicitly or because its process has died."""
        end = self._end_of(closer)
        if end.closed_at is not None:
            return
        if not self._stands:
            end.unsent.clear()
        end.closed_at = self._world.now
        end.unsent.append(None)
        self._flush(end)

    def _end_of(self, process: SimulatedProcess) -> _End:
        end = self.member if process is self.member.process else self._machine
        assert end is not None
        return end

    def _flush(self, end: _End) -> None:
        if self._machine is not None and (self._stands or end.closed_at is not None) and not end.sending:
            end.sending = True
            self._world.after(self._delay(), lambda: self._deliver(end))

    def _deliver(self, end: _End, waited_ms: int = 0) -> None:
        other = self._machine if end is self.member else self.member
        assert other is not None
        if not end.is_known or (end.closed_at is not None and self._world.now > end.closed_at + ORPHAN_MS):
            return
        there = other.process.machine
        if not there.powered or not self._cluster.network.stream_passes(end.process.machine.name, there.name):
            self._cluster.network.stopped[end.process.machine.name, there.name] += there.powered
            self._cluster.network.retry_later(lambda total_ms: self._deliver(end, total_ms), waited_ms)
            return
        end.sending = False
        if not other.is_known:
            self._arrives(end, None)
        while end.unsent:
            self._arrives(other, end.unsent.popleft())

    def _arrives(self, end: _End, message: object) -> None:
        end.process.later(0, lambda: self._read(end, message))

    def _read(self, end: _End, message: object) -> None:
        if end.closed_at is not None:
            return
        event: object
        if message is None:
            end.closed_at = self._world.now
            end.process.links.pop(self._link if end is self.member else self._number, None)
            event = LinkEnded(self._link, "connection closed") if end is self.member else MemberGone(self._number)
        elif end is self.member:
            event = FromLink(self._link, message)  # type: ignore[arg-type]
        else:
            event = FromMember(self._number, message)  # type: ignore[arg-type]
        end.process.dispatch(event)
