"""The DC's session with one remote or guest node: link states and their transition table (pure).

A session lasts for one DC term. A new DC starts with every node UNCONNECTED.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import Enum, auto


class Link(Enum):
    """The state of the connection to a remote node, as last known to the DC."""

    UNCONNECTED = auto()
    """The node has not joined in this term, or its session was closed."""
    JOINED = auto()
    """The node has reported its state through its owner, and accepts action requests."""
    LOST = auto()
    """The node had joined, and then its link or its owner was lost."""
    RETRYING = auto()
    """Members that failed to connect earlier are pinging the node once more before it is fenced."""
    UNREACHABLE = auto()
    """No member reached the node."""
    REFUSED = auto()
    """The node answered but rejected the connection, usually because another partition owns it."""
    ANSWERED = auto()
    """The node was about to be fenced for its loss, and has answered a ping."""


@dataclass(frozen=True)
class Joined:
    """Event: a remote node reported its resource state to the DC, through the member that is connected to it."""

    owner: str
    join_id: tuple[int, int]
    unprobed: frozenset[str]


@dataclass(frozen=True)
class LinkLost:
    """Event: a member lost its connection to a remote node, or the DC lost contact with that member."""

    in_flight: frozenset[str]


@dataclass(frozen=True)
class RetryStarted:
    """Event: the DC postponed the fencing of a remote node, so that members can first try to reach it again."""

    deadline: int


@dataclass(frozen=True)
class NoAnswer:
    """Event: an attempt to connect or reconnect to a remote node ended without any member reaching it."""


@dataclass(frozen=True)
class Refused:
    """Event: a remote node rejected a cluster member's connection attempt."""

    reason: str


@dataclass(frozen=True)
class Closed:
    """Event: the DC's session with a remote node has ended.

    The connection was stopped cleanly, the node was fenced, its lease expired, or it does not belong to this cluster.
    """


@dataclass(frozen=True)
class Answered:
    """Event: a lost remote node answered a ping before it was fenced."""


Event = Joined | LinkLost | RetryStarted | NoAnswer | Refused | Closed | Answered

_ALWAYS: dict[type[Event], Link] = {Joined: Link.JOINED, Closed: Link.UNCONNECTED}
_WITHOUT_OWNER: dict[type[Event], Link] = {**_ALWAYS, NoAnswer: Link.UNREACHABLE, Refused: Link.REFUSED}
_SILENT: dict[type[Event], Link] = {**_WITHOUT_OWNER, Answered: Link.ANSWERED}

TRANSITIONS: dict[Link, dict[type[Event], Link]] = {
    Link.UNCONNECTED: {**_SILENT, RetryStarted: Link.RETRYING},
    Link.JOINED: {**_ALWAYS, LinkLost: Link.LOST},
    Link.LOST: {**_SILENT, RetryStarted: Link.RETRYING},
    Link.RETRYING: _SILENT,
    Link.UNREACHABLE: _SILENT,
    Link.REFUSED: _WITHOUT_OWNER,
    Link.ANSWERED: {**_WITHOUT_OWNER, RetryStarted: Link.RETRYING},
}
"""The next link state for each state and event. An event that is not listed is ignored."""


@dataclass(frozen=True, slots=True)
class Session:
    """The DC's record of its connection to one remote node: the state, the relaying member and the deadlines.

    Only the method `after` changes the connection state.
    """

    link: Link = Link.UNCONNECTED
    owner: str | None = None
    """In JOINED, the member that relays action requests."""
    refusal: str | None = None
    """In REFUSED, the reason that the node gave."""
    retry_deadline: int | None = None
    """In RETRYING, when the retry ends."""
    lease_deadline: int | None = None
    """Without fencing, when a node that has no owner will have stopped its resources."""
    join_id: tuple[int, int] | None = None
    """The generation and the sequence number of the node's newest state report."""
    joining_through: frozenset[str] = frozenset()
    """The members that hold the connection but have not relayed a state report yet."""
    orders_known: bool = False
    """Whether this DC knows every action request that the node has received."""
    in_flight: frozenset[str] = frozenset()
    """The resources that had an operation in flight when the link was lost."""
    unprobed: frozenset[str] = frozenset()
    """The resources whose state the node's executor did not know when it joined."""
    has_answered: bool = False
    """Whether the node has answered a ping since its loss, without joining. Its next fencing cannot be withdrawn."""

    def after(self, event: Event) -> Session:
        """Return the remote node's new connection state after an event."""
        link = TRANSITIONS[self.link].get(type(event))
        if link is None:
            return self
        kept = replace(self, link=link, owner=None, refusal=None, retry_deadline=None)
        fresh = Session(link, join_id=self.join_id, joining_through=self.joining_through)
        match event:
            case Joined(owner, join_id, unprobed):
                return replace(
                    fresh.not_expecting(owner), owner=owner, join_id=join_id, orders_known=True, unprobed=unprobed
                )
            case LinkLost(in_flight):
                return replace(kept, in_flight=in_flight)
            case RetryStarted(deadline):
                return replace(kept, retry_deadline=deadline)
            case NoAnswer():
                return kept
            case Answered():
                return replace(kept, has_answered=True)
            case Refused(reason):
                # The other owner may request actions and renew the lease.
                return replace(kept, refusal=reason, orders_known=False, lease_deadline=None)
            case Closed():
                return fresh

    def expecting(self, member: str) -> Session:
        """Return a copy of this connection state in which the remote node is expected to join through `member`.

        The DC's deadline for the node to stop its own resources (the lease) is cleared, because a new connection can
        extend it.
        """
        return replace(self, joining_through=self.joining_through | {member}, lease_deadline=None)

    def not_expecting(self, member: str) -> Session:
        """Return a copy of the session that no longer expects the remote node to join through `member`."""
        return replace(self, joining_through=self.joining_through - {member})

    def is_stale(self, join_id: tuple[int, int]) -> bool:
        """Return whether the remote node's join request with this ID, or a newer one, has already arrived."""
        return self.join_id is not None and join_id[0] == self.join_id[0] and join_id[1] <= self.join_id[1]
