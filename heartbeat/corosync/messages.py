"""What the nodes say to each other in Corosync's closed process group."""

import msgspec

from heartbeat.messages import Member, PeerState

GROUP = "pacekeeper"
LAST_WORDS_GROUP = "pacekeeper-last-words"
"""All daemons listen there to who speaks for a dead one (`heartbeat.corosync.last_words`)."""

PAYLOAD_BYTES_MAX = 64 * 1024
"""What is longer goes by a stream, or in pieces of this size where there is none."""


class RingId(msgspec.Struct, frozen=True, order=True, array_like=True):
    """One membership of Corosync. The sequences that one node sees only grow."""

    sequence: int
    representative: int


class Process(msgspec.Struct, frozen=True, order=True, array_like=True):
    """A member of the group, as Corosync names it."""

    node: int
    pid: int


class Companion(msgspec.Struct, frozen=True, array_like=True):
    """A life that is in the sender's view, and was in each of its views from the one with this number on."""

    member: Member
    since: int


class Proposal(msgspec.Struct, frozen=True, array_like=True):
    """A node's word for one view number: the only one in all its lives. The number was on its disk before."""

    number: int
    ring: RingId
    nodes: tuple[int, ...]
    """The ids of the view's members, sorted."""
    origin: int
    """The number of the view that the sender comes from; 0: none."""
    companions: tuple[Companion, ...]
    writes: bool
    """The configuration could be written in that view."""


class Standing(msgspec.Struct, frozen=True, tag="s", array_like=True):
    """How a node stands. Said when that changes, and a keepalive after the one before has come back."""

    sender: Member
    sequence: int
    proposal: Proposal | None
    controller: PeerState
    quorate: bool = False
    resets_after_ms: int = 0
    hears: tuple[Member, ...] = ()
    answers: tuple[int, ...] = ()
    """These three as in a heartbeat: `heartbeat.quorum.self_reset`."""


class Goodbye(msgspec.Struct, frozen=True, tag="g", array_like=True):
    """The sender's executor has ended, and nothing that is managed runs there."""

    sender: Member


class Silent(msgspec.Struct, frozen=True, tag="x", array_like=True):
    """These are in the group and do not take part. Nobody listens to them until they have left it."""

    processes: tuple[Process, ...]


class Unheard(msgspec.Struct, frozen=True, tag="u", array_like=True):
    """This life speaks, and the sender does not listen to it: it has missed the word that it is silent."""

    life: Member


class Carried(msgspec.Struct, frozen=True, tag="c", array_like=True):
    """A controller's message, a piece of it, or its place in the order. All get it; it is for those in `to`."""

    view: int
    serial: int
    """Counts the sender's in this view, from 1."""
    to: tuple[str, ...]
    """Empty: every other member."""
    payload: bytes
    more: bool = False
    """The next one goes on with this payload."""
    streamed: bool = False
    """The payload is the next one that comes by the sender's stream."""


GroupMessage = Standing | Goodbye | Silent | Unheard | Carried
