"""Record the node capacity that skipped resources use under a utilization-based placement strategy.

A component can be skipped only if it would get the same nodes in any assignment order, provided that they have enough
capacity. Each run checks that they do (`LeftOut.crowded`).
"""

from __future__ import annotations

from collections.abc import Iterator

from pengine.constants import CLONE, GROUP, PRIMITIVE
from pengine.working_set.cluster_model import Cluster, Resource
from pengine.working_set.skipped_resources import AssignmentKey, CapacityClaim, SkippedResource


def capacity_only_decreases(cluster: Cluster) -> bool:
    """Return whether no resource has a negative utilization, so that free capacity only decreases during a run."""
    return all(value >= 0 for resource in cluster.by_id.values() for value in resource.utilization.values())


def capacity_placeholders(
    cluster: Cluster, members: list[Resource], places: list[AssignmentKey]
) -> list[SkippedResource] | None:
    """Return placeholders for the utilization of top-level resources that an incremental scheduler run skips.

    The placeholders keep the node capacity of these resources reserved. Return None if the resources cannot be skipped.
    """
    primaries = _primaries(members)
    if primaries is None or any(one.id in cluster.asked_for_load or one.id in cluster.short_of_room for one in members):
        return None
    found = []
    for resource, place in zip(members, places, strict=True):
        taken: dict[int, int] = {}
        used: dict[int, dict[str, int]] = {}
        for primitive in _self_and_descendants(resource):
            if primitive.kind == PRIMITIVE and (node := primitive.placement.assigned) is not None:
                taken[node.index] = taken.get(node.index, 0) + 1
                there = used.setdefault(node.index, {})
                for name, value in primitive.utilization.items():
                    there[name] = there.get(name, 0) + value
        standing = cluster.standings[resource.id]
        # A clone's rank uses the score on its current node, and that node can change when an instance stops.
        if resource.kind == CLONE and any(standing.scores[index] != standing.here for index in taken):
            return None
        load_points = frozenset(cluster.load_points.get(resource.id, ()))
        claim = CapacityClaim(standing, used if any(used.values()) else {}, primaries.get(resource.id), load_points)
        found.append(SkippedResource(resource.id, place, taken, claim))
    return found


def _primaries(members: list[Resource]) -> dict[str, str] | None:
    """Map each resource in `members` to the resource that it is colocated with (its `with-rsc`).

    Return None if the placement could depend on the order in which the resources are assigned, as with a colocation
    loop.
    """
    primaries: dict[str, str] = {}
    for member in members:
        for resource in _self_and_descendants(member):
            if resource.kind == GROUP and not resource.settings.collocated:
                return None
            for colocation in (each for each in resource.this_with if each.explicit):
                if resource is not member or member.id in primaries or colocation.node_attribute != "#uname":
                    return None
                primaries[member.id] = colocation.primary.outermost().id
    rooted: set[str] = set()
    for name in primaries:
        path: set[str] = set()
        reached = name
        while reached in primaries and reached not in rooted:
            if reached in path:
                return None
            path.add(reached)
            reached = primaries[reached]
        rooted |= path
    return primaries


def _self_and_descendants(resource: Resource) -> Iterator[Resource]:
    yield resource
    for child in resource.children:
        yield from _self_and_descendants(child)
