"""Reduce a transition graph to the actions that may start while earlier operations are still in flight.

The result of an operation in flight is unknown, so all actions for its resource and for the rest of its component
(`pengine.incremental.independent_resource_sets`) are withheld. The result cannot change the plan for other components.
If anything couples the components, such as a placement strategy, all actions are withheld.
"""

from __future__ import annotations

from collections.abc import Collection

import msgspec

from pengine.graph import CRM_EVENT, PSEUDO_EVENT, Action, Busy, Graph, Synapse
from pengine.incremental.independent_resource_sets import Component, Components
from pengine.incremental.resources_in_desired_state import may_skip_settled
from pengine.working_set.cluster_model import Cluster, Node

_NODE_TASKS = ("stonith", "do_shutdown")
_ACTIVATING_TASKS = ("start", "promote", "migrate_to", "migrate_from")


def without_in_flight_conflicts(
    graph: Graph, cluster: Cluster, components: Components, busy: Collection[Busy]
) -> Graph:
    """Return the transition graph without the actions that must wait for `busy`, the operations that are still in
    progress.
    """
    if not busy:
        return graph
    shares_room = cluster.options.placement_strategy != "default"  # an operation may be freeing capacity
    is_coupled = (shares_room or not may_skip_settled(cluster)) and not _is_giving_up(graph, cluster)
    held: set[str] = set()
    for one in busy:
        component = component_of(one.resource, cluster, components)
        if component is None or components.ambiguous or is_coupled:
            return msgspec.structs.replace(graph, synapses=())
        held.add(component.name)
    nodes = {one.node for one in busy}
    # A remote or guest node is busy while an operation of its connection or launcher is in flight.
    remotes = {node.name for node in cluster.nodes if node.is_remote_kind}
    resources = {one.resource for one in busy}
    launching = {node.name for node in cluster.nodes if _launcher_of(node) in resources}
    connecting = remotes & resources | launching
    in_use = remotes & nodes
    waiting = [
        action.id
        for synapse in graph.synapses
        for action in synapse.actions
        if action.kind != PSEUDO_EVENT
        and (
            action.node_name in connecting
            or _disconnects(action, in_use)
            or _waits(action, cluster, components, held, nodes)
        )
    ]
    return msgspec.structs.replace(graph, synapses=_without(graph.synapses, waiting))


def _is_giving_up(graph: Graph, cluster: Cluster) -> bool:
    """Return whether a partition only stops resources, because it has neither quorum nor fencing.

    No result can change that plan, and the other partition relies on each stop's being on time
    (see `pengine.isolated_stops`).
    """
    if cluster.quorate or cluster.options.fencing_enabled:
        return False
    actions = (action for synapse in graph.synapses for action in synapse.actions)
    return not any(action.kind != PSEUDO_EVENT and action.task in _ACTIVATING_TASKS for action in actions)


def component_of(name: str, cluster: Cluster, components: Components) -> Component | None:
    """Return the component (set of resources linked by constraints) that a resource belongs to.

    A resource that is generated for a bundle belongs to the bundle's component. A guest node's connection belongs to
    the component of the resource that hosts the guest.
    """
    found = components.containing(name)
    resource = cluster.by_id.get(name)
    if found is not None or resource is None or resource.removed:
        return found
    return components.containing((resource.launcher or resource).outermost().id)


def _launcher_of(node: Node) -> str | None:
    launcher = node.connection.launcher if node.connection is not None else None
    return launcher.id if launcher is not None else None


def _disconnects(action: Action, nodes: Collection[str]) -> bool:
    return action.resource is not None and action.resource.id in nodes and action.task in ("stop", "migrate_to")


def _waits(
    action: Action, cluster: Cluster, components: Components, held: Collection[str], nodes: Collection[str]
) -> bool:
    if action.resource is not None:
        component = component_of(action.resource.id, cluster, components)
        return component is None or component.name in held
    return action.kind != CRM_EVENT or action.task not in _NODE_TASKS or action.node_name in nodes


def _without(synapses: tuple[Synapse, ...], waiting: list[int]) -> tuple[Synapse, ...]:
    """Return a transition's actions without those in `waiting` and those that depend on them.

    The result is empty if only pseudo-actions would remain.
    """
    after: dict[int, list[int]] = {}
    for synapse in synapses:
        for needed in synapse.inputs:
            after.setdefault(needed, []).extend(action.id for action in synapse.actions)
    gone = set(waiting)
    while waiting:
        found = [identity for identity in after.get(waiting.pop(), ()) if identity not in gone]
        gone.update(found)
        waiting += found
    left = tuple(synapse for synapse in synapses if all(action.id not in gone for action in synapse.actions))
    return left if any(action.kind != PSEUDO_EVENT for synapse in left for action in synapse.actions) else ()
