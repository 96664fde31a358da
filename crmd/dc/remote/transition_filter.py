"""Finds the actions of a transition graph that concern remote nodes, and removes the blocked ones (pure).

A filter also removes every action that depends on a removed one. It returns the same object if it removes nothing.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from crmd.dc.remote.states import Block, Restriction
from crmd.recorded.remote_connection_results import CONNECTION, CONNECTS
from crmd.recorded.resources_left_running import activations, without
from crmd.recorded.transition_actions import interval_ms, meta
from pengine.graph import BUNDLE_PART, PSEUDO_EVENT, RSC_OP, Action, Graph


def connection_of(action: Action) -> str | None:
    """If the action is an operation on a remote node's connection resource, return the name of that remote node."""
    resource = action.resource
    if resource is None or action.kind != RSC_OP:
        return None
    agent = (resource.standard, resource.provider, resource.type)
    return resource.id if agent == (CONNECTION.standard, CONNECTION.provider, CONNECTION.type) else None


def starts_a_bundle(action: Action) -> bool:
    """Return whether an action starts a container, an address or a connection of a bundle."""
    return action.task == "start" and action.kind != PSEUDO_EVENT and BUNDLE_PART in (action.attributes or {})


def connected_by(graph: Graph) -> set[str]:
    """Return the remote nodes whose connections a transition graph establishes."""
    return {node for action in _actions(graph) if action.task in CONNECTS and (node := connection_of(action))}


def changes_connections(graph: Graph) -> bool:
    """Return whether a transition graph can change the recorded location of a remote node's connection resource.

    Probes of connection resources are included. After an interrupted move, the scheduler needs the probe results before
    it can plan the recovery.
    """
    return any(connection_of(action) and not interval_ms(action) for action in _actions(graph))


def activates_in_container(graph: Graph) -> bool:
    """Return whether a transition graph starts or promotes an instance of a promotable resource inside a container.

    If so, bundle replicas that have moved to another host are started only afterwards.
    """
    activating = (action for action in _actions(graph) if action.task in ("start", "promote"))
    return any(meta(action, "physical_host") and meta(action, "promoted_max") for action in activating)


def fenced_by(graph: Graph) -> set[str]:
    """Return the nodes that a transition graph fences. A guest node is fenced by stopping the resource that runs it."""
    return {action.node_name or "" for action in _actions(graph) if action.task == "stonith" and action.downed}


def maintenance_changes(graph: Graph) -> list[tuple[str, str]]:
    """Return the nodes whose maintenance mode a transition graph changes.

    Each has the value "1" if it enters maintenance, or "0" if it leaves.
    """
    return [change for action in _actions(graph) for change in action.maintenance or ()]


def without_blocked(graph: Graph, restrictions: Mapping[str, Restriction], cluster_size: int) -> Graph:
    """Return the transition graph without the actions that are blocked.

    `restrictions` maps each remote node to the actions that its state blocks.
    """
    if not restrictions:
        return graph
    nodes = {block: {node for node, each in restrictions.items() if block in each.blocked} for block in Block}
    blocked = _blocked_starts(graph, restrictions, nodes[Block.STARTS], cluster_size)
    owners = {action.node_name for action in _connects(graph, nodes[Block.OWNER_SHUTDOWN])}
    blocked |= {
        action.id
        for action in _actions(graph)
        if (action.kind == RSC_OP and action.node_name in nodes[Block.OPERATIONS])
        or (action.task == "stonith" and action.node_name in nodes[Block.FENCING])
        or (action.task == "do_shutdown" and action.node_name in owners)
        or connection_of(action) in nodes[Block.CONNECTION]
    }
    blocked |= _blocked_migration_checks(graph, nodes[Block.MIGRATION_CHECKS], blocked)
    return _without(graph, blocked)


def _blocked_starts(
    graph: Graph, restrictions: Mapping[str, Restriction], nodes: Collection[str], cluster_size: int
) -> set[int]:
    """Return the ids of the start and promote actions that must be withheld because of the state of the remote nodes in
    `nodes`.

    Actions that are needed to connect to one of those nodes are allowed. This exception does not cover guest and bundle
    nodes, because connecting to them does not reveal whether their container already runs elsewhere.
    """
    needed = _with_inputs(graph, (each for each in _connects(graph, nodes) if not meta(each, "container")))
    sets = {restrictions[node].resources for node in nodes}
    return {
        action.id
        for action in activations(graph, cluster_size)
        if action.id not in needed and action.resource and any(action.resource.id in each for each in sets)
    }


def _blocked_migration_checks(graph: Graph, nodes: set[str], blocked: set[int]) -> set[int]:
    """Return the ids of the stop and probe actions to withhold while a resource may still be live-migrating from one of
    `nodes`.

    Such an action would record the resource as stopped, although it could arrive a moment later. Other stops that are
    only prerequisites of these actions are withheld too. A probe is allowed if it is needed to connect to one of
    `nodes`, because that node could otherwise never join. That does not apply if the connection must wait anyway, for
    one of these stops or for an action in `blocked`.
    """
    checks = [action for action in _actions(graph) if not nodes.isdisjoint(action.migration_sources)]
    if not checks:
        return set()
    stops = {each.id for each in checks if each.task != "monitor"}
    needed = _with_inputs(graph, _connects(_without(graph, blocked | stops), nodes))
    preparations = _with_inputs(graph, checks) & {action.id for action in _deactivations(graph)}
    return stops | (({each.id for each in checks} | preparations) - needed)


def without_stops(graph: Graph, nodes: Collection[str]) -> Graph:
    """Return the transition graph without the stop and demote actions on `nodes`.

    An action is kept if a stop on another node depends on it.
    """
    stops = _deactivations(graph)
    there = {each.id for each in stops if each.node_name in nodes or connection_of(each) in nodes}
    return _without(graph, there - _with_inputs(graph, (each for each in stops if each.id not in there)))


def without_bundles(graph: Graph) -> Graph:
    """Return the graph without the starts of bundles."""
    return _without(graph, {action.id for action in _actions(graph) if starts_a_bundle(action)})


def _actions(graph: Graph) -> Iterator[Action]:
    return (action for synapse in graph.synapses for action in synapse.actions)


def _connects(graph: Graph, nodes: Collection[str]) -> list[Action]:
    return [each for each in _actions(graph) if each.task in CONNECTS and connection_of(each) in nodes]


def _deactivations(graph: Graph) -> list[Action]:
    return [each for each in _actions(graph) if each.kind == RSC_OP and each.task in ("stop", "demote")]


def _with_inputs(graph: Graph, actions: Iterable[Action]) -> set[int]:
    """Return the ids of these actions and of all actions that they wait for."""
    inputs = {action.id: synapse.inputs for synapse in graph.synapses for action in synapse.actions}
    waiting = [action.id for action in actions]
    found = set(waiting)
    while waiting:
        new = [each for each in inputs.get(waiting.pop(), ()) if each not in found]
        found.update(new)
        waiting += new
    return found


def _without(graph: Graph, blocked: set[int]) -> Graph:
    return without(graph, blocked) if blocked else graph
