"""Finds the resources that start before a resource, or that it must run with. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from cib.values.scalars import INFINITY
from pengine.constants import BUNDLE, CLONE, GROUP, PRIMITIVE, PROMOTED
from pengine.document.constraints import OrderDefinition
from pengine.working_set.cluster_model import Cluster, Resource
from pengine.working_set.constraint_targets import expand_tags, set_of

Need = tuple[Resource, bool]
"""A primitive, and whether it must be promoted."""


def primitives_of(resource: Resource) -> Iterator[Resource]:
    """Yield the primitives that one node runs for a resource. The first instance represents a clone or bundle."""
    if resource.kind == PRIMITIVE:
        yield resource
    elif resource.kind == BUNDLE:
        yield from (part for each in resource.replicas[:1] for part in (each.container, each.ip) if part is not None)
    else:
        for child in resource.children[: 1 if resource.kind == CLONE else None]:
            yield from primitives_of(child)


def need_of(primitive: Resource, *, is_promoted: bool) -> Need:
    """Return the need for a part of a resource. Some parts, such as a bundle's address, are never promoted."""
    return primitive, is_promoted and primitive.role_object().top().settings.promotable


def ancestry(resource: Resource | None) -> Iterator[Resource]:
    """Yield a resource and its ancestors."""
    while resource is not None:
        yield resource
        resource = resource.parent


def with_colocated(needs: Iterable[Need]) -> list[Need]:
    """Add the primitives that must run on the same node. The constraints must have been applied to the model."""
    found = list(needs)
    seen = set(found)
    for primitive, is_promoted in found:
        for each in (each for owner in ancestry(primitive) for each in owner.this_with):
            applies = is_promoted or each.dependent_role != PROMOTED
            if applies and each.score >= INFINITY and each.node_attribute == "#uname":
                more = [need_of(one, is_promoted=each.primary_role == PROMOTED) for one in primitives_of(each.primary)]
                found += (need for need in more if need not in seen)
                seen.update(more)
    return found


class StartOrder:
    """The start order that groups and order constraints define."""

    def __init__(self, cluster: Cluster) -> None:
        self._earlier: dict[str, list[Resource]] = {}
        for each in cluster.state.constraints:
            if isinstance(each, OrderDefinition):
                sets = expand_tags(cluster, each.sets or tuple(set_of(cluster, name) for name in each.named if name))
                self._add(cluster.by_id[name] for one in sets for name in one.members if name in cluster.by_id)
        for group in {each.base_id: each for each in cluster.by_id.values() if each.kind == GROUP}.values():
            self._add(group.children)

    def _add(self, sequence: Iterable[Resource]) -> None:
        previous: list[Resource] = []
        for each in sequence:
            self._earlier.setdefault(each.base_id, []).extend(previous)
            previous = list(primitives_of(each))

    def before(self, *primitives: Resource) -> Iterator[Resource]:
        """Yield the other primitives that may have to start earlier, nearest first."""
        queue, seen = list(primitives), {each.base_id for each in primitives}
        for current in queue:
            for each in (each for owner in ancestry(current) for each in self._earlier.get(owner.base_id, ())):
                if each.base_id not in seen:
                    seen.add(each.base_id)
                    queue.append(each)
                    yield each
