"""The datagrams of the native membership protocol: heartbeats, view agreement and link probes.

The I/O shell authenticates every datagram and rejects replays. The cores do not depend on that replay protection:
duplicate, late or reordered packets are harmless (docs/design/membership.md).
"""

from typing import Literal

import msgspec

from heartbeat.file_changes import NarrowPath
from heartbeat.lease_terms import LeaseMessage
from heartbeat.messages import Engine, Member, PeerState, View
from heartbeat.session.messages import FallbackPacket

NodeStatus = Literal["starting", "active", "leaving"]
"""A node's status: not in a view, in a view, or leaving cleanly after stopping its resources."""


FEATURE_LEVEL = 5
"""The value of `understands`. Release 1.2 withholds crash announcements and other packets from a lower level."""

NO_ARBITER, COUNTS_ON_ARBITER, WITHOUT_ARBITER = 0, 1, 2
"""A node's arbiter mode (`heartbeat.tiebreak`).

- NO_ARBITER: no arbiter is configured.
- COUNTS_ON_ARBITER: the node continues alone only with the arbiter's vote.
- WITHOUT_ARBITER: the arbiter is unreachable, and the node does not require its vote if the peer reports the same.
"""


class ViewId(msgspec.Struct, frozen=True, order=True, array_like=True):
    """Identifies a cluster membership (view) by its number and the node that proposed it."""

    number: int
    coordinator: str


def view_id(view: View) -> ViewId:
    """Return the identifier of a view."""
    return ViewId(view.number, view.coordinator)


class Machine(msgspec.Struct, frozen=True, array_like=True):
    """The hardware on which a node runs. A cloned virtual machine has other values, and a restored one the same."""

    board: int = 0
    """The CRC-32 of the system UUID, or 0 if there is none."""
    addresses: tuple[int, ...] = ()
    """The MAC addresses of the first few network cards."""

    def differs_from(self, other: Machine) -> bool:
        """Return whether the two are certainly different machines. An added or missing card makes no difference."""
        if self.board and other.board and self.board != other.board:
            return True
        return bool(self.addresses and other.addresses) and set(self.addresses).isdisjoint(other.addresses)

    @property
    def label(self) -> str:
        """The first MAC address as text for an administrator, or an empty string."""
        return f"MAC {(self.addresses[0] % (1 << 48)).to_bytes(6).hex(':')}" if self.addresses else ""


class Origin(msgspec.Struct, frozen=True, array_like=True):
    """Identifies a heartbeat process by values that are not on its disk (`heartbeat.identity`)."""

    nonce: int
    """A random number that the process draws when it starts."""
    machine: Machine
    role: Literal["", "newcomer", "duplicate"] = ""
    """`newcomer` if the process may be a copy of the node, and `duplicate` if it is known to be one."""


Verdict = Literal["outdated", "superseded", "wait", "unfenced", "duplicate", "deadtime"]
"""The reason why an incarnation is not admitted.

- outdated: a later incarnation is known.
- superseded: the process was a member before a later state of the node was, as after a rollback of its memory.
- wait: the previous incarnation may still be sending heartbeats.
- unfenced: the previous incarnation ran on another machine, which is not known to be down.
- duplicate: both incarnations have been running at the same time.
- deadtime: the node is starting with a different deadtime.
"""


class Denial(msgspec.Struct, frozen=True, array_like=True):
    """A node's refusal to admit an incarnation. It applies only to the process with this nonce."""

    member: Member
    nonce: int
    verdict: Verdict
    reason: str
    newest: tuple[int, int] = (0, 0)
    """For an outdated incarnation, the generation and heartbeat sequence number that it must exceed."""


class Heartbeat(msgspec.Struct, frozen=True, tag="h", array_like=True):
    """A node's state, sent to all peers every keepalive interval and whenever it changes."""

    sender: Member
    sequence: int
    """Increases within a generation, so that a late heartbeat can be ignored."""
    status: NodeStatus
    view: ViewId | None
    """The view that the sender has installed and not left."""
    view_size: int
    """The number of members in the sender's view, or 0."""
    installed: int
    """The highest view number that this incarnation has installed. With `view`, it shows whether a view was left."""
    voted: int
    """The highest view number that the sender has voted for."""
    hears: tuple[Member, ...]
    """The incarnations from which the sender received a heartbeat within deadtime, sorted by name."""
    ready: bool
    """Whether the sender can join a view. Its executor must run no resources or know the state of all of them."""
    controller: PeerState
    """The state of the sender's controller."""
    understands: int = 0
    """The sender's `FEATURE_LEVEL`."""
    resets_after_ms: int = 0
    """The timeout of the watchdog with which the sender promises to reset itself when isolated, or 0.

    See `heartbeat.quorum.watchdog_fencing`.
    """
    answers: tuple[int, ...] = ()
    """The latest sequence number received from each peer in `hears`, or 0 if the sender may be excluding that peer.

    Empty unless watchdog fencing or an arbiter needs these acknowledgements.
    """
    arbiter: int = NO_ARBITER
    """NO_ARBITER, COUNTS_ON_ARBITER or WITHOUT_ARBITER."""
    reaches: bool = False
    """Whether a ping address replied to the sender recently."""
    quorate: bool = False
    """The sender's view has quorum."""
    oldest: int = 1
    newest: int = 1
    """The upper end of the range of protocol versions that the sender supports
    (`heartbeat.views.protocol_versions`).
    """
    origin: Origin | None = None
    lease: LeaseMessage | None = None
    starting_deadtime_ms: int = 0
    """The sender's deadtime, or 0 once its process has been a member."""

    @property
    def is_goodbye(self) -> bool:
        """Whether this is a leave announcement from a node that has stopped its resources."""
        return self.status == "leaving"


class Propose(msgspec.Struct, frozen=True, tag="p", array_like=True):
    """The first phase of a membership change: the proposing node asks the members to vote for this new membership."""

    sender: Member
    view: View
    origins: tuple[int, ...]
    """The number of each member's previous view, or 0.

    A member accepts only if its own entry is correct, so every node knows which members stayed with it.
    """
    asks: tuple[str, ...] = ()
    """In a retransmission, the members whose votes are missing. The others do not reply again, which reduces load."""


class Accept(msgspec.Struct, frozen=True, tag="a", array_like=True):
    """A member's vote for a proposed membership.

    The vote is stored on disk first, so a node never votes twice for one membership number.
    """

    sender: Member
    view: ViewId


RefusalReason = Literal["number", "busy", "unheard", "origin", "worse", "unwilling"]
"""The reason why a node rejects a proposed view.

- number: it has already voted for this or a higher number.
- busy: it is waiting for the outcome of another proposal.
- unheard: it does not receive heartbeats from every proposed member.
- origin: the proposal has the wrong previous view for it.
- worse: it sees a better view, or an outsider's proposal would split its current view.
- unwilling: it is not ready to join, or admits no new members.
"""


class Refuse(msgspec.Struct, frozen=True, tag="r", array_like=True):
    """A node's rejection of a proposed membership."""

    sender: Member
    view: ViewId
    voted: int
    """The highest number that the sender has voted for: a further proposal must be above it."""
    reason: RefusalReason


class Withdraw(msgspec.Struct, frozen=True, tag="w", array_like=True):
    """The proposing node has abandoned a proposed membership for good, so the nodes that voted for it can
    stop waiting.
    """

    sender: Member
    view: ViewId


class Install(msgspec.Struct, frozen=True, tag="i", array_like=True):
    """The second phase of a membership change: all members have voted, so the new membership takes effect.

    A heartbeat that advertises the new membership has the same effect.
    """

    sender: Member
    view: ViewId


AgreementPacket = Propose | Accept | Refuse | Withdraw | Install

Remains = Literal["emptying", "empty", "failed"]
"""The state of a crashed node's resources: being stopped, all stopped, or not all stopped and abandoned."""


class LastWord(msgspec.Struct, frozen=True, tag="l", array_like=True):
    """A packet that tells the peers that a node's heartbeat daemon has died.

    A helper process on that node sends it. It does not count as a heartbeat.
    """

    sender: Member
    remains: Remains
    holds_ms: int
    """How long an `emptying` announcement remains valid unless it is repeated."""


class Denied(msgspec.Struct, frozen=True, tag="d", array_like=True):
    """The reply to a heartbeat whose sender is not admitted. It is sent only if that heartbeat has an `origin`."""

    sender: Member
    denial: Denial


Packet = Heartbeat | Propose | Accept | Refuse | Withdraw | Install | LastWord | Denied | FallbackPacket


class SizeProbe(msgspec.Struct, frozen=True, tag="s", array_like=True):
    """A padded packet whose arrival shows that a link carries packets of its size (`heartbeat.network.link_mtu`)."""

    sender: Member
    padding: bytes


SizeWish = Literal["whole", "steps", "steps now"]
"""The MTU probes that a node requests: full-size only, smaller sizes too, or smaller sizes at a faster rate."""


class SizeReport(msgspec.Struct, frozen=True, tag="t", array_like=True):
    """A small packet that ends a round of MTU probes.

    It also tells the peers which of their probes reached the sender.
    """

    sender: Member
    whole: int
    """The size of the largest probe in the round."""
    wish: SizeWish
    narrow: tuple[NarrowPath, ...]
    """The peers whose full-size probes do not reach the sender."""


SizePacket = SizeProbe | SizeReport
"""The packets used for MTU probing. They never reach the membership core and do not count as heartbeats."""


class Echo(msgspec.Struct, frozen=True, tag="e", array_like=True):
    """A request or reply that measures the round-trip time to a peer. It does not count as a heartbeat."""

    sender: Member
    to: str
    asked_at_us: int
    """The time of the request, on the requester's clock."""
    is_answer: bool


class OtherEngine(msgspec.Struct, frozen=True, tag="o", array_like=True):
    """A packet that tells a heartbeat's sender that the receiving node uses a different cluster stack (Corosync instead
    of the native one).

    It does not count as a heartbeat.
    """

    sender: Member
    to: Member
    engine: Engine
