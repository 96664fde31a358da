"""Make a promotion wait for the probes of instances whose history was erased, since they may still be promoted.

Pacemaker orders probes only before starts. If the unprobed instance is not going to start, for example because its node
is shutting down, Pacemaker promotes another instance at once. Waiting prevents two primaries, because a probe that
finds a running instance aborts the transition.
"""

from __future__ import annotations

from pengine.constants import ORDERED, PRIMITIVE
from pengine.status.erased_operation_history import awaiting_probes
from pengine.transition.removed_resource_orderings import is_due, prerequisites
from pengine.working_set.action_creation import order_actions
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource


def order_promotions_after_probes(cluster: Cluster) -> None:
    """Make the promotions of a clone or bundle wait for its probes on nodes where its operation history was erased.

    Call this after all other orderings have been applied, so that orderings that would form a loop can be omitted.
    """
    promotions: dict[Resource, list[Action]] = {}
    for action in cluster.actions:
        if action.task == "promote" and action.resource and action.resource.kind == PRIMITIVE and is_due(action):
            promotions.setdefault(action.resource.outermost(), []).append(action)
    erased = awaiting_probes(cluster) if promotions else ()
    for top, node in dict.fromkeys((resource.outermost(), node) for resource, node in erased):
        for check in _checks(cluster, top, node) if top in promotions else ():
            needed = prerequisites([check])
            for promotion in promotions[top]:
                if promotion.id not in needed:
                    order_actions(check, promotion, ORDERED)


def _checks(cluster: Cluster, top: Resource, node: Node) -> list[Action]:
    """Return the actions that establish whether a clone or bundle is running on a node: its probes and stops there.

    Resources are not probed on a remote or guest node that seems to be down or is about to stop. For such nodes, the
    result also includes the probes of the node's connection, and the probes and stop of the guest's virtual machine or
    container.
    """
    connection = node.connection
    launcher = connection.launcher if connection is not None else None
    found = []
    for action in cluster.actions:
        resource = action.resource
        if resource is None or action.interval_ms or not is_due(action):
            continue
        is_probed = resource in (connection, launcher) or (action.node is node and resource.outermost() is top)
        if (action.task == "monitor" and is_probed) or (action.task == "stop" and resource is launcher):
            found.append(action)
    return found
