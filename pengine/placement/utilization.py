"""Utilization-based placement: check node capacity, and determine the order in which resources are assigned.

Source: Pacemaker Explained, "Utilization and placement strategy".
"""

from __future__ import annotations

from cib.values.scalars import INFINITY, MINUS_INFINITY
from pengine.constants import ABSENT, CLONE, GROUP, PRIMITIVE
from pengine.placement.colocation_scores import (
    PLACE,
    add_matching_scores,
    any_available,
    colocation_effect,
    score_factor,
)
from pengine.placement.colocations import this_with_colocations, with_this_colocations
from pengine.placement.node_ranking import compare_capacities, sort_nodes
from pengine.status.resource_state import current_node
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.score_change_log import ban
from pengine.working_set.skipped_resources import AssignmentKey, RankingScores


def has_capacity(node: Node, needs: dict[str, int]) -> bool:
    """Return whether a node has enough free capacity for every utilization attribute in `needs`."""
    return all(node.utilization.get(name, 0) >= value for name, value in needs.items())


def ban_insufficient_nodes(cluster: Cluster, resource: Resource) -> Node | None:
    """Ban a primitive from the nodes that have too little free capacity.

    If no node has room for both the primitive and the resources colocated with it, return the node with the most free
    capacity as a fallback. Otherwise return None.
    """
    scores = resource.placement.allowed.scores
    usable = [node for node in cluster.nodes if scores[node.index] >= 0 and node.available()]
    needs = _sum_of(_colocated(resource))
    best: Node | None = None
    short = {node for name, value in needs.items() for node in usable if node.utilization.get(name, 0) < value}
    too_small = [node for node in usable if node in short] if short else []
    if len(too_small) == len(usable):
        too_small = [node for node in usable if not has_capacity(node, resource.utilization)]
        for node in usable:
            if best is None or compare_capacities(node, best) < 0:
                best = node
    here = _score_on(scores, current_node(resource))
    if best is not None or any(scores[node.index] >= here for node in too_small):
        cluster.short_of_room.add(resource.outermost().id)
    for node in too_small:
        ban(cluster, resource, node, "utilization", node.name)
    return best


def _colocated(resource: Resource) -> set[Resource]:
    """Return a resource and all resources that must run on the same node."""
    found: set[Resource] = set()
    _find_colocated(resource, resource, found)
    return found


def _find_colocated(resource: Resource, origin: Resource, found: set[Resource]) -> None:
    if resource in found:
        return
    found.add(resource)
    for colocation in this_with_colocations(resource):
        other = colocation.primary
        if other is origin or colocation.score < INFINITY:
            continue
        if colocation_effect(resource, other, colocation, preview=True) == PLACE:
            _follow(other, origin, found)
    for colocation in with_this_colocations(resource):
        other = colocation.dependent
        if other is origin or colocation.score < INFINITY:
            continue
        if resource.kind == CLONE and other.kind != CLONE:
            continue
        if colocation_effect(other, resource, colocation, preview=True) == PLACE:
            _follow(other, origin, found)


def _follow(resource: Resource, origin: Resource, found: set[Resource]) -> None:
    if resource in found:
        return
    _find_colocated(resource, origin, found)
    if resource.kind == GROUP and (resource.settings.collocated or resource.is_instance):
        for member in resource.children:
            _find_colocated(member, origin, found)


def _sum_of(resources: set[Resource]) -> dict[str, int]:
    needs: dict[str, int] = {}
    for resource in resources:
        if resource.placement.unassigned:
            _add_needs(resource, resources, needs)
    return needs


def _add_needs(resource: Resource, counted: set[Resource], needs: dict[str, int]) -> None:
    if resource.kind == PRIMITIVE:
        for name, value in resource.utilization.items():
            needs[name] = needs.get(name, 0) + value
    elif resource.kind == GROUP:
        members = resource.children if resource.settings.collocated or resource.is_instance else resource.children[:1]
        for member in members:
            if member.placement.unassigned and member not in counted:
                _add_needs(member, counted, needs)
    elif resource.kind == CLONE:
        for child in resource.children:
            if child in counted:
                return
        for child in resource.children:
            if child.kind == GROUP and any(member in counted for member in child.children):
                _add_needs(child, counted, needs)
                return
        if resource.children:
            _add_needs(resource.children[0], counted, needs)
    elif resource.replicas:
        # The container is added even if it is already in `counted`.
        _add_needs(resource.replicas[0].container, counted, needs)


# Assignment order


def sort_resources(cluster: Cluster) -> dict[str, AssignmentKey]:
    """Sort the top-level resources into the order in which placement-strategy assigns them, and return their
    sort keys.
    """
    indices = list(range(len(cluster.nodes_by_index)))
    global_scores = [node.score for node in cluster.nodes_by_index]
    nodes = sort_nodes(cluster, indices, global_scores, None, cluster.options.placement_strategy)
    order = [node.index for node in nodes]
    ranked = []
    for resource in cluster.resources:
        standing = cluster.standings[resource.id] = _ranking_scores(cluster, resource)
        ranked.append((standing.rank(order, cluster.usable), resource))
    ranked.sort(key=lambda each: (-each[1].priority, each[0]))
    cluster.resources = [resource for _, resource in ranked]
    if cluster.left_out is not None:
        cluster.left_out.rank(order, cluster.usable)
    return {resource.id: rank for rank, resource in ranked}


def _ranking_scores(cluster: Cluster, resource: Resource) -> RankingScores:
    own = resource.children[-1] if resource.kind == GROUP else resource
    table = _fresh_table(cluster, resource, own)
    scores = [MINUS_INFINITY if score == ABSENT else score for score in table]
    colocations = this_with_colocations(own)
    # `follows` must not change this run's ranking, so it is set only if all unavailable nodes are already banned.
    follows = bool(colocations) and all(
        score == MINUS_INFINITY for score, usable in zip(scores, cluster.usable, strict=True) if not usable
    )
    return RankingScores(_score_on(table, current_node(resource)), scores, follows)


def _fresh_table(cluster: Cluster, resource: Resource, own: Resource) -> list[int]:
    scores = own.placement.allowed.scores[:]
    if not any_available(cluster, scores):
        return scores
    resource.placement.guard = True
    own.placement.guard = True
    for colocation in this_with_colocations(own):
        scores = add_matching_scores(
            cluster,
            colocation.primary,
            resource,
            scores,
            colocation,
            score_factor(colocation.score),
            active=True,
            nonnegative=False,
            along_primaries=True,
        )
    resource.placement.guard = False
    own.placement.guard = False
    return scores


def _score_on(scores: list[int], node: Node | None) -> int:
    if node is None or scores[node.index] == ABSENT:
        return MINUS_INFINITY
    return scores[node.index]
