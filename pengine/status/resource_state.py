"""Track the nodes on which a resource is active, and apply its failure policies."""

from __future__ import annotations

from cib.values.scalars import INFINITY
from pengine.constants import (
    BAN,
    BLOCK,
    BUNDLE,
    DEMOTE,
    FENCE,
    GROUP,
    IGNORE,
    MULTIPLE_BLOCK,
    OPTIONAL,
    PRIMITIVE,
    PROMOTED,
    RESET_REMOTE,
    RESTART,
    RESTART_CONTAINER,
    STANDBY,
    STARTED,
    STOP,
    STOP_ONLY,
    STOPPED,
    UNKNOWN,
)
from pengine.working_set.action_creation import fence_node, request_task
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.fencing_reasons import resource_failure_reason
from pengine.working_set.score_change_log import add_on_node, ban, fresh_banned_table


def current_node(resource: Resource) -> Node | None:
    """Return the node to treat as a resource's current location, or None if it is inactive."""
    nodes = resource.found.running_on
    if not nodes:
        return None
    source = resource.found.migration_source
    if source is not None and source in nodes:
        return source
    if resource.needs_fencing:
        return nodes[0]
    for node in nodes:
        if node.online and not node.unclean:
            return node
    return nodes[0]


def active_counts(resource: Resource) -> tuple[int, int]:
    """Return the number of nodes on which a resource is active, and how many of them are online and clean."""
    every = len(resource.found.running_on)
    clean = sum(1 for node in resource.found.running_on if node.online and not node.unclean)
    return every, clean


def is_multiply_active(resource: Resource) -> bool:
    """Return whether a primitive is active on more than one node.

    The result is False for a group, whose members may be on different nodes without any of them running twice.
    """
    if resource.kind != PRIMITIVE or len(resource.found.running_on) < 2:
        return False
    every, clean = active_counts(resource)
    return (every if resource.needs_fencing else clean) > 1


def add_running(cluster: Cluster, resource: Resource, node: Node, failed: bool) -> None:
    """Record that a resource is active on a node, and apply its multiple-active policy if necessary."""
    if node in resource.found.running_on:
        return
    resource.found.running_on.append(node)
    if resource.kind == PRIMITIVE:
        node.running.append(resource)
        resource.locate(node)
        if resource.priority and not failed:
            _add_priority(node, resource.priority + (1 if resource.found.orig_role == PROMOTED else 0))
        if node.maintenance:
            resource.managed = False
            resource.maintenance = True
    if not resource.managed:
        add_on_node(cluster, resource, node, INFINITY, "unmanaged")
        ancestor = resource.parent
        while ancestor is not None:
            ancestor.found.running_on.append(node)
            ancestor = ancestor.parent
        return
    if is_multiply_active(resource) and resource.found.migration_target is None:
        if resource.settings.multiple_active == STOP_ONLY:
            fresh_banned_table(cluster, resource, "multiple-active")
        elif resource.settings.multiple_active == MULTIPLE_BLOCK:
            _block(resource)
            parent = resource.parent
            if (
                parent is not None
                and parent.kind in (GROUP, BUNDLE)
                and parent.settings.multiple_active == MULTIPLE_BLOCK
            ):
                for sibling in parent.children:
                    _block(sibling)
    if resource.parent is not None:
        add_running(cluster, resource.parent, node, failed=False)


def _add_priority(node: Node, amount: int) -> None:
    """Increase the priority of a node, and of a guest node's hosts, for priority-fencing-delay."""
    node.priority += amount
    launcher = node.connection.launcher if node.connection is not None else None
    if launcher is not None:
        for host in launcher.found.running_on:
            host.priority += amount


def _block(resource: Resource) -> None:
    resource.managed = False
    resource.found.blocked = True


def apply_history(cluster: Cluster, resource: Resource, node: Node, reaction: int) -> None:
    """Apply the role and failure policy that result from a resource's complete history on a node."""
    if resource.found.orig_role != UNKNOWN:
        mark_known(resource, node)
    if not node.online and reaction == IGNORE and _ended_with_controller(cluster, resource, node):
        resource.found.orig_role = min(resource.found.orig_role, STOPPED)
    if resource.found.orig_role > STOPPED:
        fence_if_offline(cluster, resource, node)
    failed = reaction != IGNORE
    if node.unclean:  # On an unclean node, a failure affects only the node's fencing priority.
        reaction = IGNORE
    if reaction != IGNORE:
        _apply_reaction(cluster, resource, node, reaction)
    if resource.found.failed and resource.is_connection:
        remote = cluster.node_by_id.get(resource.id.lower())
        if remote is not None and remote.unclean:
            remote.seen = True
    if resource.found.orig_role > STOPPED:
        add_running(cluster, resource, node, failed=failed)
        if reaction != IGNORE:
            resource.found.failed = True
            if reaction not in (DEMOTE, BLOCK):
                resource.found.stop_if_failed = True
    else:
        if resource.history_id is not None and ":" in resource.history_id:
            resource.history_id = None
        if resource.work.actions:
            for action in resource.work.actions_by_key.get(f"{resource.id}_stop_0", ()):
                if action.node is node:
                    action.set(OPTIONAL)
    if (
        resource.found.orig_role == STOPPED
        and resource.found.migration_source is node
        and resource.found.migration_target
    ):
        resource.found.orig_role = STARTED


def _ended_with_controller(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether a resource existed only inside the daemons of a member that has shut down cleanly.

    No stop is recorded for a fence device or remote connection that was unmanaged during the shutdown.
    """
    is_internal = resource.is_fence_device or (resource.is_connection and resource.launcher is None)
    has_left = not (node.is_remote_kind or node.unclean or node.pending or node.expected_up)
    return cluster.state.as_run and is_internal and has_left and resource.managed and not node.maintenance


def mark_known(resource: Resource, node: Node) -> None:
    """Record that a resource's state on a node is known. For an instance of an anonymous clone, also mark the clone."""
    current: Resource | None = resource
    while current is not None:
        current.found.known_on[node.index] = node
        if current.settings.unique:
            break
        current = current.parent


def fence_if_offline(cluster: Cluster, resource: Resource, node: Node) -> None:
    """Request the fencing of an offline node on which a managed resource may still be active."""
    if node.online or node.maintenance or not resource.managed:
        return
    if node.is_guest:
        if cluster.state.as_run and _is_only_unconnected(node):
            return
        resource.found.failed = True
        resource.found.stop_if_failed = True
        fence_node(cluster, node, f"{resource.id} is thought to be active there")
        return
    if not cluster.options.fencing_enabled:
        return
    reason = f"{resource.id} is thought to be active there"
    if node.is_remote_kind and node.connection is not None and not node.connection.found.failed:
        node.seen = False
        reason = (
            f"{resource.id} is active there (fencing will be revoked if remote connection can be "
            "re-established elsewhere)"
        )
    fence_node(cluster, node, reason)


def _is_only_unconnected(guest: Node) -> bool:
    """Return whether a guest node is healthy and only lacks its connection, as after a controller restart."""
    connection = guest.connection
    assert connection is not None
    assert connection.launcher is not None
    launcher = connection.launcher.found
    is_up = bool(launcher.running_on) and not any(
        host.unclean for host in launcher.running_on if not host.is_remote_kind
    )
    # A daemon that left resources running is marked as absent until it answers again. Bundle nodes have no daemon.
    has_returned = guest.status_attributes.get("absent") == "" and not guest.status_attributes.get("last_host")
    is_alive = guest.may_run_something or has_returned
    return is_up and is_alive and not (guest.reset or launcher.failed or connection.found.failed)


def _apply_reaction(cluster: Cluster, resource: Resource, node: Node, reaction: int) -> None:
    active = resource.found.orig_role > STOPPED
    if reaction == DEMOTE:
        resource.found.failed = True
        request_task(cluster, resource, "demote", node, False)
    elif reaction == FENCE:
        fence_node(cluster, node, resource_failure_reason(resource.id))
    elif reaction == STANDBY:
        node.standby = True
        node.standby_on_fail = True
    elif reaction == BLOCK:
        _block(resource)
    elif reaction == BAN:
        ban(cluster, resource, node, "on-fail")
    elif reaction == STOP:
        resource.placement.next_role = STOPPED
    elif reaction == RESTART:
        if active:
            resource.found.failed = True
            resource.found.stop_if_failed = True
            request_task(cluster, resource, "stop", node, False)
    elif reaction == RESTART_CONTAINER:
        resource.found.failed = True
        resource.found.stop_if_failed = True
        if resource.launcher is not None and resource.launcher.parent is not None:
            cluster.restart_containers.append(resource.launcher)
        elif resource.launcher is not None:
            request_task(cluster, resource.launcher, "stop", node, False)
        elif active:
            request_task(cluster, resource, "stop", node, False)
    elif reaction == RESET_REMOTE:
        _reset_remote(cluster, resource, node, active)


def _reset_remote(cluster: Cluster, resource: Resource, node: Node, active: bool) -> None:
    resource.found.failed = True
    resource.found.stop_if_failed = True
    if cluster.options.fencing_enabled:
        remote = cluster.node_by_id.get(resource.id.lower())
        fenced = remote is not None and remote.status_attributes.get("node_fenced", "0") != "0"
        if remote is not None and not fenced:
            remote.seen = True
            fence_node(cluster, remote, "remote connection is unrecoverable")
    if active:
        request_task(cluster, resource, "stop", node, False)
    if resource.settings.reconnect_interval_ms:
        resource.placement.next_role = STOPPED
