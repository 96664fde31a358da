"""Makes a stop wait for fencing if the service could not run again before that fencing.

Pacemaker runs such a stop at once, so the service stays down for as long as the fencing fails. A stop that was
requested, or that a failure policy demands, never waits. See docs/design/transitions.md.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from cib.values.scalars import INFINITY
from pengine.constants import IN_GRAPH, ORDERED, PROMOTED, PSEUDO, STOPPED, UNKNOWN
from pengine.graph import Synapse
from pengine.placement.promotion import promotion_score
from pengine.status.failcounts import reaches_threshold
from pengine.status.resource_state import is_multiply_active
from pengine.transition.stops_after_probes import closure, is_requested
from pengine.working_set.cluster_model import Action, Cluster, Edge, Node, Resource, is_ban

_Place = tuple[Resource, Node | None]
"""A top-level resource and a node."""


def with_stops_after_fencing(cluster: Cluster, synapses: list[Synapse]) -> list[Synapse]:
    """Return the synapses with the fencing actions added to the inputs of each stop or demotion that must wait."""
    fencings = device_fencings(cluster)
    if not fencings or not (cluster.quorate or cluster.quorum_policy == "ignore"):
        return synapses
    postponed = _Search(cluster, synapses, fencings).postponed()
    for action in postponed.values():
        for fencing in fencings:
            edge = Edge(fencing, ORDERED)
            edge.in_graph = True
            action.before.append(edge)
    added = {each.id for each in fencings}
    return [
        replace(each, inputs=tuple(sorted(added.union(each.inputs)))) if each.actions[0].id in postponed else each
        for each in synapses
    ]


def device_fencings(cluster: Cluster) -> list[Action]:
    """Return the actions in the graph that need a fence device or a watchdog to end a node."""
    return [
        action
        for action in cluster.actions
        if action.task == "stonith" and action.flags & (IN_GRAPH | PSEUDO) == IN_GRAPH
        if action.meta.get("stonith_action") != "on"
    ]


def actions_after(synapses: Iterable[Synapse], firsts: Iterable[Action]) -> set[int]:
    """Return the ids of these actions and of all actions that wait for them."""
    successors = _successors(synapses)
    return closure((each.id for each in firsts), lambda key: successors.get(key, ()))


def _successors(synapses: Iterable[Synapse]) -> dict[int, list[int]]:
    found: dict[int, list[int]] = {}
    for synapse in synapses:
        for needed in synapse.inputs:
            found.setdefault(needed, []).append(synapse.actions[0].id)
    return found


class _Search:
    """Finds the stops and demotions to postpone. Each one can make further starts wait, and so postpone more stops."""

    def __init__(self, cluster: Cluster, synapses: list[Synapse], fencings: list[Action]) -> None:
        self._cluster = cluster
        self._synapses = synapses
        self._fencings = fencings
        self._actions = {each.id: each for each in cluster.actions if each.flags & IN_GRAPH}
        self._inputs = {each.actions[0].id: each.inputs for each in synapses}
        self._waiting = actions_after(synapses, fencings)
        self._stops: list[tuple[Action, Resource, Node]] = []
        self._promotions: dict[Resource, list[int]] = {}
        for action in self._actions.values():
            if action.flags & PSEUDO or action.resource is None or action.node is None:
                continue
            if action.task in ("stop", "demote"):
                self._stops.append((action, action.resource, action.node))
            elif action.task == "promote":
                self._promotions.setdefault(action.resource.top(), []).append(action.id)

    def postponed(self) -> dict[int, Action]:
        """Return the actions that must be ordered after the fencing, by id."""
        if not self._stops and not self._promotions:
            return {}
        urgent = self._urgent()
        implied: dict[int, list[int]] = {}
        """For each action, the earlier actions that must wait if that action waits."""
        for stop, resource, _ in self._stops:
            if stop.id in urgent or resource.is_connection or resource.is_fence_device:
                continue
            recovery = self._recovery(resource)
            for key in recovery or ([self._fencings[0].id] if resource.needs_fencing else []):
                implied.setdefault(key, []).append(stop.id)
            implied.setdefault(stop.id, []).extend(self._preparations(stop) - urgent)
        for key in (key for promotions in self._promotions.values() for key in promotions):
            # An instance must stay monitored for as long as its promotion waits.
            earlier = (self._actions[each] for each in self._inputs[key] if each in self._actions)
            implied.setdefault(key, []).extend(each.id for each in earlier if each.task == "cancel")
        successors = _successors(self._synapses)
        waiting = closure(self._waiting, lambda key: (*successors.get(key, ()), *implied.get(key, ())))
        found = {each for key in waiting for each in implied.get(key, ())} - self._waiting
        return {key: self._actions[key] for key in found}

    def _recovery(self, resource: Resource) -> list[int]:
        """Return the actions that end the interruption that a primitive's stop or demotion begins."""
        starts = [each.id for each in resource.work.actions_by_task.get("start", ()) if each.id in self._actions]
        if resource.found.orig_role != PROMOTED:
            return starts
        return [*starts, *self._promotions.get(resource.top(), ())]

    def _preparations(self, stop: Action) -> set[int]:
        """Return the notifications and monitor cancellations that directly precede a stop or demotion."""

        def earlier(key: int) -> Iterator[int]:
            found = (self._actions[each] for each in self._inputs[key] if each in self._actions)
            return (each.id for each in found if each.flags & PSEUDO or each.task in ("notify", "cancel"))

        return {key for key in closure([stop.id], earlier) if self._actions[key].task in ("notify", "cancel")}

    def _urgent(self) -> set[int]:
        """Return the actions that must not wait, with their inputs and the stops of colocated dependents."""
        links: dict[int | _Place, list[int | _Place]] = {key: list(needed) for key, needed in self._inputs.items()}
        dependents: dict[Resource, list[Resource]] = {}
        for colocation in self._cluster.colocations:
            if colocation.score >= INFINITY:
                dependents.setdefault(colocation.primary.outermost(), []).append(colocation.dependent.outermost())
        seeds: list[int | _Place] = [each.id for each in self._fencings]
        for stop, resource, node in self._stops:
            place = (resource.outermost(), node)
            links[stop.id] += [(each, node) for each in dependents.get(place[0], ())]
            links.setdefault(place, []).append(stop.id)
            recovery = self._recovery(resource)
            if self._is_demanded(stop, resource, node):
                seeds += (stop.id, place) if resource.placement.assigned is not node else (stop.id,)
            elif resource.found.failed and self._waiting.isdisjoint(recovery):
                seeds += (stop.id, *recovery)
        return {each for each in closure(seeds, lambda key: links.get(key, ())) if isinstance(each, int)}

    def _is_demanded(self, stop: Action, resource: Resource, node: Node) -> bool:
        """Return whether a user, a failure policy or the agent demands a stop or demotion, whatever follows it."""
        cluster, found = self._cluster, resource.found
        if is_requested(cluster, stop) or cluster.options.stop_all_resources or resource.removed:
            return True
        if is_multiply_active(resource):
            return True
        if found.failed:
            is_unplaced = resource.placement.assigned is None
            return is_unplaced or not found.stop_if_failed or bool(reaches_threshold(cluster, resource, node))
        if (
            stop.task == "demote"
            and resource.placement.next_role != STOPPED
            and _agent_refuses(cluster, resource, node)
        ):
            return True
        targets = [each.node for each in self._fencings if each.node is not None]
        return resource.placement.assigned is None and all(_is_banned(resource, each) for each in (node, *targets))


def _agent_refuses(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether a primary's agent has withdrawn its promotion score. In a group, one member's score suffices."""
    instance = resource if resource.is_instance or resource.parent is None else resource.parent
    score, is_set = promotion_score(cluster, instance, node)
    return resource.placement.assigned is node and (score < 0 or not is_set)


def _is_banned(resource: Resource, node: Node) -> bool:
    """Return whether a location constraint bans a resource, or one of its ancestors, from a node."""
    locations = (each for each in resource.locations if each.role == UNKNOWN)
    if any(is_ban(each.scores.get(node.index, 0)) for each in locations):
        return True
    return resource.parent is not None and _is_banned(resource.parent, node)
