"""Determine what a resource or service is really doing, and where. Every screen shows this one result.

The result describes what is active, and never what was requested. The target role only distinguishes an intended stop
from an outage.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from pengine.constants import BUNDLE, CLONE, PRIMITIVE, PROMOTED, STOPPED, UNPROMOTED
from pengine.explain.availability_types import ActualState, Condition
from pengine.working_set.cluster_model import Cluster, Node, Resource

PENDING_CONDITIONS: dict[str | None, Condition] = {
    "start": "starting", "stop": "stopping", "promote": "promoting", "demote": "demoting", "migrate_to": "migrating",
    "migrate_from": "migrating",
}  # fmt: skip
"""The condition of a primitive during each kind of operation."""
_UP: tuple[Condition, ...] = ("running", "degraded")
_FAULTY: tuple[Condition, ...] = ("blocked", "failed", "duplicate", "degraded")
_DECISIVE: tuple[Condition, ...] = (
    "blocked", "unknown", "failed", "duplicate", "promoting", "demoting", "stopping", "migrating", "starting",
)  # fmt: skip
"""The conditions that a group takes over from any of its members, by priority."""


class Observed(NamedTuple):
    """The recorded state of one primitive."""

    condition: Condition
    nodes: tuple[str, ...]
    """The nodes on which the primitive is or may be active. Inside a bundle, these are the containers' hosts."""
    is_lost: bool
    is_promoted: bool
    is_wanted: bool
    """Whether the primitive is configured to run."""
    needs_promotion: bool
    instance: str
    """The clone instance or bundle replica to which the primitive belongs, or an empty string."""


def needs_promotion(primitive: Resource) -> bool:
    """Return whether a primitive must be promoted on some node for its service to be available."""
    clone = primitive.top().settings
    return clone.promotable and clone.promoted_max > 0 and primitive.settings.target_role != UNPROMOTED


def observe(cluster: Cluster, primitive: Resource) -> Observed | None:
    """Return a primitive's state, or None for a stopped orphan and for the connection to a bundle's container."""
    found, parent = primitive.found, primitive.parent
    nodes = found.running_on
    busy = found.pending_node if found.pending_task in PENDING_CONDITIONS else None
    if busy is not None and busy not in nodes:
        nodes = [*nodes, busy]  # The pending operation has replaced the record of the start.
    if (primitive.removed and not nodes) or (primitive.is_connection and parent is not None and parent.kind == BUNDLE):
        return None
    is_wanted = primitive.settings.target_role != STOPPED and not cluster.options.stop_all_resources
    is_lost = any(node.unclean or not node.online for node in nodes)
    return Observed(
        _condition(primitive, nodes, is_wanted=is_wanted, is_lost=is_lost),
        tuple(name for node in nodes for name in _hosts(node)),
        is_lost,
        found.orig_role == PROMOTED and bool(nodes),
        is_wanted,
        is_wanted and parent is not None and needs_promotion(primitive),
        _instance(primitive),
    )


def _condition(primitive: Resource, nodes: list[Node], *, is_wanted: bool, is_lost: bool) -> Condition:
    found = primitive.found
    if found.blocked and nodes:
        return "blocked"
    if is_lost or primitive.maintenance:
        return "unknown"
    if not nodes:
        return "down" if is_wanted else "stopped"
    if pending := PENDING_CONDITIONS.get(found.pending_task):
        return pending
    if found.failed:
        return "failed"
    if found.migration_target is not None:
        return "migrating"
    if len(nodes) > 1:
        return "duplicate"
    return "running" if primitive.managed else "degraded"


def _hosts(node: Node) -> list[str]:
    container = node.connection.launcher if node.connection is not None else None
    if container is not None and container.parent is not None and container.parent.kind == BUNDLE:
        return [each.name for each in container.found.running_on] or [node.name]
    return [node.name]


def _instance(resource: Resource) -> str:
    top = resource.outermost()
    if top.kind == BUNDLE:
        return next((e.container.id for e in top.replicas if resource in (e.child, e.container, e.ip)), "")
    while resource.parent is not None and resource.parent.kind != CLONE:
        resource = resource.parent
    return resource.id if resource.parent is not None else ""


def state_of_resources(cluster: Cluster, resources: Iterable[Resource]) -> ActualState:
    """Return the combined state of the top-level resources of one service."""
    return combine([seen for top in resources for each in _primitives(top) if (seen := observe(cluster, each))])


def _primitives(resource: Resource) -> list[Resource]:
    if resource.kind == PRIMITIVE:
        return [resource]
    if resource.kind == BUNDLE:
        return [part for each in resource.replicas for part in (each.ip, each.child, each.container) if part]
    return [inner for child in resource.children for inner in _primitives(child)]


def combine(primitives: Sequence[Observed], *, is_instance: bool = False) -> ActualState:
    """Return the state of the resource or service that consists of `primitives`.

    A group needs all its members, and a clone needs one instance. Set `is_instance` for a part of a clone or bundle,
    which need not be promoted.
    """
    if is_instance or not primitives or not primitives[0].instance:
        return _of_members(primitives)
    instances: dict[str, list[Observed]] = {}
    for each in primitives:
        instances.setdefault(each.instance, []).append(each)
    is_promotable = any(each.needs_promotion for each in primitives)
    return _of_instances([_of_members(members) for members in instances.values()], is_promotable=is_promotable)


def _of_members(members: Sequence[Observed]) -> ActualState:
    conditions = {each.condition for each in members}
    active = sum(bool(each.nodes) for each in members)
    condition = next((each for each in _DECISIVE if each in conditions), None)
    if condition is None and not active:
        condition = "down" if "down" in conditions else "stopped"
    elif condition is None:
        is_complete = active == len(members) or ("down" not in conditions and any(e.is_wanted for e in members))
        condition = "partial" if not is_complete else "degraded" if "degraded" in conditions else "running"
    return ActualState(
        condition,
        _unique(node for each in members for node in each.nodes),
        _unique(node for each in members if each.is_promoted for node in each.nodes),
        active,
        len(members),
        any(each.is_lost for each in members),
    )


def _of_instances(instances: list[ActualState], *, is_promotable: bool) -> ActualState:
    conditions = {each.condition for each in instances}
    up = [each for each in instances if each.condition in _UP]
    is_lost = any(each.is_lost for each in instances)
    condition: Condition
    if any(each.promoted or not is_promotable for each in up):
        condition = "degraded" if is_lost or not conditions.isdisjoint(_FAULTY) else "running"
    else:
        # The state of the primary matters more than that of a replica.
        conditions = {each.condition for each in instances if each.promoted} or conditions | {"unpromoted" for _ in up}
        order: tuple[Condition, ...] = (*_DECISIVE, "unpromoted", "partial", "down", "stopped")
        condition = next(each for each in order if each in conditions)
    return ActualState(
        condition,
        _unique(node for each in instances for node in each.nodes),
        _unique(node for each in instances for node in each.promoted),
        len(up) if condition in _UP else sum(bool(each.nodes) for each in instances),
        len(instances),
        is_lost,
        sum(not each.promoted for each in up) if is_promotable else None,
    )


def _unique(names: Iterable[str]) -> tuple[str, ...]:
    return tuple(dict.fromkeys(names))
