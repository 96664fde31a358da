"""Simulates node failures by running the scheduler repeatedly until no actions remain.

Each scenario starts from the cached result for the current state (`pengine.incremental_scheduler`), so only the
affected resources are scheduled again. Every prediction of a node loss uses this module.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from heapq import heappop, heappush

from msgspec import Struct
from msgspec.structs import replace

from cib.values.attribute_names import PROMOTION_SCORE, base_name
from crmd.recorded.transition_actions import jobs_max
from manage.state.simulation.transition_loop import all_succeed, transitions, with_changes
from pengine.constants import PRIMITIVE, PROMOTED
from pengine.document.cluster_state import ClusterState, NodeStatus, ResourceHistory
from pengine.document.constraints import LocationDefinition
from pengine.explain.availability_types import Service, ServicePart
from pengine.explain.service_availability import services
from pengine.graph import RSC_OP, Action, Graph, Synapse
from pengine.incremental_scheduler import IncrementalScheduler
from pengine.scheduler import Outcome, schedule
from pengine.simulation.events import Change, HistoryWritten, NodeDown
from pengine.simulation.graph_execution import result_entries
from pengine.status.cluster import read_cluster
from pengine.working_set.cluster_model import Cluster

ACTIVATING = ("start", "migrate_from", "promote")
_DEACTIVATING = ("stop", "migrate_to", "demote")
_LOST = {"in_ccm": "0", "crmd": "0", "join": "down"}
_FAILED = 1

Duration = Callable[[Action], int]
"""A function that returns the duration of an action in milliseconds."""


class SimulatedOperation(Struct, frozen=True):
    """A simulated operation that changes a primitive's role.

    Times are in milliseconds since the failure was detected.
    """

    task: str
    resource: str
    node: str
    began: int
    ended: int


class Placement(Struct):
    """The nodes on which each primitive is active or promoted, keyed by its ID without an instance number."""

    active: dict[str, frozenset[str]]
    promoted: dict[str, frozenset[str]]

    def nodes_of(self, name: str, *, promoted: bool) -> frozenset[str]:
        """Return the nodes on which a primitive is promoted or, if `promoted` is false, active."""
        return (self.promoted if promoted else self.active).get(name, frozenset())

    def nodes_of_part(self, part: ServicePart) -> frozenset[str]:
        """Return the nodes on which a primitive of a service runs in the role that the service needs."""
        return frozenset().union(*(self.nodes_of(name, promoted=part.promoted) for name in part.primitives))

    def apply(self, operation: SimulatedOperation) -> None:
        """Update the placement with the effect of a completed operation."""
        if operation.task in ACTIVATING:
            table = self.promoted if operation.task == "promote" else self.active
            table[operation.resource] = table.get(operation.resource, frozenset()) | {operation.node}
            return
        for table in (self.promoted,) if operation.task == "demote" else (self.promoted, self.active):
            if operation.resource in table:
                table[operation.resource] -= {operation.node}

    def without(self, nodes: Collection[str]) -> Placement:
        """Return a copy of the placement without the given nodes."""
        gone = frozenset(nodes)
        active, promoted = ({name: at - gone for name, at in each.items()} for each in (self.active, self.promoted))
        return Placement(active, promoted)


class SimulationResult(Struct, frozen=True):
    """The final state of the cluster after a simulated failure, and the actions that led to it."""

    places: Placement
    operations: list[SimulatedOperation]
    fenced: list[str]
    gone: frozenset[str]
    """The failed nodes and the guest nodes that they hosted."""
    quorate: bool
    decisions: list[Cluster]
    """The result of each scheduler run, in order. Each omits the resources that needed no action."""


class FailoverSimulation:
    """Simulates failures starting from one cluster state, which is never modified."""

    def __init__(self, state: ClusterState, now: int, node_action_limit: int = 0) -> None:
        self._state, self._now = state, now
        self._jobs_max = jobs_max(node_action_limit)
        self.cluster = read_cluster(state, now)
        """The current cluster model, before any scheduling."""
        self.services: list[Service] = services(self.cluster, self._decided, dated=False)
        self.places = _places(self.cluster)
        replicas = (one for each in self.cluster.resources for one in each.replicas)
        self.containers = {one.node.name: one.container.id for one in replicas if one.node}
        """The container of each bundle node."""
        self._present = IncrementalScheduler()
        self._present.decide(state, now)

    def _decided(self) -> tuple[Cluster, Graph]:
        outcome = schedule(self._state, self._now)
        return outcome.cluster, outcome.graph

    def simulate_loss(
        self, lost: Collection[str], duration: Duration, *, quorate: bool, unfenceable: Collection[str] = ()
    ) -> SimulationResult:
        """Simulate the failure of the `lost` nodes.

        `quorate` is whether the survivors have quorum. Actions that depend on fencing an `unfenceable` node never run.
        """
        state, engine = self._after_loss(lost, quorate=quorate), self._present.branch()
        gone = self._with_guests(lost)
        nodes = (self.cluster.node_by_name[name.lower()] for name in lost)
        dead = [node.connection.id for node in nodes if node.connection is not None and not node.is_guest]

        def is_in_vain(action: Action) -> bool:
            if action.task == "stonith":
                return action.node_name in unfenceable
            return action.task in ACTIVATING and action.resource is not None and action.resource.id in dead

        ending = SimulationResult(self.places.without(gone), [], [], gone, quorate, [])
        clock = 0
        constraints = state.constraints

        def decide(current: ClusterState) -> Outcome:
            nonlocal constraints
            if dead and len(ending.decisions) == 1:
                constraints = (*constraints, *self._connection_bans(dead))
            return engine.decide(
                self._without_moved_scores(replace(current, constraints=constraints), ending), self._now
            )

        def execute(outcome: Outcome) -> list[Change]:
            nonlocal clock
            timed = list(_timed(outcome.graph, duration, clock, is_in_vain, self._jobs_max))
            for synapse, began, ended in timed:
                _record_action(ending, synapse.actions[0], began, ended)
                clock = max(clock, ended)
            doable = replace(outcome.graph, synapses=tuple(synapse for synapse, _, _ in timed))
            changes = all_succeed(outcome.cluster, doable)
            if dead and not ending.decisions:
                # Without fencing, the DC relies on the expiry of the remote nodes' leases.
                changes += (NodeDown("", name) for name in gone if name not in unfenceable)
            ending.decisions.append(outcome.cluster)
            return changes

        deque(transitions(state, decide, execute), maxlen=0)
        return ending

    def _without_moved_scores(self, state: ClusterState, ending: SimulationResult) -> ClusterState:
        """In the simulation, give the lowest promotion score to bundle replicas that have moved to another host.

        A real cluster discards the score of a moved replica, and the new score that its agent will set cannot be
        predicted.
        """
        moved = {
            node
            for node, container in self.containers.items()
            if ending.places.nodes_of(container, promoted=False) - self.places.nodes_of(container, promoted=False)
        }
        if not moved:
            return state
        status = (_with_lowest_scores(each) if each.name in moved else each for each in state.node_status)
        return replace(state, node_status=tuple(status))

    def _with_guests(self, lost: Collection[str]) -> frozenset[str]:
        """Return the given nodes and, recursively, all guest and bundle nodes that they host."""
        found = set(lost)
        for node in self.cluster.nodes:
            launcher = node.connection.launcher if node.connection is not None else None
            if launcher is not None and any(host.name in lost for host in launcher.found.running_on):
                found.add(node.name)
        return frozenset(found) if len(found) == len(set(lost)) else self._with_guests(found)

    def _connection_bans(self, connections: list[str]) -> Iterator[LocationDefinition]:
        """Return constraints that ban the given remote node connections from every member.

        The bans model an unreachable remote node. Simulating each member's failed connection attempt instead would take
        one scheduler run per member.
        """
        return (
            LocationDefinition(f"lost-{name}-{node.name}", name, None, node.name, "-INFINITY", None, None, None, ())
            for name in connections
            for node in self.cluster.nodes
            if not node.is_remote_kind
        )

    def _after_loss(self, lost: Collection[str], *, quorate: bool) -> ClusterState:
        """Return the state that the DC would record after the failure: members offline, and remote
        connections failed.
        """
        state = self._state
        members: set[str] = set()
        failures: list[Change] = []
        for node in (self.cluster.node_by_name[name.lower()] for name in lost):
            if node.connection is None:
                members.add(node.name)
                continue
            if (launcher := node.connection.launcher) is not None:
                for host in (each for each in launcher.found.running_on if each.name not in lost):
                    history = self.cluster.history(launcher.id, host.name_lower)
                    if history is not None:
                        failures.append(HistoryWritten(host.id, host.name, _failed(history, self._now), ()))
            # If the connection's owner fails too, another member detects that the remote node is down.
            others = (each for each in self.cluster.nodes if each.online and not each.is_remote_kind)
            for holder in [each for each in (*node.connection.found.running_on, *others) if each.name not in lost][:1]:
                history = self.cluster.history(node.connection.id, holder.name_lower)
                if history is not None:
                    failures.append(HistoryWritten(holder.id, holder.name, _failed(history, self._now), ()))
        status = tuple(
            replace(each, attributes=each.attributes | _LOST) if each.name in members else each
            for each in state.node_status
        )
        attributes = state.attributes if quorate else state.attributes | {"have-quorum": "0", "no-quorum-panic": "1"}
        return with_changes(replace(state, source=None, node_status=status, attributes=attributes), failures)


def merge_partitions(endings: Sequence[SimulationResult]) -> SimulationResult:
    """Merge the results of simulating each side of a network partition separately."""

    def joined(*, promoted: bool) -> dict[str, frozenset[str]]:
        found = {}
        for name in {name for each in endings for name in each.places.active}:
            known = [(each.places.nodes_of(name, promoted=promoted), each.gone) for each in endings]
            anywhere = frozenset().union(*(nodes for nodes, _ in known))
            found[name] = anywhere.intersection(*(nodes | gone for nodes, gone in known))
        return found

    places = Placement(joined(promoted=False), joined(promoted=True))
    operations = [operation for each in endings for operation in each.operations if operation.node not in each.gone]
    return SimulationResult(
        places, operations, [name for each in endings for name in each.fenced], frozenset(), False, []
    )


def _places(cluster: Cluster) -> Placement:
    places = Placement({}, {})
    for resource in cluster.by_id.values():
        if resource.kind == PRIMITIVE:
            nodes = frozenset(node.name for node in resource.found.running_on if node.online and not node.unclean)
            for table in (places.active, places.promoted)[: 1 + (resource.found.orig_role == PROMOTED)]:
                table[resource.base_id] = table.get(resource.base_id, frozenset()) | nodes
    return places


def _with_lowest_scores(status: NodeStatus) -> NodeStatus:
    sets = tuple(
        replace(each, pairs=tuple((key, "0" if key.startswith(PROMOTION_SCORE) else old) for key, old in each.pairs))
        for each in status.transient.sets
    )
    return replace(status, transient=replace(status.transient, sets=sets))


def _failed(history: ResourceHistory, now: int) -> ResourceHistory:
    interval = max((entry.interval_ms for entry in history.entries), default=0) or 30_000
    entries = result_entries(history, history.id, "monitor", interval, _FAILED, target_rc=0, now=now, reason="lost")
    kept = (entry for entry in history.entries if entry.id != entries[0].id)
    return replace(history, entries=(*kept, *entries))


def _timed(
    graph: Graph, duration: Duration, clock: int, is_in_vain: Callable[[Action], bool], jobs_max: int
) -> Iterator[tuple[Synapse, int, int]]:
    """Yield each runnable action (synapse) of a transition graph with its simulated start and end time.

    The actions come in dependency order. Concurrency is limited by `batch-limit` in the cluster and by `jobs_max` on
    each node.
    """
    waiting: dict[int, list[int]] = {}
    lacking = [len(set(synapse.inputs)) for synapse in graph.synapses]
    for place, synapse in enumerate(graph.synapses):
        for before in set(synapse.inputs):
            waiting.setdefault(before, []).append(place)
    ended: dict[int, int] = {}
    busy: dict[str | None, list[int]] = {}
    """The end times of the started operations on each node. The key None covers the whole cluster."""
    ready = [(clock, place) for place, count in enumerate(lacking) if not count]
    while ready:
        began, place = heappop(ready)
        synapse = graph.synapses[place]
        action = synapse.actions[0]
        if is_in_vain(action):
            continue
        limits = {action.node_name: jobs_max, None: graph.batch_limit} if action.kind == RSC_OP else {}
        queues = [(busy.setdefault(where, []), limit) for where, limit in limits.items() if limit > 0]
        began = max([began, *(heappop(ends) for ends, limit in queues if len(ends) >= limit)])
        ended[action.id] = began + duration(action)
        for ends, _ in queues:
            heappush(ends, ended[action.id])
        yield synapse, began, ended[action.id]
        for following in waiting.get(action.id, ()):
            lacking[following] -= 1
            if not lacking[following]:
                heappush(ready, (max(ended[before] for before in graph.synapses[following].inputs), following))


def is_fencing(action: Action) -> bool:
    """Return whether an action fences a node with a device. Unfencing and the fencing of guest nodes do not count."""
    operation = (action.attributes or {}).get("CRM_meta_stonith_action")
    return action.task == "stonith" and action.kind != "pseudo_event" and operation != "on"


def _record_action(ending: SimulationResult, action: Action, began: int, ended: int) -> None:
    if is_fencing(action):
        ending.fenced.append(action.node_name or "")
        left = ending.places.without(ending.fenced[-1:])
        ending.places.active, ending.places.promoted = left.active, left.promoted
    elif action.kind == RSC_OP and action.resource is not None and action.task in (*ACTIVATING, *_DEACTIVATING):
        operation = SimulatedOperation(action.task, base_name(action.resource.id), action.node_name or "", began, ended)
        ending.operations.append(operation)
        ending.places.apply(operation)
