"""The working data of one run: nodes, resources, actions, and how they hang together.

Everything here is made by a run, changed by its stages, and thrown away with it. Classes have slots and
plain fields; what they mean belongs to the stage that owns them and is said at the field.

Lists of actions and of edges are kept oldest first; where the rules say "newest first" they are walked
backwards.
"""

from __future__ import annotations

from collections.abc import Collection

from cib.values.attribute_names import FAIL_COUNT
from cib.values.rules import RuleContext
from cib.values.scalars import MINUS_INFINITY
from ipc.notice import OTHER, Notices, Topic
from pengine.document.state import (
    ClusterState,
    HistoryEntry,
    ResourceDefinition,
    ResourceHistory,
)
from pengine.options import Options, options_of
from pengine.run.action import Action, Edge
from pengine.run.leaving_instances import Departure
from pengine.run.ledger import Ledger
from pengine.run.left_out import LeftOut, Standing
from pengine.run.node_values import NodeValues
from pengine.run.printed_text import PrintedText
from pengine.run.relations import (
    Colocation,
    FailedOperation,
    Location,
    OperationDigests,
    OrderingRequest,
    TicketConstraint,
)
from pengine.run.score_rows import ScoreRow
from pengine.run.score_table import Table
from pengine.run.stages import Assignment, Found, Settings, Work
from pengine.vocabulary import (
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
    """A node in this run. `index` is its place in every table, `score` and `mode` its global entry."""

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
        """cluster, remote, or container (guest and bundle nodes)."""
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
        """Whether it may be asked what runs there; its status may forbid that for a remote or guest node."""
        self.maintenance = False
        self.shutdown = False
        self.expected_up = False
        self.seen = False
        self.reset = False
        """A remote or guest node that must be fenced before its connection is re-established."""
        self.history_unpacked = False
        self.failures_recorded = False
        """While its history is read: what `has_failures` says."""
        self.connection: Resource | None = None
        self.status_attributes: dict[str, str] = {}
        self.running: list[Resource] = []
        self.assigned_count = 0
        self.priority = 0
        self.digests: dict[tuple[str, str, int], OperationDigests] = {}
        """By resource, task and interval in milliseconds."""
        self.expired_entries: dict[tuple[str, str], bool] = {}
        """Recurring operations whose failure has expired, so that they must be started anew."""

    def has_failures(self) -> bool:
        """Say whether any failure of any resource is recorded."""
        return any(name.startswith(FAIL_COUNT) for name in self.attributes)

    @property
    def is_remote_kind(self) -> bool:
        """True for remote, guest and bundle nodes."""
        return self.kind != "cluster"

    @property
    def may_run_something(self) -> bool:
        """Of these: it has joined, and has not been stopped or fenced since."""
        return self.status_attributes.get("in_ccm", "0") not in ("0", "false")

    @property
    def is_known_down(self) -> bool:
        """Of these: it has been stopped or fenced, and has not joined since."""
        return self.status_attributes.get("in_ccm") in ("0", "false")

    @property
    def is_awaited(self) -> bool:
        """Of a remote node: it was lost and is empty. When it comes back nobody knows, so nothing waits for that."""
        return self.kind == "remote" and self.status_attributes.get("emptied") == "1"

    @property
    def is_guest(self) -> bool:
        """True for guest and bundle nodes: their connection has a launcher."""
        return self.connection is not None and self.connection.launcher is not None

    @property
    def is_missing(self) -> bool:
        """Whether it is offline, and has neither left in good order nor was fenced. It may have been on its way out."""
        return not self.online and (self.unclean or self.status_attributes.get("expected") == "member")

    @property
    def may_go_on_unseen(self) -> bool:
        """Whether it is offline and not known to be down.

        Of a member that is out of its view, a controller that has just started knows nothing: the status is not kept.
        """
        return not self.online and (self.unclean or self.status_attributes.get("expected") != "down")

    def available(self) -> bool:
        """Say whether resources may run here, apart from any score."""
        return self.online and not (self.shutdown or self.unclean or self.standby or self.maintenance)

    def __repr__(self) -> str:
        return f"<node {self.name}>"


class Resource:
    """A primitive, group, clone or bundle, or an instance of one, in this run."""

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
        """The id in the configuration (without the number of an instance)."""
        self.history_id: str | None = None
        """The name under which the history knows it, where that is another one."""
        self.kind = kind
        self.definition = definition
        self.settings = Settings()
        self.found = Found()
        self.placement = Assignment(size)
        self.work = Work()
        self.standard = definition.standard
        self.provider = definition.provider
        self.type = definition.type
        self.is_fence_device = definition.standard.lower() == "stonith"
        self.not_run = bool(definition.not_run)
        """Whether nothing is ever done with it, because there is no runner for its kind."""
        self.is_connection = (
            kind == PRIMITIVE
            and definition.type == "remote"
            and definition.provider == "pacemaker"
            and not self.not_run
        )
        """Whether it is the connection of a remote or guest node."""
        self.meta: dict[str, str] = {}
        self.parameter_cache: dict[int, dict[str, str]] = {}
        self.parent: Resource | None = None
        self.children: list[Resource] = []
        self.locations: list[Location] = []
        """Location constraints of its own, oldest first (the newest is applied first)."""
        self.this_with: list[Colocation] = []
        self.with_this: list[Colocation] = []
        self.tickets: list[TicketConstraint] = []
        self.utilization: dict[str, int] = {}

        self.managed = True
        self.maintenance = False
        self.removed = False

        self.priority = 0
        self.located: dict[int, list[Resource]] = {}
        """For a clone by node index: the instances that are there, or have an operation pending there."""
        self.occupied = 0
        """For a clone while the history is read: how many of its instances, from the first on, are somewhere."""

        self.launcher: Resource | None = None
        self.launched: list[Resource] = []
        self.replicas: list[BundleReplica] = []
        """Of a bundle."""
        self.bundled: Resource | None = None
        """Of a bundle: the clone of what runs inside its containers."""

    @property
    def is_instance(self) -> bool:
        """True for a direct child of a clone."""
        return self.parent is not None and self.parent.kind == CLONE

    @property
    def needs_fencing(self) -> bool:
        """True where a start must wait for the fencing of lost nodes."""
        return self.settings.requires >= NEEDS_FENCING

    def top(self) -> Resource:
        """Return the outermost ancestor, not going past a bundle."""
        resource = self
        while resource.parent is not None and resource.parent.kind != BUNDLE:
            resource = resource.parent
        return resource

    def locate(self, node: Node) -> None:
        """Let the clone that a primitive is in know that it is on a node, or has an operation pending there."""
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
        """Return the resource that stands on its own and that this one is, or is a part of."""
        resource = self
        while resource.parent is not None:
            resource = resource.parent
        return resource

    def count_change(self, *, structure: bool = False) -> None:
        """Let what was concluded about this resource, and about all that it is part of, be concluded anew.

        `structure`: also which actions there are, and where.
        """
        current: Resource | None = self
        while current is not None:
            current.work.changes.count += 1
            if structure:
                current.work.parts.clear()
            current = current.parent

    def anonymous(self) -> bool:
        """Say whether this is an instance (or a part of one) of a clone that is not unique."""
        return not self.settings.unique

    def instances(self) -> list[Resource]:
        """Return the instances of a clone, or the containers of a bundle."""
        if self.kind == BUNDLE:
            return [replica.container for replica in self.replicas]
        return self.children

    def role_object(self) -> Resource:
        """Return what has the roles: inside a bundle's container what runs there, else itself."""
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
        """What runs inside: an instance of the bundled clone."""
        self.ip: Resource | None = None
        self.connection: Resource | None = None
        self.node: Node | None = None


class Cluster:
    """All working data of one run."""

    __slots__ = (
        "actions",
        "actions_by_key",
        "asked_for_load",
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
        "removed_launched",
        "resources",
        "restart_containers",
        "sanitized",
        "score_rows",
        "short_of_room",
        "standings",
        "state",
        "taken",
        "tickets",
        "topics",
        "unfencing",
        "usable",
    )

    def __init__(self, state: ClusterState, now: int) -> None:
        self.state = state
        self.now = now
        self.context = RuleContext(now=now, zone=state.zone)
        """Rules without any particular resource or node; collects the recheck time for all."""
        self.options: Options = options_of({})
        self.quorate = False
        self.sanitized = False
        """True for a simulation: the document may have secrets masked, which must not restart anything."""
        self.quorum_policy = "stop"
        self.unfencing = False
        self.fence_device_exists = False
        """Whether there is any, be it one that was removed and of which the status has told by now."""
        self.nodes: list[Node] = []
        """In the order of their names (numbers inside names count as numbers)."""
        self.nodes_by_index: list[Node] = []
        self.node_by_id: dict[str, Node] = {}
        self.node_by_name: dict[str, Node] = {}
        self.usable: list[bool] = []
        """By node index, while resources are assigned: whether the node is available."""
        self.guests: list[Node] = []
        self.node_values: dict[str, NodeValues] = {}
        """By node attribute what the nodes have (see `placement.node_choice`)."""
        self.dc: Node | None = None
        self.resources: list[Resource] = []
        """Top-level resources, by priority."""
        self.by_id: dict[str, Resource] = {}
        self.by_history: dict[str, Resource] = {}
        self.left_out: LeftOut | None = None
        """What is left out of this run; None where everything is in it."""
        self.taken: dict[str, dict[int, int]] = {}
        """By outermost resource how many primitives got which node (by its index) while it was assigned."""
        self.departures: dict[str, Departure] = {}
        """By their ids the clones of which only some instances, which have to go, are in this run."""
        self.departing: dict[tuple[str, int], Resource] = {}
        """What is in those instances, by the name that the history has for it and the index of the node."""
        self.asked_for_load: set[str] = set()
        """Outermost resources during whose assignment it mattered how many resources nodes had already."""
        self.short_of_room: set[str] = set()
        """Outermost resources for which it mattered that a node had too little room."""
        self.standings: dict[str, Standing] = {}
        """By outermost resource, under a placement strategy."""
        self.load_points: dict[str, set[int]] = {}
        """By outermost resource the indices of the nodes on which it has to wait until room is made."""
        self.preference_steps = 0
        """How often what a resource would like was passed on along a colocation."""
        self.operation_settings: dict[tuple[int, int, str, int], dict[str, str]] = {}
        """By the identity of the definitions of resource and operation, task and interval (see `operations`)."""
        self.digests: dict[tuple[int, str, int, bool, str | None], OperationDigests] = {}
        """Those that are the same on all nodes (see `status.digest_check`)."""
        self.confirmed: Collection[str] = ()
        """The ids of primitives that an earlier run has found running as they would run now."""
        self.maintenance_possible = False
        """Whether a node is in maintenance, or may turn out to be while histories are read.

        What runs there shares it.
        """
        self.tickets: dict[str, tuple[bool, bool]] = {}
        self.locations: list[Location] = []
        self.colocations: list[Colocation] = []
        self.ordering_requests: list[OrderingRequest] = []
        self.actions: list[Action] = []
        """All but those of what rests."""
        self.last_action = 0
        """The highest id of an action."""
        self.actions_by_key: dict[str, list[Action]] = {}
        self.histories: list[tuple[Node, ResourceHistory, list[HistoryEntry]]] = []
        """All that say more than that something is stopped, or runs as configured; with their entries, oldest first."""
        self.listings: dict[str, list[tuple[ResourceHistory, ...]]] = {}
        """By the name of the node in small letters, which need not be one that is known, the histories of all resources
        there, of each `node_state`."""
        self.histories_by_name: dict[str, dict[str, ResourceHistory]] = {}
        """By the name of the node what `status.history` found in them; few nodes are ever asked about."""
        self.failed_operations: list[FailedOperation] = []
        """Of several failures of one operation on a node the first that was read."""
        self.failed_keys: set[tuple[str, int]] = set()
        """The key of the operation and the node of each of them."""
        self.clear_failcounts: set[tuple[str, int]] = set()
        self.restart_containers: list[Resource] = []
        self.possible_arrivals: list[tuple[Resource, str, Node]] = []
        """Resources, the names of the nodes that may have sent them, and the nodes where they may have arrived."""
        self.outdated_probes: list[tuple[Resource, Node]] = []
        """Early probes whose source sends no more."""
        self.removed_launched: list[tuple[Resource, str]] = []
        """Removed resources and the ids of what launched them, as long as that is not known."""
        self.ledger = Ledger()
        self.notes: list[str] = []
        """What people should be told: why nothing starts, what was ignored in the document."""
        self.topics: Notices = {}
        """The topics of `notes` and `plans`."""
        self.noted: set[str] = set()
        """The ids of the constraints and resources that notes are about."""
        self.plans: list[str] = []
        """What people should be told as long as it is being done: which node is fenced, and why."""
        self.score_rows: list[ScoreRow] = []
        """In the order in which they came about."""
        self.printed_texts: list[tuple[int, PrintedText]] = []
        """What is said between the scores: how many of `score_rows` stand before it, and what it is."""

    def note(self, text: str, about: str = "", topic: Topic = OTHER) -> None:
        """Tell people something, once; `about` is the id of the constraint or resource that it is said of."""
        if about:
            self.noted.add(about)
        self.topics[text] = Topic("configuration", (about,)) if about else topic
        if text not in self.notes:
            self.notes.append(text)

    def announce(self, text: str, topic: Topic = OTHER) -> None:
        """Tell people what the graph does, once."""
        self.topics[text] = topic
        if text not in self.plans:
            self.plans.append(text)

    def history(self, name: str, node: str) -> ResourceHistory | None:
        """Return what happened under a resource's name on a node, whose own name is given in small letters."""
        known = self.histories_by_name.get(node)
        if known is None:
            known = {history.id: history for listing in self.listings.get(node, ()) for history in listing}
            self.histories_by_name[node] = known
        return known.get(name)

    def entry_exists(self, resource: Resource, node: Node) -> bool:
        """Say whether the node is in the resource's table."""
        return resource.placement.allowed.scores[node.index] != ABSENT


def is_ban(score: int) -> bool:
    """Say whether a score means never."""
    return score <= MINUS_INFINITY
