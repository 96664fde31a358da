"""The simulated I/O that both cluster stacks share: child processes, disk, watchdog and TCP streams."""

from __future__ import annotations

from typing import Any

from heartbeat.events import (
    Booted,
    LayerEffect,
    Persist,
    Persisted,
    PersistFailed,
    PromiseReset,
    RebootNode,
)
from heartbeat.messages import Member
from heartbeat.messaging_layer import MessagingLayer
from heartbeat.packets import Origin
from heartbeat.protocol_timeouts import feed_interval_ms
from heartbeat.session.messages import CloseLink, PeerLinkDown, PeerLinkUp, SegmentReceived, SendSegment
from heartbeat.supervision.events import (
    EndHeartbeat,
    KillProcess,
    StartProcess,
    TellExecutor,
    ToController,
)
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer
from lab.simulator.network import Stream
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.supervisor import SimulatedSupervisor

FSYNC_MS = (1, 30)
SLOW_FSYNC_MS = (50, 600)
DIAL_MS = (2, 60)


class LayerProcess[Core: MessagingLayer[Any]](SimulatedSupervisor):
    """The base class of simulated heartbeat processes that run a real messaging core."""

    machine: SimulatedMachine

    def __init__(self, machine: SimulatedMachine, core: Core) -> None:
        super().__init__(machine)
        self.core = core
        self._streams: dict[tuple[Member, int], Stream] = {}
        self._dialling: dict[str, Member] = {}
        self._fsync_until = 0
        self._incarnation: Member | None = None
        """The most recent incarnation of this process."""
        self._left = False
        """Whether the process is exiting cleanly, and so needs no crash announcement."""

    def boot(self) -> None:
        """Start the core, unless a previous process has committed the node to a watchdog reset."""
        if not self.machine.watchdog.promised:
            self.later(self.world.delay(*self.machine.cluster.tempo.boot), self._begin)

    def view_number(self) -> int:
        """Return the number of the current view, or 0."""
        return 0 if self.core.view is None else self.core.view.number

    def _begin(self) -> None:
        armed = self.machine.cluster.scenario.has_watchdog(self.machine.name)
        watchdog_ms = self.machine.cluster.scenario.watchdog_ms if armed else 0
        # The time is omitted, so that a restored node depends on its peers to find an unused generation.
        origin = Origin(self.pid, self.machine.hardware)
        self.dispatch(Booted(self.machine.executor is not None, watchdog_ms, origin=origin))
        if armed:
            self._feed()

    def _feed(self) -> None:
        if self.core.may_feed_watchdog(Milliseconds(self.world.now)):
            self.machine.watchdog.feed()
        self.later(feed_interval_ms(self.machine.cluster.scenario.watchdog_ms), self._feed)

    def _record_incarnation(self) -> None:
        if (me := self.core.me) is not None:
            self._incarnation = me
            # A restored disk repeats an ended generation until a peer objects. That matters only if it joins a view.
            if me.generation not in self.machine.lives or self.core.view is not None:
                self.machine.lives[me.generation] = self.machine.boots

    def _perform_common(self, effect: LayerEffect) -> None:
        match effect:
            case Persist():
                self._persist(effect)
            case ToController():
                self.tell("crmd", effect.message)
            case TellExecutor():
                self.tell("lrmd", effect.message)
            case StartProcess():
                self.start_child(effect.process)
            case KillProcess():
                self._kill(effect)
            case SendSegment():
                self._send_segment(effect)
            case CloseLink():
                self._close(effect.peer, effect.link)
            case SetTimer():
                self.set_timer(effect.name, effect.at)
            case CancelTimer():
                self.cancel_timer(effect.name)
            case Note():
                self.machine.note(self, effect)
            case EndHeartbeat():
                self.machine.wanted = effect.code != 0 or self.machine.wanted
                self._left = effect.code == 0
                if self._left and not self.core.keeps_watchdog:
                    self.machine.watchdog.disarm()
                if self._left and not self.core.left_running and self._incarnation is not None:
                    self.machine.ended_empty.update(self.machine.lives)
                self.die(f"exit {effect.code}: {effect.reason}")
            case RebootNode():
                self.machine.reboot(effect.reason)
            case PromiseReset():
                self.machine.watchdog.promised = effect.given

    # -- disk ------------------------------------------------------------------------------------------------------

    def _persist(self, effect: Persist) -> None:
        slow = self.machine.disk.slow or self.world.chance(0.02)
        delay = self.world.delay(*(SLOW_FSYNC_MS if slow else FSYNC_MS))
        self._fsync_until = max(self._fsync_until, self.world.now + delay, self.machine.disk.hangs_until)

        def synced() -> None:
            if self.machine.disk.state_file_fails:
                self.dispatch(PersistFailed(effect.token, "Read-only file system"))
                return
            self.machine.disk.heartbeat = effect.state
            self.dispatch(Persisted(effect.token))

        self.later(self._fsync_until - self.world.now, synced)

    # -- streams ---------------------------------------------------------------------------------------------------

    def _dial(self, peer: Member) -> None:
        """Connect to a peer's incarnation if no stream exists.

        As in the daemon, the node with the lower name connects.
        """
        if self.machine.name > peer.name or self._dialling.get(peer.name) == peer or self.core.me is None:
            return
        if any(member == peer and stream.open for (member, _), stream in self._streams.items()):
            return
        self._dialling[peer.name] = peer
        self.later(self.world.delay(*DIAL_MS), lambda: self._connect(peer))

    def _connect(self, peer: Member) -> None:
        self._dialling.pop(peer.name, None)
        cluster = self.machine.cluster
        other = _layer(cluster.machines[peer.name])
        mine = self.core.me
        ways = (
            cluster.network.stream_passes(self.machine.name, peer.name),
            cluster.network.stream_passes(peer.name, self.machine.name),
        )
        if other is None or mine is None or other.core.me != peer or other.stalled or not all(ways):
            return
        stream = cluster.network.connect(self.machine.name, peer.name)
        self.linked(peer, stream)
        other.later(0, lambda: other.linked(mine, stream))

    def linked(self, peer: Member, stream: Stream) -> None:
        """Register a new stream to a peer's incarnation."""
        if not stream.open:
            return
        self._streams[(peer, stream.number)] = stream
        stream.on_break[self.machine.name] = lambda: self.later(0, lambda: self._broken(peer, stream))
        self.dispatch(PeerLinkUp(peer, stream.number))

    def _broken(self, peer: Member, stream: Stream) -> None:
        if self._streams.pop((peer, stream.number), None) is not None:
            self.dispatch(PeerLinkDown(peer, stream.number))

    def _send_segment(self, effect: SendSegment) -> None:
        stream = self._streams.get((effect.peer, effect.link))
        mine = self.core.me
        if stream is None or mine is None:
            return
        cluster = self.machine.cluster

        def deliver() -> None:
            other = _layer(cluster.machines[effect.peer.name])
            if other is not None:
                other.later(0, lambda: other.segment(mine, stream, effect))

        cluster.network.transmit(stream, self.machine.name, deliver)

    def segment(self, peer: Member, stream: Stream, sent: SendSegment) -> None:
        """Deliver a segment that arrived on a stream."""
        if (peer, stream.number) in self._streams:
            self.dispatch(SegmentReceived(peer, stream.number, sent.segment))

    def _close(self, peer: Member, link: int) -> None:
        stream = self._streams.pop((peer, link), None)
        if stream is not None:
            self.machine.cluster.network.close(stream, self.machine.name)

    def _kill(self, effect: KillProcess) -> None:
        for child in (self.machine.controller, self.machine.executor):
            if child is not None and child.name == effect.process and child.pid == effect.pid:
                child.die("killed by the supervisor")


def _layer(machine: SimulatedMachine) -> LayerProcess[Any] | None:
    assert machine.messaging is None or isinstance(machine.messaging, LayerProcess)
    return machine.messaging
