"""Chooses the node of a primitive.

Source: Pacemaker Explained, "Deciding which nodes a resource can run on".
"""

from __future__ import annotations

from cib.values.scalars import INFINITY, MINUS_INFINITY
from pengine.constants import ABSENT, BUNDLE, CLONE, GROUP, PRIMITIVE, PROMOTED, STARTED, STOPPED
from pengine.placement.assignment_interface import Assigner
from pengine.placement.colocation_scores import any_available, apply_colocation
from pengine.placement.colocations import this_with_colocations, with_this_colocations
from pengine.placement.node_ranking import best_nodes, find_usable_nodes
from pengine.placement.readiness import readier_node
from pengine.placement.undo_assignment import cancel_start, unassign
from pengine.placement.utilization import ban_insufficient_nodes
from pengine.status.resource_state import current_node
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.constraint_types import Colocation
from pengine.working_set.score_change_log import ban_everywhere, replace_scores
from pengine.working_set.score_snapshots import ScoreRow
from pengine.working_set.simulation_output import CapacityUse, record_output


def assign_primitive(
    cluster: Cluster, assigner: Assigner, resource: Resource, prefer: Node | None, stop_if_fail: bool
) -> Node | None:
    """Assign a primitive to a node. Its parent, and the resources that it is colocated with, are assigned first."""
    parent = resource.parent
    if parent is not None and not parent.placement.assigning:
        assigner.assign(parent, prefer, stop_if_fail)
    if not resource.placement.unassigned:
        return resource.placement.assigned
    if resource.placement.assigning:
        return None
    resource.placement.assigning = True
    _apply_colocations(cluster, assigner, resource, stop_if_fail)
    if resource.placement.next_role == STOPPED:
        ban_everywhere(cluster, resource, "target-role")
    elif (
        resource.placement.next_role > resource.found.orig_role
        and not cluster.quorate
        and cluster.quorum_policy == "freeze"
    ):
        resource.placement.next_role = resource.found.orig_role
    snapshot_scores(cluster, resource, "primitive")
    if cluster.options.fencing_enabled and not cluster.fence_device_exists:
        resource.managed = False
    if not resource.managed:
        _assign_unmanaged(cluster, resource, stop_if_fail)
    elif cluster.options.stop_all_resources:
        assign_to_node(cluster, resource, None, forced=True, stop_if_fail=stop_if_fail)
    else:
        if cluster.options.placement_strategy != "default":
            most_capable = ban_insufficient_nodes(cluster, resource)
            prefer = prefer if prefer is not None else most_capable
        choose_node(cluster, resource, prefer, stop_if_fail)
    is_unplaced = resource.is_connection and resource.managed and resource.placement.assigned is None
    if is_unplaced and (member := _evacuating_member(cluster, resource)) is not None:
        resource.placement.next_role = STARTED
        assign_to_node(cluster, resource, member, forced=True, stop_if_fail=stop_if_fail)
    resource.placement.assigning = False
    if resource.is_connection and not _is_lost_and_drained(cluster, resource):
        _update_remote_node(cluster, resource)
    return resource.placement.assigned


def _apply_colocations(cluster: Cluster, assigner: Assigner, resource: Resource, stop_if_fail: bool) -> None:
    if not _may_have_colocations(resource):
        return
    as_dependent = this_with_colocations(resource)
    as_primary = with_this_colocations(resource)
    for mandatory in (True, False):
        for colocation in as_dependent:
            if (abs(colocation.score) >= INFINITY) == mandatory:
                apply_as_dependent(cluster, assigner, resource, colocation, stop_if_fail)
        for colocation in as_primary:
            if (abs(colocation.score) >= INFINITY) == mandatory:
                assigner.chains.add_dependent_preferences(resource, colocation)


def _may_have_colocations(resource: Resource) -> bool:
    """Return whether any colocation may apply to a resource or its ancestors. This is a cheap pre-check."""
    current: Resource | None = resource
    while current is not None:
        if current.this_with or current.with_this or current.kind in (GROUP, BUNDLE):
            return True
        current = current.parent
    return False


def apply_as_dependent(
    cluster: Cluster, assigner: Assigner, resource: Resource, colocation: Colocation, stop_if_fail: bool
) -> None:
    """Assign a colocation's primary if necessary, then apply the colocation to the dependent's scores."""
    saved: list[int] | None = None
    if colocation.dependent_role >= PROMOTED or MINUS_INFINITY < colocation.score < 0:
        saved = resource.placement.allowed.scores[:]
    if colocation.primary.placement.unassigned:
        assigner.assign(colocation.primary, None, stop_if_fail)
    apply_colocation(cluster, resource, colocation.primary, colocation)
    if saved is not None and not any_available(cluster, resource.placement.allowed.scores):
        replace_scores(cluster, resource, saved, "rollback", colocation.id)


def _assign_unmanaged(cluster: Cluster, resource: Resource, stop_if_fail: bool) -> None:
    """Assign an unmanaged resource to its current node and role."""
    resource.placement.next_role = resource.found.orig_role
    node = current_node(resource)
    assign_to_node(cluster, resource, node, forced=True, stop_if_fail=stop_if_fail)
    if node is not None:
        resource.placement.assigned_score = node.score


def choose_node(cluster: Cluster, resource: Resource, prefer: Node | None, stop_if_fail: bool) -> None:
    """Assign a primitive to its best node. The preferred or current node wins a tie, and then a ready node."""
    scores = resource.placement.allowed.scores
    current = current_node(resource)
    ranked = best_nodes(cluster, scores, current)
    if not ranked:
        assign_to_node(cluster, resource, None, forced=False, stop_if_fail=stop_if_fail)
        return
    best = ranked[0]
    best_score = scores[best.index]
    chosen = best
    rule = "score"
    if (
        prefer is not None
        and scores[prefer.index] != ABSENT
        and scores[prefer.index] >= best_score
        and scores[prefer.index] >= 0
        and prefer.available()
    ):
        chosen = prefer
        rule = "preferred"
    elif (
        not (resource.settings.unique and resource.parent is not None and resource.parent.kind == CLONE)
        and best_score > 0
        and best.available()
        and current is not None
        and current.available()
        and current.score >= 0
        and scores[current.index] == best_score
    ):
        chosen = current
        rule = "present"
    tied = _tied(ranked, scores)
    if tied and rule == "score" and best_score >= 0:
        cluster.asked_for_load.add(resource.outermost().id)
        if ready := readier_node(cluster, resource, [cluster.nodes_by_index[index] for index, _ in tied]):
            chosen = ready
    cluster.ledger.choose(resource.id, chosen.index, rule, tied)
    assign_to_node(cluster, resource, chosen, forced=False, stop_if_fail=stop_if_fail)


def _tied(ranked: list[Node], scores: list[int]) -> tuple[tuple[int, int], ...]:
    """Return (node index, number of resources on the node) for each node with the best score, or () if there
    is no tie.
    """
    if len(ranked) < 2 or scores[ranked[1].index] != scores[ranked[0].index]:
        return ()
    best_score = scores[ranked[0].index]
    return tuple(
        (node.index, node.assigned_count) for node in ranked if scores[node.index] == best_score and node.available()
    )


def assign_to_node(
    cluster: Cluster, resource: Resource, node: Node | None, *, forced: bool, stop_if_fail: bool
) -> None:
    """Assign a resource and its descendants to a node, or to no node, and update the node's load and capacity."""
    if resource.kind != PRIMITIVE:
        for child in resource.children:
            assign_to_node(cluster, child, node, forced=forced, stop_if_fail=stop_if_fail)
        return
    if node is not None and not forced:
        score = resource.placement.allowed.scores[node.index]
        # a guest node is assumed to become available
        if score < 0 or (not node.available() and not node.is_guest):
            if stop_if_fail:
                resource.placement.next_role = STOPPED
            node = None
    unassign(resource)
    resource.placement.unassigned = False
    if node is None:
        if stop_if_fail:
            resource.placement.next_role = STOPPED
        cancel_start(resource)
        return
    resource.placement.assigned = node
    resource.count_change()
    resource.placement.assigned_score = resource.placement.allowed.scores[node.index]
    node.assigned_count += 1
    resource.placement.allowed.counts[node.index] += 1
    for name, value in resource.utilization.items():
        # A capacity that the node does not declare stays at 0 instead of becoming negative.
        node.utilization[name] = node.utilization[name] - value if name in node.utilization else 0
    record_output(cluster, CapacityUse(resource.id, node.name, resource.utilization))


def _evacuating_member(cluster: Cluster, connection: Resource) -> Node | None:
    """Choose a cluster node to connect to a remote node temporarily, so that the resources there can be stopped.

    This is used when normal placement finds no node for the connection resource. Bans, fail counts and `target-role`
    are still respected. Return None if no node is suitable.

    A cluster node that is in standby or shutting down normally runs no connections. If no other node can run the
    connection, Pacemaker fences the remote node. Pacekeeper connects through such a node instead. The next scheduler
    run finds that the connection cannot stay, so it moves the remote node's resources away and stops the connection.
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


def _is_lost_and_drained(cluster: Cluster, connection: Resource) -> bool:
    node = cluster.node_by_id.get(connection.id.lower())
    return cluster.state.as_run and node is not None and node.is_lost_and_drained


def _update_remote_node(cluster: Cluster, connection: Resource) -> None:
    node = cluster.node_by_id.get(connection.id.lower())
    if node is None or node.connection is not connection:
        return
    if connection.placement.assigned is not None and connection.placement.next_role != STOPPED:
        node.online = True
        if not node.seen:
            node.unclean = False
    else:
        node.shutdown = True
    find_usable_nodes(cluster)


def snapshot_scores(cluster: Cluster, resource: Resource, function: str) -> None:
    """Save a snapshot of a resource's scores for `crm_simulate --show-scores`."""
    if resource.removed:
        return
    cluster.score_rows.append(ScoreRow(f"pcmk__{function}_assign", resource.id, resource.placement.allowed.scores[:]))


def snapshot_scores_recursively(cluster: Cluster, resource: Resource, function: str) -> None:
    """Save snapshots of the scores of a resource and its descendants."""
    if resource.removed:
        return
    snapshot_scores(cluster, resource, function)
    for child in resource.children:
        snapshot_scores_recursively(cluster, child, function)
