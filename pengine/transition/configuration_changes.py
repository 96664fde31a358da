"""Schedule restarts, reloads and cancellations for resources whose parameters, agent or monitors have changed.

Source: Pacemaker Explained, "Reloading an agent after a definition change".
"""

from __future__ import annotations

from ipc import maintenance_monitor
from pengine.constants import ORDERED, PRIMITIVE, REASON_DEFINITION_CHANGE, RESCHEDULE, THEN_CANCELS_FIRST
from pengine.document.cluster_state import HistoryEntry, ResourceHistory
from pengine.status.digest_check import (
    MATCH,
    MISMATCH,
    NEEDS_RESTART,
    UNKNOWN_DIGEST,
    compare_digests,
    has_floating_address,
    only_secrets_changed,
)
from pengine.status.failcounts import clear_failcount, failcount
from pengine.status.operation_history_order import active_range
from pengine.transition.history_cleanup import schedule_cleanup
from pengine.transition.recurring_operations import cancel_action, has_maintenance_monitor
from pengine.transition.unfencing import trigger_unfencing
from pengine.working_set.action_creation import operation_key, request, request_ordering, request_task, set_reason
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.history_to_resource import is_same_agent
from pengine.working_set.operation_settings import find_operation

_CHECKED_ONCE = frozenset({"monitor", "start", "promote", "migrate_from"})


def check_configuration_changes(cluster: Cluster, *, floating: bool = False) -> None:
    """Schedule the actions, such as restarts, for resources whose configuration differs from their operation history.

    If `floating` is true, check only the bundle connections that use the address of their container's host. These can
    be checked only after the containers are assigned to nodes. If `floating` is false, check all other resources.
    """
    by_name = {history.id: _HistoryCandidates() for _, history, _ in cluster.histories}
    if by_name:
        for resource in cluster.resources:
            _index(resource, by_name)
    by_node: dict[int, list[tuple[ResourceHistory, list[HistoryEntry]]]] = {}
    for node, history, entries in cluster.histories:
        by_node.setdefault(node.index, []).append((history, entries))
    for node in cluster.nodes:
        if not (node.maintenance or node.available()):
            continue
        for history, entries in by_node.get(node.index, ()):
            namesakes = by_name[history.id]
            if not namesakes.all or not entries:
                continue
            candidates = namesakes.all if floating else namesakes.concerned(history, node)
            if history.id in cluster.removed_instances:
                candidates = [cluster.removed_instances[history.id]]
            if not candidates:
                continue
            resources = [resource for resource in candidates if has_floating_address(cluster, resource) == floating]
            _check_history(cluster, node, history, entries, resources)
            if floating:
                _check_last_failures(cluster, node, history, resources)


_NO_RESOURCES: list[Resource] = []


class _HistoryCandidates:
    """The primitives that share a name in the history: a single resource, or the instances of an anonymous clone."""

    __slots__ = ("_by_node", "_uniform", "all")

    def __init__(self) -> None:
        self.all: list[Resource] = []
        self._by_node: dict[int, list[Resource]] = {}
        self._uniform = True

    def add(self, resource: Resource) -> None:
        """Add a primitive and index it by the nodes on which it is active."""
        if resource.removed or (self.all and resource.definition is not self.all[0].definition):
            self._uniform = False
        self.all.append(resource)
        for node in resource.found.running_on:
            self._by_node.setdefault(node.index, []).append(resource)

    def concerned(self, history: ResourceHistory, node: Node) -> list[Resource]:
        """Return the primitives whose configuration must be compared with this operation history on `node`."""
        if self._uniform and is_same_agent(self.all[0], history):
            return self._by_node.get(node.index, _NO_RESOURCES)
        return self.all


def _index(resource: Resource, by_name: dict[str, _HistoryCandidates]) -> None:
    """Add a resource's primitives to `by_name`, keyed by their names in the operation history."""
    if resource.kind == PRIMITIVE:
        if resource.id in by_name:
            by_name[resource.id].add(resource)
        if resource.history_id is not None and resource.history_id != resource.id and resource.history_id in by_name:
            by_name[resource.history_id].add(resource)
    for child in resource.children:
        _index(child, by_name)


def _check_history(
    cluster: Cluster, node: Node, history: ResourceHistory, entries: list[HistoryEntry], resources: list[Resource]
) -> None:
    for resource in resources:
        if resource.removed:
            # A bundle's instance may share its name with a removed resource elsewhere, and must keep its history.
            is_in_use = cluster.state.as_run and any(
                not other.removed and node.index in other.found.known_on for other in resources
            )
            if resource.top().settings.unique and not is_in_use and not _has_active_guest(cluster, resource):
                schedule_cleanup(cluster, resource, node, False)
            continue
        if node not in resource.found.running_on:
            # Another instance of the clone may run here. It must keep the history until it has stopped.
            is_in_use = cluster.state.as_run and any(node in other.found.running_on for other in resources)
            if not is_same_agent(resource, history) and not is_in_use:
                schedule_cleanup(cluster, resource, node, False)
            continue
        if not is_same_agent(resource, history):
            _replace_agent(cluster, resource, node)
        _check_entries(cluster, resource, node, entries)


def _has_active_guest(cluster: Cluster, resource: Resource) -> bool:
    """Return whether a resource is the connection to a removed container or virtual machine that has not stopped yet.

    Without the connection's history, the scheduler would ignore the guest node and the resources that are active in it.
    """
    launcher = resource.launcher if cluster.state.as_run and resource.is_connection else None
    return launcher is not None and launcher.removed and bool(launcher.found.running_on)


def _check_last_failures(cluster: Cluster, node: Node, history: ResourceHistory, resources: list[Resource]) -> None:
    """Clear the fail counts of bundle connections whose parameters have changed since they failed."""
    for resource in resources:
        for entry in history.entries:
            if not entry.id.endswith("_last_failure_0") or entry.task not in ("start", "monitor"):
                continue
            if compare_digests(cluster, resource, entry, node) not in (MATCH, UNKNOWN_DIGEST):
                clear_failcount(cluster, resource, node, "resource parameters have changed")


def _replace_agent(cluster: Cluster, resource: Resource, node: Node) -> None:
    request_task(cluster, resource, "stop", node, False)
    resource.found.start_pending = True
    trigger_unfencing(cluster, resource, node, "Device definition changed")
    schedule_cleanup(cluster, resource, node, False)


def _check_entries(cluster: Cluster, resource: Resource, node: Node, entries: list[HistoryEntry]) -> None:
    start_index, stop_index = active_range(entries)
    if start_index < stop_index:
        return
    for position, entry in enumerate(entries):
        if position < start_index:
            continue
        if entry.interval_ms == maintenance_monitor.INTERVAL_MS and has_maintenance_monitor(cluster, resource):
            continue
        if entry.interval_ms and (resource.maintenance or node.maintenance):
            # Cancelling a monitor erases its failure, which would lift the block.
            if not (cluster.state.as_run and resource.found.blocked and _has_failed(entry, entries)):
                _cancel(cluster, resource, node, entry, "maintenance mode")
            continue
        # A restart can be interrupted after the demote. That entry then records the parameters still in use.
        is_checked = entry.task in _CHECKED_ONCE or (entry.task == "demote" and cluster.state.as_run)
        if not entry.interval_ms and not is_checked:
            continue
        if _check_entry(cluster, resource, node, entry):
            counted = failcount(cluster, resource, node, effective=True)
            if counted.count:
                clear_failcount(cluster, resource, node, "action definition changed")


def _has_failed(monitor: HistoryEntry, entries: list[HistoryEntry]) -> bool:
    return any(each.call_id == monitor.call_id and each.id.endswith("_last_failure_0") for each in entries)


def _cancel(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry, reason: str) -> None:
    key = operation_key(resource.id, entry.task, entry.interval_ms)
    cancel = cancel_action(cluster, resource, key, entry.task, entry.interval_ms, node)
    set_reason(cancel, reason, overwrite=True)
    cancel.meta["call-id"] = str(entry.call_id)
    stop = operation_key(resource.id, "stop")
    request_ordering(cluster, resource, stop, None, resource, key, cancel, ORDERED)


def _check_entry(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry) -> bool:
    """Return whether a recorded operation differs from the configuration.

    If so, schedule actions to apply the change.
    """
    if entry.interval_ms and find_operation(resource, entry.task, entry.interval_ms, False) is None:
        if cluster.options.cancel_removed_actions:
            _cancel(cluster, resource, node, entry, "removed from configuration")
        return True
    result = compare_digests(cluster, resource, entry, node)
    if result not in (MATCH, UNKNOWN_DIGEST) and only_secrets_changed(cluster, resource, entry, node):
        return False
    if result == MATCH:
        return False
    if result == NEEDS_RESTART:
        trigger_unfencing(cluster, resource, node, "Device parameters changed")
        _force_restart(cluster, resource, node, entry)
        return True
    assert result in (UNKNOWN_DIGEST, MISMATCH)
    if entry.interval_ms:
        trigger_unfencing(cluster, resource, node, "Device parameters changed (reschedule)")
        _reschedule(cluster, resource, node, entry)
    elif entry.restart_digest is not None:
        trigger_unfencing(cluster, resource, node, "Device parameters changed (reload)")
        _reload(cluster, resource, node)
    else:
        trigger_unfencing(cluster, resource, node, "Device parameters changed")
        _force_restart(cluster, resource, node, entry)
    return True


def _reschedule(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry) -> None:
    key = operation_key(resource.id, entry.task, entry.interval_ms)
    action = request(cluster, resource, key, entry.task, node, True, entry.interval_ms)
    action.set(RESCHEDULE)


def _force_restart(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry) -> None:
    cluster.ledger.changed.add(resource.id)
    task = entry.task
    if not entry.interval_ms and task in ("monitor", "migrate_from", "promote", "demote"):
        task = "start"
    key = operation_key(resource.id, task, entry.interval_ms)
    action = request(cluster, resource, key, task, None, False, entry.interval_ms)
    set_reason(action, REASON_DEFINITION_CHANGE, overwrite=True)


def _reload(cluster: Cluster, resource: Resource, node: Node) -> None:
    if not resource.managed or resource.found.failed:
        return
    if resource.found.start_pending:
        request_task(cluster, resource, "stop", node, False)
        return
    resource.work.reload = True
    reload = request_task(cluster, resource, "reload-agent", node, False)
    set_reason(reload, REASON_DEFINITION_CHANGE)
    key = operation_key(resource.id, "reload-agent")
    for task in ("stop", "demote"):
        then = operation_key(resource.id, task)
        request_ordering(cluster, resource, key, reload, resource, then, None, ORDERED | THEN_CANCELS_FIRST)


def schedule_removed_cleanups(cluster: Cluster) -> None:
    """Clear the fail counts of removed resources before they are stopped."""
    for resource in list(cluster.resources):
        if not resource.removed or resource.kind != PRIMITIVE:
            continue
        for node in cluster.nodes:
            if not node.online:
                continue
            if failcount(cluster, resource, node, effective=True).count == 0:
                continue
            action = clear_failcount(cluster, resource, node, "the resource is no longer configured")
            request_ordering(
                cluster,
                resource,
                action.key,
                action,
                resource,
                operation_key(resource.id, "stop"),
                None,
                ORDERED,
            )
