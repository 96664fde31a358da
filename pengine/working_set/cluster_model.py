"""The node, resource and cluster objects that a scheduler run works on.

The objects exist for one run, and its stages update them. They use slots and plain fields. Lists of actions and edges
are kept oldest first, and are iterated in reverse where the newest must come first.
"""

from __future__ import annotations

from collections.abc import Collection

from cib.values.attribute_names import FAIL_COUNT
from cib.values.rules import RuleContext
from cib.values.scalars import MINUS_INFINITY
from ipc.status_notices import OTHER, Notices, Topic
from pengine.constants import (
    ABSENT,
    BUNDLE,
    CLONE,
    GROUP,
    NEEDS_FENCING,
    PRIMITIVE,
    PROBE_ALWAYS,
    PROMOTED,
    ROLE_NAMES,
    STARTED,
    STOPPED,
    UNPROMOTED,
)
from pengine.document.cluster_state import NO_HOLDS, ClusterState, HistoryEntry, ResourceDefinition, ResourceHistory
from pengine.options import Options, options_of
from pengine.working_set.action_types import Action, Edge
from pengine.working_set.constraint_types import (
    Colocation,
    FailedOperation,
    Location,
    OperationDigests,
    OrderingRequest,
    StartRetry,
    TicketConstraint,
)
from pengine.working_set.node_attribute_values import NodeValues
from pengine.working_set.partial_clone_scheduling import PartialClone
from pengine.working_set.resource_fields import Assignment, CurrentState, ScheduledWork, Settings
from pengine.working_set.score_change_log import Ledger
from pengine.working_set.score_snapshots import ScoreRow
from pengine.working_set.score_table import Table
from pengine.working_set.simulation_output import PrintedText
from pengine.working_set.skipped_resources import RankingScores, SkippedResources

__all__ = [
    "ABSENT",
    "BUNDLE",
    "CLONE",
    "GROUP",
    "PROMOTED",
    "ROLE_NAMES",
    "STARTED",
    "STOPPED",
    "UNPROMOTED",
    "Action",
    "BundleReplica",
    "Cluster",
    "Edge",
    "Node",
    "Resource",
    "Table",
    "is_ban",
]


class Node:
    """The scheduler's model of a node.

    `index` is the node's position in each resource's list of node scores. `score` and `mode` are the score and the
    resource discovery mode that a resource initially gets for this node.
    """

    __slots__ = (
        "assigned_count",
        "attributes",
        "connection",
        "digests",
        "discovery",
        "expected_up",
        "expired_entries",
        "failures_recorded",
        "history_unpacked",
        "holds",
        "id",
        "index",
        "kind",
        "maintenance",
        "mode",
        "name",
        "name_lower",
        "online",
        "pending",
        "priority",
        "reset",
        "running",
        "score",
        "seen",
        "shutdown",
        "standby",
        "standby_on_fail",
        "status_attributes",
        "unclean",
        "utilization",
    )

    def __init__(self, index: int, identifier: str, name: str, kind: str, score: int) -> None:
        self.index = index
        self.id = identifier
        self.name = name
        self.name_lower = name.lower()
        self.kind = kind
        """The node type: "cluster", "remote", or "container" for guest and bundle nodes."""
        self.score = score
        self.mode = PROBE_ALWAYS
        self.attributes: dict[str, str] = {}
        self.utilization: dict[str, int] = {}
        self.online = False
        self.unclean = False
        self.standby = False
        self.standby_on_fail = False
        self.pending = False
        self.discovery = True
        """Whether resources may be probed on the node. This can be disabled for remote and guest nodes."""
        self.maintenance = False
        self.shutdown = False
        self.expected_up = False
        self.seen = False
        self.reset = False
        """Whether this remote or guest node must be fenced before its connection is re-established."""
        self.history_unpacked = False
        self.failures_recorded = False
        """The result of `has_failures`, cached while the node's history is read."""
        self.connection: Resource | None = None
        self.status_attributes: dict[str, str] = {}
        self.holds = NO_HOLDS
        """The restarts on other nodes that need not wait for this node's fencing."""
        self.running: list[Resource] = []
        self.assigned_count = 0
        self.priority = 0
        self.digests: dict[tuple[str, str, int], OperationDigests] = {}
        """Cached parameter digests, by resource id, task and interval in milliseconds."""
        self.expired_entries: dict[tuple[str, str], bool] = {}
        """The recurring operations that must be rescheduled because their failure has expired."""

    def has_failures(self) -> bool:
        """Return whether the node has a fail count for any resource."""
        return any(name.startswith(FAIL_COUNT) for name in self.attributes)

    @property
    def is_remote_kind(self) -> bool:
        """True for remote, guest and bundle nodes."""
        return self.kind != "cluster"

    @property
    def may_run_something(self) -> bool:
        """Whether this remote or guest node may be running resources: it has joined, and has not been stopped or fenced
        since.
        """
        return self.status_attributes.get("in_ccm", "0") not in ("0", "false")

    @property
    def is_known_down(self) -> bool:
        """Whether this remote or guest node has been stopped or fenced, and has not joined since."""
        return self.status_attributes.get("in_ccm") in ("0", "false")

    @property
    def is_lost_and_drained(self) -> bool:
        """Whether this is a lost remote node that is known to run no resources. No action waits for its return."""
        return self.kind == "remote" and self.status_attributes.get("emptied") == "1"

    @property
    def is_guest(self) -> bool:
        """Whether this is a guest or bundle node, which runs inside another resource (its launcher)."""
        return self.connection is not None and self.connection.launcher is not None

    @property
    def is_missing(self) -> bool:
        """Whether the node is offline without having left cleanly or been fenced, even if it was shutting down."""
        return not self.online and (self.unclean or self.status_attributes.get("expected") == "member")

    @property
    def may_be_partitioned(self) -> bool:
        """Whether the node is offline but may still be running in another network partition.

        The status section is not saved to disk, so a newly started controller cannot know whether a node outside its
        membership is really down.
        """
        return not self.online and (self.unclean or self.status_attributes.get("expected") != "down")

    def available(self) -> bool:
        """Return whether the node's state allows it to run resources, regardless of scores."""
        return self.online and not (self.shutdown or self.unclean or self.standby or self.maintenance)

    def __repr__(self) -> str:
        return f"<node {self.name}>"


class Resource:
    """A primitive, group, clone, bundle or clone instance in a scheduler run."""

    __slots__ = (
        "base_id",
        "bundled",
        "children",
        "definition",
        "found",
        "history_id",
        "id",
        "is_connection",
        "is_fence_device",
        "kind",
        "launched",
        "launcher",
        "located",
        "locations",
        "maintenance",
        "managed",
        "meta",
        "not_run",
        "occupied",
        "operations",
        "parameter_cache",
        "parent",
        "placement",
        "priority",
        "provider",
        "removed",
        "replicas",
        "settings",
        "standard",
        "this_with",
        "tickets",
        "type",
        "utilization",
        "with_this",
        "work",
    )

    def __init__(self, identifier: str, kind: int, definition: ResourceDefinition, size: int) -> None:
        self.id = identifier
        self.base_id = definition.id
        """The configured id, without an instance number."""
        self.history_id: str | None = None
        """The resource's name in the operation history, if it differs from `id`."""
        self.kind = kind
        self.definition = definition
        self.operations = definition.operations
        """The configured operations, followed by the default monitors."""
        self.settings = Settings()
        self.found = CurrentState()
        self.placement = Assignment(size)
        self.work = ScheduledWork()
        self.standard = definition.standard
        self.provider = definition.provider
        self.type = definition.type
        self.is_fence_device = definition.standard.lower() == "stonith"
        self.not_run = bool(definition.not_run)
        """Whether the resource is never run, because Pacekeeper does not support its agent class."""
        self.is_connection = (
            kind == PRIMITIVE
            and definition.type == "remote"
            and definition.provider == "pacemaker"
            and not self.not_run
        )
        """Whether the resource is the connection of a remote or guest node."""
        self.meta: dict[str, str] = {}
        self.parameter_cache: dict[int, dict[str, str]] = {}
        self.parent: Resource | None = None
        self.children: list[Resource] = []
        self.locations: list[Location] = []
        """The resource's own location constraints, oldest first. They are applied in reverse order."""
        self.this_with: list[Colocation] = []
        self.with_this: list[Colocation] = []
        self.tickets: list[TicketConstraint] = []
        self.utilization: dict[str, int] = {}

        self.managed = True
        self.maintenance = False
        self.removed = False

        self.priority = 0
        self.located: dict[int, list[Resource]] = {}
        """A clone's instances that are active or have a pending operation, by node index."""
        self.occupied = 0
        """The number of a clone's leading instances that are already matched to a node, while histories are read."""

        self.launcher: Resource | None = None
        self.launched: list[Resource] = []
        self.replicas: list[BundleReplica] = []
        """The replicas, if the resource is a bundle."""
        self.bundled: Resource | None = None
        """A bundle's implicit clone of the primitive that runs inside its containers."""

    @property
    def is_instance(self) -> bool:
        """True for a direct child of a clone."""
        return self.parent is not None and self.parent.kind == CLONE

    @property
    def needs_fencing(self) -> bool:
        """Whether the resource may start only after lost nodes have been fenced."""
        return self.settings.requires >= NEEDS_FENCING

    def top(self) -> Resource:
        """Return the highest ancestor that is not a bundle, or the resource itself if there is none."""
        resource = self
        while resource.parent is not None and resource.parent.kind != BUNDLE:
            resource = resource.parent
        return resource

    def locate(self, node: Node) -> None:
        """Record that this cloned primitive is active or has a pending operation on `node`, in its clone's per-node
        index.
        """
        resource = self
        while resource.parent is not None:
            parent = resource.parent
            if parent.kind == CLONE:
                there = parent.located.setdefault(node.index, [])
                if resource not in there:
                    there.append(resource)
                return
            resource = parent

    def outermost(self) -> Resource:
        """Return the top-level ancestor, which may be a bundle, or the resource itself if it has no parent."""
        resource = self
        while resource.parent is not None:
            resource = resource.parent
        return resource

    def count_change(self, *, structure: bool = False) -> None:
        """Invalidate the cached action flags of this resource and its ancestors, because one of its actions has
        changed.

        Set `structure` if the action is new or has a new node or type. The cached lists of instance actions are then
        cleared too.
        """
        current: Resource | None = self
        while current is not None:
            current.work.changes.count += 1
            if structure:
                current.work.parts.clear()
            current = current.parent

    def anonymous(self) -> bool:
        """Return whether the resource belongs to a clone that is not globally unique."""
        return not self.settings.unique

    def instances(self) -> list[Resource]:
        """Return the instances of a clone, or the containers of a bundle."""
        if self.kind == BUNDLE:
            return [replica.container for replica in self.replicas]
        return self.children

    def role_object(self) -> Resource:
        """Return the resource from which to read this resource's role, such as Promoted.

        For a bundle's container, this is the primitive inside the container. Otherwise it is the resource itself.
        """
        parent = self.parent
        if parent is not None and parent.kind == BUNDLE:
            for replica in parent.replicas:
                if replica.container is self and replica.child is not None:
                    return replica.child
        return self

    def __repr__(self) -> str:
        return f"<resource {self.id}>"


class BundleReplica:
    """One replica of a bundle."""

    __slots__ = ("address", "child", "connection", "container", "ip", "node", "offset")

    container: Resource

    def __init__(self, offset: int, address: str | None, child: Resource | None) -> None:
        self.offset = offset
        self.address = address
        self.child = child
        """The instance of the bundled primitive that runs inside the container."""
        self.ip: Resource | None = None
        self.connection: Resource | None = None
        self.node: Node | None = None


class Cluster:
    """All working data of one scheduler run."""

    __slots__ = (
        "actions",
        "actions_by_key",
        "asked_for_load",
        "assumes_claims",
        "awaited_targets",
        "awaiting_fencing",
        "by_any_name",
        "by_history",
        "by_id",
        "clear_failcounts",
        "colocations",
        "confirmed",
        "context",
        "dc",
        "departing",
        "departures",
        "digests",
        "failed_keys",
        "failed_operations",
        "fence_device_exists",
        "finishing_migrations",
        "guests",
        "histories",
        "histories_by_name",
        "last_action",
        "ledger",
        "left_out",
        "listings",
        "load_points",
        "locations",
        "maintenance_possible",
        "migration_histories",
        "node_by_id",
        "node_by_name",
        "node_values",
        "nodes",
        "nodes_by_index",
        "noted",
        "notes",
        "now",
        "operation_settings",
        "options",
        "ordering_requests",
        "outdated_probes",
        "plans",
        "possible_arrivals",
        "preference_steps",
        "printed_texts",
        "quorate",
        "quorum_policy",
        "removed_instances",
        "removed_launched",
        "resources",
        "restart_containers",
        "restricted",
        "sanitized",
        "score_rows",
        "short_of_room",
        "standings",
        "start_retries",
        "state",
        "taken",
        "tickets",
        "topics",
        "unfencing",
        "unmanaged",
        "unprobed_targets",
        "usable",
        "whole_state",
    )

    def __init__(self, state: ClusterState, now: int) -> None:
        self.state = state
        self.whole_state = state
        """The state including the resources that an incremental run skips."""
        self.now = now
        self.context = RuleContext(now=now, zone=state.zone)
        """The context for rules that concern no particular resource or node. It collects the earliest recheck time."""
        self.options: Options = options_of({})
        self.quorate = False
        self.sanitized = False
        """Whether the CIB may have masked secrets, as in a simulation. Masking must not cause restarts."""
        self.quorum_policy = "stop"
        self.unfencing = False
        self.fence_device_exists = False
        """Whether any fence device exists, including a removed one that was found in the status."""
        self.nodes: list[Node] = []
        """All nodes in natural sort order of their names, so that node2 precedes node10."""
        self.nodes_by_index: list[Node] = []
        self.node_by_id: dict[str, Node] = {}
        self.node_by_name: dict[str, Node] = {}
        self.usable: list[bool] = []
        """Whether each node is available, by node index. Valid during assignment."""
        self.guests: list[Node] = []
        self.node_values: dict[str, NodeValues] = {}
        """The cached values of node attributes, by attribute name. See `pengine.placement.node_ranking`."""
        self.dc: Node | None = None
        self.resources: list[Resource] = []
        """The top-level resources, highest priority first."""
        self.by_id: dict[str, Resource] = {}
        self.by_any_name: dict[str, list[Resource]] = {}
        """The resources by ID, base ID and history ID. The first explanation fills it, after the scheduler has run."""
        self.by_history: dict[str, Resource] = {}
        self.left_out: SkippedResources | None = None
        """The resources that an incremental run skips, or None if the run is not incremental."""
        self.taken: dict[str, dict[int, int]] = {}
        """For each top-level resource, the number of primitives that its assignment placed on each node index."""
        self.departures: dict[str, PartialClone] = {}
        """The clones of which this run contains only the instances to stop or promote, by clone id."""
        self.departing: dict[tuple[str, int], Resource] = {}
        """The primitives of partially scheduled clones, by history name and node index."""
        self.asked_for_load: set[str] = set()
        """The top-level resources whose assignment depended on the number of resources per node."""
        self.short_of_room: set[str] = set()
        """The top-level resources whose assignment was affected by a node's lack of capacity."""
        self.standings: dict[str, RankingScores] = {}
        """The scores that rank each top-level resource for assignment under a placement strategy."""
        self.load_points: dict[str, set[int]] = {}
        """For each top-level resource, the indices of the nodes on which it must wait for capacity to be freed."""
        self.preference_steps = 0
        """The number of times that node preferences have been propagated along a colocation."""
        self.operation_settings: dict[tuple[int, int, str, int], dict[str, str]] = {}
        """Cached operation meta attributes, by resource definition, operation definition, task and interval."""
        self.digests: dict[tuple[int, str, int, bool, str | None], OperationDigests] = {}
        """Cached parameter digests that are the same on all nodes. See `pengine.status.digest_check`."""
        self.confirmed: Collection[str] = ()
        """The ids of the primitives that an earlier run found to be running with their current parameters."""
        self.assumes_claims = False
        """Whether a claimed resource counts as active until its probe. Such a model is for display only."""
        self.unmanaged: frozenset[str] = frozenset()
        """The primitives that the configuration leaves unmanaged, regardless of their nodes and failures."""
        self.maintenance_possible = False
        """Whether any node is in maintenance mode, or may turn out to be while histories are read.

        Resources on such a node are in maintenance mode too.
        """
        self.tickets: dict[str, tuple[bool, bool]] = {}
        self.locations: list[Location] = []
        self.colocations: list[Colocation] = []
        self.ordering_requests: list[OrderingRequest] = []
        self.actions: list[Action] = []
        """All actions, except those of resources that are already in their desired state."""
        self.last_action = 0
        """The highest action id allocated so far."""
        self.actions_by_key: dict[str, list[Action]] = {}
        self.histories: list[tuple[Node, ResourceHistory, list[HistoryEntry]]] = []
        """The histories that need further checks, with their entries oldest first.

        Histories that only show a resource as stopped, or as running with its current configuration, are omitted.
        """
        self.listings: dict[str, list[tuple[ResourceHistory, ...]]] = {}
        """The operation histories in each `node_state`, by lower-case node name. Unconfigured nodes are included."""
        self.histories_by_name: dict[str, dict[str, ResourceHistory]] = {}
        """An index of histories by node name and resource name, which `history` builds on demand."""
        self.failed_operations: list[FailedOperation] = []
        """The recorded failures. Only the first failure read for each operation and node is kept."""
        self.failed_keys: set[tuple[str, int]] = set()
        """The operation key and node index of each entry in `failed_operations`."""
        self.clear_failcounts: set[tuple[str, int]] = set()
        self.start_retries: dict[str, StartRetry] = {}
        """The next retry of each primitive, by `pengine.status.retryable_failures.recorded_name`."""
        self.restart_containers: list[Resource] = []
        self.restricted: dict[Resource, set[Node]] = {}
        """The top-level resources that stay on their holders until a fencing, each with the holders of its primary."""
        self.awaiting_fencing: set[Resource] = set()
        """The primitives that are banned from an available node only until a fencing has succeeded."""
        self.possible_arrivals: list[tuple[Resource, str, Node]] = []
        """Live migrations that may have reached their target, as (resource, source node name, target node)."""
        self.migration_histories: set[str] = set()
        """The base IDs of the primitives whose state depends on whether the other node of a live migration is up."""
        self.outdated_probes: list[tuple[Resource, Node]] = []
        """Probes to repeat, because they ran while a lost node could still have migrated the resource to their node."""
        self.awaited_targets: dict[str, Node] = {}
        """By resource id, the absent node to which the resource may have migrated. Such a resource is unmanaged."""
        self.unprobed_targets: set[tuple[str, str]] = set()
        """The resource id and target node of each live migration whose outcome only a probe there can determine."""
        self.finishing_migrations: set[str] = set()
        """The resources that stay on the target of their live migration until it is complete."""
        self.removed_instances: dict[str, Resource] = {}
        """Former globally unique instances of clones that are now anonymous. `by_id` holds the new instances."""
        self.removed_launched: list[tuple[Resource, str]] = []
        """Removed resources whose launcher has not been found yet, each with the launcher's id."""
        self.ledger = Ledger()
        self.notes: list[str] = []
        """Warnings for the administrator, such as why resources cannot start or which settings were ignored."""
        self.topics: Notices = {}
        """The topics of `notes` and `plans`."""
        self.noted: set[str] = set()
        """The ids of the constraints and resources that notes are about."""
        self.plans: list[str] = []
        """Notices that apply while the transition runs, such as which node is being fenced and why."""
        self.score_rows: list[ScoreRow] = []
        """Score snapshots for display, in the order in which they were taken."""
        self.printed_texts: list[tuple[int, PrintedText]] = []
        """Text to print between the scores, each entry with the number of `score_rows` that precede it."""

    def note(self, text: str, about: str = "", topic: Topic = OTHER) -> None:
        """Add a warning unless it is a duplicate. `about` is the id of the constraint or resource concerned."""
        if about:
            self.noted.add(about)
        self.topics[text] = Topic("configuration", (about,)) if about else topic
        if text not in self.notes:
            self.notes.append(text)

    def announce(self, text: str, topic: Topic = OTHER) -> None:
        """Add a notice about a planned action, unless it is a duplicate."""
        self.topics[text] = topic
        if text not in self.plans:
            self.plans.append(text)

    def history(self, name: str, node: str) -> ResourceHistory | None:
        """Return a resource's operation history on a node, or None. The node name must be in lower case."""
        known = self.histories_by_name.get(node)
        if known is None:
            known = {history.id: history for listing in self.listings.get(node, ()) for history in listing}
            self.histories_by_name[node] = known
        return known.get(name)

    def entry_exists(self, resource: Resource, node: Node) -> bool:
        """Return whether the node is in the resource's table of allowed nodes."""
        return resource.placement.allowed.scores[node.index] != ABSENT


def is_ban(score: int) -> bool:
    """Return whether a score is -INFINITY."""
    return score <= MINUS_INFINITY
