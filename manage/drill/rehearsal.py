"""What the policy engine decides when nodes are lost, carried out on paper until it has nothing left to do.

Each loss begins with what is remembered of the present (`pengine.successive`), so that only what it touches is decided.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from heapq import heappop, heappush

from msgspec import Struct
from msgspec.structs import replace

from cib.values.attribute_names import PROMOTION_SCORE, base_name
from crmd.recorded.orders import jobs_max
from pengine.document.constraints import LocationDefinition
from pengine.document.state import ClusterState, NodeStatus, ResourceHistory
from pengine.explain.service_values import Service, ServicePart
from pengine.explain.services import services
from pengine.graph import RSC_OP, Action, Graph, Synapse
from pengine.run.working import Cluster
from pengine.scheduler import schedule
from pengine.simulation.carry_out import DOWN, result_entries, simulate
from pengine.simulation.events import Change, HistoryWritten, NodeDown
from pengine.status.cluster import read_cluster
from pengine.successive import SuccessiveDecisions
from pengine.vocabulary import PRIMITIVE, PROMOTED

ROUNDS_MAX = 10
"""After so many decisions a cluster that has still something to do is left as it is."""
RISING = ("start", "migrate_from", "promote")
_FALLING = ("stop", "migrate_to", "demote")
_LOST = {"in_ccm": "0", "crmd": "0", "join": "down"}
_FAILED = 1

Duration = Callable[[Action], int]
"""How many milliseconds an action takes."""


class Deed(Struct, frozen=True):
    """An operation that begins or ends a primitive's work. Times are milliseconds since the loss was noticed."""

    task: str
    resource: str
    node: str
    began: int
    ended: int


class Places(Struct):
    """Where primitives are, by their names without the number of an instance."""

    active: dict[str, frozenset[str]]
    promoted: dict[str, frozenset[str]]

    def of(self, name: str, *, promoted: bool) -> frozenset[str]:
        """The nodes that have it in a role."""
        return (self.promoted if promoted else self.active).get(name, frozenset())

    def of_part(self, part: ServicePart) -> frozenset[str]:
        """Return the nodes that serve a part of a service."""
        return frozenset().union(*(self.of(name, promoted=part.promoted) for name in part.primitives))

    def follow(self, deed: Deed) -> None:
        """It was done."""
        if deed.task in RISING:
            table = self.promoted if deed.task == "promote" else self.active
            table[deed.resource] = table.get(deed.resource, frozenset()) | {deed.node}
            return
        for table in (self.promoted,) if deed.task == "demote" else (self.promoted, self.active):
            if deed.resource in table:
                table[deed.resource] -= {deed.node}

    def without(self, nodes: Collection[str]) -> Places:
        """What is left when these are gone."""
        gone = frozenset(nodes)
        active, promoted = ({name: at - gone for name, at in each.items()} for each in (self.active, self.promoted))
        return Places(active, promoted)


class Ending(Struct, frozen=True):
    """How the cluster comes to rest."""

    places: Places
    deeds: list[Deed]
    fenced: list[str]
    gone: frozenset[str]
    """The lost nodes, and the guests that were on them."""
    quorate: bool
    decisions: list[Cluster]
    """In their order; each has only what was not at rest."""


class Rehearsal:
    """One state of a cluster, and what would follow from it. The state is never changed."""

    def __init__(self, state: ClusterState, now: int, node_action_limit: int = 0) -> None:
        self._state, self._now = state, now
        self._jobs_max = jobs_max(node_action_limit)
        self.cluster = read_cluster(state, now)
        """As it is; nothing is decided about it."""
        self.services: list[Service] = services(self.cluster, self._decided, dated=False)
        self.places = _places(self.cluster)
        replicas = (one for each in self.cluster.resources for one in each.replicas)
        self.containers = {one.node.name: one.container.id for one in replicas if one.node}
        """The container of each bundle node."""
        self._present = SuccessiveDecisions()
        self._present.decide(state, now)

    def _decided(self) -> tuple[Cluster, Graph]:
        outcome = schedule(self._state, self._now)
        return outcome.cluster, outcome.graph

    def lose(
        self, lost: Collection[str], duration: Duration, *, quorate: bool, unfenceable: Collection[str] = ()
    ) -> Ending:
        """`quorate`: whether the others have quorum. What waits for the fencing of the `unfenceable` is never done."""
        state, engine = self._after_loss(lost, quorate=quorate), self._present.branch()
        gone = self._with_guests(lost)
        nodes = (self.cluster.node_by_name[name.lower()] for name in lost)
        dead = [node.connection.id for node in nodes if node.connection is not None and not node.is_guest]

        def is_in_vain(action: Action) -> bool:
            if action.task == "stonith":
                return action.node_name in unfenceable
            return action.task in RISING and action.resource is not None and action.resource.id in dead

        ending = Ending(self.places.without(gone), [], [], gone, quorate, [])
        clock = 0
        for number in range(ROUNDS_MAX):
            outcome = engine.decide(state, self._now)
            ending.decisions.append(outcome.cluster)
            timed = list(_timed(outcome.graph, duration, clock, is_in_vain, self._jobs_max))
            for synapse, began, ended in timed:
                _note(ending, synapse.actions[0], began, ended)
                clock = max(clock, ended)
            doable = replace(outcome.graph, synapses=tuple(synapse for synapse, _, _ in timed))
            changes = simulate(outcome.cluster, doable).changes
            if dead and not number:
                state = self._unconnectable(state, dead)
                # Where nothing fences, the DC counts on the end of their leases.
                changes += (NodeDown("", name) for name in gone if name not in unfenceable)
            elif not changes:
                break
            state = self._without_moved_scores(_changed(state, changes), ending)
        return ending

    def _without_moved_scores(self, state: ClusterState, ending: Ending) -> ClusterState:
        """Give the lowest promotion score to bundle replicas that have changed hosts.

        The cluster discards their scores, and the score that the agent will set is not known.
        """
        moved = {
            node
            for node, container in self.containers.items()
            if ending.places.of(container, promoted=False) - self.places.of(container, promoted=False)
        }
        if not moved:
            return state
        status = (_with_lowest_scores(each) if each.name in moved else each for each in state.node_status)
        return replace(state, node_status=tuple(status))

    def _with_guests(self, lost: Collection[str]) -> frozenset[str]:
        """A guest may be the host of a bundle's node in turn."""
        found = set(lost)
        for node in self.cluster.nodes:
            launcher = node.connection.launcher if node.connection is not None else None
            if launcher is not None and any(host.name in lost for host in launcher.found.running_on):
                found.add(node.name)
        return frozenset(found) if len(found) == len(set(lost)) else self._with_guests(found)

    def _unconnectable(self, state: ClusterState, connections: list[str]) -> ClusterState:
        """As when each member has tried in vain to reach these machines, which would take a decision for each."""
        bans = (
            LocationDefinition(f"lost-{name}-{node.name}", name, None, node.name, "-INFINITY", None, None, None, ())
            for name in connections
            for node in self.cluster.nodes
            if not node.is_remote_kind
        )
        return replace(state, constraints=(*state.constraints, *bans))

    def _after_loss(self, lost: Collection[str], *, quorate: bool) -> ClusterState:
        """As the DC writes it: a member is out of the view, of a remote node the connection has failed."""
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
            # Where its member is lost with it, another one finds that the machine does not answer.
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
        return _changed(replace(state, source=None, node_status=status, attributes=attributes), failures)


def side_by_side(endings: Sequence[Ending]) -> Ending:
    """Of the parts of a split cluster, each of which takes the others for lost, as one."""

    def joined(*, promoted: bool) -> dict[str, frozenset[str]]:
        found = {}
        for name in {name for each in endings for name in each.places.active}:
            known = [(each.places.of(name, promoted=promoted), each.gone) for each in endings]
            anywhere = frozenset().union(*(nodes for nodes, _ in known))
            found[name] = anywhere.intersection(*(nodes | gone for nodes, gone in known))
        return found

    places = Places(joined(promoted=False), joined(promoted=True))
    deeds = [deed for each in endings for deed in each.deeds if deed.node not in each.gone]
    return Ending(places, deeds, [name for each in endings for name in each.fenced], frozenset(), False, [])


def _places(cluster: Cluster) -> Places:
    places = Places({}, {})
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
    """The synapses whose turn comes, each after its inputs, with when it begins and ends.

    An operation also waits for room below `batch-limit`, and below `jobs_max` on its node.
    """
    waiting: dict[int, list[int]] = {}
    lacking = [len(set(synapse.inputs)) for synapse in graph.synapses]
    for place, synapse in enumerate(graph.synapses):
        for before in set(synapse.inputs):
            waiting.setdefault(before, []).append(place)
    ended: dict[int, int] = {}
    busy: dict[str | None, list[int]] = {}
    """When the operations end that were begun on a node; None: on any."""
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
    """Whether a device is to switch a node off. A guest is fenced by the stop of its resource."""
    operation = (action.attributes or {}).get("CRM_meta_stonith_action")
    return action.task == "stonith" and action.kind != "pseudo_event" and operation != "on"


def _note(ending: Ending, action: Action, began: int, ended: int) -> None:
    if is_fencing(action):
        ending.fenced.append(action.node_name or "")
        left = ending.places.without(ending.fenced[-1:])
        ending.places.active, ending.places.promoted = left.active, left.promoted
    elif action.kind == RSC_OP and action.resource is not None and action.task in (*RISING, *_FALLING):
        deed = Deed(action.task, base_name(action.resource.id), action.node_name or "", began, ended)
        ending.deeds.append(deed)
        ending.places.follow(deed)


def _changed(state: ClusterState, changes: list[Change]) -> ClusterState:
    """All that is not changed stays the same object, by which the policy engine knows what rests."""
    down = {change.node_name for change in changes if isinstance(change, NodeDown)}
    written: dict[str, dict[str, ResourceHistory]] = {}
    for change in changes:
        if isinstance(change, NodeDown):
            written.pop(change.node_name, None)
        elif isinstance(change, HistoryWritten):
            written.setdefault(change.node_name, {})[change.history.id] = change.history

    def changed(status: NodeStatus) -> NodeStatus:
        if status.name in down:
            # Probes that found nothing say nothing of a node that is off. Were they to go as well, each resource would
            # count as changed, and be decided about again.
            harmless = tuple(each for each in status.resources if each.not_running)
            status = replace(status, attributes=status.attributes | DOWN, resources=harmless)
        new = written.get(status.name or "")
        if not new:
            return status
        kept = [new.pop(each.id, each) for each in status.resources]
        return replace(status, resources=(*kept, *new.values()))

    return replace(state, node_status=tuple(map(changed, state.node_status)))
