"""Schedule unfencing, which grants a node access to shared devices before its resources start.

Source: Pacemaker Explained, "Unfencing".
"""

from __future__ import annotations

from cib.values.attribute_names import UNFENCED
from pengine.constants import FIRST_IMPLIES_SAME_NODE_THEN, IF_ON_SAME_NODE, NEEDS_UNFENCING, ORDERED
from pengine.working_set.action_creation import fence_action, operation_key, order_actions, request_ordering
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource
from pengine.working_set.unfencing_digests import is_unfencing_device


def unfence_action(cluster: Cluster, node: Node, optional: bool, reason: str | None) -> Action:
    """Find or create the action that unfences a node."""
    return fence_action(cluster, node, "on", optional, reason)


def order_unfencing(cluster: Cluster, resource: Resource) -> None:
    """For each node on which a resource may run, order the actions as: stop the resource, unfence the node,
    start it.
    """
    allowed = [node for node in cluster.nodes if cluster.entry_exists(resource, node)]
    for node in sorted(allowed, key=lambda node: node.name):
        unfence = unfence_action(cluster, node, True, None)
        request_ordering(
            cluster,
            resource,
            operation_key(resource.id, "stop"),
            None,
            None,
            unfence.key,
            unfence,
            ORDERED | IF_ON_SAME_NODE,
        )
        request_ordering(
            cluster,
            None,
            unfence.key,
            unfence,
            resource,
            operation_key(resource.id, "start"),
            None,
            FIRST_IMPLIES_SAME_NODE_THEN | IF_ON_SAME_NODE,
        )


def order_after_unfencing(cluster: Cluster, resource: Resource, node: Node, action: Action, marks: int) -> None:
    """If a resource needs unfencing, order its action after the unfencing of the node.

    If the node has never been unfenced, also make sure that the unfencing is executed.
    """
    if not cluster.unfencing:
        return
    if not (resource.is_fence_device or resource.settings.requires == NEEDS_UNFENCING):
        return
    unfence = unfence_action(cluster, node, True, None)
    order_actions(unfence, action, marks)
    if node.attributes.get(UNFENCED, "0") in ("", "0") and node.online and node_is_usable(node):
        unfence_action(cluster, node, False, f"required by {resource.id} {action.task}")


def trigger_unfencing(cluster: Cluster, device: Resource, node: Node, reason: str) -> None:
    """Schedule a node to be unfenced again, because a fence device that runs on it has been reconfigured.

    If the node is unclean or shutting down, the device will move. In that case, unfence every node that may run the
    device.
    """
    if not (cluster.unfencing and device.is_fence_device and is_unfencing_device(device)):
        return
    if node.online and node_is_usable(node):
        unfence_action(cluster, node, False, reason)
        return
    for other in cluster.nodes:
        if cluster.entry_exists(device, other) and other.online and node_is_usable(other):
            unfence_action(cluster, other, False, reason)


def node_is_usable(node: Node) -> bool:
    """Return whether a node can be unfenced: it is neither unclean nor shutting down."""
    return not (node.unclean or node.shutdown)
