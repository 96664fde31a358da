"""Taking back where a resource goes, and deciding that it goes nowhere."""

from __future__ import annotations

from pengine.run.working import Resource
from pengine.vocabulary import OPTIONAL, PRIMITIVE, RUNNABLE, STOPPED


def unassign(resource: Resource) -> None:
    """Take back a decision, for a resource and all below it."""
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
    """Decide at once that a resource, and all below it, gets no node and is to be stopped."""
    for child in resource.children:
        assign_nowhere(child)
    if resource.kind == PRIMITIVE:
        unassign(resource)
        resource.placement.next_role = STOPPED
        resource.count_change()
        cancel_start(resource)
    resource.placement.unassigned = False


def postpone(primitive: Resource) -> None:
    """Keep an assigned primitive stopped in this transition.

    It still counts towards its node's load and utilization, so that other resources do not move there and back.
    """
    primitive.placement.postponed_to = primitive.placement.assigned
    primitive.placement.assigned = None
    assign_nowhere(primitive)


def cancel_start(resource: Resource) -> None:
    """Without a node nothing can start: stops become required, starts and monitors impossible."""
    for action in reversed(resource.work.actions):
        if action.task == "stop":
            action.clear(OPTIONAL)
        elif action.task == "start" or (action.interval_ms and action.meta.get("op_target_rc") != "7"):
            action.clear(RUNNABLE)
