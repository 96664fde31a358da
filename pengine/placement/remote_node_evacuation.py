"""Find a temporary host for a remote node's connection, so that the remote node is drained instead of fenced.

A cluster node that is in standby or shutting down normally runs no connections. If no other node can run the
connection, Pacemaker fences the remote node. Pacekeeper connects through such a node instead. The next scheduler run
finds that the connection cannot stay, so it moves the remote node's resources away and stops the connection.
"""

from __future__ import annotations

from pengine.working_set.cluster_model import Cluster, Node, Resource


def evacuating_member(cluster: Cluster, connection: Resource) -> Node | None:
    """Return a cluster node to run a remote node's connection temporarily, so that the remote node can be evacuated.

    This applies to a connection that could not be assigned normally. Return None if no node is suitable. Bans, fail
    counts and `target-role` still apply, because they make the scores negative.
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
