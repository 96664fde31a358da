"""The datagrams of membership: what nodes tell each other about who is there, and how they agree on a view.

Every datagram is authenticated and guarded against replay by the shell before it comes here. The cores do not rely on
the latter alone: a repeated, late or reordered packet of this module changes nothing (docs/design/membership.md).
"""

from typing import Literal

import msgspec

from heartbeat.file_changes import NarrowPath
from heartbeat.messages import Engine, Member, PeerState, View

NodeStatus = Literal["starting", "active", "leaving"]
"""Not yet (or no more) in a view; in a view; saying goodbye: in no view from now on, and nothing runs here."""


UNDERSTANDS_LAST_WORDS = 1
UNDERSTANDS_IPV6 = 2
"""And the packets by which sizes are tried."""
UNDERSTANDS_ECHO = 3
UNDERSTANDS_ENGINES = 4

NO_ARBITER, COUNTS_ON_ARBITER, WITHOUT_ARBITER = 0, 1, 2
"""How a node stands to the arbiter (`heartbeat.tiebreak`): it has none, and goes on alone as without one; it goes on
alone only by its vote; it does not hear it, and does without where the other node does."""


class ViewId(msgspec.Struct, frozen=True, order=True, array_like=True):
    """The short name of a view. The coordinator is the node that proposed it."""

    number: int
    coordinator: str


def view_id(view: View) -> ViewId:
    """The short name of this view."""
    return ViewId(view.number, view.coordinator)


class Heartbeat(msgspec.Struct, frozen=True, tag="h", array_like=True):
    """Sent to all every keepalive, and at once when what it says changes."""

    sender: Member
    sequence: int
    """Grows within a generation; an older heartbeat that arrives late is ignored."""
    status: NodeStatus
    view: ViewId | None
    """The view that the sender has installed and not left."""
    view_size: int
    """How many members that view has (0: none)."""
    installed: int
    """The highest view number that this life has installed: with `view` it says that a view was left."""
    voted: int
    """The highest view number that the sender has voted for."""
    hears: tuple[Member, ...]
    """The lives that the sender heard within deadtime, sorted by name."""
    ready: bool
    """The sender asks to be in a view: its executor is empty, or what it runs is known."""
    controller: PeerState
    """How the sender's crmd is."""
    understands: int = 0
    """The newest kind of packet that the sender knows: one of UNDERSTANDS_…, or none beside those of the agreement.
    One that not all who listen know is not sent."""
    resets_after_ms: int = 0
    """The sender resets itself when its watchdog was not fed for so long, and feeds it only while enough nodes vouch
    for it (`heartbeat.quorum.self_reset`); 0: it promises nothing."""
    answers: tuple[int, ...] = ()
    """For each life in `hears` the sequence of its newest heartbeat; 0 where the sender may be going on without it.
    Empty while nobody needs it."""
    arbiter: int = NO_ARBITER
    """NO_ARBITER, COUNTS_ON_ARBITER or WITHOUT_ARBITER."""
    reaches: bool = False
    """An address of ha.cf's `ping` lines answered the sender lately."""
    quorate: bool = False
    """The sender's view has quorum."""
    oldest: int = 1
    newest: int = 1
    """The versions of the protocol that the sender speaks (`heartbeat.views.versions`)."""

    @property
    def is_goodbye(self) -> bool:
        """Whether the sender has stopped what it ran, and leaves."""
        return self.status == "leaving"


class Propose(msgspec.Struct, frozen=True, tag="p", array_like=True):
    """First phase: the coordinator asks the members to vote for this view."""

    sender: Member
    view: View
    origins: tuple[int, ...]
    """For each member, in order, the number of the view that it comes from (0: none). A member accepts only when its
    own is right, so that all know who comes from their view without a gap."""
    asks: tuple[str, ...] = ()
    """Whose votes are missing, where some are there. On a link to all each vote that is repeated is work for all."""


class Accept(msgspec.Struct, frozen=True, tag="a", array_like=True):
    """A member's vote. It was on disk before this was sent; it is the only one for this number in all its lives."""

    sender: Member
    view: ViewId


RefusalReason = Literal["number", "busy", "unheard", "origin", "worse", "unwilling"]
"""Why a member does not vote: the number is not above all it voted for; it waits for another proposal's outcome; it
does not hear every member; it does not come from the view that the proposal says; it sees a better view, or would have
to drop members of its own view for an outsider's; it does not want to be in a view."""


class Refuse(msgspec.Struct, frozen=True, tag="r", array_like=True):
    """A member does not vote for this view."""

    sender: Member
    view: ViewId
    voted: int
    """The highest number that the sender has voted for: a further proposal must be above it."""
    reason: RefusalReason


class Withdraw(msgspec.Struct, frozen=True, tag="w", array_like=True):
    """The coordinator gave up this proposal and will never install it: its voters need not wait for the outcome."""

    sender: Member
    view: ViewId


class Install(msgspec.Struct, frozen=True, tag="i", array_like=True):
    """Second phase: all members voted for this view. A heartbeat that shows the view says the same."""

    sender: Member
    view: ViewId


AgreementPacket = Propose | Accept | Refuse | Withdraw | Install

Remains = Literal["emptying", "empty", "failed"]
"""What a life left running on its node: something that is being stopped; nothing; something that nobody stops."""


class LastWord(msgspec.Struct, frozen=True, tag="l", array_like=True):
    """Said for a life whose process has died, by the one that it left for that. It is no sign of life."""

    sender: Member
    remains: Remains
    holds_ms: int
    """How long `emptying` holds unless it is said again."""


Packet = Heartbeat | Propose | Accept | Refuse | Withdraw | Install | LastWord


class SizeProbe(msgspec.Struct, frozen=True, tag="s", array_like=True):
    """Says by its arrival that packets of its size get through on a link (`heartbeat.network.link_mtu`)."""

    sender: Member
    padding: bytes


SizeWish = Literal["whole", "steps", "steps now"]
"""Which probes a node needs: whole packets; smaller ones too; those, and without the usual pause."""


class SizeReport(msgspec.Struct, frozen=True, tag="t", array_like=True):
    """Follows the probes of one round."""

    sender: Member
    whole: int
    """The size of the largest of them."""
    wish: SizeWish
    narrow: tuple[NarrowPath, ...]
    """Whose whole packets do not come to the sender."""


SizePacket = SizeProbe | SizeReport
"""They are about one link, and no sign of life: membership never sees them."""


class Echo(msgspec.Struct, frozen=True, tag="e", array_like=True):
    """Is sent back at once by the node that it names (`heartbeat.daemon.time_meter`). It is no sign of life."""

    sender: Member
    to: str
    asked_at_us: int
    """By the clock of the node that asks."""
    is_answer: bool


class OtherEngine(msgspec.Struct, frozen=True, tag="o", array_like=True):
    """Answers a heartbeat that came to a node which runs on another engine. It is no sign of life."""

    sender: Member
    to: Member
    engine: Engine
