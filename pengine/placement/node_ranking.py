"""Rank candidate nodes, and look up the current and assigned nodes of resources and clone instances.

See docs/design/scheduler.md.
"""

from __future__ import annotations

from cib.values.scalars import MINUS_INFINITY
from pengine.constants import ABSENT, BUNDLE, PRIMITIVE, UNKNOWN
from pengine.merge_sort import merge_sort
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.node_attribute_values import NodeValues


def attribute_for(cluster: Cluster, node: Node, attribute: str, resource: Resource) -> str | None:
    """Return the lower-case value of the node attribute that a resource's colocation compares.

    For a guest node, the value may be taken from its host.
    """
    connection = node.connection
    launcher = connection.launcher if connection is not None else None
    if launcher is not None and connection is not None:
        # A bundled primitive is considered to be on its container's host.
        top = resource.top()
        bundled = (
            connection.parent is not None
            and top.parent is not None
            and connection.parent.kind == BUNDLE
            and top.parent.kind == BUNDLE
            and top.kind != PRIMITIVE
        )
        if bundled or resource.meta.get("container-attribute-target", "").lower() == "host":
            host = launcher.placement.assigned
            value = host.attributes.get(attribute) if host is not None else None
            return value.lower() if value is not None else None
    value = node.attributes.get(attribute)
    return value.lower() if value is not None else None


def attribute_values(cluster: Cluster, attribute: str, resource: Resource) -> NodeValues:
    """Return each node's value of a colocation's node attribute (see `attribute_for`).

    Call this only after the assignment of resources to nodes has begun.
    """
    known = cluster.node_values.get(attribute)
    if known is None:
        values: list[str | None] = []
        for node in cluster.nodes_by_index:
            value = node.attributes.get(attribute)
            values.append(value.lower() if value is not None else None)
        known = NodeValues(values, len(set(values)) == len(values) and not cluster.guests)
        cluster.node_values[attribute] = known
    if not cluster.guests:
        return known
    values = known.values[:]
    for guest in cluster.guests:
        values[guest.index] = attribute_for(cluster, guest, attribute, resource)
    return NodeValues(values, False)


def find_usable_nodes(cluster: Cluster) -> None:
    """Record in `Cluster.usable` whether each node can run resources. The scheduler looks this up millions of times."""
    cluster.usable = [node.available() for node in cluster.nodes_by_index]


def find_guests(cluster: Cluster) -> None:
    """Cache the list of guest nodes, whose attributes may come from their hosts."""
    cluster.guests = [node for node in cluster.nodes_by_index if node.is_guest]


def is_blocked(resource: Resource) -> bool:
    """Return whether a resource or any of its descendants is blocked."""
    return resource.found.blocked or any(is_blocked(child) for child in resource.children)


def assigned_nodes(resource: Resource) -> list[Node]:
    """Return the distinct nodes to which a resource or its descendants are assigned."""
    if resource.kind == PRIMITIVE:
        return [resource.placement.assigned] if resource.placement.assigned is not None else []
    nodes: list[Node] = []
    for child in resource.children:
        for node in assigned_nodes(child):
            if node not in nodes:
                nodes.append(node)
    return nodes


def current_nodes(resource: Resource) -> list[Node]:
    """Return the distinct nodes on which a resource or its descendants are active."""
    if resource.kind == PRIMITIVE:
        return list(resource.found.running_on)
    nodes: list[Node] = []
    for child in resource.children:
        for node in current_nodes(child):
            if node not in nodes:
                nodes.append(node)
    return nodes


def single_node(resource: Resource, current: bool = False) -> Node | None:
    """Return a resource's assigned or current node if it has exactly one, otherwise None."""
    nodes = current_nodes(resource) if current else assigned_nodes(resource)
    return nodes[0] if len(nodes) == 1 else None


def assigned_score_of(resource: Resource) -> int:
    """Return the score with which a resource, or its first primitive, was assigned to its node."""
    while resource.children:
        resource = resource.children[0]
    return resource.placement.assigned_score


def role_of(resource: Resource, current: bool) -> int:
    """Return a resource's current or next role. For a group, return the highest role of its members."""
    if resource.kind == PRIMITIVE:
        return resource.found.orig_role if current else resource.placement.next_role
    return max(role_of(child, current) for child in resource.children)


def compatible_instance(
    cluster: Cluster,
    dependent: Resource,
    clone: Resource,
    role: int,
    current: bool,
    attribute: str | None = None,
) -> Resource | None:
    """Return the clone instance to pair with a resource: the one on the same node, in the required role."""
    if not _placed(clone, current):
        return None
    node = single_node(dependent, current)
    if node is not None:
        return _instance_on(cluster, dependent, clone, node, role, current, attribute)
    for candidate in sorted_nodes(cluster, dependent):
        found = _instance_on(cluster, dependent, clone, candidate, role, current, attribute)
        if found is not None:
            return found
    return None


def _instance_on(
    cluster: Cluster,
    dependent: Resource,
    clone: Resource,
    node: Node,
    role: int,
    current: bool,
    attribute: str | None,
) -> Resource | None:
    by_attribute = attribute is not None and attribute != "#uname"
    candidates = clone.instances() if by_attribute else _placed(clone, current).get(node.index, _NO_INSTANCES)
    for instance in candidates:
        if role != UNKNOWN and role_of(instance, current) != role:
            continue
        if not by_attribute:
            return instance
        if is_blocked(instance):
            continue
        place = single_node(instance, current)
        if place is None:
            continue
        if place is node:
            return instance
        assert attribute is not None
        wanted = attribute_for(cluster, node, attribute, dependent)
        if attribute_for(cluster, place, attribute, instance) == wanted:
            return instance
    return None


_NO_INSTANCES: list[Resource] = []


def _placed(clone: Resource, current: bool) -> dict[int, list[Resource]]:
    """Return a clone's instances by node index, omitting those that are blocked or spread over several nodes."""
    if clone.placement.placed_at != clone.work.changes.count:
        clone.placement.placed = [None, None]
        clone.placement.placed_at = clone.work.changes.count
    found = clone.placement.placed[current]
    if found is None:
        found = {}
        for instance in clone.instances():
            place = single_node(instance, current)
            if place is not None and not is_blocked(instance):
                found.setdefault(place.index, []).append(instance)
        clone.placement.placed[current] = found
    return found


def sorted_nodes(cluster: Cluster, resource: Resource, active: Node | None = None) -> list[Node]:
    """Return a resource's allowed nodes, best first."""
    cluster.asked_for_load.add(resource.outermost().id)
    return sorted_by(cluster, resource.placement.allowed.scores, active)


def sorted_by(cluster: Cluster, scores: list[int], active: Node | None) -> list[Node]:
    """Return the nodes that have a score, best first."""
    strategy = cluster.options.placement_strategy
    indices = [index for index, score in enumerate(scores) if score != ABSENT]
    return sort_nodes(cluster, indices, scores, active, strategy)


def sort_nodes(
    cluster: Cluster, indices: list[int], scores: list[int], active: Node | None, strategy: str
) -> list[Node]:
    """Sort nodes by score, then by load, then with the current node first, and finally by name."""
    nodes = cluster.nodes_by_index
    if strategy == "balanced":
        return _sort_balanced([nodes[index] for index in indices], scores, active)
    minimal = strategy == "minimal"
    keys: list[tuple[int, int, int, str, int]] = []
    for index in indices:
        node = nodes[index]
        score = scores[index] if node.available() else MINUS_INFINITY
        if minimal:
            keys.append((-score, 0, 0, node.name, index))
        else:
            keys.append((-score, node.assigned_count, 0 if node is active else 1, node.name, index))
    keys.sort()
    return [nodes[key[4]] for key in keys]


def best_nodes(cluster: Cluster, scores: list[int], active: Node | None) -> list[Node]:
    """Return the nodes that share the highest score, in order of preference. An unavailable node counts as banned.

    If there is a tie and `placement-strategy` is `balanced`, all allowed nodes are returned, sorted. Call this only
    while resources are being assigned to nodes.
    """
    strategy = cluster.options.placement_strategy
    usable = cluster.usable
    best = max(scores, default=ABSENT)
    if best > MINUS_INFINITY and scores.count(best) == 1 and usable[scores.index(best)]:
        return [cluster.nodes_by_index[scores.index(best)]]
    if strategy == "balanced":
        return sorted_by(cluster, scores, active)
    best = ABSENT
    tied: list[int] = []
    for index, score in enumerate(scores):
        if score < best or score == ABSENT:
            continue
        if not usable[index]:
            score = MINUS_INFINITY
            if score < best:
                continue
        if score > best:
            best = score
            tied = [index]
        else:
            tied.append(index)
    if len(tied) == 1:
        return [cluster.nodes_by_index[tied[0]]]
    return sort_nodes(cluster, tied, scores, active, strategy)


def _sort_balanced(nodes: list[Node], scores: list[int], active: Node | None) -> list[Node]:
    """Sort nodes by score and then by free capacity."""

    def compare(left: Node, right: Node) -> int:
        left_score = scores[left.index] if left.available() else MINUS_INFINITY
        right_score = scores[right.index] if right.available() else MINUS_INFINITY
        if left_score != right_score:
            return -1 if left_score > right_score else 1
        order = compare_capacities(left, right)
        if order:
            return order
        left_key = (left.assigned_count, 0 if left is active else 1, left.name)
        right_key = (right.assigned_count, 0 if right is active else 1, right.name)
        return (left_key > right_key) - (left_key < right_key)

    return merge_sort(nodes, compare)


def compare_capacities(left: Node, right: Node) -> int:
    """Compare two nodes' free capacity, one utilization attribute at a time.

    The result is negative if `left` wins more of these comparisons than `right`.
    """
    points = 0
    for name in left.utilization.keys() | right.utilization.keys():
        mine, theirs = left.utilization.get(name, 0), right.utilization.get(name, 0)
        points += (mine > theirs) - (mine < theirs)
    return -points
