"""Interpret a history that was erased while its resource may have been active (see `crmd.recorded.last_known_roles`).

A configured resource is probed. A removed resource or a surplus bundle replica is instead considered active in its last
role, so that it is demoted and stopped normally. These rules apply only with `ClusterState.as_run`.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from pengine.document.cluster_state import HistoryEntry, ResourceHistory
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.history_to_resource import configured_resource
from pengine.working_set.nodes import find_node


def is_erased(cluster: Cluster, history: ResourceHistory) -> bool:
    """Return whether a resource's operation history on a node was erased, leaving only its last known role."""
    return history.last_role is not None and not history.entries and cluster.state.as_run


def with_assumed_result(cluster: Cluster, node: Node, history: ResourceHistory) -> ResourceHistory:
    """Add a synthetic start or promote result to an erased operation history, to match the resource's last known role.

    Return the history unchanged if the node is down or a probe will determine the resource's state.
    """
    is_up = not node.is_known_down if node.is_remote_kind else node.online or node.unclean
    if not is_up or configured_resource(cluster, node, history.id) is not None:
        return history
    task = "promote" if history.last_role == "Promoted" else "start"
    entry = HistoryEntry(
        id=f"{history.id}_last_0",
        task=task,
        key=f"{history.id}_{task}_0",
        interval_ms=0,
        call_id=0,
        rc=0,
        status=0,
        last_change=None,
        transition_key="0:0:0:last-role",
        transition_magic=None,
        digest=None,
        restart_digest=None,
        secure_digest=None,
        force_restart=None,
        secure_parameters=None,
        feature_set=None,
        migrate_source=None,
        migrate_target=None,
    )
    return replace(history, entries=(entry,))


def awaiting_probes(cluster: Cluster) -> Iterator[tuple[Resource, Node]]:
    """Yield (resource, node) wherever a configured resource may be active although its operation history was erased."""
    for status in cluster.state.node_status:
        for history in status.resources:
            if history.last_role is None or not is_erased(cluster, history):  # The first test avoids most calls.
                continue
            node = find_node(cluster, status.id, status.name)
            if node is not None and (resource := configured_resource(cluster, node, history.id)) is not None:
                yield resource, node
