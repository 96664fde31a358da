"""The messages that heartbeat daemons exchange in the Corosync process group."""

import msgspec

from heartbeat.lease_terms import LeaseMessage
from heartbeat.messages import Member, PeerState
from heartbeat.packets import Denial, Origin
from heartbeat.session.messages import FallbackPacket

GROUP = "pacekeeper"
CRASH_ANNOUNCER_GROUP = "pacekeeper-last-words"
"""The process group in which all daemons receive crash announcements (`heartbeat.corosync.last_words`)."""

PAYLOAD_BYTES_MAX = 64 * 1024
"""The largest payload sent through the group. Larger ones use a TCP stream, or are fragmented if there is none."""


class RingId(msgspec.Struct, frozen=True, order=True, array_like=True):
    """The ID of a Corosync membership. The sequence numbers that a node sees always increase."""

    sequence: int
    representative: int


class Process(msgspec.Struct, frozen=True, order=True, array_like=True):
    """A member of the process group, identified by Corosync node ID and PID."""

    node: int
    pid: int


class Companion(msgspec.Struct, frozen=True, array_like=True):
    """An entry in a membership proposal.

    It states that the proposing node has been in the same partition as `member` ever since the membership numbered
    `since`.
    """

    member: Member
    since: int


class Proposal(msgspec.Struct, frozen=True, array_like=True):
    """A node's proposal for a new membership view.

    A node proposes each view number at most once, and stores the number on disk beforehand.
    """

    number: int
    ring: RingId
    nodes: tuple[int, ...]
    """The ids of the view's members, sorted."""
    origin: int
    """The number of the sender's current view, or 0."""
    companions: tuple[Companion, ...]
    writes: bool
    """Whether the sender's current view allows configuration changes."""


class Standing(msgspec.Struct, frozen=True, tag="s", array_like=True):
    """A node's status message to the Corosync process group.

    The node sends one whenever its state changes. It also sends one periodically, provided that the previous one has
    been delivered.
    """

    sender: Member
    sequence: int
    proposal: Proposal | None
    controller: PeerState
    quorate: bool = False
    resets_after_ms: int = 0
    hears: tuple[Member, ...] = ()
    answers: tuple[int, ...] = ()
    """Acknowledged sequence numbers for watchdog fencing, as in a heartbeat; see
    `heartbeat.quorum.watchdog_fencing`.
    """
    origin: Origin | None = None
    denials: tuple[Denial, ...] = ()
    """The incarnations in the group with which the sender will not form a view."""
    understands: int = 0
    """The sender's feature level, as in a heartbeat."""
    lease: LeaseMessage | None = None


class Goodbye(msgspec.Struct, frozen=True, tag="g", array_like=True):
    """A leave announcement: the sender's executor has exited, and no managed resource runs on the node."""

    sender: Member


class Silent(msgspec.Struct, frozen=True, tag="x", array_like=True):
    """A message that declares members of the Corosync process group unresponsive.

    All other members then ignore those processes until they have left the group.
    """

    processes: tuple[Process, ...]


class Unheard(msgspec.Struct, frozen=True, tag="u", array_like=True):
    """A message that tells a node that its peers have declared it unresponsive and are ignoring it.

    The node may have missed the original declaration (`Silent`).
    """

    life: Member


class Carried(msgspec.Struct, frozen=True, tag="c", array_like=True):
    """A process group message that carries a controller message, a fragment of one, or a notice that one follows by
    TCP.

    All members receive it, but only those in `to` pass it to their controller.
    """

    view: int
    serial: int
    """The sender's message counter within the view, starting at 1."""
    to: tuple[str, ...]
    """The recipients. An empty tuple means all other members."""
    payload: bytes
    more: bool = False
    """Whether another fragment follows."""
    streamed: bool = False
    """Whether this is a placeholder for the next message on the sender's TCP stream."""


GroupMessage = Standing | Goodbye | Silent | Unheard | Carried | FallbackPacket
