"""Implement `preempt=false`: of two resources that must run on different nodes, the active one keeps its node.

Scores cannot express this. A mandatory anti-colocation always favours its primary, and also subtracts the dependent's
location preferences from those of the primary.
"""

from __future__ import annotations

from cib.values.scalars import MINUS_INFINITY, boolean_or
from pengine.constants import GROUP, PRIMITIVE, UNKNOWN
from pengine.placement.node_ranking import assigned_nodes, current_nodes
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.constraint_types import Colocation
from pengine.working_set.score_change_log import ban

_RECHECK_S = 10


def reserve_occupied_nodes(cluster: Cluster) -> list[tuple[Resource, Node]]:
    """Ban each side of a non-preempting anti-colocation from the other's node. Return the occupants and their nodes."""
    reserved = []
    for colocation in filter(_is_non_preempting, cluster.colocations):
        primary, dependent = colocation.primary, colocation.dependent
        primary.with_this.remove(colocation)
        for occupant, other in ((primary, dependent), (dependent, primary)):
            for node in current_nodes(occupant):
                if node.available() and node not in current_nodes(other):
                    ban(cluster, other, node, "colocation", colocation.id)
                    reserved.append((occupant, node))
    return reserved


def recheck_vacated_nodes(cluster: Cluster, reserved: list[tuple[Resource, Node]]) -> None:
    """Request another scheduler run if this transition frees a reserved node, for which a resource may be waiting."""
    if any(node not in assigned_nodes(occupant) for occupant, node in reserved):
        cluster.context.note_recheck(cluster.now + _RECHECK_S)


def _is_non_preempting(colocation: Colocation) -> bool:
    return (
        colocation.score <= MINUS_INFINITY
        and not boolean_or(colocation.primary.meta.get("preempt"), True)
        and colocation.node_attribute == "#uname"
        and colocation.primary_role == colocation.dependent_role == UNKNOWN
        and all(each.outermost().kind in (PRIMITIVE, GROUP) for each in (colocation.primary, colocation.dependent))
    )
