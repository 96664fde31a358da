"""The states of remote, guest and bundle nodes, and the actions that each state blocks (pure).

The scheduler plans from the recorded history. The history of a node that has not joined may lack the latest operations,
so the DC withholds the actions that would then be unsafe. `classify` returns the state, and `restriction` returns the
blocked actions. docs/design/remote-nodes.md explains each row.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, Flag, auto
from typing import NamedTuple

from crmd.dc.remote.session import TRANSITIONS, Link, RetryStarted, Session


class Kind(Enum):
    """The kinds of node that do not run the cluster stack: remote, guest and bundle nodes."""

    REMOTE = auto()
    GUEST = auto()
    BUNDLE = auto()
    """A bundle node whose container is up."""
    UNCONFIGURED = auto()
    """Only the status section names the node: it was deleted, or is a stopped bundle node."""


class Presence(Enum):
    """The state of a remote, guest or bundle node according to the CIB status section."""

    NEVER_SEEN = auto()
    UP = auto()
    """The node has joined, and has not been released or fenced since."""
    DOWN = auto()


class State(Enum):
    """The state of a remote, guest or bundle node at a scheduler run."""

    ONLINE = auto()
    """The node accepts action requests."""
    MOVING = auto()
    """The node accepts action requests, and its connection is being moved or restarted."""
    OFFLINE = auto()
    """The node runs nothing, or the cluster does not use it."""
    FIRST_CONTACT = auto()
    """A member is connecting to a remote node that was never seen."""
    JOINING = auto()
    """A member holds the connection and is waiting for the node's state report."""
    CONTESTED = auto()
    """Several members hold the connection, and the node has not answered all of them."""
    RECONNECTING = auto()
    """The node has no owner, and a member is connecting to it."""
    STRANDED = auto()
    """The node has no owner, and the graph neither connects to it nor fences it."""
    FOREIGN_OWNER = auto()
    """The node rejects this partition."""
    STALE_FAILURE = auto()
    """The graph fences a node for a failure of its connection, but the node has joined or answered since."""
    BOOTING = auto()
    """The node has not answered since the cluster started, and `initdead` has not expired."""
    LAST_ATTEMPT = auto()
    """The graph fences the node, but it may be reachable again after a shutdown or a failed connection attempt."""
    AWAITING_MEMBER = auto()
    """The graph fences the node, but a member that is being fenced could take the connection if it survives."""
    TO_FENCE = auto()
    """The graph fences the node. The scheduler has ordered the recovery after the fencing."""
    FENCING = auto()
    """A fence device is acting on the node. Its answer may arrive after the node has booted again."""
    FENCING_JOINED = auto()
    """A fence device is acting on a node that is still joined."""
    FENCED = auto()
    """A member has fenced the node for an earlier DC, and the CIB does not show that yet."""
    LEASE_EXPIRING = auto()
    """Fencing is disabled and the node has no owner. It stops its resources when its lease expires."""
    NO_LEASE = auto()
    """Fencing is disabled, and the node was lost in maintenance. It never stops its resources by itself."""
    HOST_UNAVAILABLE = auto()
    """The host of a bundle node accepts no action requests."""


class Block(Flag):
    """The classes of actions that the DC can withhold because of a remote node's state."""

    NOTHING = 0
    OPERATIONS = auto()
    """Resource operations on the node."""
    STARTS = auto()
    """Starts and promotions, on any node, of the resources that may be active on the node."""
    MIGRATION_CHECKS = auto()
    """Stops and probes, on other nodes, of a resource that the node may still be live-migrating."""
    FENCING = auto()
    """Fencing of the node."""
    CONNECTION = auto()
    """Operations of the node's connection resource."""
    OWNER_SHUTDOWN = auto()
    """The shutdown of the member on which the graph starts the connection."""


class Facts(NamedTuple):
    """The inputs from which `classify` derives the state of a remote, guest or bundle node."""

    kind: Kind = Kind.REMOTE
    presence: Presence = Presence.UP
    session: Session = Session()
    accepts_orders: bool = False
    being_fenced: bool = False
    was_fenced: bool = False
    """A member has fenced the node since the join that the CIB records."""
    member_being_fenced: bool = False
    graph_connects: bool = False
    """The graph, or an operation in flight, starts the connection."""
    graph_fences: bool = False
    failed_on_others: bool = False
    """The history of a member other than the owner ends with a failure of the connection."""
    has_excluded_members: bool = False
    """A failed start keeps the connection off some members."""
    was_shut_down: bool = False
    """The node's daemon was stopped cleanly, and may have been started since the last ping."""
    fencing_enabled: bool = True
    startup_fencing: bool = True
    is_within_initdead: bool = False
    """The DC's controller started less than `initdead` ago."""
    has_lease: bool = True
    in_maintenance: bool = False
    launcher: str = ""
    """For a guest node whose daemon left resources running, the resource that runs the guest."""

    @property
    def joined(self) -> bool:
        """Whether the remote node has joined the DC through a cluster member."""
        return self.session.link is Link.JOINED

    @property
    def responds(self) -> bool:
        """Whether the remote node has joined, or has answered a ping since its connection failed."""
        return self.session.link in (Link.JOINED, Link.ANSWERED)

    @property
    def holders(self) -> int:
        """The number of cluster members through which the remote node has joined or is joining."""
        return len({*self.session.joining_through, self.session.owner} - {None})

    @property
    def may_retry(self) -> bool:
        """Whether the cluster is making, or may still make, one last attempt to reach the remote node before fencing
        it.
        """
        link = self.session.link
        may_answer = (
            self.has_excluded_members
            or (self.failed_on_others and self.kind is Kind.REMOTE)
            or (self.was_shut_down and (self.kind is Kind.REMOTE or bool(self.launcher)))
        )
        return link is Link.RETRYING or (may_answer and RetryStarted in TRANSITIONS[link])

    @property
    def may_be_booting(self) -> bool:
        """Whether the cluster has just started, and its attempts to connect to this remote node have had no answer."""
        is_silent = self.session.link is Link.UNREACHABLE or self.may_retry
        return self.is_new and self.is_within_initdead and is_silent

    @property
    def is_new(self) -> bool:
        """Whether the cluster has never seen this remote node and `startup-fencing` is enabled.

        The DC must then assume that the node may be running resources.
        """
        return self.presence is Presence.NEVER_SEEN and self.kind is Kind.REMOTE and self.startup_fencing


_Rules = tuple[tuple[State, Callable[[Facts], bool]], ...]

_BUNDLE_RULES: _Rules = (
    (State.TO_FENCE, lambda node: node.graph_fences),
    (State.ONLINE, lambda node: node.accepts_orders),
    (State.HOST_UNAVAILABLE, lambda _: True),
)
_RULES: _Rules = (
    (State.FENCING_JOINED, lambda node: node.being_fenced and node.joined),
    (State.FENCING, lambda node: node.being_fenced),
    (State.FENCED, lambda node: node.was_fenced),
    (State.CONTESTED, lambda node: node.holders > 1),
    (State.JOINING, lambda node: bool(node.session.joining_through)),
    (State.FOREIGN_OWNER, lambda node: node.session.link is Link.REFUSED and node.kind is not Kind.UNCONFIGURED),
    (State.STALE_FAILURE, lambda node: node.graph_fences and node.responds and node.failed_on_others),
    (State.BOOTING, lambda node: node.graph_fences and node.may_be_booting),
    (State.LAST_ATTEMPT, lambda node: node.graph_fences and node.may_retry),
    (State.AWAITING_MEMBER, lambda node: node.graph_fences and not node.joined and node.member_being_fenced),
    (State.TO_FENCE, lambda node: node.graph_fences),
    (State.MOVING, lambda node: node.joined and node.graph_connects),
    (State.ONLINE, lambda node: node.joined),
    (State.FIRST_CONTACT, lambda node: node.is_new and node.graph_connects),
    (State.OFFLINE, lambda node: node.presence is not Presence.UP),
    (State.LEASE_EXPIRING, lambda node: not node.fencing_enabled and node.has_lease),
    (State.NO_LEASE, lambda node: not node.fencing_enabled),
    (State.RECONNECTING, lambda node: node.graph_connects),
    (State.STRANDED, lambda _: True),
)

_RESOURCES = Block.OPERATIONS | Block.STARTS | Block.MIGRATION_CHECKS

BLOCKED: dict[State, Block] = {
    State.ONLINE: Block.NOTHING,
    State.MOVING: Block.OWNER_SHUTDOWN,
    State.OFFLINE: Block.NOTHING,
    State.FIRST_CONTACT: Block.STARTS | Block.MIGRATION_CHECKS | Block.OWNER_SHUTDOWN,
    State.JOINING: _RESOURCES | Block.FENCING | Block.OWNER_SHUTDOWN,
    State.CONTESTED: _RESOURCES | Block.FENCING | Block.CONNECTION,
    State.RECONNECTING: _RESOURCES | Block.OWNER_SHUTDOWN,
    State.STRANDED: _RESOURCES,
    State.FOREIGN_OWNER: _RESOURCES | Block.FENCING,
    State.STALE_FAILURE: _RESOURCES | Block.FENCING | Block.CONNECTION,
    State.BOOTING: _RESOURCES | Block.FENCING,
    State.LAST_ATTEMPT: _RESOURCES | Block.FENCING,
    State.AWAITING_MEMBER: _RESOURCES | Block.FENCING,
    State.TO_FENCE: Block.NOTHING,
    State.FENCING: _RESOURCES | Block.FENCING | Block.CONNECTION,
    State.FENCED: _RESOURCES | Block.FENCING | Block.CONNECTION,
    State.FENCING_JOINED: _RESOURCES,
    State.LEASE_EXPIRING: _RESOURCES,
    State.NO_LEASE: _RESOURCES,
    State.HOST_UNAVAILABLE: _RESOURCES,
}


class History(NamedTuple):
    """The resources that have an operation history on a remote node, according to the CIB."""

    recorded: frozenset[str] = frozenset()
    active: frozenset[str] = frozenset()
    """The resources whose last result does not prove that they are stopped."""
    erased: frozenset[str] = frozenset()
    """The resources that may be active, and have no results because their history was erased."""
    arriving: frozenset[str] = frozenset()
    """The resources that may have migrated live to the node since their last result."""


class AllResources:
    """The set that contains every resource."""

    def __contains__(self, resource: object) -> bool:
        return True


ALL_RESOURCES = AllResources()


class Restriction(NamedTuple):
    """The transition actions that the DC must withhold because of one remote node's state."""

    blocked: Block
    resources: frozenset[str] | AllResources = frozenset()
    """The resources to which `Block.STARTS` applies."""
    with_history: frozenset[str] = frozenset()
    """The resources that the cluster has probed or run on the node."""
    launcher: str = ""
    """A resource whose stop would fence the node, so that `Block.FENCING` applies to that stop."""


def classify(facts: Facts) -> State:
    """Return the state of a remote, guest or bundle node.

    The first classification rule that matches `facts` decides.
    """
    return next(state for state, matches in (_BUNDLE_RULES if facts.kind is Kind.BUNDLE else _RULES) if matches(facts))


def restriction(state: State, facts: Facts, history: History) -> Restriction:
    """Return the actions that must wait while a node is in this state."""
    blocked = BLOCKED[state]
    if Block.STARTS not in blocked:
        return Restriction(blocked)
    resources = _possibly_active(state, facts, history)
    if isinstance(resources, frozenset) and facts.presence is Presence.UP:
        resources |= history.erased | history.arriving
    return Restriction(blocked, resources, history.recorded | history.erased | facts.session.in_flight, facts.launcher)


def waits_for_lease(state: State, facts: Facts) -> bool:
    """Return whether the DC waits for a disconnected remote node's lease to expire.

    After that time, the node is assumed to have stopped its own resources.
    """
    return state in (State.LEASE_EXPIRING, State.FIRST_CONTACT) and facts.has_lease and not facts.fencing_enabled


def _possibly_active(state: State, facts: Facts, history: History) -> frozenset[str] | AllResources:
    session = facts.session
    unrecorded = session.in_flight | (session.unprobed - history.recorded)
    if state in (State.FOREIGN_OWNER, State.STALE_FAILURE):
        return ALL_RESOURCES
    if state is State.STRANDED:
        # This state can last indefinitely, and the scheduler already protects the resources that the history shows.
        return unrecorded if facts.kind is Kind.REMOTE else frozenset()
    if facts.kind is Kind.BUNDLE:
        return history.active if facts.presence is Presence.DOWN else history.recorded
    if facts.presence is Presence.DOWN:
        return frozenset()
    if session.orders_known or facts.in_maintenance:
        return history.active | unrecorded
    return ALL_RESOURCES if facts.kind is Kind.REMOTE else history.recorded
