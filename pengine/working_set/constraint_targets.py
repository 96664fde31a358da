"""Resolve the resources, tags, templates and resource sets that a constraint refers to."""

from __future__ import annotations

from pengine.document.constraints import SetDefinition
from pengine.working_set.cluster_model import Cluster, Resource


def index_history_names(cluster: Cluster) -> None:
    """Index clone instances by their names in the operation history."""
    for resource in cluster.resources:
        _index(cluster, resource)


def _index(cluster: Cluster, resource: Resource) -> None:
    if resource.history_id is not None:
        cluster.by_history.setdefault(resource.history_id, resource)
    for child in resource.children:
        _index(cluster, child)


def find_resource(cluster: Cluster, identifier: str) -> Resource | None:
    """Return the resource that an ID in a constraint refers to.

    If the ID names the primitive of an anonymous clone, as recorded in the operation history, return the clone.
    """
    resource = cluster.by_id.get(identifier)
    if resource is not None:
        return resource
    resource = cluster.by_history.get(identifier)
    return resource.top() if resource is not None else None


def find_constrained(cluster: Cluster, constraint: str, identifier: str) -> Resource | None:
    """Return the resource that a constraint refers to. If it does not exist, add a warning and return None."""
    resource = find_resource(cluster, identifier)
    if resource is None:
        why = f"there is no resource '{identifier}'"
        if (instance := cluster.by_id.get(f"{identifier}:0")) is not None:
            why = f"'{identifier}' is inside '{instance.top().id}'. Refer to '{instance.top().id}' instead"
        cluster.note(f"constraint {constraint} is ignored: {why}", constraint)
    return resource


def is_tag(cluster: Cluster, identifier: str | None) -> bool:
    """Return whether an id refers to a tag or template instead of a resource."""
    return identifier is not None and find_resource(cluster, identifier) is None and identifier in cluster.state.tags


def expand_tags(cluster: Cluster, sets: tuple[SetDefinition, ...]) -> tuple[SetDefinition, ...]:
    """Return the resource sets with each tag and template replaced by its resources."""
    if not any(is_tag(cluster, member) for item in sets for member in item.members):
        return sets
    expanded: list[SetDefinition] = []
    for item in sets:
        members: list[str] = []
        for member in item.members:
            if is_tag(cluster, member):
                members.extend(cluster.state.tags[member])
            else:
                members.append(member)
        expanded.append(
            SetDefinition(
                item.id,
                tuple(members),
                item.sequential,
                item.score,
                item.role,
                item.action,
                item.kind,
                item.require_all,
                item.ordering,
            )
        )
    return tuple(expanded)


def set_of(cluster: Cluster, identifier: str, *, role: str | None = None, action: str | None = None) -> SetDefinition:
    """Wrap a resource or tag that a constraint names directly in an equivalent resource set."""
    if is_tag(cluster, identifier):
        return SetDefinition(identifier, cluster.state.tags[identifier], sequential="false", role=role, action=action)
    return SetDefinition(identifier, (identifier,), role=role, action=action)


def set_members(cluster: Cluster, constraint: str, item: SetDefinition) -> list[Resource] | None:
    """Return the resources of a set, or None if any of them does not exist."""
    members: list[Resource] = []
    for identifier in item.members:
        resource = find_constrained(cluster, constraint, identifier)
        if resource is None:
            return None
        members.append(resource)
    return members
