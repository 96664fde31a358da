"""Removes actions and their dependents from a transition graph."""

from __future__ import annotations

from copy import copy

from crmd.recorded.transition_actions import meta
from ipc.text.integer_parsing import is_number
from pengine.graph import PSEUDO_EVENT, Action, Graph, Synapse


def without_starts(graph: Graph, cluster_size: int) -> Graph:
    """Return the graph without the starts and promotions that are unsafe while a node's state is unknown."""
    gone = {action.id for action in activations(graph, cluster_size)}
    return without(graph, gone) if gone else graph


def activations(graph: Graph, cluster_size: int) -> list[Action]:
    """Return the starts and promotions that are unsafe if the resource is already active on another node."""
    return [
        action
        for synapse in graph.synapses
        for action in synapse.actions
        if action.resource is not None and action.kind != PSEUDO_EVENT and action.resource.standard != "stonith"
        if action.task == "promote" or (action.task == "start" and not may_run_beside(action, cluster_size))
    ]


def may_run_beside(action: Action, cluster_size: int) -> bool:
    """Return whether a start is safe even if the resource is already running on another node.

    This is true only for an instance of an anonymous clone whose clone-max allows it to run on every node. With a lower
    clone-max, the start could exceed that limit.
    """
    limit = meta(action, "clone_max")
    return (
        bool(meta(action, "clone"))
        and meta(action, "globally_unique", "false") != "true"
        and is_number(limit)
        and int(limit) >= cluster_size
    )


def without(graph: Graph, gone: set[int]) -> Graph:
    """Return the graph without the given actions and their dependents. The dependents are added to `gone`."""
    needed_by: dict[int, list[Synapse]] = {}
    for synapse in graph.synapses:
        for needed in synapse.inputs:
            needed_by.setdefault(needed, []).append(synapse)
    waiting = list(gone)
    while waiting:
        for synapse in needed_by.get(waiting.pop(), ()):
            new = [action.id for action in synapse.actions if action.id not in gone]
            gone.update(new)
            waiting += new
    kept = tuple(synapse for synapse in graph.synapses if not any(action.id in gone for action in synapse.actions))
    lighter = copy(graph)
    # A graph that has only pseudo-actions left is empty.
    lighter.synapses = kept if any(action.kind != PSEUDO_EVENT for each in kept for action in each.actions) else ()
    return lighter
