"""Undo the assignment of a resource, or assign it to no node."""

from __future__ import annotations

from pengine.constants import OPTIONAL, PRIMITIVE, RUNNABLE, STOPPED
from pengine.working_set.cluster_model import Resource


def unassign(resource: Resource) -> None:
    """Undo the assignment of a resource and its descendants, and release their node capacity."""
    for child in resource.children:
        unassign(child)
    resource.placement.unassigned = True
    node = resource.placement.assigned
    if node is None:
        return
    resource.placement.assigned = None
    resource.count_change()
    node.assigned_count -= 1
    resource.placement.allowed.counts[node.index] -= 1
    for name, value in resource.utilization.items():
        node.utilization[name] = node.utilization.get(name, 0) + value


def assign_nowhere(resource: Resource) -> None:
    """Assign a resource and its descendants to no node, so that they are stopped."""
    for child in resource.children:
        assign_nowhere(child)
    if resource.kind == PRIMITIVE:
        unassign(resource)
        resource.placement.next_role = STOPPED
        resource.count_change()
        cancel_start(resource)
    resource.placement.unassigned = False


def postpone(primitive: Resource) -> None:
    """Delay the start of a primitive that has been assigned to a node until a later transition.

    The primitive still counts towards the node's load and utilization. Otherwise, other resources could move to that
    node and then have to move back.
    """
    primitive.placement.postponed_to = primitive.placement.assigned
    primitive.placement.assigned = None
    assign_nowhere(primitive)


def cancel_start(resource: Resource) -> None:
    """For a resource without a node, make its stops required and its starts and recurring monitors unrunnable."""
    for action in reversed(resource.work.actions):
        if action.task == "stop":
            action.clear(OPTIONAL)
        elif action.task == "start" or (action.interval_ms and action.meta.get("op_target_rc") != "7"):
            action.clear(RUNNABLE)
