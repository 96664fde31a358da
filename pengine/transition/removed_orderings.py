"""Stops a removed resource before a resource that may replace it becomes active.

A rename looks like one removed and one new resource. Pacemaker does not order the two, so both use the same data at
once. These rules apply only to documents read `as_run`.
"""

from __future__ import annotations

from collections.abc import Iterator

from cib.values.attribute_names import base_name
from pengine.run.actions import order_actions
from pengine.run.resources import parameters_on
from pengine.run.working import Action, Cluster, Node, Resource
from pengine.status.digest_check import MATCH, compare_digests
from pengine.vocabulary import OPTIONAL, ORDERED, RUNNABLE, UNRUNNABLE_FIRST_BLOCKS

_RUNTIMES = frozenset({"docker", "podman"})
_ACTIVATIONS = ("start", "promote")


def block_replacements(cluster: Cluster) -> None:
    """Block the replacement of a removed resource that cannot be stopped. Call this before orderings are applied."""
    for removed, stop in _removed_stops(cluster):
        if stop.flags & RUNNABLE or stop.node is None or not (removed.managed or removed.found.blocked):
            continue
        for resource, action in _successor_actions(cluster, removed):
            if action.task in _ACTIVATIONS and _is_same_service(cluster, removed, resource, stop.node):
                order_actions(stop, action, ORDERED | UNRUNNABLE_FIRST_BLOCKS)


def order_after_removed(cluster: Cluster) -> None:
    """Make possible replacements wait for the stop of a removed resource.

    Call this after orderings are applied: an action that the stop itself needs must not wait, or the graph has a loop.
    """
    for removed, stop in _removed_stops(cluster):
        if stop.flags & RUNNABLE and not stop.flags & OPTIONAL:
            needed = _prerequisites(stop)
            for _, action in _successor_actions(cluster, removed):
                if action.id not in needed:
                    order_actions(stop, action, ORDERED)


def _removed_stops(cluster: Cluster) -> Iterator[tuple[Resource, Action]]:
    for resource in cluster.resources if cluster.state.as_run else ():
        if resource.removed and not (resource.is_connection or resource.is_fence_device):
            for stop in resource.work.actions_by_task.get("stop", ()):
                yield resource, stop


def _successor_actions(cluster: Cluster, removed: Resource) -> Iterator[tuple[Resource, Action]]:
    """Yield the probes, starts and promotions of inactive resources with the same name or agent.

    An early probe would find the old resource running and report the new one as started.
    """
    for action in cluster.actions:
        resource = action.resource
        if resource is None or resource.removed or resource.found.running_on or action.interval_ms:
            continue
        is_similar = resource.type == removed.type or {resource.type, removed.type} == _RUNTIMES
        if action.task in (*_ACTIVATIONS, "monitor") and (is_similar or _has_same_name(removed, resource)):
            yield resource, action


def _has_same_name(removed: Resource, resource: Resource) -> bool:
    return resource.base_id == base_name(removed.id)


def _is_same_service(cluster: Cluster, removed: Resource, resource: Resource, node: Node) -> bool:
    """Return whether a resource has the name of a removed one, or the parameters with which that one ran."""
    if _has_same_name(removed, resource):
        return True
    history = cluster.history(removed.id, node.name_lower)
    if history is None or not parameters_on(cluster, resource, node):
        return False
    return any(compare_digests(cluster, resource, entry, node) == MATCH for entry in history.entries)


def _prerequisites(action: Action) -> set[int]:
    """Return the ids of all actions that an action may wait for, directly or indirectly."""
    found: set[int] = set()
    pending = [action]
    while pending:
        for edge in pending.pop().before:
            if edge.marks and edge.action.id not in found:
                found.add(edge.action.id)
                pending.append(edge.action)
    return found
