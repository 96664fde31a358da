"""What of a graph has to wait while it is not known what runs on a remote machine (pure functions).

The history of a machine that has not joined may lack what was ordered there last. The policy engine goes by that
history, so the DC takes out what could be done twice.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from crmd.recorded.connection_results import CONNECTION, CONNECTS
from crmd.recorded.left_running import activations, without
from crmd.recorded.orders import meta
from pengine.graph import BUNDLE_PART, PSEUDO_EVENT, RSC_OP, Action, Graph


class Doubt(NamedTuple):
    """What waits because of one machine."""

    starts: Collection[str] | None
    """The resources that are not started or promoted anywhere; None: all."""
    there: bool = True
    """Operations on the machine."""
    fencing: bool = False
    connection: bool = False
    """Operations of its connection."""


def _actions(graph: Graph) -> Iterator[Action]:
    return (action for synapse in graph.synapses for action in synapse.actions)


def connection_of(action: Action) -> str:
    """The node whose connection an action is an operation of; empty where it is none."""
    resource = action.resource
    if resource is None or action.kind != RSC_OP:
        return ""
    agent = (resource.standard, resource.provider, resource.type)
    return resource.id if agent == (CONNECTION.standard, CONNECTION.provider, CONNECTION.type) else ""


def connected_by(graph: Graph) -> set[str]:
    """The nodes to which a graph makes a connection."""
    return {connection_of(action) for action in _actions(graph) if action.task in CONNECTS} - {""}


def changes_connections(graph: Graph) -> bool:
    """Whether a graph makes or stops a connection."""
    return any(connection_of(action) for action in _actions(graph) if action.task in (*CONNECTS, "stop"))


def fenced_by(graph: Graph) -> set[str]:
    """The nodes that are down after a graph; the stop of what a guest runs in counts."""
    return {action.node_name or "" for action in _actions(graph) if action.task == "stonith" and action.downed}


def maintenance_changes(graph: Graph) -> list[tuple[str, str]]:
    """Which of them go into maintenance, or come out of it."""
    return [change for action in _actions(graph) for change in action.maintenance or ()]


def without_doubts(graph: Graph, doubts: Mapping[str, Doubt], cluster_size: int) -> Graph:
    """The graph without what has to wait. What such a machine's connection needs is started all the same."""
    if not doubts:
        return graph
    gone = {action.id for action in _actions(graph) if _waits(action, doubts)}
    named = [doubt.starts for doubt in doubts.values()]
    names = None if None in named else {name for each in named for name in each or ()}
    needed = _needed_by_connections(graph, doubts)
    gone |= {
        action.id
        for action in activations(graph, cluster_size)
        if action.id not in needed and (names is None or (action.resource and action.resource.id in names))
    }
    return without(graph, gone) if gone else graph


def _waits(action: Action, doubts: Mapping[str, Doubt]) -> bool:
    if (doubt := doubts.get(connection_of(action))) is not None and doubt.connection:
        return True
    doubt = doubts.get(action.node_name or "")
    if doubt is None:
        return False
    return doubt.fencing if action.task == "stonith" else doubt.there and action.kind == RSC_OP


def _needed_by_connections(graph: Graph, nodes: Collection[str]) -> set[int]:
    """Not those of guests and bundles: they end no doubt about where a container, or what it needs, runs already."""
    connects = (each for each in _actions(graph) if each.task in CONNECTS and connection_of(each) in nodes)
    return _with_inputs(graph, [each.id for each in connects if not meta(each, "container")])


def without_stops(graph: Graph, machines: Collection[str]) -> Graph:
    """The graph without the stops and demotions on these machines, but for those that a member's own wait for."""
    operations = [each for each in _actions(graph) if each.kind == RSC_OP and each.task in ("stop", "demote")]
    there = {each.id for each in operations if each.node_name in machines or connection_of(each) in machines}
    gone = there - _with_inputs(graph, [each.id for each in operations if each.id not in there])
    return without(graph, gone) if gone else graph


def _with_inputs(graph: Graph, waiting: list[int]) -> set[int]:
    inputs = {action.id: synapse.inputs for synapse in graph.synapses for action in synapse.actions}
    found = set(waiting)
    while waiting:
        new = [each for each in inputs.get(waiting.pop(), ()) if each not in found]
        found.update(new)
        waiting += new
    return found


def without_bundles(graph: Graph) -> Graph:
    """The graph without the starts of bundles, for as long as they are not in use."""
    gone = {action.id for action in _actions(graph) if starts_a_bundle(action)}
    return without(graph, gone) if gone else graph


def starts_a_bundle(action: Action) -> bool:
    """Whether an action is the start of a container, or of what belongs to it."""
    return action.task == "start" and action.kind != PSEUDO_EVENT and BUNDLE_PART in (action.attributes or {})
