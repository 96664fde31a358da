"""Determine from the status section which nodes are online and which must be fenced.

Source: Pacemaker Explained, "Node state".
"""

from __future__ import annotations

from cib.values.scalars import MINUS_INFINITY, ValueFormatError, is_false, is_true, leading_integer, parse_boolean
from pengine.constants import STARTED, STOPPED
from pengine.document.cluster_state import NodeStatus
from pengine.document.nvset_evaluation import evaluate
from pengine.working_set.action_creation import fence_node
from pengine.working_set.cluster_model import Cluster, Node
from pengine.working_set.nodes import find_node, utilization_of


def read_node_state(cluster: Cluster, status: NodeStatus) -> None:
    """Update a node from its `node_state` entry. Entries for unknown nodes are ignored."""
    if status.id is None and status.name is None:
        return
    node = find_node(cluster, status.id, status.name)
    if node is None:
        return
    node.status_attributes = status.attributes
    node.holds = status.holds
    if node.is_remote_kind:
        return  # a remote node's state is derived later from the history of its connection
    _read_transient(cluster, node, status)
    node.unclean = False
    node.seen = True
    node.standby = is_true(node.attributes.get("standby"))
    node.maintenance = is_true(node.attributes.get("maintenance"))
    node.shutdown = shutdown_requested(node)
    node.expected_up = status.attributes.get("expected") == "member" and not node.shutdown
    if cluster.options.fencing_enabled:
        node.online = _online_with_fencing(cluster, node, status.attributes)
    else:
        node.online = _online_without_fencing(cluster, node, status.attributes)
    if not node.online or node.shutdown:
        node.score = MINUS_INFINITY
    if node.online and cluster.quorum_policy == "fence" and not cluster.quorate:
        fence_node(cluster, node, "cluster does not have quorum")


def _read_transient(cluster: Cluster, node: Node, status: NodeStatus) -> None:
    node.attributes.update(evaluate(status.transient, cluster.context))
    for name, value in utilization_of(status.utilization, cluster).items():
        node.utilization.setdefault(name, value)


def shutdown_requested(node: Node) -> bool:
    """Return whether a node's shutdown has been requested."""
    value = node.attributes.get("shutdown")
    return value is not None and value != "0"


def member_time(cluster: Cluster, attributes: dict[str, str]) -> int:
    """Return when a node became a member, in epoch seconds: 0 if it is not a member, -1 if it was never seen."""
    text = attributes.get("in_ccm")
    if text is None:
        return -1
    try:
        return cluster.now if parse_boolean(text) else 0
    except ValueFormatError:
        value = leading_integer(text)
        return -1 if value is None or value < 0 else value


def online_time(attributes: dict[str, str]) -> int:
    """Return when a node's controller came online, in epoch seconds: 0 if it is offline, 1 if no time is recorded."""
    text = attributes.get("crmd")
    if text is None or text == "offline":
        return 0
    if text == "online":
        return 1
    return max(0, leading_integer(text) or 0)


def _online_without_fencing(cluster: Cluster, node: Node, attributes: dict[str, str]) -> bool:
    if member_time(cluster, attributes) <= 0:
        return False
    if online_time(attributes) > 0:
        return attributes.get("join") == "member"
    if node.expected_up:
        fence_node(cluster, node, "peer is unexpectedly down")
    return False


def _online_with_fencing(cluster: Cluster, node: Node, attributes: dict[str, str]) -> bool:
    since = member_time(cluster, attributes)
    online = online_time(attributes)
    join = attributes.get("join")
    expected = attributes.get("expected")
    if node.shutdown:
        # Until the shutdown completes, the history may lack operations in flight, resources that were cleaned up, and
        # incoming migrations. A node that is lost in this period must therefore be fenced.
        if cluster.state.as_run and expected == "member":
            if since == 0:
                fence_node(cluster, node, "peer is no longer part of the cluster", priority_delay=True)
            elif online <= 0:
                fence_node(cluster, node, "peer process is no longer available")
        return online > 0
    if since < 0:
        fence_node(cluster, node, "peer has not been seen by the cluster")
    elif join in ("nack", "banned"):
        fence_node(cluster, node, "peer failed Pacemaker membership criteria")
    elif _termination_requested(node):
        if since <= 0 and online <= 0 and join == "down":
            return False
        fence_node(cluster, node, "fencing was requested")
    elif expected is None or expected == "down":
        if _pending_too_long(cluster, since, online):
            fence_node(cluster, node, "peer pending timed out on joining the process group")
        elif since > 0 or online > 0:
            _make_pending(node)
    elif since <= 0:
        fence_node(cluster, node, "peer is no longer part of the cluster", priority_delay=True)
    elif online <= 0:
        fence_node(cluster, node, "peer process is no longer available")
    elif join == "member":
        pass
    elif join in ("pending", "down"):
        _make_pending(node)
    else:
        fence_node(cluster, node, "peer was in an unknown state")
    return since > 0


def _termination_requested(node: Node) -> bool:
    value = node.attributes.get("terminate")
    if value is None:
        return False
    return is_true(value) or (leading_integer(value) or 0) > 0


def _pending_too_long(cluster: Cluster, since: int, online: int) -> bool:
    timeout = cluster.options.pending_timeout_s
    if timeout <= 0 or since <= 0 or online > 0:
        return False
    if cluster.now >= since + timeout:
        return True
    cluster.context.note_recheck(since + timeout)
    return False


def _make_pending(node: Node) -> None:
    node.standby = True
    node.pending = True


def update_remote_state(cluster: Cluster, node: Node) -> None:
    """Determine whether a remote or guest node is online.

    This depends on its connection resource and, for a guest, on the virtual machine or container resource that hosts
    it.
    """
    connection = node.connection
    if connection is None:
        node.online = False
        return
    launcher = connection.launcher
    host = connection.found.running_on[0] if launcher is not None and len(connection.found.running_on) == 1 else None
    if connection.found.orig_role == STARTED:
        node.online = True
        if connection.placement.next_role == STOPPED:
            node.shutdown = True
    if launcher is not None and launcher.found.failed:
        node.online = False
        node.reset = True
    elif connection.found.failed:
        node.online = False
    elif connection.found.orig_role == STOPPED or (launcher is not None and launcher.found.orig_role == STOPPED):
        node.online = False
        node.reset = False
    elif host is not None and not host.online and host.unclean:
        node.online = False
        node.reset = True


def read_remote_attributes(cluster: Cluster, node: Node) -> None:
    """Apply the transient attributes of a remote or guest node."""
    status = next(
        (
            item
            for item in cluster.state.node_status
            if (item.id or "").lower() == node.id.lower() or (item.name or "").lower() == node.name_lower
        ),
        None,
    )
    if status is None:
        return
    if not node.reset:
        node.unclean = False
        node.seen = True
    _read_transient(cluster, node, status)
    if shutdown_requested(node):
        node.shutdown = True
    if is_true(node.attributes.get("standby")):
        node.standby = True
    connection = node.connection
    if is_true(node.attributes.get("maintenance")) or (connection is not None and not connection.managed):
        node.maintenance = True
    if is_false(node.attributes.get("resource-discovery-enabled")):
        # Without fencing, this attribute is ignored for remote nodes.
        node.discovery = not (node.is_guest or cluster.options.fencing_enabled)
