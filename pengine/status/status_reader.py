"""Read the status section: tickets, node states, and then each node's operation history.

A remote or guest node's history is used only once its connection is known to be up. The histories are therefore read in
passes, until no further node becomes readable.
"""

from __future__ import annotations

from pengine.constants import STARTED, STOPPED
from pengine.document.cluster_state import NodeStatus
from pengine.status.migration_history import resolve_possible_arrivals, wait_for_unfenced_targets
from pengine.status.node_states import read_node_state, read_remote_attributes, update_remote_state
from pengine.status.operation_history import read_resource_history
from pengine.working_set.action_creation import fence_node, request_task
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.history_to_resource import link_removed_launched
from pengine.working_set.nodes import find_node
from pengine.working_set.ticket_expiry import apply_ticket_expiry


def read_status(cluster: Cluster) -> None:
    """Update the cluster's nodes and resources from the status section."""
    state = cluster.state
    for ticket in state.tickets:
        cluster.tickets[ticket.id] = (ticket.granted, ticket.standby)
    apply_ticket_expiry(cluster)
    for status in state.node_status:
        read_node_state(cluster, status)
    for status in state.node_status:
        node = find_node(cluster, status.id, status.name)
        if status.name is not None:
            cluster.listings.setdefault(status.name.lower(), []).append(status.resources)
        if node is None or node.is_remote_kind or node.maintenance:
            cluster.maintenance_possible = True
    while _history_pass(cluster, everything=False):
        pass
    for node in sorted(cluster.nodes, key=_nesting) if cluster.state.as_run else ():
        if node.is_remote_kind and not node.history_unpacked and _is_accounted_for(node):
            _history_pass(cluster, everything=False, also=node)
    _history_pass(cluster, everything=cluster.options.fencing_enabled)
    resolve_possible_arrivals(cluster)
    wait_for_unfenced_targets(cluster)
    _stop_failed_containers(cluster)
    _finish_remote_nodes(cluster)


def _history_pass(cluster: Cluster, everything: bool, also: Node | None = None) -> bool:
    """Read the operation history of each node that has not been read yet and is ready. Return whether any was read.

    Several passes may be needed, because the state of a remote or guest node depends on the history of other nodes.
    """
    progress = False
    for status in cluster.state.node_status:
        if status.id is None or status.name is None:
            continue
        node = find_node(cluster, status.id, status.name)
        if node is None or node.history_unpacked or not (everything or node is also or _readable(cluster, node)):
            continue
        node.history_unpacked = True
        progress = True
        _read_node_history(cluster, node, status)
    return progress


def _nesting(node: Node) -> tuple[bool, bool]:
    """Return a sort key for reading node histories: remote nodes, then guest nodes, then bundle containers.

    A host must be read before the guests or containers that run on it. Otherwise their resources would appear to be
    stopped, and the scheduler would recover them needlessly.
    """
    return node.is_guest, bool(node.status_attributes.get("host"))


def _is_accounted_for(node: Node) -> bool:
    """Return whether the operation history of a disconnected remote or guest node is still valid and should be read.

    For a remote node, the controller must have recorded its state. Unmanaged resources keep running after the
    connection is stopped, and fencing erases the history. A guest node's history is always valid: its resources keep
    running without the connection, and the history is erased when the guest stops.
    """
    return node.is_guest or node.may_run_something or node.is_known_down or bool(node.status_attributes.get("absent"))


def _readable(cluster: Cluster, node: Node) -> bool:
    connection = node.connection
    if node.is_guest and connection is not None and connection.launcher is not None:
        return connection.found.orig_role == STARTED and connection.launcher.found.orig_role == STARTED
    if node.is_remote_kind:
        return connection is not None and (connection.found.orig_role == STARTED or cluster.options.shutdown_lock)
    return cluster.options.fencing_enabled or cluster.options.shutdown_lock or node.online


def _read_node_history(cluster: Cluster, node: Node, status: NodeStatus) -> None:
    if node.is_remote_kind:
        update_remote_state(cluster, node)
        read_remote_attributes(cluster, node)
    node.failures_recorded = node.has_failures()
    for history in status.resources:
        read_resource_history(cluster, node, history)
    link_removed_launched(cluster)


def _stop_failed_containers(cluster: Cluster) -> None:
    for launcher in cluster.restart_containers:
        for node in launcher.found.running_on[:1]:
            request_task(cluster, launcher, "stop", node, False)


def _finish_remote_nodes(cluster: Cluster) -> None:
    for node in cluster.nodes:
        connection = node.connection
        if not node.is_remote_kind:
            continue
        if cluster.state.as_run and connection is not None:
            _apply_recorded_remote_state(cluster, node, connection)
        if node.shutdown and connection is not None:
            connection.placement.next_role = STOPPED
        if not node.history_unpacked:
            update_remote_state(cluster, node)
        if cluster.state.as_run and node.is_lost_and_drained:
            node.online = False
        if cluster.state.as_run and _is_deleted(node):
            node.unclean = False


def _is_deleted(node: Node) -> bool:
    """Return whether a remote node is known only from the history of a deleted connection that is cleanly stopped.

    Members that are in standby or offline keep that history. It is no reason for startup fencing.
    """
    connection = node.connection
    if connection is None or not connection.removed or node.history_unpacked or node.reset:
        return False
    return connection.found.orig_role == STOPPED and not connection.found.failed


def _apply_recorded_remote_state(cluster: Cluster, node: Node, connection: Resource) -> None:
    """Update the scheduler's model of a remote node from the state that the controller recorded in the CIB.

    If the connection has failed, the node is fenced at once, because the controller has already tried to connect from
    every cluster node.
    """
    if node.status_attributes.get("absent"):
        node.shutdown = True
    elif connection.found.failed and not (node.is_guest or node.is_known_down) and cluster.options.fencing_enabled:
        node.seen = True
        fence_node(cluster, node, "no cluster node can reach it")
    elif node.may_run_something and not any(holder.online for holder in connection.found.running_on):
        # Its resources can be moved only through a connection. It repeats the shutdown request when it joins.
        node.shutdown = False
