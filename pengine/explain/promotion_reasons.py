"""Explain why an instance of a promotable clone is or is not promoted.

The agent, constraints and the target role can all produce the same promotion priority. Each reason is therefore checked
against its own source, and never inferred from the priority.
"""

from __future__ import annotations

from cib.values.scalars import MINUS_INFINITY, format_score
from pengine.constants import PROMOTED, UNPROMOTED
from pengine.explain.ban_reasons import ticket_reason, unmanaged_ancestor, withheld_promotion
from pengine.explain.explanation_types import Reason
from pengine.placement.bundle_promotion import promotable_replica
from pengine.placement.colocations import this_with_colocations, with_this_colocations
from pengine.placement.locations import replica_score
from pengine.placement.promotion import promotion_awaits_fencing, promotion_score
from pengine.working_set.cluster_model import Cluster, Node, Resource

_BY_PRIORITY = ("promotion-banned", "promotion-negative", "promotion-lower", "promotion-none")


def promotion_outcome(cluster: Cluster, primitive: Resource) -> Reason | None:
    """Return the rule that decides a primitive's next role, or None unless it is placed in a promotable clone.

    Programs match the kinds of this result, so add a new kind to `promotion_reason` instead.
    """
    clone, node = primitive.top(), primitive.placement.assigned
    if not clone.settings.promotable or node is None or primitive.placement.next_role < UNPROMOTED:
        return None
    instance = _instance(primitive)
    if primitive.placement.next_role == PROMOTED:
        rivals = (each for each in clone.children if each is not instance and not each.removed)
        others = ", ".join(f"{each.id}: {_priority(each)}" for each in rivals)
        return Reason("promoted", others, detail=_priority(instance))
    if (withheld := withheld_promotion(cluster, primitive)) is not None:
        return ticket_reason(cluster, withheld.ticket, withheld.id, "promotion-ticket")
    if not cluster.quorate and cluster.quorum_policy in ("freeze", "demote"):
        return Reason("promotion-no-quorum")
    if instance.placement.promotion_priority <= MINUS_INFINITY:
        return Reason("promotion-banned", detail=_priority(instance))
    if instance.placement.promotion_priority < 0:
        return Reason("promotion-negative", primitive.base_id, detail=_priority(instance), node=node.name)
    promoted = [f"{each.id} ({_priority(each)})" for each in clone.children if each.placement.next_role == PROMOTED]
    return Reason("promotion-lower" if promoted else "promotion-none", ", ".join(promoted), detail=_priority(instance))


def promotion_reason(cluster: Cluster, primitive: Resource) -> Reason | None:
    """Return the setting, score or constraint behind `promotion_outcome`."""
    outcome, node = promotion_outcome(cluster, primitive), primitive.placement.assigned
    if outcome is None or node is None or outcome.kind not in _BY_PRIORITY:
        return outcome
    clone, instance = primitive.top(), _instance(primitive)
    if primitive.settings.target_role == UNPROMOTED:
        return Reason("promotion-target-role", clone.outermost().id)
    if not primitive.managed:
        return Reason("promotion-unmanaged", unmanaged_ancestor(primitive))
    if not clone.settings.promoted_max:
        return Reason("promotion-max", clone.outermost().id)
    if instance.placement.promotion_priority < 0:
        return _why_negative(cluster, primitive, instance, node)
    if outcome.kind == "promotion-none" and promotion_awaits_fencing(cluster, instance, node):
        return Reason("promotion-awaits-fencing", node=node.name)
    return outcome


def _instance(primitive: Resource) -> Resource:
    """Return the clone instance that is or contains a primitive."""
    clone, instance = primitive.top(), primitive
    while instance.parent is not None and instance.parent is not clone:
        instance = instance.parent
    return instance


def awaits_promotion_score(cluster: Cluster, clone: Resource) -> bool:
    """Return whether a clone will have no promoted instance, and an instance only lacks a score from its agent."""
    reasons = (promotion_reason(cluster, each) for child in clone.children for each in child.children or [child])
    kinds = {each.kind for each in reasons if each is not None}
    return "promoted" not in kinds and not kinds.isdisjoint(("promotion-negative", "promotion-refused"))


def _why_negative(cluster: Cluster, primitive: Resource, instance: Resource, node: Node) -> Reason:
    score, is_set = promotion_score(cluster, instance, node)
    if score < 0:
        # The pgsql agent publishes the grounds for its score in this attribute.
        name = f"{primitive.base_id}-data-status"
        said = f"{name} is {node.attributes[name]}" if name in node.attributes else ""
        return Reason("promotion-refused", primitive.base_id, detail=format_score(score), node=node.name, said=said)
    if locations := _negative_locations(cluster, instance, node):
        return Reason("promotion-banned", constraint=", ".join(locations), detail=_priority(instance), node=node.name)
    if not is_set:
        return Reason("promotion-negative", primitive.base_id, detail=_priority(instance), node=node.name)
    colocations = [each.id for each in this_with_colocations(instance) if each.dependent_role >= UNPROMOTED]
    colocations += [each.id for each in with_this_colocations(instance.top()) if each.primary_role == PROMOTED]
    kind = "promotion-banned" if colocations else "promotion-none"
    return Reason(kind, constraint=", ".join(dict.fromkeys(colocations)), detail=_priority(instance), node=node.name)


def _negative_locations(cluster: Cluster, instance: Resource, node: Node) -> list[str]:
    replica = promotable_replica(cluster, instance)
    host = replica.container.placement.assigned if replica is not None else None
    scores = {
        each.id: replica_score(cluster, each, node, host) if host else each.scores.get(node.index, 0)
        for each in (*instance.locations, *instance.top().locations)
        if each.role == PROMOTED
    }
    return [name for name, score in scores.items() if score < 0]


def _priority(instance: Resource) -> str:
    return format_score(instance.placement.promotion_priority)
