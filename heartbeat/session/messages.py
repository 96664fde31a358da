"""The events and effects of the session core, and the segments that it sends over TCP."""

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
    """A fragment of a message. Chunks between two incarnations are numbered consecutively from 1."""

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
    """A segment arrived on a connection, in the order in which it was sent there."""

    peer: Member
    link: int
    segment: Segment


class SendPayload(msgspec.Struct, frozen=True, tag=True):
    """Send a payload to the members in `to`, or to all other members if it is empty."""

    to: tuple[str, ...]
    view: int
    payload: bytes


class MembersChanged(msgspec.Struct, frozen=True, tag=True):
    """A view was installed here: messages are sent and delivered within it from now on."""

    view: View


class MembersLost(msgspec.Struct, frozen=True, tag=True):
    """This node has lost its view. No messages are sent or delivered until it installs another one."""


class LifeChanged(msgspec.Struct, frozen=True, tag=True):
    """This node has started a new incarnation. All streams and their queued data are discarded."""

    me: Member


SessionEvent = (
    PeerLinkUp | PeerLinkDown | SegmentReceived | SendPayload | MembersChanged | MembersLost | LifeChanged | TimerFired
)

# effects


class SendSegment(msgspec.Struct, frozen=True, tag=True):
    """Send a segment on a connection."""

    peer: Member
    link: int
    segment: Segment


class CloseLink(msgspec.Struct, frozen=True, tag=True):
    """Close this connection. No PeerLinkDown is expected for it."""

    peer: Member
    link: int
    reason: str


class StreamBroken(msgspec.Struct, frozen=True, tag=True):
    """Messages to or from a member were lost, so the current view must end."""

    peer: Member
    reason: str


SessionEffect = SendSegment | CloseLink | Delivered | StreamBroken | SetTimer | CancelTimer | Note
