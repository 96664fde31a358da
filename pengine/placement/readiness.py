"""Prefer the nodes on which the background health check found no obstacle for a service.

Invariant: the placement of a resource that can stay on its node does not depend on the attribute `not-ready`. The
attribute can therefore appear or disappear without moving a running service.
"""

from __future__ import annotations

from collections.abc import Sequence

from cib.values.attribute_names import NOT_READY
from cib.values.scalars import INFINITY
from pengine.constants import GROUP, PRIMITIVE, STOPPED, UNKNOWN
from pengine.placement.node_ranking import compare_capacities, current_nodes
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.constraint_types import Location

FIRST_NODE_SCORE = 1
"""The score of the service wizard's preference for the node on which a service first starts."""


def not_ready_for(cluster: Cluster, node: Node) -> list[str]:
    """Return the top-level resources that a node is not ready for. Without the health check, entries are outdated."""
    return node.attributes.get(NOT_READY, "").split() if cluster.options.checks_health else []


def unready_resources(cluster: Cluster, resource: Resource, node: Node) -> list[str]:
    """Return the resources that `node` is not ready for, among `resource` and those that must run with it."""
    if not (listed := not_ready_for(cluster, node)):
        return []
    return [each.id for each in _placed_together(resource) if each.id in listed]


def readier_node(cluster: Cluster, resource: Resource, tied: Sequence[Node]) -> Node | None:
    """Return the node that readiness prefers to the first of the `tied` nodes, or None. `tied` is sorted by load."""
    if not not_ready_for(cluster, tied[0]):
        return None
    together = _placed_together(resource)
    if any(node in tied for each in together for node in current_nodes(each)):
        return None
    is_sticky = any(each.settings.stickiness > 0 for top in together for each in _primitives(top))
    if not is_sticky and resource.placement.allowed.scores[tied[0].index] <= 0:
        # Load balancing would move the resource again as soon as it runs.
        tied = [tied[0], *(each for each in tied[1:] if _is_equally_loaded(cluster, each, tied[0]))]
    names = {each.id for each in together}
    best = min(tied, key=lambda node: len(names.intersection(not_ready_for(cluster, node))))
    return best if best is not tied[0] else None


def is_first_node_preference(location: Location) -> bool:
    """Return whether a constraint is the service wizard's `location ID-first-node g-ID 1: NODE`, unchanged."""
    group = location.resource
    return (
        group.kind == GROUP
        and group.parent is None
        and group.id.startswith("g-")
        and location.id == f"{group.id.removeprefix('g-')}-first-node"
        and location.rule is None
        and location.role == UNKNOWN
        and list(location.scores.values()) == [FIRST_NODE_SCORE]
    )


def first_node_counts(cluster: Cluster, group: Resource, first: Node) -> bool:
    """Return whether the wizard's preference applies. All other location scores must have been applied."""
    current = current_nodes(group)
    if first in current:
        return True
    # If the preference drew a running service back, the end of an obstacle would move that service.
    return not any(_may_stay(group, each) for each in current) and not unready_resources(cluster, group, first)


def _may_stay(group: Resource, node: Node) -> bool:
    needed = (each for each in group.children if each.settings.critical or each.found.running_on)
    return node.available() and all(each.placement.allowed.scores[node.index] >= 0 for each in needed)


def _is_equally_loaded(cluster: Cluster, one: Node, other: Node) -> bool:
    strategy = cluster.options.placement_strategy
    if strategy == "minimal" or (strategy == "balanced" and compare_capacities(one, other)):
        return False
    return one.assigned_count == other.assigned_count


def _primitives(top: Resource) -> list[Resource]:
    return top.children or [top]


def _placed_together(resource: Resource) -> list[Resource]:
    """Return the enabled top-level primitives and groups that mandatory colocations bind to one node."""
    found: list[Resource] = []
    queue, seen = [resource.outermost()], {resource.outermost()}
    for top in queue:  # The loop appends to this list.
        if top.kind not in (PRIMITIVE, GROUP) or top.settings.target_role == STOPPED:
            continue
        found.append(top)
        for each in (each for part in (top, *top.children) for each in (*part.this_with, *part.with_this)):
            if each.score >= INFINITY and each.node_attribute == "#uname":
                linked = [one for one in (each.primary.outermost(), each.dependent.outermost()) if one not in seen]
                queue += linked
                seen.update(linked)
    return found
