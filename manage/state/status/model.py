"""The typed model of the cluster status, which all renderers use."""

from __future__ import annotations

from enum import StrEnum

from msgspec import Struct, field

from ipc.status_notices import Notices
from ipc.tolerated_failures import ToleratedFailures
from manage.state.status.failover_readiness import ServiceFailover
from manage.state.status.replication_status import ReplicaStatus
from manage.state.status.result_codes import status_text
from pengine.explain.actual_state import Observed
from pengine.explain.availability_types import Service, failure_description
from stonith.messages import FencingState

UNKNOWN = "unknown"
"""The placeholder for a value that is missing from the CIB."""


class DcView(Struct):
    """The status of the DC. `name` is empty if there is no DC."""

    name: str = ""
    id: str = ""
    version: str = ""
    quorate: bool = False
    mixed: bool = False
    """Whether the online nodes have different feature sets."""


class StatusSummary(Struct):
    """The summary section of the cluster status."""

    stack: str
    coordinator: DcView
    updated: int
    """When the status was computed, in seconds since the epoch."""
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
    """The version of the CIB from which the status was computed, such as `0.12.34`."""

    @property
    def allows_fencing(self) -> bool:
        """Whether the cluster has quorum and is not in maintenance mode, so that it can fence a lost node."""
        return self.coordinator.quorate and not self.maintenance_mode


class NodeState(StrEnum):
    """The state of a node, as crm_mon displays it."""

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
        """Whether the state is simply online or offline. The text status lists such nodes on one line."""
        return self in (NodeState.ONLINE, NodeState.OFFLINE)


class NodeView(Struct, eq=False):
    """The status of a node. `kind` is cluster, remote or guest, and `host` is the node that hosts a guest."""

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
    """The node's worst health attribute: green, yellow or red. Always green if no health strategy is set."""
    feature_set: str
    host: str = ""
    container: str = ""
    running: list[ResourceView] = field(default_factory=list)
    attributes: list[AttributeView] = field(default_factory=list)
    missing: bool = False
    """Whether the node is offline without having left cleanly or been fenced."""
    has_history: bool = False
    """Whether the node has any operation history. Fencing erases the history."""
    absent: str = ""
    """Why the cluster neither connects to this remote node nor fences it."""
    is_new: bool = False
    """Whether this is a remote node that has never been connected."""
    is_unwanted: bool = False
    """Whether the node's connection or container resource has target-role=Stopped."""
    is_connecting: bool = False
    """A member is trying to connect to this remote node, which has not answered yet."""

    @property
    def label(self) -> str:
        """The node type for display: Node, RemoteNode or GuestNode."""
        return {"remote": "RemoteNode", "guest": "GuestNode"}.get(self.kind, "Node")

    @property
    def state(self) -> NodeState:
        """The node state to display. If several states apply, this is the most important one."""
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
    """A node attribute. For a ping resource's attribute, `expected` is the value when all hosts respond."""

    name: str
    value: str
    expected: int | None = None


class ResourceView(Struct, eq=False):
    """The status of a primitive, group, clone, bundle, clone instance or bundle replica.

    `id` is the display name, without the instance number of an anonymous clone. The children of a replica are its IP
    address, bundled resource, container and connection, where these exist.
    """

    kind: str
    id: str
    full_id: str
    agent: str
    role: str
    """The displayed role: Started, Stopped, Promoted or Unpromoted."""
    target_role: str
    configured_target_role: str
    """The resource's own or inherited target-role, spelled as in the configuration. Empty if none is set."""
    pending: str
    """The pending state, such as Starting or Stopping. Empty if no such operation is pending."""
    pending_task: str
    orphaned: bool
    blocked: bool
    managed: bool
    maintenance: bool
    failed: bool
    failure_ignored: bool
    promotable: bool
    """Whether the top-level parent is a promotable clone."""
    unique: bool
    description: str
    nodes: list[NodeView] = field(default_factory=list)
    pending_node: NodeView | None = None
    """The node on which the pending operation runs."""
    lock_node: str = ""
    lock_node_lost: bool = False
    """Whether the node to which a shutdown lock binds the resource is offline and unclean."""
    probe_failures: dict[str, str] = field(default_factory=dict)
    """The result text of each failed probe, by node name."""
    children: list[ResourceView] = field(default_factory=list)
    possible_nodes: list[NodeView] = field(default_factory=list)
    """For a clone: the nodes that the scheduler considers for its instances, sorted by name."""
    banned_nodes: list[str] = field(default_factory=list)
    """For a clone: the nodes that a location constraint forbids by name."""
    image: str = ""
    """For a bundle: the image of its containers; for a replica: its address."""
    launcher: str = ""
    """For a bundle: the container runtime (docker or podman)."""
    is_hidden: bool = False
    """Whether an ACL hides the resource's state."""
    internal: bool = False
    """Whether the cluster created the resource implicitly, as it does for a guest node's connection."""
    not_run: str = ""
    """For a resource of a kind that Pacekeeper cannot run, the explanation. Otherwise empty."""
    observed: Observed | None = None
    """For a primitive: its contribution to the actual state of its parents."""

    container: ResourceView | None = None
    inside: ResourceView | None = None
    connection: ResourceView | None = None
    """The components of a bundle replica."""

    @property
    def disabled(self) -> bool:
        """Whether the target role is Stopped."""
        return self.configured_target_role.lower() == "stopped"

    @property
    def may_not_be_promoted(self) -> bool:
        """Whether the resource is promotable but its target role forbids promotion."""
        return self.promotable and self.configured_target_role.lower() in ("unpromoted", "slave")

    @property
    def is_fence_device(self) -> bool:
        """Whether the resource is a fence device, or a group or clone that contains nothing else."""
        if self.children:
            return all(child.is_fence_device for child in self.children)
        return self.agent.startswith("stonith:")

    def is_active(self, everything: bool) -> bool:
        """Return whether the resource is active on an online or unclean node.

        If `everything` is true, all children must be active. Otherwise one is enough.
        """
        if self.children:
            states = [child.is_active(everything) for child in self.children]
            return all(states) if everything else any(states)
        return (self.orphaned and bool(self.nodes)) or any(
            node.online or node.unclean or not self.managed for node in self.nodes
        )

    def primitives(self) -> list[ResourceView]:
        """Return all primitives in this resource, or the resource itself if it is a primitive."""
        if self.kind == "primitive":
            return [self]
        return [inner for child in self.children for inner in child.primitives()]

    def running_on(self) -> list[NodeView]:
        """Return the nodes on which any part of the resource is active."""
        found: list[NodeView] = []
        for primitive in self.primitives():
            found += [node for node in primitive.nodes if node not in found]
        return found

    def places(self) -> list[NodeView]:
        """Return the nodes on which the resource runs.

        For a bundle, return the hosts of its containers, as used in constraints.
        """
        own = {each.connection.id for each in self.children if each.connection is not None}
        return [node for node in self.running_on() if node.name not in own]


class OperationView(Struct):
    """An entry in the operation history. `last_change` is in seconds since the epoch."""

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
        """Whether the agent exited by itself, so that `rc` is its exit code."""
        return self.status == status_text(0)


class ToleratingMonitor(Struct):
    """An active monitor that has tolerated failures."""

    interval_ms: int
    failures: ToleratedFailures
    reason: str
    """The exit reason of the last run."""


class HistoryView(Struct):
    """The operation history and fail count of one resource on one node."""

    resource: str
    orphaned: bool
    threshold: int
    fail_count: int
    last_failure: int
    operations: list[OperationView] = field(default_factory=list)
    timeout_ms: int = 0
    """The resource's failure-timeout, or 0 if failures never expire."""
    tolerating: list[ToleratingMonitor] = field(default_factory=list)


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

    @property
    def cause(self) -> str:
        """The agent's exit reason, or else a description of the exit code or status."""
        return failure_description(self.reason, self.rc, self.status_code)


class BanView(Struct):
    """A location constraint with a negative score for a node."""

    id: str
    resource: str
    node: str
    score: int
    promoted_only: bool


class TicketView(Struct):
    """The state of a ticket at this site."""

    id: str
    granted: bool
    standby: bool
    last_granted: int | None
    expires: int | None = None
    """When the ticket expires unless booth renews it, in seconds since the epoch. Null if it has no time limit."""
    expired: bool = False
    """Whether the cluster treats the ticket as lost, although `granted` is still true."""


class FencingView(Struct):
    """An entry in the fencing history. `when` is the completion time in seconds since the epoch."""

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
    """When the action was requested, or 0 if that is unknown."""
    why: str = ""
    """The cluster's reason for the fencing. Empty if a user requested it or the reason is unknown."""
    cancelled: bool = False
    """Whether the state is `failed` only because the fencing was no longer needed."""

    @property
    def has_fenced(self) -> bool:
        """Whether the action successfully rebooted or powered off the node."""
        return self.state.has_fenced(self.action)


class PendingOperationView(Struct):
    """A pending operation. `since` is its start time in seconds since the epoch, or 0 if that is unknown."""

    node: str
    resource: str
    task: str
    interval_ms: int
    since: int
    limit_ms: int
    """The operation's timeout plus its start delay."""
    other_node: str = ""
    """For a live migration, the node at the other end."""


class ClusterStatus(Struct):
    """The complete status of a cluster."""

    summary: StatusSummary
    nodes: list[NodeView]
    resources: list[ResourceView]
    history: list[tuple[NodeView, list[HistoryView]]]
    failures: list[FailureView]
    bans: list[BanView]
    tickets: list[TicketView]
    tags: dict[str, tuple[str, ...]]
    under_way: list[PendingOperationView] = field(default_factory=list)
    activity: list[str] = field(default_factory=list)
    """Descriptions of the operations and fencing actions that are in progress."""
    fencing: list[FencingView] = field(default_factory=list)
    is_known: bool = True
    """False if the cluster has no DC yet, so that the resource states have not been recorded."""
    advice: list[str] = field(default_factory=list)
    """Notices from the controller and the scheduler about risks and about conditions that delay actions."""
    topics: Notices = field(default_factory=dict)
    """The topic of each entry of `advice`."""
    services: list[Service] = field(default_factory=list)
    """The state of each service. Empty unless requested (see `manage.state.status.service_status`)."""
    failover: list[ServiceFailover] = field(default_factory=list)
    """The failover readiness of each running service. Only the health check fills it in."""
    replication: list[ReplicaStatus] = field(default_factory=list)
    """The replication state of each database instance. Only the health check fills it in."""
