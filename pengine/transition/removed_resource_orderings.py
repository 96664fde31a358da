"""Order the stops of removed resources, whose constraints were removed with them.

A rename appears as one removed and one new resource. Pacemaker does not order the two, so both can use the same data at
once. It also stops all removed resources at the same time. These rules apply only with `ClusterState.as_run`.
"""

from __future__ import annotations

from itertools import pairwise, product

from cib.values.attribute_names import base_name
from pengine.constants import OPTIONAL, ORDERED, RUNNABLE, UNRUNNABLE_FIRST_BLOCKS
from pengine.status.digest_check import MATCH, compare_digests
from pengine.working_set.action_creation import global_pseudo_action, order_actions
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource

_RUNTIMES = frozenset({"docker", "podman"})
_ACTIVATIONS = ("start", "promote")
_Actions = list[tuple[Resource, Action]]


def block_replacements(cluster: Cluster) -> None:
    """If a resource was removed from the configuration but cannot be stopped, block the resource that replaces it.

    Call this before orderings are applied.
    """
    for _, stops, successors in _similar_resources(cluster):
        for removed, stop in stops:
            if stop.flags & RUNNABLE or stop.node is None or not (removed.managed or removed.found.blocked):
                continue
            for resource, action in successors:
                if action.task in _ACTIVATIONS and _is_same_service(cluster, removed, resource, stop.node):
                    order_actions(stop, action, ORDERED | UNRUNNABLE_FIRST_BLOCKS)


def order_removed_stops(cluster: Cluster) -> None:
    """Stop the removed resources of each node one at a time, in the reverse order of their starts.

    The tools stop resources before they remove them. This rule covers the other ways, such as an edited haresources
    file. The order of the starts is the only remaining record of the dependencies.
    """
    stops: dict[str, list[tuple[int, Action]]] = {}
    for removed in cluster.resources if cluster.state.as_run else ():
        if removed.removed and not (removed.is_connection or removed.is_fence_device):
            for stop in filter(is_due, removed.work.actions_by_task.get("stop", ())):
                if stop.node is not None and (call := _start_call(cluster, removed, stop.node)) is not None:
                    stops.setdefault(stop.node.name, []).append((call, stop))
    for on_node in stops.values():
        for (_, first), (_, then) in pairwise(sorted(on_node, key=lambda each: -each[0])):
            order_actions(first, then, ORDERED)


def _start_call(cluster: Cluster, resource: Resource, node: Node) -> int | None:
    """Return the call ID of the operation that made a resource active on a node, if that operation is recorded."""
    history = cluster.history(resource.id, node.name_lower)
    entries = () if history is None else history.entries
    return max((each.call_id for each in entries if each.task in _ACTIVATIONS), default=None)


def order_after_removed(cluster: Cluster) -> None:
    """Make resources wait for the stop of any resource that they may be replacing and that is no longer configured.

    Resources are matched by agent or name, and each matching set waits on one pseudo-action.

    Call this after the other orderings have been applied. To avoid a loop, actions that are already ordered before such
    a stop are not made to wait for it.
    """
    for key, stops, successors in _similar_resources(cluster):
        due = [stop for _, stop in stops if is_due(stop)]
        needed = prerequisites(due)
        waiting = [action for _, action in successors if is_due(action) and action.id not in needed]
        if not (due and waiting):
            continue
        barrier = global_pseudo_action(cluster, f"removed_{key}_stopped")
        barrier.clear(OPTIONAL)
        for stop in due:
            order_actions(stop, barrier, ORDERED)
        for action in waiting:
            order_actions(barrier, action, ORDERED)


def is_due(action: Action) -> bool:
    """Return whether an action is both required and runnable."""
    return action.flags & (RUNNABLE | OPTIONAL) == RUNNABLE


def _similar_resources(cluster: Cluster) -> list[tuple[str, _Actions, _Actions]]:
    """Match removed resources with inactive resources that may replace them, because they share an agent or name.

    For each agent or name, return the stops of the removed resources, and the probes, starts and promotions of the
    inactive ones. Probes are included because an early probe would find the old resource running and report the new one
    as started.
    """
    stops: dict[str, _Actions] = {}
    for removed in cluster.resources if cluster.state.as_run else ():
        if removed.removed and not (removed.is_connection or removed.is_fence_device):
            for key, stop in product(_group_keys(removed), removed.work.actions_by_task.get("stop", ())):
                stops.setdefault(key, []).append((removed, stop))
    successors: dict[str, _Actions] = {}
    for action in cluster.actions if stops else ():
        resource = action.resource
        if resource is None or resource.removed or resource.found.running_on or action.interval_ms:
            continue
        for key in _group_keys(resource) if action.task in (*_ACTIVATIONS, "monitor") else ():
            successors.setdefault(key, []).append((resource, action))
    return [(key, stops[key], successors[key]) for key in stops if key in successors]


def _group_keys(resource: Resource) -> tuple[str, str]:
    return "containers" if resource.type in _RUNTIMES else f"agent_{resource.type}", f"name_{base_name(resource.id)}"


def _is_same_service(cluster: Cluster, removed: Resource, resource: Resource, node: Node) -> bool:
    """Return whether `resource` appears to manage the same service as `removed`, a resource that is no longer
    configured.

    This is assumed if both have the same name, or if `resource` has the parameters with which `removed` ran. It is also
    assumed if those parameters are unknown. A stop does not show them, because a removed resource has no parameters.
    """
    if resource.base_id == base_name(removed.id):
        return True
    history = cluster.history(removed.id, node.name_lower)
    entries = [] if history is None else [entry for entry in history.entries if entry.task != "stop"]
    return not entries or any(compare_digests(cluster, resource, entry, node) == MATCH for entry in entries)


def prerequisites(actions: list[Action]) -> set[int]:
    """Return the IDs of all actions that may have to complete before `actions` can run, including indirect
    prerequisites.
    """
    found: set[int] = set()
    pending = list(actions)
    while pending:
        for edge in pending.pop().before:
            if edge.marks and edge.action.id not in found:
                found.add(edge.action.id)
                pending.append(edge.action)
    return found
