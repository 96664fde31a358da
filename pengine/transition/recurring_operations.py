"""Schedule and cancel recurring operations such as monitors.

Source: Pacemaker Explained, "Monitoring resources for failure".
"""

from __future__ import annotations

from cib.values.scalars import is_false
from ipc import maintenance_monitor
from ipc.immediate_monitor import IMMEDIATE_MONITOR
from pengine.constants import (
    FIRST_IMPLIES_THEN,
    OPTIONAL,
    ORDERED,
    PROMOTED,
    RESCHEDULE,
    RUNNABLE,
    STARTED,
    STOPPED,
    UNKNOWN,
    UNPROMOTED,
    UNRUNNABLE_FIRST_BLOCKS,
)
from pengine.document.cluster_state import OperationDefinition
from pengine.working_set.action_creation import (
    change_task,
    find_actions_exact,
    operation_key,
    order_actions,
    request,
    request_ordering,
)
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource
from pengine.working_set.operation_settings import find_operation
from pengine.working_set.resources import parse_role

_NEVER_RECURRING = frozenset({"start", "stop", "promote", "demote", "reload-agent", "migrate_to", "migrate_from"})


def add_recurring_actions(cluster: Cluster, resource: Resource) -> None:
    """Schedule a primitive's recurring operations, and cancel those that no longer apply."""
    if resource.found.blocked:
        return
    if resource.maintenance:
        _add_maintenance_monitor(cluster, resource)
        return
    node = resource.placement.assigned
    start: Action | None = None
    if node is not None and not node.maintenance and (resource.placement.next_role != STOPPED or not resource.managed):
        # Request the start even if there are no recurring operations. This makes an unmanaged resource's start optional
        # again. Otherwise later actions would wait for a start that is never executed.
        key = operation_key(resource.id, "start")
        start = request(cluster, resource, key, "start", node, True)
    for operation in [item for item in resource.operations if is_recurring(resource, item)]:
        if start is not None:
            _add_for_active_role(cluster, resource, start, operation)
        _add_for_stopped_role(cluster, resource, operation)


def has_maintenance_monitor(cluster: Cluster, resource: Resource) -> bool:
    """Return whether a resource is a PostgreSQL primary in maintenance, which must still release lost standbys."""
    return (
        cluster.state.as_run
        and resource.maintenance
        and resource.found.orig_role == PROMOTED
        and not (resource.removed or resource.found.failed)
        and (resource.standard, resource.provider, resource.type) == maintenance_monitor.AGENT
    )


def _add_maintenance_monitor(cluster: Cluster, resource: Resource) -> None:
    if not has_maintenance_monitor(cluster, resource):
        return
    interval_ms = maintenance_monitor.INTERVAL_MS
    key = operation_key(resource.id, "monitor", interval_ms)
    for node in resource.found.running_on:
        if node.online and not (node.unclean or node.shutdown or find_actions_exact(resource, key, node)):
            request(cluster, resource, key, "monitor", node, False, interval_ms).meta |= {
                maintenance_monitor.META: "true",
                IMMEDIATE_MONITOR: "false",
                "timeout": str(maintenance_monitor.TIMEOUT_MS),
                "op_target_rc": "8",
            }


def is_recurring(resource: Resource, operation: OperationDefinition) -> bool:
    """Return whether a configured operation is a valid, enabled recurring operation."""
    if not operation.interval_ms or not operation.id or operation.name in _NEVER_RECURRING:
        return False
    same = [
        other
        for other in resource.operations
        if other.name == operation.name and other.interval_ms == operation.interval_ms
    ]
    if len(same) > 1:
        return False
    if parse_role(operation.attributes.get("role")) is None:
        return False
    return find_operation(resource, operation.name, operation.interval_ms, False) is not None


def _add_for_active_role(cluster: Cluster, resource: Resource, start: Action, operation: OperationDefinition) -> None:
    role = parse_role(operation.attributes.get("role")) or UNKNOWN
    if role == STOPPED:
        return
    node = resource.placement.assigned
    key = operation_key(resource.id, operation.name, operation.interval_ms)
    optional = _is_running(resource, start, key, node)
    if role == UNKNOWN:
        matches = resource.placement.next_role != PROMOTED
    else:
        matches = resource.placement.next_role == role
    if not matches:
        if optional and node is not None:
            _cancel_for_role(cluster, resource, operation, key, node)
        return
    monitor = request(cluster, resource, key, operation.name, node, optional, operation.interval_ms)
    if not start.flags & RUNNABLE or node is None or not node.online or node.unclean:
        monitor.clear(RUNNABLE)
    elif cluster.state.as_run:
        _apply_immediate_setting(cluster, resource, monitor, node)
    if resource.placement.next_role == PROMOTED:
        monitor.meta["op_target_rc"] = "8"
    if node is None or resource.managed:
        _order_monitor(cluster, resource, key, monitor)


def _apply_immediate_setting(cluster: Cluster, resource: Resource, monitor: Action, node: Node) -> None:
    """Pass `immediate-monitor` to a monitor, and replace an active monitor that has the other setting."""
    if _wants_immediate(resource):
        monitor.meta.pop(IMMEDIATE_MONITOR, None)  # It is not an attribute of operations.
    else:
        monitor.meta[IMMEDIATE_MONITOR] = "false"
    if monitor.interval_ms in outdated_monitors(cluster, resource, node):
        monitor.clear(OPTIONAL)


def outdated_monitors(cluster: Cluster, resource: Resource, node: Node) -> list[int]:
    """Return the intervals of a resource's monitors that run with an outdated `immediate-monitor` setting."""
    if not cluster.state.as_run or resource.found.failed:  # A new monitor would count the failure again.
        return []
    history = cluster.history(resource.history_id or resource.id, node.name.lower())
    return [
        entry.interval_ms
        for entry in (history.entries if history is not None else ())
        if entry.immediate is not None and entry.immediate != _wants_immediate(resource)
    ]


def _wants_immediate(resource: Resource) -> bool:
    """Return whether events should trigger the monitor. An administrator may be restarting an unmanaged resource.

    A restart just after a crash is more likely to fail, so the default is false if such a failure cannot be retried.
    """
    if IMMEDIATE_MONITOR in resource.meta:
        return resource.managed and not is_false(resource.meta[IMMEDIATE_MONITOR])
    start = find_operation(resource, "start", 0, True)
    policy = start.attributes.get("on-fail", "") if start is not None else ""
    return resource.managed and policy.lower() not in ("block", "stop", "standby", "fence")


def _is_running(resource: Resource, start: Action, key: str, node: Node | None) -> bool:
    if node is None or not start.flags & OPTIONAL:
        return False
    return any(not action.flags & RESCHEDULE for action in find_actions_exact(resource, key, node))


def _order_monitor(cluster: Cluster, resource: Resource, key: str, monitor: Action) -> None:
    strong = FIRST_IMPLIES_THEN | UNRUNNABLE_FIRST_BLOCKS
    for task in ("start", "reload-agent"):
        first_key = operation_key(resource.id, task)
        request_ordering(cluster, resource, first_key, None, resource, key, monitor, strong)
    weak = ORDERED | UNRUNNABLE_FIRST_BLOCKS
    if resource.placement.next_role == PROMOTED:
        first_key = operation_key(resource.id, "promote")
        request_ordering(cluster, resource, first_key, None, resource, key, monitor, weak)
    elif resource.found.orig_role == PROMOTED:
        first_key = operation_key(resource.id, "demote")
        request_ordering(cluster, resource, first_key, None, resource, key, monitor, weak)


def cancel_action(cluster: Cluster, resource: Resource, key: str, task: str, interval_ms: int, node: Node) -> Action:
    """Convert the action of an active recurring operation into a cancel action."""
    cancel = request(cluster, resource, key, "cancel", node, False, interval_ms)
    change_task(resource, cancel, "cancel")
    cancel.cancel_task = task
    cancel.interval_ms = interval_ms
    cancel.meta["operation"] = task
    cancel.meta["interval"] = str(interval_ms)
    return cancel


def _cancel_for_role(
    cluster: Cluster, resource: Resource, operation: OperationDefinition, key: str, node: Node
) -> None:
    cancel = cancel_action(cluster, resource, key, operation.name, operation.interval_ms, node)
    after: str | None = None
    if resource.found.orig_role in (STARTED, UNPROMOTED):
        if resource.placement.next_role == PROMOTED:
            after = "promote"
        elif resource.placement.next_role == STOPPED:
            after = "stop"
    elif resource.found.orig_role == PROMOTED:
        after = "demote"
    if after is not None:
        then_key = operation_key(resource.id, after)
        request_ordering(cluster, resource, key, cancel, resource, then_key, None, UNRUNNABLE_FIRST_BLOCKS)


def _add_for_stopped_role(cluster: Cluster, resource: Resource, operation: OperationDefinition) -> None:
    """Schedule a `role=Stopped` monitor on every node where the resource should not run.

    Anonymous clones are skipped.
    """
    if parse_role(operation.attributes.get("role")) != STOPPED or not resource.settings.unique:
        return
    key = operation_key(resource.id, operation.name, operation.interval_ms)
    for node in cluster.nodes:
        if node is resource.placement.assigned:
            _cancel_stopped_monitor(cluster, resource, operation, key, node)
        else:
            _add_stopped_monitor(cluster, resource, operation, key, node)


def _cancel_stopped_monitor(
    cluster: Cluster, resource: Resource, operation: OperationDefinition, key: str, node: Node
) -> None:
    if not find_actions_exact(resource, key, node):
        return
    cancel = cancel_action(cluster, resource, key, operation.name, operation.interval_ms, node)
    if resource.placement.next_role in (STARTED, UNPROMOTED):
        then_key = operation_key(resource.id, "start")
        request_ordering(cluster, resource, key, cancel, resource, then_key, None, UNRUNNABLE_FIRST_BLOCKS)


def _add_stopped_monitor(
    cluster: Cluster, resource: Resource, operation: OperationDefinition, key: str, node: Node
) -> None:
    optional = bool(find_actions_exact(resource, key, node))
    monitor = request(cluster, resource, key, operation.name, node, optional, operation.interval_ms)
    monitor.meta["op_target_rc"] = "7"
    if resource.managed:
        for probe in find_actions_exact(resource, operation_key(resource.id, "monitor"), node):
            order_actions(probe, monitor, UNRUNNABLE_FIRST_BLOCKS)
    for stop in find_actions_exact(resource, operation_key(resource.id, "stop"), node):
        if not (stop.flags & OPTIONAL or monitor.flags & OPTIONAL or resource.managed):
            monitor.set(OPTIONAL)
        if not stop.flags & RUNNABLE:
            monitor.clear(RUNNABLE)
        if resource.managed:
            order_actions(stop, monitor, FIRST_IMPLIES_THEN | UNRUNNABLE_FIRST_BLOCKS)
    if not node.online or node.unclean:
        monitor.clear(RUNNABLE)
