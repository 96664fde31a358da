"""Order the actions on remote and guest nodes relative to those nodes' connections and launchers.

Source: Pacemaker Remote.
"""

from __future__ import annotations

from pengine.constants import (
    FIRST_IMPLIES_THEN,
    GUEST_ALLOWED,
    MIGRATABLE,
    MIGRATION_ABORT,
    ORDERED,
    PSEUDO,
    STOPPED,
    THEN_IMPLIES_FIRST,
    UNRUNNABLE_FIRST_BLOCKS,
)
from pengine.status.node_states import shutdown_requested
from pengine.status.resource_state import current_node
from pengine.transition.live_migration import may_migrate
from pengine.working_set.action_creation import fence_node, operation_key, request_ordering
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource

# States of a remote connection during the transition
UNKNOWN_STATE, ALIVE, RECONNECTING, FAILED, STOPPING = 0, 1, 2, 3, 4


def order_remote_actions(cluster: Cluster) -> None:
    """Add orderings so that actions on remote and guest nodes run while those nodes are connected."""
    if not any(node.is_remote_kind for node in cluster.nodes):
        return
    for action in reversed(list(cluster.actions)):
        resource, node = action.resource, action.node
        if resource is None:
            continue
        if resource.is_connection and action.task == "clear_failcount":
            start = operation_key(resource.id, "start")
            request_ordering(cluster, resource, action.key, action, resource, start, None, ORDERED)
            continue
        if is_leftover_stop(cluster, action):
            for task in ("start", "migrate_to", "migrate_from"):
                key = operation_key(resource.id, task)
                request_ordering(cluster, resource, action.key, action, resource, key, None, ORDERED)
        if node is None or not node.is_remote_kind or node.connection is None:
            continue
        # The pseudo start of a migration passes its orderings on to migrate_to, and may still become a real start.
        if action.flags & PSEUDO and not (cluster.state.as_run and action.flags & MIGRATABLE):
            continue
        if action.task == "start":
            _order_stop_elsewhere(cluster, resource, node, node.connection)
        if node.is_guest:
            _order_on_guest(cluster, action, node, node.connection)
        else:
            _order_on_remote(cluster, action, node, node.connection)


def is_leftover_stop(cluster: Cluster, action: Action) -> bool:
    """Return whether an action only cleans up a remote connection on the cluster node that it has migrated away from.

    Such a stop does not disconnect the remote node, so the usual orderings for stopping a connection must not apply.
    Applying them would turn every live migration to or from the remote node into a restart.
    """
    resource = action.resource
    if not (action.flags & MIGRATION_ABORT and cluster.state.as_run and resource and resource.is_connection):
        return False
    return bool(resource.found.running_on) and action.node not in resource.found.running_on


def _order_stop_elsewhere(cluster: Cluster, resource: Resource, node: Node, connection: Resource) -> None:
    """If a resource moves to a remote or guest node, delay its stop on the old node until the new node is connected."""
    key = operation_key(connection.id, "start")
    for other in reversed(list(resource.work.actions)):
        if other.task == "stop" and other.node is not node:
            request_ordering(cluster, connection, key, None, resource, other.key, other, ORDERED)


def is_dispensable(first: Action, then: Action, marks: int) -> bool:
    """Return whether an ordering that involves a remote connection is optional, and may be dropped to break a loop.

    There are two such cases. A moving resource's stop need not wait until its new node is connected. A connection that
    migrates live need not wait for operations on its node, because the node stays connected.
    """
    if first.resource is None or then.resource is None or first.resource is then.resource:
        return False
    if first.resource.is_connection and (first.task, then.task, marks) == ("start", "stop", ORDERED):
        return True
    is_live = bool(then.flags & MIGRATABLE) and then.task in ("stop", "migrate_to")
    return is_live and then.resource.is_connection and then.resource.launcher is None


def connection_state(node: Node, connection: Resource) -> int:
    """Return the state of a remote node's connection during this transition."""
    host = current_node(connection)
    if connection.placement.next_role == STOPPED or connection.placement.assigned is None:
        if host is not None and host.unclean:
            return FAILED
        if not connection.found.failed:
            return STOPPING
        fenced = node.status_attributes.get("node_fenced", "0") not in ("", "0")
        if (
            connection.placement.next_role == STOPPED
            and connection.settings.reconnect_interval_ms
            and fenced
            and not shutdown_requested(node)
        ):
            return UNKNOWN_STATE
        return FAILED
    if host is None:
        return UNKNOWN_STATE
    if host.unclean or not host.online or connection.found.migration_target is not None:
        return RECONNECTING
    return ALIVE


def is_failed_remote(node: Node) -> bool:
    """Return whether a remote node's connection has failed and cannot be recovered."""
    connection = node.connection
    return (
        node.kind == "remote"
        and connection is not None
        and connection.launcher is None
        and connection_state(node, connection) == FAILED
    )


def is_probed_before_migration(cluster: Cluster, connection: Resource) -> bool:
    """Return whether a guest node is connected and about to migrate live.

    Resources on such a node are probed before the migration, over the existing connection.
    """
    launcher, owner = connection.launcher, current_node(connection)
    if not cluster.state.as_run or launcher is None or owner is None or connection.found.failed:
        return False
    host = current_node(launcher)
    if host is None or launcher.placement.assigned in launcher.found.running_on:
        return False
    return owner.online and not owner.unclean and may_migrate(launcher, host)


def _is_probed_before_stop(cluster: Cluster, node: Node, connection: Resource) -> bool:
    """Return whether a guest node's probes must use its current connection, because that connection moves or stops."""
    stops = current_node(connection) is not None and connection_state(node, connection) == STOPPING
    return (stops and cluster.state.as_run) or is_probed_before_migration(cluster, connection)


def _after_start(cluster: Cluster, first: Resource, action: Action, marks: int = 0) -> None:
    key = operation_key(first.id, "start")
    marks |= GUEST_ALLOWED | UNRUNNABLE_FIRST_BLOCKS
    request_ordering(cluster, first, key, None, action.resource, action.key, action, marks)


def _before_stop(cluster: Cluster, action: Action, then: Resource, marks: int = 0) -> None:
    key = operation_key(then.id, "stop")
    marks |= GUEST_ALLOWED
    request_ordering(cluster, action.resource, action.key, action, then, key, None, marks)


def _order_on_remote(cluster: Cluster, action: Action, node: Node, connection: Resource) -> None:
    state = connection_state(node, connection)
    task = action.task
    if task in ("start", "promote"):
        _after_start(cluster, connection, action, FIRST_IMPLIES_THEN if state == FAILED else 0)
    elif task in ("stop", "migrate_to", "migrate_from"):
        if state == FAILED:
            # The node is unreachable, so only fencing can stop the resource.
            fence_node(cluster, node, "resources are active but connection is unrecoverable")
        elif state == ALIVE or connection.placement.next_role == STOPPED:
            _before_stop(cluster, action, connection, THEN_IMPLIES_FIRST)
        else:
            _after_start(cluster, connection, action)
    elif task == "demote":
        if state in (RECONNECTING, UNKNOWN_STATE):
            _after_start(cluster, connection, action)
    elif action.interval_ms:
        _after_start(cluster, connection, action, FIRST_IMPLIES_THEN)
    else:
        if task == "monitor" and state == FAILED:
            fence_node(cluster, node, "resources are in unknown state and connection is unrecoverable")
        if state == STOPPING and current_node(connection) is not None:
            _before_stop(cluster, action, connection, UNRUNNABLE_FIRST_BLOCKS)
        else:
            _after_start(cluster, connection, action)


def _order_on_guest(cluster: Cluster, action: Action, node: Node, connection: Resource) -> None:
    launcher = connection.launcher
    assert launcher is not None
    if launcher.found.failed:
        fence_node(cluster, node, "container failed")
    task = action.task
    if task in ("start", "promote"):
        _after_start(cluster, launcher, action, FIRST_IMPLIES_THEN)
        _after_start(cluster, connection, action)
    elif task == "migrate_from" and cluster.state.as_run:
        _after_start(cluster, connection, action)
    elif task in ("stop", "demote", "migrate_to", "migrate_from"):
        if not launcher.found.failed:
            _before_stop(cluster, action, connection)
    elif task == "monitor" and not action.interval_ms and _is_probed_before_stop(cluster, node, connection):
        _before_stop(cluster, action, connection)
    elif not action.interval_ms:
        _after_start(cluster, connection, action)
    elif task != "cancel":
        _after_start(cluster, connection, action, FIRST_IMPLIES_THEN)
