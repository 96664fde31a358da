"""Reliable, ordered delivery of controller messages over redundant connections (pure core).

Each ordered pair of incarnations has one stream of numbered chunks. The sender keeps unacknowledged chunks, so the
stream continues on another connection without loss or duplication. While no connection makes progress, the chunks also
travel over the membership's channel (`heartbeat.session.fallback`). A message is delivered only within the view in
which it was sent. See docs/design/membership.md.
"""

from collections.abc import Iterable, Iterator

from heartbeat.messages import Delivered, Member, View
from heartbeat.session.fallback import STALL_MS, FallbackSender, Reassembly
from heartbeat.session.message_chunks import CHUNK_BYTES, InboundStream, OutboundStream
from heartbeat.session.messages import (
    Ack,
    Chunk,
    CloseLink,
    FallbackPacket,
    Fragment,
    FragmentAck,
    LifeChanged,
    MembersChanged,
    MembersLost,
    PeerLinkDown,
    PeerLinkUp,
    Resume,
    Segment,
    SegmentReceived,
    SendPayload,
    SendSegment,
    SessionEffect,
    SessionEvent,
    StreamBroken,
)
from ipc.log.record import Note
from ipc.size_limits import MESSAGE_BYTES_MAX
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer, TimerFired

TURN_BYTES_MAX = 64 * 1024
"""The maximum data that one call of `handle` sends, so that large messages do not delay heartbeats."""

ACK_DELAY_MS = 50
"""How long an acknowledgement is delayed in order to piggyback it on a chunk."""

ACK_AT_ONCE_BYTES = 256 * 1024
"""The amount of received data that triggers an immediate acknowledgement, to keep the sender's window open."""

TURN_TIMER = "session.turn"
ACK_TIMER = "session.ack"
STALL_TIMER = "session.stall"


class _Peer:
    """The message streams and TCP connections to one peer. They are replaced when that peer restarts."""

    def __init__(self, me: Member, member: Member, message_max: int) -> None:
        self.member = member
        self.outbound = OutboundStream(message_max)
        self.inbound = InboundStream(message_max)
        self.links: list[int] = []
        """Links that are up, in the order in which they came up."""
        self.resumed: set[int] = set()
        """The connections on which the peer has sent `Resume`. Only these can carry the outbound stream."""
        self.active: int | None = None
        """The connection that carries the outbound stream. The peer may choose a different one for its own."""
        self.fallback = FallbackSender(me, member)
        self.reassembly = Reassembly()

    def acknowledge(self, received: int) -> bool:
        """Discard acknowledged chunks. Return False if the peer acknowledged a chunk that was never sent."""
        before = self.outbound.acknowledged
        is_valid = self.outbound.acknowledge(received)
        if self.outbound.acknowledged > before:
            self.fallback.on_progress()
        return is_valid

    def unacknowledged(self) -> Iterator[Chunk]:
        return self.outbound.unacknowledged(has_connection=self.active is not None)


class Session:
    """Manages the message streams between this node and its peers.

    Messages are delivered at most once, in order, and only during the cluster membership in which they were sent.
    """

    def __init__(self, me: Member, message_max: int = MESSAGE_BYTES_MAX) -> None:
        """Create the messaging session of the local member `me`, for messages of up to `message_max` bytes."""
        self._me = me
        self._message_max = message_max
        self._peers: dict[str, _Peer] = {}
        self._view: View | None = None
        self._newest_view = 0
        self._turn_asked = False
        self._ack_asked = False
        self._stall_asked = False

    def handle(self, event: SessionEvent, now: Milliseconds) -> list[SessionEffect]:
        """Update the message streams for one event.

        Return the I/O requests (effects) that the caller must carry out, in order.
        """
        effects: list[SessionEffect] = []
        match event:
            case PeerLinkUp(member, link):
                self._link_up(member, link, effects)
            case PeerLinkDown(member, link):
                self._link_down(member, link)
            case SegmentReceived(member, link, segment):
                self._received(member, link, segment, now, effects)
            case SendPayload(to, view, payload):
                self._queue(to, view, payload, effects)
            case MembersChanged(view):
                self._view_installed(view, effects)
            case MembersLost():
                self._view_lost()
            case LifeChanged(me):
                self._start_incarnation(me, effects)
            case TimerFired(name):
                self._timer(name, now, effects)
            case Fragment() | FragmentAck():
                self._on_fallback_packet(event, now, effects)
        if not isinstance(event, PeerLinkUp | PeerLinkDown | SegmentReceived):
            self._send_turn(self._peers.values(), now, effects)
            self._send_bursts(self._peers.values(), now, effects)
        elif (peer := self._known(event.peer)) is not None:
            self._send_turn((peer,), now, effects)  # the others have nothing to send, or wait for their turn
            self._send_bursts((peer,), now, effects)
        return effects

    @property
    def is_delivered(self) -> bool:
        """Whether the members of the current view have acknowledged all messages."""
        return all(peer.outbound.is_delivered for peer in self._peers.values() if self._is_member(peer.member))

    # links

    def _link_up(self, member: Member, link: int, effects: list[SessionEffect]) -> None:
        peer = self._peers.get(member.name)
        if peer is not None and peer.member.generation > member.generation:
            effects.append(CloseLink(member, link, "the connection was opened before the peer restarted"))
            return
        if peer is None or peer.member != member:
            peer = self._replace(member, effects)
        assert link not in peer.links, "each connection to a peer must have a unique connection number"
        peer.links.append(link)
        effects.append(SendSegment(member, link, Resume(received=peer.inbound.received)))

    def _replace(self, member: Member, effects: list[SessionEffect]) -> _Peer:
        """Create fresh message streams for a peer that has restarted, so that it does not receive messages queued
        before its restart.
        """
        old = self._peers.get(member.name)
        if old is not None:
            effects += [CloseLink(old.member, link, "the peer has restarted") for link in old.links]
        peer = _Peer(self._me, member, self._message_max)
        self._peers[member.name] = peer
        return peer

    def _link_down(self, member: Member, link: int) -> None:
        peer = self._known(member)
        if peer is None or link not in peer.links:
            return
        peer.links.remove(link)
        peer.resumed.discard(link)
        if peer.active == link:
            peer.active = None
            self._choose_link(peer)

    def _choose_link(self, peer: _Peer) -> None:
        """Select the TCP connection for sending to a peer, and resend all unacknowledged message fragments on it.

        Choose the oldest connection on which the peer has reported how much it has received (`Resume`). If that report
        is outdated, the peer merely gets duplicates, which it drops.
        """
        for link in peer.links:
            if link in peer.resumed:
                peer.active = link
                peer.outbound.rewind()
                return

    def _known(self, member: Member) -> _Peer | None:
        peer = self._peers.get(member.name)
        return peer if peer is not None and peer.member == member else None

    # receiving

    def _received(
        self, member: Member, link: int, segment: Segment, now: Milliseconds, effects: list[SessionEffect]
    ) -> None:
        peer = self._known(member)
        if peer is None or link not in peer.links:
            return
        peer.fallback.stop()
        match segment:
            case Resume(received):
                if self._acknowledged(peer, link, received, effects):
                    peer.resumed.add(link)
                    if peer.active is None:
                        self._choose_link(peer)
            case Ack(received):
                self._acknowledged(peer, link, received, effects)
            case Chunk():
                if self._acknowledged(peer, link, segment.ack, effects):
                    self._chunk(peer, link, segment, now, effects)

    def _acknowledged(self, peer: _Peer, link: int, received: int, effects: list[SessionEffect]) -> bool:
        if peer.acknowledge(received):
            return True
        self._refuse(peer, link, f"the peer acknowledged chunk {received}, which was never sent", effects)
        return False

    def _chunk(self, peer: _Peer, link: int, chunk: Chunk, now: Milliseconds, effects: list[SessionEffect]) -> None:
        message = peer.inbound.accept(chunk)
        if message is not None:
            self._deliver_or_hold(peer, *message, effects)
        elif peer.inbound.partial_bytes > self._message_max:
            self._refuse(peer, link, f"the peer sent a message of more than {self._message_max} bytes", effects)
            return
        self._plan_ack(peer, link, now, effects)

    def _plan_ack(self, peer: _Peer, link: int, now: Milliseconds, effects: list[SessionEffect]) -> None:
        if peer.inbound.unacknowledged_bytes >= ACK_AT_ONCE_BYTES:
            effects.append(SendSegment(peer.member, link, Ack(received=peer.inbound.acknowledge())))
        else:
            self._delay_ack(now, effects)

    def _delay_ack(self, now: Milliseconds, effects: list[SessionEffect]) -> None:
        if not self._ack_asked:
            self._ack_asked = True
            effects.append(SetTimer(ACK_TIMER, Milliseconds(now + ACK_DELAY_MS)))

    def _deliver_or_hold(self, peer: _Peer, view: int, payload: bytes, effects: list[SessionEffect]) -> None:
        current = self._view.number if self._view is not None else 0
        if view == current and self._is_member(peer.member) and not peer.inbound.is_broken_in(view):
            effects.append(Delivered(peer.member, view, payload))
        elif view > self._newest_view:
            if not peer.inbound.hold(view, payload):
                reason = (
                    f"the peer sent more than {self._message_max} bytes for a membership that this node has not joined"
                )
                effects.append(StreamBroken(peer.member, reason))
        else:
            effects.append(
                Note(
                    "info",
                    "session.dropped",
                    f"Dropped a message that {peer.member.name} sent before the membership changed",
                    {"peer": peer.member.name, "sent_in": view, "view": current},
                )
            )

    def _is_member(self, member: Member) -> bool:
        return self._view is not None and member in self._view.members

    def _refuse(self, peer: _Peer, link: int, reason: str, effects: list[SessionEffect]) -> None:
        """Close a connection after a protocol violation. The state of the streams is unchanged."""
        self._link_down(peer.member, link)
        effects.append(CloseLink(peer.member, link, reason))
        effects.append(
            Note(
                "error",
                "session.protocol",
                f"Closed the connection to {peer.member.name}: {reason}",
                {"peer": peer.member.name, "link": link},
            )
        )

    # sending

    def _queue(self, to: tuple[str, ...], view: int, payload: bytes, effects: list[SessionEffect]) -> None:
        if self._view is None or view != self._view.number:
            effects.append(
                Note(
                    "info",
                    "session.not_sent",
                    "Dropped an outgoing message because the membership has changed",
                    {"sent_in": view, "view": self._view.number if self._view is not None else 0},
                )
            )
            return
        named = frozenset(to)
        for member in self._view.members:
            if member.name == self._me.name or (named and member.name not in named):
                continue
            peer = self._peers.get(member.name)
            if peer is not None and peer.member.generation > member.generation:
                continue  # the peer has restarted, so the intended recipient no longer exists
            if peer is None or peer.member != member:
                peer = self._replace(member, effects)
            if not peer.outbound.queue(view, payload):
                effects.append(
                    StreamBroken(member, "the send queue is full because the peer is not reading its messages")
                )

    def _send_turn(self, peers: Iterable[_Peer], now: Milliseconds, effects: list[SessionEffect]) -> None:
        """Send up to TURN_BYTES_MAX to the peers in round-robin order, and set a timer if more is ready."""
        if self._turn_asked:
            return
        budget = TURN_BYTES_MAX
        ready = [peer for peer in peers if peer.active is not None and peer.outbound.can_send()]
        while ready and budget > 0:
            for peer in list(ready):
                assert peer.active is not None
                chunk = peer.outbound.next_chunk(min(CHUNK_BYTES, budget), peer.inbound.acknowledge())
                budget -= len(chunk.data)
                effects.append(SendSegment(peer.member, peer.active, chunk))
                if not peer.outbound.can_send():
                    ready.remove(peer)
                if budget <= 0:
                    break
        if ready:
            self._turn_asked = True
            effects.append(SetTimer(TURN_TIMER, now))

    def _timer(self, name: str, now: Milliseconds, effects: list[SessionEffect]) -> None:
        if name == TURN_TIMER:
            self._turn_asked = False
            self._rotate()
        elif name == STALL_TIMER:
            self._probe_stalled(now, effects)
        elif name == ACK_TIMER:
            self._ack_asked = False
            for peer in self._peers.values():
                link = peer.active if peer.active is not None else next(iter(peer.links), None)
                if peer.inbound.unacknowledged_chunks and link is not None:
                    effects.append(SendSegment(peer.member, link, Ack(received=peer.inbound.acknowledge())))

    def _rotate(self) -> None:
        """Rotate the order of the peers, so that a large message to one does not starve the others."""
        if self._peers:
            name = next(iter(self._peers))
            self._peers[name] = self._peers.pop(name)

    # the fallback

    def _send_bursts(self, peers: Iterable[_Peer], now: Milliseconds, effects: list[SessionEffect]) -> None:
        """Continue the streams that use the fallback, and start the stall timeout for undelivered data."""
        unwatched = []
        for peer in peers:
            if peer.outbound.is_delivered:
                peer.fallback.due = None
                continue
            if peer.fallback.can_send:
                effects += peer.fallback.next_burst(peer.unacknowledged())
            if peer.fallback.due is None and self._is_member(peer.member):
                unwatched.append(peer)
        if not unwatched:
            return
        due = Milliseconds(now + STALL_MS)
        for peer in unwatched:
            peer.fallback.due = due
        if not self._stall_asked:
            self._stall_asked = True
            effects.append(SetTimer(STALL_TIMER, due))

    def _probe_stalled(self, now: Milliseconds, effects: list[SessionEffect]) -> None:
        later = []
        for peer in self._peers.values():
            if peer.fallback.due is None:
                continue
            if peer.fallback.due > now:
                later.append(peer.fallback.due)
                continue
            peer.fallback.due = None
            if self._is_member(peer.member):
                effects += peer.fallback.probe(peer.unacknowledged())
        self._stall_asked = bool(later)
        if later:
            effects.append(SetTimer(STALL_TIMER, min(later)))

    def _on_fallback_packet(self, packet: FallbackPacket, now: Milliseconds, effects: list[SessionEffect]) -> None:
        if packet.to != self._me or not self._is_member(packet.sender):
            return
        peer = self._peers.get(packet.sender.name) or self._replace(packet.sender, effects)
        if peer.member != packet.sender:
            return  # the sender has restarted
        if isinstance(packet, FragmentAck):
            if peer.acknowledge(packet.received):
                peer.fallback.on_answer(packet.burst)
        elif peer.inbound.partial_bytes > self._message_max:
            effects.append(StreamBroken(peer.member, f"the peer sent a message of more than {self._message_max} bytes"))
        else:
            for chunk in peer.reassembly.add(packet, peer.inbound.received):
                if (message := peer.inbound.accept(chunk)) is not None:
                    self._deliver_or_hold(peer, *message, effects)
            if packet.burst:
                effects.append(FragmentAck(self._me, peer.member, packet.burst, peer.inbound.received))
            # An acknowledgement over TCP ends the fallback, or reveals that the peer has closed the connection.
            self._delay_ack(now, effects)

    # views

    def _view_installed(self, view: View, effects: list[SessionEffect]) -> None:
        assert view.number > self._newest_view, "view numbers only grow"
        self._view = view
        self._newest_view = view.number
        for member in view.members:
            peer = self._peers.get(member.name)
            if peer is not None and peer.member.generation < member.generation:
                self._replace(member, effects)
        for peer in self._peers.values():
            peer.outbound.drop_older_than(view.number)
            held = peer.inbound.release(view.number)
            if self._is_member(peer.member):
                effects += [Delivered(peer.member, view.number, payload) for payload in held]

    def _view_lost(self) -> None:
        self._view = None
        for peer in self._peers.values():
            peer.outbound.drop_older_than(self._newest_view + 1)

    def _start_incarnation(self, me: Member, effects: list[SessionEffect]) -> None:
        assert me.name == self._me.name
        assert me.generation > self._me.generation
        for peer in self._peers.values():
            effects += [CloseLink(peer.member, link, "this node is rejoining the cluster") for link in peer.links]
        self._me = me
        self._peers = {}
        self._view = None
