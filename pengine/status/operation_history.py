"""Derive a resource's role and failures on a node from its operation history.

Source: Pacemaker Explained, "How the history is interpreted" (rc codes).
"""

from __future__ import annotations

from cib.catalogue.supported_resource_classes import why_not_run
from pengine.constants import GROUP, IGNORE, PRIMITIVE, STARTED, STOPPED, UNKNOWN
from pengine.document.cluster_state import HistoryEntry, ResourceHistory
from pengine.status.digest_check import runs_as_configured
from pengine.status.erased_operation_history import is_erased, with_assumed_result
from pengine.status.failcounts import expected_rc
from pengine.status.migration_history import depends_on_other_node, read_announcement
from pengine.status.operation_history_order import active_range, sort_entries
from pengine.status.operation_result import RC_OK, OperationReader
from pengine.status.resource_state import apply_history
from pengine.working_set.action_creation import operation_key, request, request_task
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.history_to_resource import find_history_owner, is_same_agent, removed_resource


def read_resource_history(cluster: Cluster, node: Node, history: ResourceHistory) -> None:
    """Update a resource's state from its operation history on one node."""
    if history.not_running and _read_stopped_fast(cluster, node, history):
        return
    if cluster.state.as_run and why_not_run(history.standard):
        return  # left by an earlier version that tried to run this agent class
    if is_erased(cluster, history):
        history = with_assumed_result(cluster, node, history)
    if not history.entries and not (cluster.options.shutdown_lock and history.shutdown_lock is not None):
        return
    resource = find_history_owner(cluster, node, history)
    if resource is None or resource.not_run:
        # The history belongs to a former resource with this id.
        if not history.entries or (resource is not None and history.not_running):
            return
        resource = removed_resource(cluster, node, history)
    if cluster.options.shutdown_lock and history.shutdown_lock is not None:
        _read_shutdown_lock(cluster, resource, node, history.shutdown_lock)
    saved_role = resource.found.orig_role
    apply_history(cluster, resource, node, _read_entries(cluster, resource, node, history))
    limit = resource.settings.target_role
    if limit != UNKNOWN and (resource.placement.next_role == UNKNOWN or limit < resource.placement.next_role):
        resource.placement.next_role = limit
    resource.found.orig_role = max(resource.found.orig_role, saved_role)


def _read_stopped_fast(cluster: Cluster, node: Node, history: ResourceHistory) -> bool:
    """Fast path for the most common history: a single probe that found the resource stopped.

    Return False if the history needs full processing, for example for a clone instance.
    """
    resource = cluster.by_id.get(history.id)
    if resource is None or resource.kind != PRIMITIVE or history.shutdown_lock is not None:
        return False
    parent = resource.parent
    if (
        (parent is not None and (parent.kind != GROUP or parent.parent is not None))
        or resource.is_connection
        or resource.removed
        or _may_expire(resource, node)
        or resource.found.migration_source is not None
        or node in resource.found.running_on
        or "stop" in resource.work.actions_by_task
        or not is_same_agent(resource, history)
    ):
        return False
    if resource.found.orig_role < STOPPED:
        resource.found.orig_role = STOPPED
    resource.placement.next_role = resource.settings.target_role
    resource.found.known_on[node.index] = node
    return True


def _read_entries(cluster: Cluster, resource: Resource, node: Node, history: ResourceHistory) -> int:
    """Process the operation results in order, and return the failure policy to apply."""
    entries = sort_entries(history.entries)
    is_well = _is_started_and_monitored(entries) and not _may_expire(resource, node)
    if not (is_well and runs_as_configured(cluster, resource, node, history)):
        cluster.histories.append((node, history, entries))
    resource.found.orig_role = UNKNOWN
    if is_well:
        resource.found.orig_role, resource.placement.next_role = STARTED, UNKNOWN
        reaction = IGNORE
    else:
        reader = OperationReader(cluster, resource, node, history)
        for entry in entries:
            reader.read(entry)
        reaction = reader.reaction
        read_announcement(cluster, resource, node, entries)
        if any(map(depends_on_other_node, entries)):
            cluster.migration_histories.add(resource.base_id)
    _keep_recurring(cluster, resource, node, entries)
    return reaction


def _may_expire(resource: Resource, node: Node) -> bool:
    """Return whether a resource's failures on a node can expire.

    This requires a `failure-timeout` and a fail count there.
    """
    return resource.settings.failure_timeout_ms > 0 and node.failures_recorded


def _is_started_and_monitored(entries: list[HistoryEntry]) -> bool:
    """Return whether a history consists of just a successful start and a successful recurring monitor."""
    if len(entries) != 2:
        return False
    start, monitor = entries
    return (
        start.task == "start"
        and monitor.task == "monitor"
        and monitor.interval_ms > 0
        and start.rc == monitor.rc == RC_OK
        and start.status == monitor.status == 0
        and expected_rc(start) == expected_rc(monitor) == RC_OK
        and not (start.id.endswith("_last_failure_0") or monitor.id.endswith("_last_failure_0"))
    )


def _keep_recurring(cluster: Cluster, resource: Resource, node: Node, entries: list[HistoryEntry]) -> None:
    """Create optional actions for the active recurring operations, so that they are not scheduled again."""
    if not node.online or not any(entry.interval_ms for entry in entries):
        return
    start_index, stop_index = active_range(entries)
    for position, entry in enumerate(entries):
        if position < start_index or (start_index < stop_index and position <= stop_index):
            continue
        if entry.interval_ms == 0 or entry.status == -1:
            continue
        key = operation_key(resource.id, entry.task, entry.interval_ms)
        request(cluster, resource, key, entry.task, node, True, entry.interval_ms)


def _read_shutdown_lock(cluster: Cluster, resource: Resource, node: Node, since: int) -> None:
    limit = cluster.options.shutdown_lock_limit_s
    if limit and cluster.now > since + limit:
        request_task(cluster, resource, "lrm_delete", node, False)
        return
    if limit:
        cluster.context.note_recheck(since + limit + 1)
    resource.found.lock_node = node
    resource.found.lock_time = since
