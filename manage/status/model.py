"""What a status shows, typed; every renderer takes it from here."""

from __future__ import annotations

from enum import StrEnum

from msgspec import Struct, field

from ipc.notice import Notices
from manage.status.result_words import status_text
from pengine.explain.service_values import Service
from stonith.messages import FencingState

UNKNOWN = "unknown"
"""What a status shows where the CIB does not say it."""


class DcView(Struct):
    """The DC. `name` empty: there is none."""

    name: str = ""
    id: str = ""
    version: str = ""
    quorate: bool = False
    mixed: bool = False
    """The nodes that are up do not all have the same feature set."""


class StatusSummary(Struct):
    """The head of a status. Times are texts as people read them."""

    stack: str
    coordinator: DcView
    updated: int
    """When it was computed, in seconds since the epoch."""
    changed: str
    changed_user: str
    changed_client: str
    changed_origin: str
    nodes: int
    resources: int
    disabled: int
    blocked: int
    fencing_enabled: bool
    fencing_timeout_ms: int
    symmetric: bool
    quorum_policy: str
    maintenance_mode: bool
    stop_all: bool
    priority_fencing_delay_ms: int
    state: str = ""
    """The number of the state that all this is of: the version of the CIB, as `0.12.34`."""


class NodeState(StrEnum):
    """What a node is, as a status says it."""

    ONLINE = "online"
    OFFLINE = "OFFLINE"
    PENDING = "pending"
    STANDBY = "standby"
    STANDBY_ACTIVE = "standby (with active resources)"
    STANDBY_ON_FAIL = "standby (on-fail)"
    STANDBY_OFFLINE = "OFFLINE (standby)"
    MAINTENANCE = "maintenance"
    MAINTENANCE_OFFLINE = "OFFLINE (maintenance)"
    UNCLEAN_ONLINE = "UNCLEAN (online)"
    UNCLEAN_PENDING = "UNCLEAN (pending)"
    UNCLEAN_OFFLINE = "UNCLEAN (offline)"

    @property
    def is_plain(self) -> bool:
        """Whether nothing is to be said but that it is there or not: such nodes share a line."""
        return self in (NodeState.ONLINE, NodeState.OFFLINE)


class NodeView(Struct, eq=False):
    """A node. `kind`: cluster, remote or guest; `host` is where a guest's container runs."""

    name: str
    id: str
    kind: str
    online: bool
    standby: bool
    standby_on_fail: bool
    maintenance: bool
    pending: bool
    unclean: bool
    shutdown: bool
    expected_up: bool
    coordinator: bool
    health_colour: str
    """The worst of its health attributes: green, yellow or red; green where no strategy looks at them."""
    feature_set: str
    host: str = ""
    container: str = ""
    running: list[ResourceView] = field(default_factory=list)
    attributes: list[AttributeView] = field(default_factory=list)
    missing: bool = False
    """It is offline, and has neither left in good order nor was fenced."""
    has_history: bool = False
    """Anything is recorded of its resources. A fencing erases all of that."""
    absent: str = ""
    """Why the cluster neither connects to this remote node nor fences it."""
    is_new: bool = False
    """A remote node that has never been reached."""
    is_unwanted: bool = False
    """Its connection, or what it runs in, is stopped on request."""
    is_connecting: bool = False
    """A member is trying to connect to this remote node, which has not answered yet."""

    @property
    def label(self) -> str:
        """Node, RemoteNode or GuestNode."""
        return {"remote": "RemoteNode", "guest": "GuestNode"}.get(self.kind, "Node")

    @property
    def state(self) -> NodeState:
        """Of all that holds for a node, what matters most."""
        if self.unclean:
            if self.online:
                return NodeState.UNCLEAN_ONLINE
            return NodeState.UNCLEAN_PENDING if self.pending else NodeState.UNCLEAN_OFFLINE
        if self.pending:
            return NodeState.PENDING
        if self.standby_on_fail and self.online:
            return NodeState.STANDBY_ON_FAIL
        if self.standby:
            if not self.online:
                return NodeState.STANDBY_OFFLINE
            return NodeState.STANDBY_ACTIVE if self.running else NodeState.STANDBY
        if self.maintenance:
            return NodeState.MAINTENANCE if self.online else NodeState.MAINTENANCE_OFFLINE
        return NodeState.ONLINE if self.online else NodeState.OFFLINE


class AttributeView(Struct):
    """A node attribute; `expected` for the result of a ping resource (0: no expectation)."""

    name: str
    value: str
    expected: int | None = None


class ResourceView(Struct, eq=False):
    """A primitive, group, clone or bundle, an instance of one, or a bundle's replica.

    `id` is what is shown (without an anonymous number). A replica's children are its address, what runs inside, its
    container and its connection, as far as it has them.
    """

    kind: str
    id: str
    full_id: str
    agent: str
    role: str
    """What is shown: Started, Stopped, Promoted, Unpromoted."""
    target_role: str
    configured_target_role: str
    """The target role of the resource itself in force (inherited too), as it was written; empty: none."""
    pending: str
    """Starting, Stopping, …; empty when nothing is under way."""
    pending_task: str
    orphaned: bool
    blocked: bool
    managed: bool
    maintenance: bool
    failed: bool
    failure_ignored: bool
    promotable: bool
    """Its top resource is a promotable clone."""
    unique: bool
    description: str
    nodes: list[NodeView] = field(default_factory=list)
    pending_node: NodeView | None = None
    """Where the operation is under way."""
    lock_node: str = ""
    probe_failures: dict[str, str] = field(default_factory=dict)
    """Node name to the text of a failed probe's result."""
    children: list[ResourceView] = field(default_factory=list)
    possible_nodes: list[NodeView] = field(default_factory=list)
    """For a clone: the nodes in its table, by name."""
    banned_nodes: list[str] = field(default_factory=list)
    """For a clone: the nodes that a location constraint forbids by name."""
    image: str = ""
    """For a bundle: the image of its containers; for a replica: its address."""
    launcher: str = ""
    """For a bundle: what starts its containers (docker, podman)."""
    is_hidden: bool = False
    """An access list hides what it does."""
    internal: bool = False
    """Made by the cluster, not configured: connections of guests."""
    not_run: str = ""
    """Why nothing is ever done with it: Pacekeeper has no runner for its kind."""

    container: ResourceView | None = None
    inside: ResourceView | None = None
    connection: ResourceView | None = None
    """Of a replica: its parts."""

    @property
    def disabled(self) -> bool:
        """True where the target role is Stopped."""
        return self.configured_target_role.lower() == "stopped"

    @property
    def may_not_be_promoted(self) -> bool:
        """True where it could be, but for its target role."""
        return self.promotable and self.configured_target_role.lower() in ("unpromoted", "slave")

    def is_active(self, everything: bool) -> bool:
        """Active on a node that is up (or is unclean): all members, or any."""
        if self.children:
            states = [child.is_active(everything) for child in self.children]
            return all(states) if everything else any(states)
        return (self.orphaned and bool(self.nodes)) or any(
            node.online or node.unclean or not self.managed for node in self.nodes
        )

    def primitives(self) -> list[ResourceView]:
        """All primitives of it."""
        if self.kind == "primitive":
            return [self]
        return [inner for child in self.children for inner in child.primitives()]

    def running_on(self) -> list[NodeView]:
        """All nodes where any part of it is."""
        found: list[NodeView] = []
        for primitive in self.primitives():
            found += [node for node in primitive.nodes if node not in found]
        return found

    def places(self) -> list[NodeView]:
        """The same as constraints mean it: a bundle is on the hosts of its containers."""
        own = {each.connection.id for each in self.children if each.connection is not None}
        return [node for node in self.running_on() if node.name not in own]


class OperationView(Struct):
    """One operation of the history. Durations are in milliseconds, `last_change` in seconds since the epoch."""

    call: str
    task: str
    interval_ms: int
    rc: int
    rc_text: str
    status: str
    last_change: int | None
    exec_ms: int | None
    queue_ms: int | None

    @property
    def is_done(self) -> bool:
        """Whether its agent ended by itself, so that `rc` is its word."""
        return self.status == status_text(0)


class HistoryView(Struct):
    """What a node's history has of one resource."""

    resource: str
    orphaned: bool
    threshold: int
    fail_count: int
    last_failure: int
    operations: list[OperationView] = field(default_factory=list)
    timeout_ms: int = 0
    """After so much time a failure is forgotten (0: never)."""


class FailureView(Struct):
    """A failed operation."""

    key: str
    resource: str
    task: str
    interval_ms: int
    node: str
    rc: int
    rc_text: str
    reason: str
    call: str
    status_code: int
    status: str
    last_change: int | None
    exec_ms: int | None
    queue_ms: int | None
    error_lines: tuple[str, ...] = ()
    """The last output of the agent, container or unit."""


class BanView(Struct):
    """A constraint that keeps a resource from a node."""

    id: str
    resource: str
    node: str
    score: int
    promoted_only: bool


class TicketView(Struct):
    """A ticket."""

    id: str
    granted: bool
    standby: bool
    last_granted: int | None


class FencingView(Struct):
    """A fencing action of the cluster's history; `when` in seconds since the epoch."""

    target: str
    action: str
    state: FencingState
    origin: str
    executed_by: str
    client: str
    device: str
    reason: str
    when: int
    asked: int = 0
    """0: not known."""
    why: str = ""
    """Why the cluster wanted it; empty: a person did, or it is not known."""

    @property
    def has_fenced(self) -> bool:
        """Whether a node went down by it."""
        return self.state.has_fenced(self.action)


class UnderWayView(Struct):
    """An operation without a result; `since` in seconds since the epoch (0: not known)."""

    node: str
    resource: str
    task: str
    interval_ms: int
    since: int
    limit_ms: int
    """How long it may take."""
    other_node: str = ""
    """Of a migration."""


class ClusterStatus(Struct):
    """All of it."""

    summary: StatusSummary
    nodes: list[NodeView]
    resources: list[ResourceView]
    history: list[tuple[NodeView, list[HistoryView]]]
    failures: list[FailureView]
    bans: list[BanView]
    tickets: list[TicketView]
    tags: dict[str, tuple[str, ...]]
    under_way: list[UnderWayView] = field(default_factory=list)
    activity: list[str] = field(default_factory=list)
    """What a running cluster is at, and what it waits for, in sentences."""
    fencing: list[FencingView] = field(default_factory=list)
    is_known: bool = True
    """False: the cluster has no DC yet, and so nobody has written what runs where."""
    advice: list[str] = field(default_factory=list)
    """Sentences from the controller and the policy engine: risks, and what is waited for."""
    topics: Notices = field(default_factory=dict)
    """The topics of `advice`. A DC of an older version sends none."""
    services: list[Service] = field(default_factory=list)
    """Empty where nobody has asked for them (`manage.status.served`)."""
