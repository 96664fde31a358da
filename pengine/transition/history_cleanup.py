"""Delete a resource's operation history on a node, after the resource was removed or its agent has changed."""

from __future__ import annotations

from pengine.constants import FIRST_IMPLIES_THEN, ORDERED, UNRUNNABLE_FIRST_BLOCKS
from pengine.working_set.action_creation import operation_key, order_tasks, request
from pengine.working_set.cluster_model import Cluster, Node, Resource


def schedule_cleanup(cluster: Cluster, resource: Resource, node: Node, optional: bool) -> None:
    """Schedule the deletion of a resource's history on a node, between its stop and its next start."""
    if resource.found.failed or node.unclean or not node.online:
        return
    request(cluster, resource, operation_key(resource.id, "delete"), "delete", node, optional)
    marks = FIRST_IMPLIES_THEN if optional else ORDERED
    needs_stop = UNRUNNABLE_FIRST_BLOCKS if cluster.state.as_run else 0
    order_tasks(cluster, resource, "stop", resource, "delete", marks | needs_stop)
    order_tasks(cluster, resource, "delete", resource, "start", marks)
