"""The simulated shell of the messaging layer over the real node core."""

from __future__ import annotations

from typing import TYPE_CHECKING

from heartbeat.events import (
    AddressAnswered,
    AskArbiter,
    Booted,
    DatagramReceived,
    Effect,
    Event,
    Paused,
    Persist,
    Persisted,
    PromiseReset,
    RebootNode,
    SendDatagram,
)
from heartbeat.messages import ClusterSettings, Member, ViewInstalled, ViewLost
from heartbeat.node import HeartbeatNode
from heartbeat.packets import Heartbeat, LastWord
from heartbeat.session.messages import CloseLink, PeerLinkDown, PeerLinkUp, SegmentReceived, SendSegment
from heartbeat.supervision.events import (
    EndHeartbeat,
    KillProcess,
    StartProcess,
    TellExecutor,
    ToController,
)
from heartbeat.tiebreak.evidence import Tiebreakers
from heartbeat.timing import Timing
from ipc.note import Note
from ipc.timers import CancelTimer, SetTimer
from ipc.units import Milliseconds
from lab.simulator.last_words import LastWords
from lab.simulator.network import Stream
from lab.simulator.promises.views import ViewWatch
from lab.simulator.supervisor import SimulatedSupervisor
from lab.simulator.third_party import ARBITER, PING_MS
from lab.simulator.watchdog import TIME_MS

if TYPE_CHECKING:
    from heartbeat.packets import Packet
    from lab.simulator.machine import SimulatedMachine

FSYNC_MS = (1, 30)
SLOW_FSYNC_MS = (50, 600)
DIAL_MS = (2, 60)
FEED_MS = 500
"""How often the daemon feeds its watchdog."""


class MessagingProcess(SimulatedSupervisor):
    """heartbeat."""

    def __init__(self, machine: SimulatedMachine) -> None:
        super().__init__(machine)
        scenario = machine.cluster.scenario
        timing = Timing(
            keepalive_ms=scenario.keepalive_ms,
            warntime_ms=scenario.warntime_ms,
            deadtime_ms=scenario.deadtime_ms,
            initdead_ms=scenario.initdead_ms,
        )
        settings = ClusterSettings(scenario.deadtime_ms, stop_grace_ms=scenario.stop_grace_ms)
        third = scenario.third_party
        ties = Tiebreakers(ARBITER if third == "arbiter" else "", third == "ping", scenario.wait_for_all)
        self.core = HeartbeatNode(machine.name, scenario.nodes, timing, settings, machine.disk.heartbeat, ties=ties)
        self._watch = ViewWatch(machine.world, scenario, machine.name)
        self._worth: object = None
        self._streams: dict[tuple[Member, int], Stream] = {}
        self._dialling: dict[str, Member] = {}
        self._fsync_until = 0
        self._life: Member | None = None
        """The newest life that was heard of."""
        self._left = False
        """It ends in good order: nobody speaks for it."""

    def boot(self) -> None:
        """First event. Where an earlier process has promised a reset, it is waited for."""
        if not self.machine.watchdog.promised:
            self.later(self.world.delay(*self.machine.cluster.tempo.boot), self._begin)

    def _begin(self) -> None:
        armed = self.machine.cluster.scenario.has_watchdog(self.machine.name)
        self.dispatch(Booted(predecessor_alive=self.machine.executor is not None, watchdog_ms=TIME_MS if armed else 0))
        if armed:
            self._feed()
        if self.machine.cluster.scenario.third_party == "ping":
            self._ping()

    def _ping(self) -> None:
        def answered(asked_at: Milliseconds) -> None:
            self.post(AddressAnswered(asked_at))

        self.machine.cluster.router.ping(self.machine.name, answered)
        self.later(PING_MS, self._ping)

    def _feed(self) -> None:
        if self.core.may_feed_watchdog(Milliseconds(self.world.now)):
            self.machine.watchdog.feed()
        self.later(FEED_MS, self._feed)

    def die(self, reason: str) -> None:
        """The process that waited for this speaks, where it would be understood."""
        if self.alive and not self._left and self._life is not None and self.core.last_words_understood:
            LastWords(self.machine, self._life, self._to_all)
        super().die(reason)

    def paused_for(self, duration_ms: int) -> None:
        """As the daemon does: the pause comes before all that is queued."""
        self._watch.resumed()
        if duration_ms > self.machine.cluster.scenario.deadtime_ms:
            self.dispatch(Paused(Milliseconds(duration_ms)))

    def dispatch(self, event: object) -> None:
        """Give an event to the core, perform what it asks for."""
        for effect in self.core.handle(_event(event), self.world.now):
            self._perform(effect)
            if not self.alive:
                return
        self._life = self.core.me or self._life
        if self.core.quorum != self._worth:
            self._worth = self.core.quorum
            if self.core.me is not None:
                self.machine.cluster.invariants.membership.judged(self.core.me, self.core.quorum)
            others = map(_messaging, self.machine.cluster.machines.values())
            running = [process.core for process in others if process is not None and not process.stalled]
            self.machine.cluster.invariants.pair.judged(running)
        if self.core.me is not None:
            self.machine.lives[self.core.me.generation] = self.machine.boots

    def _perform(self, effect: Effect) -> None:
        match effect:
            case SendDatagram():
                self._send(effect)
            case Persist():
                self._persist(effect)
            case ToController():
                if isinstance(effect.message, ViewInstalled):
                    self.machine.cluster.invariants.membership.agreed(self.machine.name, effect.message.view)
                    self.machine.cluster.invariants.membership.installed(self.machine.name, effect.message.view)
                    self._watch.holds(effect.message.view)
                elif isinstance(effect.message, ViewLost):
                    self._watch.holds(None)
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
                if self._left and not self.core.left_running and self._life is not None:
                    self.machine.ended_empty.add(self._life.generation)
                self.die(f"exit {effect.code}: {effect.reason}")
            case AskArbiter(question):
                cluster, name = self.machine.cluster, self.machine.name
                cluster.network.datagram(name, ARBITER, lambda: cluster.arbiter.asked(name, question))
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
            self.machine.disk.heartbeat = effect.state
            self.dispatch(Persisted(effect.token))

        self.later(self._fsync_until - self.world.now, synced)

    # -- datagrams and streams -------------------------------------------------------------------------------------

    def _send(self, effect: SendDatagram) -> None:
        packet = effect.packet
        cluster = self.machine.cluster
        cluster.invariants.membership.sent(self.machine.name, self.pid, packet, self.machine.disk.heartbeat)
        self._watch.sent(packet)
        if isinstance(packet, Heartbeat) and packet.is_goodbye:
            # From this word on the others may start what ran here.
            cluster.invariants.resources.left(packet.sender, self.machine.resources.active)
        self._to_all(packet, effect.to)

    def _to_all(self, packet: Packet, to: tuple[str, ...] = ()) -> None:
        cluster = self.machine.cluster
        for name, machine in cluster.machines.items():
            if name != self.machine.name and (not to or name in to):
                cluster.network.datagram(self.machine.name, name, lambda machine=machine: _hand_over(machine, packet))  # type: ignore[misc]

    def datagram(self, packet: Packet) -> None:
        """A datagram arrives from the network."""
        self.later(0, lambda: self._datagram(packet))

    def _datagram(self, packet: Packet) -> None:
        if not isinstance(packet, LastWord):
            self._dial(packet.sender)
        self._watch.received(packet)
        self.dispatch(DatagramReceived(packet, "eth0"))

    def _dial(self, peer: Member) -> None:
        """As the daemon: the node with the smaller name connects to a life that it has no stream to."""
        if self.machine.name > peer.name or self._dialling.get(peer.name) == peer or self.core.me is None:
            return
        if any(member == peer and stream.open for (member, _), stream in self._streams.items()):
            return
        self._dialling[peer.name] = peer
        self.later(self.world.delay(*DIAL_MS), lambda: self._connect(peer))

    def _connect(self, peer: Member) -> None:
        self._dialling.pop(peer.name, None)
        cluster = self.machine.cluster
        other = _messaging(cluster.machines[peer.name])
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
        """A stream to this life of a peer stands."""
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
            other = _messaging(cluster.machines[effect.peer.name])
            if other is not None:
                other.later(0, lambda: other.segment(mine, stream, effect))

        cluster.network.transmit(stream, self.machine.name, deliver)

    def segment(self, peer: Member, stream: Stream, sent: SendSegment) -> None:
        """A segment came on a stream."""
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


def _event(event: object) -> Event:
    assert isinstance(event, Event)
    return event


def _hand_over(machine: SimulatedMachine, packet: Packet) -> None:
    messaging = _messaging(machine)
    if messaging is not None:
        messaging.datagram(packet)


def _messaging(machine: SimulatedMachine) -> MessagingProcess | None:
    assert machine.messaging is None or isinstance(machine.messaging, MessagingProcess)
    return machine.messaging
