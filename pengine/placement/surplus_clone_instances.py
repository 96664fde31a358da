"""Chooses which instances of an anonymous clone stop when more are active than `clone-max` allows.

Pacemaker stops the instances whose history it reads last, which may include the primary.
"""

from __future__ import annotations

from pengine.constants import CLONE, PROMOTED
from pengine.placement.colocations import with_this_colocations
from pengine.placement.node_ranking import role_of
from pengine.working_set.cluster_model import Cluster, Resource


def choose_surplus_instances(cluster: Cluster) -> None:
    """If a clone has more instances than `clone-max`, mark the least important ones as orphans.

    This is done only when scheduling for a live Pacekeeper cluster, not when reproducing Pacemaker's results.
    """
    for clone in cluster.resources if cluster.state.as_run else ():
        if clone.kind != CLONE or not clone.anonymous():
            continue
        active = [each for each in clone.children if each.managed and len(each.found.running_on) == 1]
        surplus = sum(instance.removed for instance in active)
        if not surplus or len({instance.found.running_on[0] for instance in active}) < len(active):
            continue
        for position, instance in enumerate(sorted(active, key=_importance)):
            for part in (instance, *instance.children):
                part.removed = position < surplus


def _importance(instance: Resource) -> tuple[bool, ...]:
    """Return a sort key for choosing which clone instances to keep when there are more than `clone-max`.

    The criteria are whether the instance can stay on its node, whether it is promoted, and whether a resource on that
    node depends on it.
    """
    node, parts = instance.found.running_on[0], (instance, *instance.children)
    can_stay = node.available() and instance.placement.allowed.scores[node.index] >= 0
    dependents = (each.dependent for each in with_this_colocations(instance.top()) if each.score > 0)
    return (
        can_stay and not any(part.found.failed for part in parts),
        role_of(instance, True) == PROMOTED,
        any(node in dependent.found.running_on for dependent in dependents),
        not instance.removed,
    )
