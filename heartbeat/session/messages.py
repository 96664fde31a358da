"""The events and effects of the session core, and the segments that it sends."""

import msgspec

from heartbeat.messages import Delivered, Member, View
from ipc.log.record import Note
from ipc.timers import CancelTimer, SetTimer, TimerFired

# segments sent between two sessions


class Resume(msgspec.Struct, frozen=True, tag="r", array_like=True):
    """The first segment that each side sends on a new connection.

    It gives the number of the last chunk received so far, or 0, so that the peer can resume from there.
    """

    received: int


class Ack(msgspec.Struct, frozen=True, tag="a", array_like=True):
    """Acknowledges all chunks up to this sequence number."""

    received: int


class Chunk(msgspec.Struct, frozen=True, tag="c", array_like=True):
    """A fragment of a message.

    The fragments that one node sends to another are numbered from 1, and the numbering starts again when either node
    restarts.
    """

    sequence: int
    view: int
    """The view that the message was sent in."""
    last: bool
    """Whether this chunk completes the message."""
    cut: bool
    """Whether the message was aborted because its view ended. The receiver discards its earlier chunks."""
    ack: int
    """A piggybacked acknowledgement for the opposite direction."""
    data: bytes


Segment = Resume | Ack | Chunk

# packets sent between two sessions while TCP makes no progress (`heartbeat.session.fallback`)


class Fragment(msgspec.Struct, frozen=True, tag="f", array_like=True):
    """A part of a chunk that fits into one datagram."""

    sender: Member
    to: Member
    part: Chunk
    """The chunk, with only the data of this fragment."""
    offset: int
    size: int
    """The size of the whole chunk's data."""
    burst: int = 0
    """In the last fragment of a burst, the burst's number, which requests a `FragmentAck`. Otherwise 0."""


class FragmentAck(msgspec.Struct, frozen=True, tag="k", array_like=True):
    """Answers a burst of fragments, and acknowledges all chunks up to the sequence number `received`."""

    sender: Member
    to: Member
    burst: int
    received: int


FallbackPacket = Fragment | FragmentAck
"""As an event, a packet that has arrived. As an effect, a request to send it over the membership's channel."""

# events


class PeerLinkUp(msgspec.Struct, frozen=True, tag=True):
    """An authenticated connection to a peer was established. `link` is a connection number that is never reused."""

    peer: Member
    link: int


class PeerLinkDown(msgspec.Struct, frozen=True, tag=True):
    """A connection to a peer closed. Data sent on it may or may not have arrived."""

    peer: Member
    link: int


class SegmentReceived(msgspec.Struct, frozen=True, tag=True):
    """Event: a segment (a message fragment or a control message) arrived on a TCP connection.

    Segments on one connection arrive in the order in which they were sent.
    """

    peer: Member
    link: int
    segment: Segment


class SendPayload(msgspec.Struct, frozen=True, tag=True):
    """Send a payload to the members in `to`, or to all other members if it is empty."""

    to: tuple[str, ...]
    view: int
    payload: bytes


class MembersChanged(msgspec.Struct, frozen=True, tag=True):
    """Event: a new cluster membership has taken effect on this node.

    From now on, messages are exchanged only within that membership.
    """

    view: View


class MembersLost(msgspec.Struct, frozen=True, tag=True):
    """Event: this node is no longer a cluster member.

    No messages are sent or delivered until it joins a new membership.
    """


class LifeChanged(msgspec.Struct, frozen=True, tag=True):
    """Event: this node's messaging layer has restarted. All message streams and their queued data are discarded."""

    me: Member


SessionEvent = (
    PeerLinkUp
    | PeerLinkDown
    | SegmentReceived
    | SendPayload
    | MembersChanged
    | MembersLost
    | LifeChanged
    | TimerFired
    | FallbackPacket
)

# effects


class SendSegment(msgspec.Struct, frozen=True, tag=True):
    """A request to send a segment (a message fragment or a control message) on a TCP connection to a peer."""

    peer: Member
    link: int
    segment: Segment


class CloseLink(msgspec.Struct, frozen=True, tag=True):
    """A request to close a TCP connection to a peer.

    The closure need not be reported back with a `PeerLinkDown` event.
    """

    peer: Member
    link: int
    reason: str


class StreamBroken(msgspec.Struct, frozen=True, tag=True):
    """Reports that messages to or from a member were lost.

    Delivery is guaranteed within a membership, so the nodes must now agree on a new one.
    """

    peer: Member
    reason: str


SessionEffect = SendSegment | CloseLink | Delivered | StreamBroken | SetTimer | CancelTimer | Note | FallbackPacket
