"""The pure core that delivers controller messages over Corosync during one incarnation of a node.

The Corosync process group determines the order. A large message travels over a TCP stream (`heartbeat.session`) and
only a placeholder goes through the group, so that a large CIB does not delay the token. If no stream is available, the
message goes through the group in fragments.
"""

from collections import deque
from dataclasses import dataclass, field

from heartbeat.corosync.events import Multicast
from heartbeat.corosync.messages import Carried
from heartbeat.messages import Delivered, Member, Transmit, View
from heartbeat.session.messages import (
    CloseLink,
    Fragment,
    LifeChanged,
    MembersChanged,
    PeerLinkDown,
    PeerLinkUp,
    SegmentReceived,
    SendPayload,
    SessionEffect,
    SessionEvent,
    StreamBroken,
)
from heartbeat.session.reliable_delivery import Session
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer, TimerFired

TIMER_PREFIX = "delivery."
LINK_TIMER = TIMER_PREFIX + "link"
STREAM_TIMER = TIMER_PREFIX + "stream"

LINK_WAIT_MS = 1000
"""How long after a member joins a large message waits for a stream to that member."""

DeliveryEffect = SessionEffect | Multicast


@dataclass(slots=True)
class _Inbox:
    """The messages received from one peer during the current membership that have not yet been passed to the
    controller.
    """

    serial: int = 0
    pieces: bytearray = field(default_factory=bytearray)
    waiting: deque[bytes | None] = field(default_factory=deque)
    """Messages in the sender's order. None is a placeholder for a message that arrives over the stream."""
    streamed: deque[bytes] = field(default_factory=deque)
    held_bytes: int = 0
    moved_at: int = 0
    """The time at which the wait for the stream began, or the stream last delivered data."""
    is_broken: bool = False


class GroupDelivery:
    """Delivers messages between controllers over Corosync, exactly once and in order.

    A message is delivered only during the membership in which it was sent. If these guarantees cannot be kept, it emits
    `StreamBroken`, which forces the nodes to agree on a new membership.
    """

    def __init__(self, me: Member, message_max: int, payload_max: int, patience_ms: int) -> None:
        """Set up the delivery of controller messages for this node.

        Peers announce large messages through Corosync and send them over TCP. If such a transfer stalls for
        `patience_ms`, the TCP connection is considered broken.
        """
        self._me = me
        self._message_max = message_max
        self._payload_max = payload_max
        self.patience_ms = patience_ms
        self._session = Session(me, message_max)
        self._links: dict[int, Member] = {}
        self._view: View | None = None
        self._met_at: dict[Member, Milliseconds] = {}
        self._outbox: deque[Transmit] = deque()
        self._serial = 0
        self._inboxes: dict[Member, _Inbox] = {}
        self._early: list[tuple[Member, Carried]] = []
        """Messages for a view that this node has proposed and that other members have already installed."""

    def installed(self, view: View, now: Milliseconds) -> list[DeliveryEffect]:
        """Switch message delivery to a new cluster membership.

        Undelivered messages from the previous membership are dropped.
        """
        self._view, self._serial = view, 0
        self._outbox.clear()
        self._inboxes = {member: _Inbox() for member in view.members if member != self._me}
        self._met_at = {member: self._met_at.get(member, now) for member in self._inboxes}
        effects = self.stream(MembersChanged(view), now)
        early, self._early = self._early, []
        for sender, carried in early:
            effects += self.carried(sender, carried, view.number, now)
        return effects

    def end(self, now: Milliseconds) -> list[DeliveryEffect]:
        """Close all TCP streams to peers, because this run (incarnation) of the messaging layer has ended."""
        self._view, self._inboxes = None, {}
        self._outbox.clear()
        return self.stream(LifeChanged(Member(self._me.name, self._me.generation + 1)), now)

    def timer(self, name: str, now: Milliseconds) -> list[DeliveryEffect]:
        """Handle the expiry of a delivery or session timer."""
        if name == LINK_TIMER:
            return self._send(now)
        return self._watch_streams(now) if name == STREAM_TIMER else self.stream(TimerFired(name), now)

    # sending

    def transmit(self, message: Transmit, now: Milliseconds) -> list[DeliveryEffect]:
        """Send a controller's message to other members.

        Drop it if the membership view that it was meant for has ended.
        """
        if self._view is None or message.view != self._view.number or not self._receivers(message.to):
            return []
        self._outbox.append(message)
        return self._send(now)

    def _receivers(self, to: tuple[str, ...]) -> list[Member]:
        return [member for member in self._inboxes if not to or member.name in to]

    def _send(self, now: Milliseconds) -> list[DeliveryEffect]:
        effects: list[DeliveryEffect] = []
        while self._outbox:
            message = self._outbox[0]
            if len(message.payload) <= self._payload_max:
                effects.append(self._multicast(self._outbox.popleft(), message.to, message.payload))
                continue
            receivers, linked = self._receivers(message.to), set(self._links.values())
            unlinked = [member for member in receivers if member not in linked]
            if (until := max((self._met_at[member] + LINK_WAIT_MS for member in unlinked), default=0)) > now:
                return [*effects, SetTimer(LINK_TIMER, Milliseconds(until))]
            self._outbox.popleft()
            if streamed := tuple(member.name for member in receivers if member in linked):
                effects.append(self._multicast(message, streamed, b"", streamed=True))
                effects += self.stream(SendPayload(streamed, message.view, message.payload), now)
            if unlinked:
                effects += self._in_pieces(message, tuple(member.name for member in unlinked))
        return effects

    def _in_pieces(self, message: Transmit, to: tuple[str, ...]) -> list[Multicast]:
        payload, size = message.payload, self._payload_max
        return [
            self._multicast(message, to, payload[at : at + size], more=at + size < len(payload))
            for at in range(0, len(payload), size)
        ]

    def _multicast(
        self, message: Transmit, to: tuple[str, ...], payload: bytes, *, more: bool = False, streamed: bool = False
    ) -> Multicast:
        self._serial += 1
        return Multicast(Carried(message.view, self._serial, to, payload, more, streamed))

    # receiving

    def carried(self, sender: Member, carried: Carried, proposed: int, now: Milliseconds) -> list[DeliveryEffect]:
        """Handle a controller message, or a fragment of one, that arrived from the Corosync process group.

        Check for gaps, because Corosync may delay or lose messages when its ring changes. A message for a future
        membership is kept only if that membership has the number `proposed`, which is this node's latest proposal. No
        later membership can include this node.
        """
        number = 0 if self._view is None else self._view.number
        if carried.view > number:
            if self._early and self._early[0][1].view != proposed:
                self._early.clear()
            if carried.view == proposed:
                self._early.append((sender, carried))
            return []
        inbox = self._inboxes.get(sender)
        if carried.view < number or inbox is None or inbox.is_broken:
            return []
        if carried.serial != inbox.serial + 1:
            return self._break(sender, "some of the peer's messages were lost")
        inbox.serial = carried.serial
        if carried.to and self._me.name not in carried.to:
            return []
        inbox.held_bytes += len(carried.payload)
        if inbox.held_bytes > 2 * self._message_max:
            return self._break(sender, f"more than {2 * self._message_max} bytes of the peer's messages await delivery")
        if carried.more or inbox.pieces:
            inbox.pieces += carried.payload
            if carried.more:
                return []
        if not inbox.waiting:
            inbox.moved_at = now
        inbox.waiting.append(None if carried.streamed else bytes(inbox.pieces) or carried.payload)
        inbox.pieces.clear()
        effects = self._deliver(sender, inbox, number)
        return [*effects, *self._watch_streams(now)] if carried.streamed else effects

    def stream(self, event: SessionEvent, now: Milliseconds) -> list[DeliveryEffect]:
        """Handle an event from the TCP streams."""
        match event:
            case PeerLinkUp(peer, link):
                self._links[link] = peer
            case PeerLinkDown(link=link):
                self._links.pop(link, None)
            case SegmentReceived(peer) if peer in self._inboxes:
                self._inboxes[peer].moved_at = now
            case Fragment(peer, to) if to == self._me and peer in self._inboxes:
                self._inboxes[peer].moved_at = now
        effects: list[DeliveryEffect] = []
        for effect in self._session.handle(event, now):
            match effect:
                case Delivered(sender, view, payload):
                    if (inbox := self._inboxes.get(sender)) is not None and not inbox.is_broken:
                        inbox.streamed.append(payload)
                        effects += self._deliver(sender, inbox, view)
                case CloseLink(link=link):
                    self._links.pop(link, None)
                    effects.append(effect)
                case _:
                    effects.append(effect)
        return [*effects, *self._send(now)] if isinstance(event, PeerLinkUp) else effects

    def _deliver(self, sender: Member, inbox: _Inbox, view: int) -> list[DeliveryEffect]:
        effects: list[DeliveryEffect] = []
        while inbox.waiting and (inbox.waiting[0] is not None or inbox.streamed):
            payload = inbox.waiting.popleft()
            inbox.held_bytes -= len(payload or b"")
            effects.append(Delivered(sender, view, inbox.streamed.popleft() if payload is None else payload))
        return effects

    def _watch_streams(self, now: Milliseconds) -> list[DeliveryEffect]:
        effects: list[DeliveryEffect] = []
        due = {sender: inbox.moved_at + self.patience_ms for sender, inbox in self._inboxes.items() if inbox.waiting}
        for sender in [sender for sender, at in due.items() if at <= now]:
            for link in [link for link, peer in self._links.items() if peer == sender]:
                effects += self.stream(PeerLinkDown(sender, link), now)
                effects.append(
                    CloseLink(sender, link, "a large message that the peer announced through Corosync did not arrive")
                )
            effects += self._break(sender, "a large message did not arrive over its TCP stream")
        later = [at for at in due.values() if at > now]
        return [*effects, SetTimer(STREAM_TIMER, Milliseconds(min(later)))] if later else effects

    def _break(self, sender: Member, reason: str) -> list[DeliveryEffect]:
        self._inboxes[sender] = _Inbox(is_broken=True)
        return [StreamBroken(sender, reason)]
