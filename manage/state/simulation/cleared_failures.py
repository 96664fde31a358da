"""Simulates the controller's `clear_failcount`, which follows a corrected parameter or an expired failure-timeout."""

from __future__ import annotations

from msgspec.structs import replace

from cib.tree.xml import Element
from cib.values.attribute_names import base_name, failures_of
from pengine.document.cluster_state import ClusterState, NodeStatus, ResourceHistory
from pengine.graph import START_RETRY, Graph

ClearedFailure = tuple[str, str]
"""A node and a resource."""


def failures_to_clear(graph: Graph) -> list[ClearedFailure]:
    """Return the node and resource of each failure that a transition clears. Retries of a failed start are omitted."""
    return [
        (action.node_name or "", action.resource.id)
        for synapse in graph.synapses
        for action in synapse.actions
        if action.task == "clear_failcount"
        and action.resource is not None
        and f"CRM_meta_{START_RETRY}" not in (action.attributes or {})
    ]


def clear_failures(root: Element, failures: list[ClearedFailure]) -> bool:
    """Remove fail counts and recorded failures from the CIB `root`, and return whether there were any."""
    found: list[Element] = []
    for node, resource in failures:
        for state in (each for each in root.iterfind("status/node_state") if each.get("uname") == node):
            pairs = {each.get("name", ""): each for each in state.iterfind("transient_attributes/*/nvpair")}
            found += (pairs[name] for name in failures_of(pairs, resource))
            entries = _failure_entries(resource)
            found += (each for each in state.iter("lrm_rsc_op") if each.get("id") in entries)
    for element in found:
        if (parent := element.getparent()) is not None:
            parent.remove(element)
    return bool(found)


def without_failures(state: ClusterState, failures: list[ClearedFailure]) -> ClusterState:
    """Like `clear_failures`, for an unpacked CIB. Return `state` itself if it has none of the failures."""
    statuses = list(state.node_status)
    for node, resource in failures:
        statuses = [_without_failure(each, resource) if each.name == node else each for each in statuses]
    if all(new is old for new, old in zip(statuses, state.node_status, strict=True)):
        return state
    return replace(state, source=None, node_status=tuple(statuses))


def _without_failure(status: NodeStatus, resource: str) -> NodeStatus:
    entries = _failure_entries(resource)
    counts = failures_of((name for each in status.transient.sets for name, _ in each.pairs), resource)

    def cleared(history: ResourceHistory) -> ResourceHistory:
        if base_name(history.id) != base_name(resource):
            return history
        kept = tuple(each for each in history.entries if each.id not in entries)
        return history if len(kept) == len(history.entries) else replace(history, entries=kept)

    sets = tuple(
        replace(each, pairs=tuple(pair for pair in each.pairs if pair[0] not in counts))
        for each in status.transient.sets
    )
    found = replace(
        status, transient=replace(status.transient, sets=sets), resources=tuple(map(cleared, status.resources))
    )
    return status if found == status else found


def _failure_entries(resource: str) -> set[str]:
    return {f"{name}_last_failure_0" for name in (resource, base_name(resource))}
