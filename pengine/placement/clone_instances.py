"""Distribute the instances of a clone across nodes.

An instance stays on its current node unless another node scores higher. The remaining instances fill the free slots.
"""

from __future__ import annotations

from ipc.text.integer_parsing import is_number
from pengine.constants import ABSENT
from pengine.merge_sort import merge_sort
from pengine.placement.assignment_interface import Assigner
from pengine.placement.bundle_promotion import last_host
from pengine.placement.colocation_scores import (
    add_matching_scores,
    score_factor,
)
from pengine.placement.colocations import this_with_colocations, with_this_colocations
from pengine.placement.undo_assignment import unassign
from pengine.status.resource_state import current_node
from pengine.working_set.cluster_model import Cluster, Node, Resource, Table
from pengine.working_set.score_change_log import ban_everywhere, ban_from, record_rollback


def instance_number(resource: Resource) -> int:
    """Return the number of a clone instance or bundle replica."""
    if resource.placement.number < 0:
        resource.placement.number = _number_in_id(resource)
    return resource.placement.number


def _number_in_id(resource: Resource) -> int:
    tail = resource.id.rpartition(":")[2] if ":" in resource.id else resource.id.rpartition("-")[2]
    return int(tail) if is_number(tail) else 0


def sort_by_number(clone: Resource) -> None:
    """Sort a clone's instances by number."""
    if not clone.placement.in_order:
        clone.children.sort(key=instance_number)
        clone.work.changes.count += 1
        clone.placement.in_order = True


def sort_instances(cluster: Cluster, instances: list[Resource]) -> list[Resource]:
    """Return clone instances in the order in which they are assigned."""
    keys = _plain_keys(instances)
    if keys is not None:
        return [instance for _, instance in sorted(zip(keys, instances, strict=True), key=_first)]
    wanted: dict[str, int] = {}
    return merge_sort(instances, lambda left, right: compare_instances(cluster, left, right, wanted))


_Key = tuple[int, int, int, int, int, int]


def _first(pair: tuple[_Key, Resource]) -> _Key:
    return pair[0]


def _plain_keys(instances: list[Resource]) -> list[_Key] | None:
    """Return sort keys that are equivalent to `compare_instances`, or None if the full comparison is needed.

    This fast path covers the usual case: no colocations or failures, at most one instance that must leave its node, and
    at most one inactive instance.
    """
    parent = instances[0].parent if instances else None
    if parent is None or parent.parent is not None or any(parent.placement.allowed.counts) or _has_colocations(parent):
        return None
    keys: list[_Key] = []
    nowhere = leaving = 0
    for instance in instances:
        if instance.found.failed or len(instance.found.running_on) > 1 or instance.this_with or instance.with_this:
            return None  # the implicit colocations with a bundle's container also count
        if any(member.found.failed or _has_colocations(member) for member in instance.children):
            return None
        if not instance.found.running_on:
            nowhere += 1
            keys.append((0, -instance.priority, 1, 0, 0, instance_number(instance)))
            continue
        node = instance.found.running_on[0]
        if parent.placement.allowed.scores[node.index] == ABSENT:
            return None
        if instance.placement.allowed.scores[node.index] < 0:
            leaving += 1
            keys.append((1, 0, 0, 0, 0, 0))
        elif not node.available():
            leaving += 1
            keys.append((0, -instance.priority, 0, 1, 0, 0))
        else:
            keys.append((0, -instance.priority, 0, 0, -node.score, instance_number(instance)))
    return keys if nowhere < 2 and leaving < 2 else None


def _has_colocations(resource: Resource) -> bool:
    """Return whether a resource has a configured colocation. Implicit group colocations do not count."""
    return any(colocation.explicit for colocation in resource.this_with) or any(
        colocation.explicit for colocation in resource.with_this
    )


def compare_instances(cluster: Cluster, left: Resource, right: Resource, wanted: dict[str, int]) -> int:
    """Compare two clone instances. The result is negative if `left` should be assigned first.

    `wanted` caches each instance's colocation score on its current node for the duration of one sort.
    """
    left_count, right_count = len(left.found.running_on), len(right.found.running_on)
    if left_count and right_count and left_count != right_count:
        return -1 if left_count < right_count else 1
    left_node, left_usable = _usable_current(left)
    right_node, right_usable = _usable_current(right)
    if left_usable != right_usable:
        return -1 if left_usable else 1
    if left.priority != right.priority:
        return -1 if left.priority > right.priority else 1
    if left_node is None or right_node is None:
        if left_node is right_node:
            return 0
        return -1 if left_node is not None else 1
    if left_node.available() != right_node.available():
        return -1 if left_node.available() else 1
    order = _compare_in_parent(left, left_node, right, right_node)
    if order is not None:
        return order
    left_failed, right_failed = _is_failed(left), _is_failed(right)
    if left_failed != right_failed:
        return -1 if right_failed else 1
    order = _compare_by_colocations(cluster, left, left_node, right, right_node, wanted)
    if order:
        return order
    return (instance_number(left) > instance_number(right)) - (instance_number(left) < instance_number(right))


def _usable_current(instance: Resource) -> tuple[Node | None, bool]:
    """Return (current node, True) if a clone instance may stay where it is, or (None, False) if its score there is
    negative.
    """
    node = current_node(instance)
    if node is None:
        return None, True
    if instance.placement.allowed.scores[node.index] < 0:
        return None, False
    return node, True


def _compare_in_parent(left: Resource, left_node: Node, right: Resource, right_node: Node) -> int | None:
    left_parent, right_parent = left.parent, right.parent
    assert left_parent is not None
    assert right_parent is not None
    left_there = left_parent.placement.allowed.scores[left_node.index] != ABSENT
    right_there = right_parent.placement.allowed.scores[right_node.index] != ABSENT
    if not left_there or not right_there:
        if left_there == right_there:
            return 0
        return -1 if left_there else 1
    left_count = left_parent.placement.allowed.counts[left_node.index]
    right_count = right_parent.placement.allowed.counts[right_node.index]
    if left_count != right_count:
        return -1 if left_count < right_count else 1
    return None


def _is_failed(resource: Resource) -> bool:
    return resource.found.failed or any(_is_failed(child) for child in resource.children)


def _compare_by_colocations(
    cluster: Cluster, left: Resource, left_node: Node, right: Resource, right_node: Node, wanted: dict[str, int]
) -> int:
    left_score = wanted.get(left.id)
    if left_score is None:
        left_score = wanted[left.id] = _colocated_score(cluster, left, left_node)
    right_score = wanted.get(right.id)
    if right_score is None:
        right_score = wanted[right.id] = _colocated_score(cluster, right, right_node)
    return (right_score > left_score) - (right_score < left_score)


def _colocated_score(cluster: Cluster, instance: Resource, node: Node) -> int:
    """Return the combined score of all colocations for keeping an instance on a node."""
    scores = [ABSENT] * len(cluster.nodes_by_index)
    scores[node.index] = node.score
    for colocation in this_with_colocations(instance):
        scores = add_matching_scores(
            cluster,
            colocation.primary,
            instance,
            scores,
            colocation,
            score_factor(colocation.score),
            active=False,
            nonnegative=False,
        )
    for colocation in with_this_colocations(instance):
        if colocation.has_influence(instance):
            scores = add_matching_scores(
                cluster,
                colocation.dependent,
                instance,
                scores,
                colocation,
                score_factor(colocation.score),
                active=False,
                nonnegative=True,
            )
    return scores[node.index]


def distribute_instances(
    cluster: Cluster,
    assigner: Assigner,
    parent: Resource,
    instances: list[Resource],
    total_max: int,
    node_max: int,
) -> None:
    """Assign at most `total_max` instances of a clone or bundle, with at most `node_max` per node."""
    table = parent.placement.allowed
    available = assigned = 0
    for index, score in enumerate(table.scores):
        table.counts[index] = 0
        if score != ABSENT and cluster.nodes_by_index[index].available():
            available += 1
    optimal = max(1, total_max // available) if available else 1
    for instance in instances:
        if assigned >= total_max:
            break
        if not instance.placement.unassigned:
            continue
        node = _current_if_stays(cluster, parent, instance, optimal)
        if node is not None and _assign_to_current(
            cluster, assigner, parent, instance, node, total_max - assigned, node_max
        ):
            table.counts[node.index] += 1
            assigned += 1
    for instance in instances:
        if not instance.placement.unassigned:
            continue
        if assigned >= total_max:
            ban_everywhere(cluster, instance, "clone-max", parent.id)
        elif _assign_instance(cluster, assigner, parent, instance, None, node_max, table) is not None:
            assigned += 1


def _current_if_stays(cluster: Cluster, parent: Resource, instance: Resource, optimal: int) -> Node | None:
    node = current_node(instance) or last_host(cluster, instance)
    if node is None or instance.found.failed or not node.available() or node.score < 0:
        return None
    if parent.placement.allowed.scores[node.index] != ABSENT and parent.placement.allowed.counts[node.index] >= optimal:
        return None
    return node


def _assign_to_current(
    cluster: Cluster,
    assigner: Assigner,
    parent: Resource,
    instance: Resource,
    node: Node,
    room: int,
    node_max: int,
) -> bool:
    """Try to assign an instance to its current node. On failure, restore its scores and return False."""
    if instance.placement.allowed.scores[node.index] < 0 or not node.available():
        return False
    saved = _save_tables(instance)
    scratch = parent.placement.allowed.copy()
    real = parent.placement.allowed
    parent.placement.allowed = scratch
    reserved = 0
    success = False
    while reserved < room:
        chosen = _assign_instance(cluster, assigner, parent, instance, node, node_max, scratch)
        if chosen is node:
            success = True
            break
        _restore_tables(cluster, instance, saved)
        if chosen is None:
            instance.placement.unassigned = True
            break
        reserved += 1
        unassign(instance)
    parent.placement.allowed = real
    return success


def _save_tables(resource: Resource) -> list[Table]:
    tables = [resource.placement.allowed.copy()]
    for child in resource.children:
        tables.extend(_save_tables(child))
    return tables


def _restore_tables(cluster: Cluster, resource: Resource, tables: list[Table], position: int = 0) -> int:
    """Restore the saved node scores of a resource and its descendants, and record that in the log of score changes."""
    record_rollback(cluster, resource, tables[position].scores)
    resource.placement.allowed = tables[position].copy()
    position += 1
    for child in resource.children:
        position = _restore_tables(cluster, child, tables, position)
    return position


def _assign_instance(
    cluster: Cluster,
    assigner: Assigner,
    parent: Resource,
    instance: Resource,
    prefer: Node | None,
    node_max: int,
    counts: Table,
) -> Node | None:
    if instance.placement.assigning:  # colocation loop
        return None
    _ban_unusable(cluster, parent, instance, node_max)
    chosen = assigner.assign(instance, prefer, prefer is None)
    if chosen is not None and counts.scores[chosen.index] != ABSENT:
        counts.counts[chosen.index] += 1
    return chosen


def _ban_unusable(cluster: Cluster, parent: Resource, instance: Resource, node_max: int) -> None:
    """Ban an instance from nodes that are unavailable, have reached clone-node-max, or are banned for the clone."""
    usable = cluster.usable
    table = parent.placement.allowed
    allowed, counts = table.scores, table.counts
    if instance.removed:
        closed = [index for index, score in enumerate(instance.placement.allowed.scores) if score != ABSENT]
    else:
        closed = [
            index
            for index, score in enumerate(instance.placement.allowed.scores)
            if (counts[index] >= node_max or allowed[index] < 0 or not usable[index]) and score != ABSENT
        ]
    if not closed:
        return
    ban_from(cluster, instance, closed, "clone", parent.id)
    for child in instance.children:
        scores = child.placement.allowed.scores
        ban_from(cluster, child, [index for index in closed if scores[index] != ABSENT], "clone", parent.id)
