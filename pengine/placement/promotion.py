"""Chooses which instances of a promotable clone are promoted.

Source: Pacemaker Explained, "Promotable clones" (promotion scores).
"""

from __future__ import annotations

from cib.values.attribute_names import base_name
from cib.values.scalars import INFINITY, MINUS_INFINITY, ValueFormatError, add_scores, parse_score
from pengine.constants import ABSENT, PROMOTED, STARTED, STOPPED, UNKNOWN, UNPROMOTED
from pengine.merge_sort import merge_sort
from pengine.placement.bundle_promotion import count_untracked_containers, is_relocated, promotable_replica
from pengine.placement.clone_instances import compare_instances
from pengine.placement.colocation_scores import (
    add_matching_scores,
    apply_colocation,
    score_factor,
)
from pengine.placement.colocations import this_with_colocations, with_this_colocations
from pengine.placement.locations import replica_score
from pengine.placement.node_ranking import current_nodes, role_of, single_node
from pengine.working_set.clone_instance_index import MemberPlaces
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.score_change_log import ban_everywhere, contribute, replace_scores
from pengine.working_set.score_snapshots import PROMOTION as PROMOTION_ROW
from pengine.working_set.score_snapshots import ScoreRow

_NO_PROMOTION_SCORE = -1


def add_promotion_scores(cluster: Cluster, clone: Resource) -> None:
    """Add positive promotion scores to the placement scores of a clone's instances, once per clone."""
    if clone.placement.promotion_added:
        return
    clone.placement.promotion_added = True
    for instance in clone.children:
        scores = instance.placement.allowed.scores
        for node in _nodes_concerned(cluster, instance):
            if scores[node.index] == ABSENT or not node.available():
                continue
            score = promotion_score(cluster, instance, node)[0]
            if score > 0:
                contribute(cluster, instance, node.index, score, "promotion-score", node.name)
            instance.priority = max(instance.priority, score) if score > 0 else instance.priority


def promotion_score(cluster: Cluster, instance: Resource, node: Node) -> tuple[int, bool]:
    """Return an instance's promotion score on a node, and whether it has one at all."""
    if instance.children:
        total, found = 0, False
        for member in instance.children:
            score, has = promotion_score(cluster, member, node)
            total += score
            found = found or has
        return total, found
    if not _applies(instance, node) or instance.placement.allowed.scores[node.index] < 0:
        return 0, False
    attributes = _promotion_attributes(cluster, instance, node)
    text = attributes.get("master-" + (instance.history_id or instance.id))
    if text is None and not instance.settings.unique:
        text = attributes.get("master-" + base_name(instance.id))
    if text is None:
        return 0, False
    try:
        return parse_score(text), True
    except ValueFormatError:
        return 0, True


def _nodes_concerned(cluster: Cluster, instance: Resource) -> list[Node]:
    """Return the nodes on which a clone instance may have a promotion score.

    These are usually few of the cluster's nodes.
    """
    if instance.children or instance.settings.unique or not (instance.found.running_on or instance.found.known_on):
        return cluster.nodes
    places = _places(instance)
    concerned = {node.index for node in instance.found.running_on}.union(instance.found.known_on)
    if len(places.active) < len(cluster.nodes):
        concerned.update(places.known.difference(places.active))
    return [node for node in cluster.nodes if node.index in concerned]


_NO_ATTRIBUTES: dict[str, str] = {}


def _promotion_attributes(cluster: Cluster, instance: Resource, node: Node) -> dict[str, str]:
    """Return the node attributes that hold an instance's promotion score, observing container-attribute-target."""
    launcher = node.connection.launcher if node.connection is not None else None
    if launcher is None or instance.meta.get("container-attribute-target", "").lower() != "host":
        replica = promotable_replica(cluster, instance)
        return _NO_ATTRIBUTES if replica is not None and is_relocated(cluster, replica) else node.attributes
    if instance.placement.unassigned:
        host = launcher.found.running_on[0] if launcher.found.running_on else None
    else:
        host = launcher.placement.assigned
    return host.attributes if host is not None else _NO_ATTRIBUTES


def _applies(instance: Resource, node: Node) -> bool:
    """Return whether the promotion score on a node applies to this instance."""
    if not instance.settings.unique:
        places = _places(instance)
        active = places.active.get(node.index)
        if active is instance:
            return True
        if active is None and node.index in places.known:
            return True
    if not instance.found.running_on and not instance.found.known_on:
        return True
    return node.index in instance.found.known_on or node in instance.found.running_on


def _places(instance: Resource) -> MemberPlaces:
    """Return the nodes on which this primitive is active or was probed, across all instances of its clone."""
    clone = instance.top()
    direct = instance.parent is clone
    name = "" if direct else instance.base_id
    found = clone.placement.members.get(name)
    if found is None:
        members = clone.children
        if not direct:
            members = [member for group in clone.children for member in group.children if member.base_id == name]
        found = clone.placement.members[name] = MemberPlaces(members)
    return found


def choose_promoted(cluster: Cluster, clone: Resource) -> None:
    """Choose the next role of every instance of a promotable clone."""
    table = clone.placement.allowed
    for index in range(len(table.counts)):
        table.counts[index] = 0
    for instance in clone.children:
        _set_priority(cluster, clone, instance)
    _order_instances(cluster, clone)
    promoted = 0
    untracked = count_untracked_containers(cluster, clone)
    for instance in clone.children:
        _snapshot_promotion_score(cluster, instance)
        if (promoted >= clone.settings.promoted_max and clone.managed) or instance.placement.promotion_priority < 0:
            _set_unpromoted(instance)
            continue
        node = _node_to_promote_on(clone, instance)
        if node is None or promotion_awaits_fencing(cluster, instance, node):
            _set_unpromoted(instance)
            continue
        if instance.found.orig_role < PROMOTED and not cluster.quorate and cluster.quorum_policy == "freeze":
            _set_unpromoted(instance)
            continue
        needs_promotion = instance.found.orig_role < PROMOTED or instance.found.failed
        if untracked and needs_promotion and promoted + untracked >= clone.settings.promoted_max:
            cluster.note(
                f"no replica of {clone.outermost().id} is promoted: a container that could not be stopped may hold a "
                "primary. Stop that container manually, then clean up the bundle"
            )
            _set_unpromoted(instance)
            continue
        table.counts[node.index] += 1
        promoted += 1
        _set_promoted(instance)


def promotion_awaits_fencing(cluster: Cluster, instance: Resource, node: Node) -> bool:
    """Return whether a clone is being recovered before a fencing, and `node` does not hold its promoted role."""
    holders = cluster.restricted.get(instance.outermost())
    return holders is not None and node not in holders and role_of(instance, True) != PROMOTED


def _set_priority(cluster: Cluster, clone: Resource, instance: Resource) -> None:
    if role_of(instance, True) == STARTED:
        make_unpromoted(instance)
    node = single_node(instance)
    if node is None:
        instance.placement.promotion_priority = instance.priority
        return
    role = role_of(instance, False)
    if role in (UNKNOWN, STARTED):
        score, found = promotion_score(cluster, instance, node)
        instance.priority = score if found else _NO_PROMOTION_SCORE
    elif role in (STOPPED, UNPROMOTED):
        instance.priority = MINUS_INFINITY
    replica = promotable_replica(cluster, instance)
    host = replica.container.placement.assigned if replica is not None else None
    for owner in (instance, clone):
        for location in reversed(owner.locations):
            if location.role == PROMOTED:
                score = replica_score(cluster, location, node, host) if host else location.scores.get(node.index, 0)
                instance.priority = add_scores(score, instance.priority)
    for colocation in this_with_colocations(instance):
        apply_colocation(cluster, instance, colocation.primary, colocation)
    instance.placement.promotion_priority = INFINITY if role == PROMOTED else instance.priority


def make_unpromoted(resource: Resource) -> None:
    """Change the current role from Started to Unpromoted for a resource and its descendants."""
    if resource.found.orig_role == STARTED:
        resource.found.orig_role = UNPROMOTED
    for child in resource.children:
        make_unpromoted(child)


def _order_instances(cluster: Cluster, clone: Resource) -> None:
    """Sort a clone's instances by promotion priority, once per clone."""
    if clone.placement.promotion_ordered:
        return
    clone.placement.promotion_ordered = True
    clone.placement.guard = True
    for instance in clone.children:
        node = single_node(instance)
        if node is not None and instance.placement.promotion_priority >= 0:
            contribute(
                cluster, clone, node.index, instance.placement.promotion_priority, "promotion-score", instance.id
            )
    for colocation in with_this_colocations(clone):
        if colocation.primary_role == PROMOTED and colocation.has_influence():
            scores = clone.placement.allowed.scores
            result = add_matching_scores(
                cluster,
                colocation.dependent,
                clone,
                scores,
                colocation,
                score_factor(colocation.score),
                active=True,
                nonnegative=True,
            )
            if result is not scores:
                replace_scores(cluster, clone, result, "dependent", colocation.id)
    for constraint in clone.tickets:
        granted, standby = cluster.tickets.get(constraint.ticket, (False, False))
        if constraint.role == PROMOTED and (not granted or standby):
            ban_everywhere(cluster, clone, "ticket", constraint.id)
    for instance in clone.children:
        node = single_node(instance)
        if not instance.managed and instance.placement.next_role == PROMOTED:  # a group has its first member's role
            instance.placement.promotion_priority = INFINITY
        elif node is None:
            instance.placement.promotion_priority = MINUS_INFINITY
        elif instance.placement.promotion_priority >= 0:
            score = clone.placement.allowed.scores[node.index]
            instance.placement.promotion_priority = 0 if score == ABSENT else score
    wanted: dict[str, int] = {}
    clone.children = merge_sort(clone.children, lambda left, right: _compare_promotable(cluster, left, right, wanted))
    clone.children.sort(key=lambda instance: _replica_rank(cluster, instance))
    clone.work.changes.count += 1
    clone.placement.in_order = False
    clone.placement.guard = False


def _replica_rank(cluster: Cluster, instance: Resource) -> tuple[bool, bool]:
    """Return a sort key for choosing which bundle replica to promote. This key is compared before the promotion
    priority.

    Replicas that move to a new host come last. A replica comes first if a constraint prefers its host with a score of
    INFINITY, as after `crm resource move`.
    """
    replica = promotable_replica(cluster, instance)
    if replica is None or (host := replica.container.placement.assigned) is None:
        return True, True
    scores = (location.scores.get(host.index) for location in instance.outermost().locations)
    is_preferred = INFINITY in (instance.placement.promotion_priority, *scores)
    return is_relocated(cluster, replica), not is_preferred


def _compare_promotable(cluster: Cluster, left: Resource, right: Resource, wanted: dict[str, int]) -> int:
    if left.placement.promotion_priority != right.placement.promotion_priority:
        return -1 if left.placement.promotion_priority > right.placement.promotion_priority else 1
    left_role, right_role = _role_on_assigned_node(cluster, left), _role_on_assigned_node(cluster, right)
    if left_role != right_role:
        return -1 if left_role > right_role else 1
    return compare_instances(cluster, left, right, wanted)


def _role_on_assigned_node(cluster: Cluster, instance: Resource) -> int:
    """Return a clone instance's current role, for choosing the instances to promote.

    In a live Pacekeeper cluster (`as_run`), an instance that moves to another node counts as stopped, because its data
    stays behind.
    """
    moves = single_node(instance) not in current_nodes(instance)
    return STOPPED if moves and cluster.state.as_run else role_of(instance, True)


def _snapshot_promotion_score(cluster: Cluster, instance: Resource) -> None:
    node = single_node(instance)
    name = node.name if node is not None else None
    cluster.score_rows.append(ScoreRow(PROMOTION_ROW, instance.id, [instance.placement.promotion_priority], name))


def _node_to_promote_on(clone: Resource, instance: Resource) -> Node | None:
    for member in instance.children:
        if _node_to_promote_on(clone, member) is None:
            return None
    node = single_node(instance)
    if node is None:
        return None
    if not instance.managed:
        if role_of(instance, True) != PROMOTED:
            return None
    elif instance.priority < 0 or not node.available() or (node.is_guest and _launcher_unassigned(node)):
        return None
    if clone.placement.allowed.scores[node.index] == ABSENT:
        return None
    if clone.placement.allowed.counts[node.index] >= clone.settings.promoted_node_max and instance.managed:
        return None
    return node


def _launcher_unassigned(node: Node) -> bool:
    connection = node.connection
    return connection is None or connection.launcher is None or connection.launcher.placement.assigned is None


def _set_unpromoted(resource: Resource) -> None:
    resource.placement.next_role = STOPPED if resource.placement.assigned is None else UNPROMOTED
    for child in resource.children:
        _set_unpromoted(child)


def _set_promoted(resource: Resource) -> None:
    if resource.placement.next_role == UNKNOWN:
        resource.placement.next_role = PROMOTED
    for child in resource.children:
        _set_promoted(child)
