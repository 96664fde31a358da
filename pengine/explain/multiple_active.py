"""Notices that describe the recovery of resources that are, or may be, active on several nodes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ipc.status_notices import Notices, state_topic
from pengine.constants import STOP_ONLY, STOP_START, STOP_UNEXPECTED
from pengine.status.operation_result import DONE, RC_OK, RC_PROMOTED, TIMED_OUT
from pengine.status.resource_state import is_multiply_active
from pengine.working_set.cluster_model import Cluster, Node, Resource

_RECOVERY_TEXTS = {
    STOP_START: "it will be stopped on all of them and then started on one node (multiple-active=stop_start)",
    STOP_ONLY: "it will be stopped on all of them and left stopped (multiple-active=stop_only)",
    STOP_UNEXPECTED: "it will be stopped everywhere except on its assigned node (multiple-active=stop_unexpected)",
}


def multiple_active_notices(cluster: Cluster) -> Notices:
    """Return a notice for each multiply active resource that is being recovered. See also `unrunnable_notices`."""
    return {
        f"{resource.id} is considered active on "
        f"{', '.join(_node_label(cluster, resource, node) for node in nodes)}: {follows}": state_topic(resource.id)
        for resource in _multiply_active(cluster.resources)
        if (follows := _RECOVERY_TEXTS.get(resource.settings.multiple_active)) and (nodes := resource.found.running_on)
    }


def _multiply_active(resources: Iterable[Resource]) -> Iterator[Resource]:
    for resource in resources:
        if resource.children:
            yield from _multiply_active(resource.children)
        elif is_multiply_active(resource) and resource.managed and resource.found.migration_target is None:
            yield resource


def _node_label(cluster: Cluster, resource: Resource, node: Node) -> str:
    """Return a node's name, with a note if the resource is only assumed to be active there after a failed probe."""
    for failed in cluster.failed_operations:
        entry = failed.entry
        if (failed.resource_id, failed.node, entry.task, entry.interval_ms) != (resource.id, node, "monitor", 0):
            continue
        if entry.status == TIMED_OUT:
            return f"{node.name} (probe timed out)"
        if entry.status != DONE or entry.rc not in (RC_OK, RC_PROMOTED):
            return f"{node.name} (probe failed)"
    return node.name
