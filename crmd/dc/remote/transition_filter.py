"""Finds the actions of a transition graph that concern remote nodes, and removes the blocked ones (pure).

A filter also removes every action that depends on a removed one. It returns the same object if it removes nothing.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from msgspec.structs import replace

from crmd.dc.remote.states import Block, Restriction
from crmd.recorded.graph_filters import activations, without
from crmd.recorded.remote_connection_results import CONNECTION, CONNECTS
from crmd.recorded.transition_actions import interval_ms, meta
from pengine.graph import RSC_OP, Action, Graph, Synapse

_Awaited = dict[int, set[str]]
"""The ids of withheld actions, each with the nodes that must first join or be known to be down."""


def connection_of(action: Action) -> str | None:
    """If the action is an operation on a remote node's connection resource, return the name of that remote node."""
    resource = action.resource
    if resource is None or action.kind != RSC_OP:
        return None
    agent = (resource.standard, resource.provider, resource.type)
    return resource.id if agent == (CONNECTION.standard, CONNECTION.provider, CONNECTION.type) else None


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
    owners = {action.node_name for action in _connects(graph, nodes[Block.OWNER_SHUTDOWN])}
    launchers = {restrictions[node].launcher for node in nodes[Block.FENCING]}
    blocked = {
        action.id
        for action in _actions(graph)
        if (action.kind == RSC_OP and action.node_name in nodes[Block.OPERATIONS])
        or (action.task == "stonith" and action.node_name in nodes[Block.FENCING])
        or (action.task == "stop" and action.resource is not None and action.resource.id in launchers)
        or (action.task == "do_shutdown" and action.node_name in owners)
        or connection_of(action) in nodes[Block.CONNECTION]
    }
    starts, prerequisites = _blocked_starts(graph, {n: restrictions[n] for n in nodes[Block.STARTS]}, cluster_size)
    stops, probes = _blocked_migration_checks(graph, nodes[Block.MIGRATION_CHECKS], blocked | starts)
    blocked |= starts | stops
    own_probes = _probes_of(graph, prerequisites)
    blocked -= own_probes.keys()
    awaited = prerequisites | probes | own_probes
    return _without(_connect_first(graph, awaited, blocked), blocked | set(awaited))


def _blocked_starts(
    graph: Graph, restrictions: Mapping[str, Restriction], cluster_size: int
) -> tuple[set[int], _Awaited]:
    """Return the starts and promotions of resources that may be active on the nodes in `restrictions`.

    Prerequisites are returned separately. These are resources, such as a VPN, that a connection is ordered after. A
    node that waits for a prerequisite blocks only the prerequisites that have a history on it, or that can start
    there without a probe. The container of a guest or bundle node is not a prerequisite, because connecting does not
    reveal whether it already runs elsewhere.
    """
    names = {action.id: action.resource.id for action in activations(graph, cluster_size) if action.resource}
    connects = _remote_connects(graph, restrictions)
    needed = _with_inputs(graph, connects)
    held = {action.id: action.held_against for action in _actions(graph)}
    sets = {
        exempt: {each.resources for node, each in restrictions.items() if node not in exempt}
        for exempt in set(held.values())
    }
    starts = {action for action in names.keys() - needed if any(names[action] in each for each in sets[held[action]])}
    prerequisites = (names.keys() & needed) - {action.id for action in connects}
    waiting = connected_by(graph) - connected_by(_without(graph, set(prerequisites)))

    def blocking_nodes(action: Action) -> set[str]:
        resource, exempt = names[action.id], waiting.difference(action.unprobed_hosts)
        return {
            node
            for node, each in restrictions.items()
            if resource in each.resources and (node not in exempt or resource in each.with_history)
        }

    candidates = (action for action in _actions(graph) if action.id in prerequisites)
    return starts, {action.id: nodes for action in candidates if (nodes := blocking_nodes(action))}


def _probes_of(graph: Graph, prerequisites: _Awaited) -> _Awaited:
    """Return the probes of withheld prerequisites on the nodes that they wait for."""
    operations = [(each.resource.id, each) for each in _actions(graph) if each.resource] if prerequisites else []
    places = {(name, node) for name, each in operations for node in prerequisites.get(each.id, ())}
    probes = ((name, each) for name, each in operations if each.task == "monitor" and not interval_ms(each))
    return {each.id: {each.node_name or ""} for name, each in probes if (name, each.node_name) in places}


def _blocked_migration_checks(graph: Graph, nodes: set[str], blocked: set[int]) -> tuple[set[int], _Awaited]:
    """Return the stops and the probes to withhold while a resource may still be live-migrating from one of `nodes`.

    Such an action would record the resource as stopped, although it could arrive a moment later. Other stops that only
    prepare for these actions are withheld too, unless a connection needs them and depends on no action in `blocked`.
    """
    checks = [action for action in _actions(graph) if not nodes.isdisjoint(action.migration_sources)]
    if not checks:
        return set(), {}
    probes = {each.id: nodes.intersection(each.migration_sources) for each in checks if each.task == "monitor"}
    preparations = _with_inputs(graph, checks) & {action.id for action in _deactivations(graph)}
    stops = {each.id for each in checks} - probes.keys()
    needed = _with_inputs(graph, _connects(_without(graph, blocked | stops), nodes))
    return stops | (preparations - needed), probes


def _connect_first(graph: Graph, awaited: _Awaited, blocked: set[int]) -> Graph:
    """Return the graph with no remote node's connection waiting for a start or probe that waits for that node.

    The two would otherwise wait forever. If the node is unreachable without the withheld start, it is recovered like
    any lost node. A connection that depends on an action in `blocked`, or on an unrunnable action, still waits.
    """
    if not awaited:
        return graph
    unrunnable = {each for synapse in graph.synapses for each in synapse.inputs} - {each.id for each in _actions(graph)}
    blocked = blocked | unrunnable
    connects = _remote_connects(_without(graph, set(blocked)), set().union(*awaited.values()))
    needed = _with_inputs(graph, connects)
    nodes = {node for action in needed for node in awaited.get(action, ())}
    nodes &= {connection_of(action) for action in connects}
    if not nodes:
        return graph
    first = {action.id for action in _actions(graph) if action.id in needed and connection_of(action) in nodes}
    kept = first | {action.id for action in _actions(without(graph, blocked | set(awaited)))}

    def reordered(synapse: Synapse) -> Synapse:
        (action,) = synapse.actions
        if action.id not in first:
            return synapse
        return replace(synapse, inputs=tuple(sorted(_with_inputs(graph, [action]) & kept - {action.id})))

    return replace(graph, synapses=tuple(map(reordered, graph.synapses)))


def without_stops(graph: Graph, nodes: Collection[str], *, may_delay_others: bool) -> Graph:
    """Return the transition graph without the stop and demote actions on `nodes`.

    Unless `may_delay_others` is set, an action is kept if a stop on another node depends on it.
    """
    stops = _deactivations(graph)
    there = {each.id for each in stops if each.node_name in nodes or connection_of(each) in nodes}
    urgent = () if may_delay_others else (each for each in stops if each.id not in there)
    return _without(graph, there - _with_inputs(graph, urgent))


def _actions(graph: Graph) -> Iterator[Action]:
    return (action for synapse in graph.synapses for action in synapse.actions)


def _connects(graph: Graph, nodes: Collection[str]) -> list[Action]:
    return [each for each in _actions(graph) if each.task in CONNECTS and connection_of(each) in nodes]


def _remote_connects(graph: Graph, nodes: Collection[str]) -> list[Action]:
    """Return the actions that connect to `nodes`, except to guest and bundle nodes."""
    return [each for each in _connects(graph, nodes) if not meta(each, "container")]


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
