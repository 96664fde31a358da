"""Find a temporary host for a remote node's connection, so that the remote node is drained instead of fenced.

A cluster node that is in standby or shutting down normally runs no connections. If no other node can run the
connection, Pacemaker fences the remote node. Pacekeeper connects through such a node instead. The next scheduler run
finds that the connection cannot stay, so it moves the remote node's resources away and stops the connection.
"""

from __future__ import annotations

from pengine.working_set.cluster_model import Cluster, Node, Resource


def evacuating_member(cluster: Cluster, connection: Resource) -> Node | None:
    """Choose a cluster node to connect to a remote node temporarily, so that the resources there can be stopped.

    This is used when normal placement finds no node for the connection resource. Bans, fail counts and `target-role`
    are still respected. Return None if no node is suitable.
    """
    remote = cluster.node_by_id.get(connection.id.lower())
    if not (cluster.state.as_run and cluster.options.fencing_enabled) or remote is None or remote.kind != "remote":
        return None
    if remote.is_guest or not (remote.may_run_something or (remote.unclean and not remote.is_known_down)):
        return None
    if connection.removed or connection.found.failed or any(map(_is_up, connection.found.running_on)):
        return None
    scores = connection.placement.allowed.scores
    members = (
        node for node in cluster.nodes if _is_up(node) and not (node.is_remote_kind or node.pending or node.maintenance)
    )
    allowed = (node for node in members if scores[node.index] >= 0)
    return max(allowed, key=lambda node: (not node.shutdown, scores[node.index]), default=None)


def _is_up(node: Node) -> bool:
    return node.online and not node.unclean
