"""Apply colocation constraints to placement scores.

Colocations act in both directions. Before a primary is assigned, its scores incorporate the preferences of its
dependents (`add_dependent_preferences`). These are weighted by the constraint scores and propagate through chains of
any length. Once the primary has a node, the dependent's scores are updated (`apply_colocation`).

Every path through the colocations is followed, which takes exponential time if many resources are colocated with each
other. After `REPEATED_VISITS_MAX`, the preferences of those resources are approximated for the rest of the run. This
violates no constraint, because `apply_colocation` enforces the constraints and is never approximated.

The weights are single-precision floats, so that the results match Pacemaker's.
"""

from __future__ import annotations

import struct

from cib.values.scalars import INFINITY, MINUS_INFINITY, add_scores
from pengine.constants import ABSENT, BUNDLE, CLONE, GROUP, PRIMITIVE, PROMOTED, UNKNOWN, UNPROMOTED
from pengine.placement.colocations import this_with_colocations, with_this_colocations
from pengine.placement.node_ranking import (
    assigned_nodes,
    assigned_score_of,
    attribute_for,
    attribute_values,
    compatible_instance,
    is_blocked,
    role_of,
    single_node,
    sorted_nodes,
)
from pengine.placement.undo_assignment import assign_nowhere
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.constraint_types import Colocation
from pengine.working_set.score_change_log import record_missing_instance, replace_scores

REPEATED_VISITS_MAX = 5000
"""How often one propagation of preferences may return to resources that it has visited along another path.

The budget is not shared, so that unrelated resources are placed alike in full and incremental runs.
"""
_FLOAT = struct.Struct("f")
_POISON = -100 * INFINITY
"""A placeholder for a positive score that dependents made negative although that is not allowed. It becomes 1."""


def to_float32(value: float) -> float:
    """Round to single precision."""
    result: float = _FLOAT.unpack(_FLOAT.pack(value))[0]
    return result


def score_factor(score: int) -> float:
    """Return a constraint's score as a fraction of INFINITY."""
    return to_float32(score / INFINITY)


def chained_factor(factor: float, colocation: Colocation) -> float:
    """Return the weight of a colocation that is reached through a chain of colocations with the weight `factor`."""
    return to_float32(to_float32(factor * colocation.score) / INFINITY)


def any_available(cluster: Cluster, scores: list[int]) -> bool:
    """Return whether any available node has a non-negative score."""
    usable = cluster.usable
    return any(score >= 0 and usable[index] for index, score in enumerate(scores))


# The dependent's effect on the primary


def add_dependent_preferences(cluster: Cluster, primary: Resource, colocation: Colocation) -> None:
    """Add the node preferences of a colocation's dependent resource (`rsc`) to the scores of its primary
    (`with-rsc`).
    """
    if not colocation.has_influence():
        return
    scores = primary.placement.allowed.scores
    result = add_matching_scores(
        cluster,
        colocation.dependent,
        primary,
        scores,
        colocation,
        score_factor(colocation.score),
        active=True,
        nonnegative=primary.kind == CLONE,
    )
    if result is not scores:
        replace_scores(cluster, primary, result, "dependent", colocation.id)


def add_matching_scores(
    cluster: Cluster,
    source: Resource,
    target: Resource,
    scores: list[int],
    colocation: Colocation,
    factor: float,
    *,
    active: bool,
    nonnegative: bool,
    along_primaries: bool = False,
) -> list[int]:
    """Return the node scores of `target`, adjusted by the node preferences of the colocated resource `source`.

    The preferences of resources that are in turn colocated with `source` are included. If `active` is true and the
    adjustment would leave `target` no usable node, the original list `scores` is returned. If `nonnegative` is true, no
    positive score becomes negative. `scores` itself is never modified.
    """
    propagation = _Propagation(cluster, target, nonnegative, along_primaries)
    return propagation.visit(source, scores, colocation, factor, active)


class _Propagation:
    """One call of `add_matching_scores`.

    An approximated resource is visited at most once at full weight and once at a lower weight. It passes on only the
    preferences of the resources that must run on the same node, so that those can still veto a node.
    """

    __slots__ = ("_along_primaries", "_cluster", "_nonnegative", "_repeats", "_target", "_visited")

    def __init__(self, cluster: Cluster, target: Resource, nonnegative: bool, along_primaries: bool) -> None:
        self._cluster, self._target = cluster, target
        self._nonnegative, self._along_primaries = nonnegative, along_primaries
        self._visited: set[tuple[Resource, bool]] = set()
        self._repeats = 0

    def visit(
        self, source: Resource, scores: list[int], colocation: Colocation, factor: float, active: bool
    ) -> list[int]:
        if source.placement.guard or not self._may_visit(source, factor):
            return scores
        self._cluster.preference_steps += 1
        source.placement.guard = True
        if source.kind == GROUP:
            result = self.visit(source.children[0], scores, colocation, factor, active)
        else:
            work = add_one_source(self._cluster, source, self._target, scores, colocation, factor, self._nonnegative)
            result = self._add_chain(source, scores, work, factor, active)
        source.placement.guard = False
        return result

    def _may_visit(self, source: Resource, factor: float) -> bool:
        key = source, factor >= 1
        if key not in self._visited:
            self._visited.add(key)
            if self._repeats > REPEATED_VISITS_MAX:
                source.placement.approximated = True
            return True
        if source.placement.approximated:
            return False
        self._repeats += 1
        if self._repeats > REPEATED_VISITS_MAX:
            self._approximate()
        return not source.placement.approximated

    def _approximate(self) -> None:
        for resource, _ in self._visited:
            resource.placement.approximated = True
        name = min(resource.outermost().id for resource, _ in self._visited)
        self._cluster.note(
            f"the node preferences of {name} and the resources colocated with it are approximated, because their "
            "colocations form too many paths. Mandatory constraints still apply. To spread many resources, use "
            "placement-strategy instead of colocations",
            name,
        )

    def _add_chain(
        self, source: Resource, scores: list[int], work: list[int], factor: float, active: bool
    ) -> list[int]:
        if any_available(self._cluster, work):
            for colocation in (this_with_colocations if self._along_primaries else with_this_colocations)(source):
                if source.placement.approximated and colocation.score < INFINITY:
                    continue
                if self._along_primaries:
                    other = colocation.primary
                elif colocation.has_influence():
                    other = colocation.dependent
                else:
                    continue
                work = self.visit(other, work, colocation, chained_factor(factor, colocation), True)
        elif active:
            return scores
        if self._nonnegative:
            work = [1 if score == _POISON else score for score in work]
        return work


def add_one_source(
    cluster: Cluster,
    source: Resource,
    target: Resource,
    scores: list[int],
    colocation: Colocation,
    factor: float,
    nonnegative: bool,
) -> list[int]:
    """Return the node scores of `target`, adjusted by the weighted preferences of `source` alone."""
    wishes = _source_preferences(cluster, source, target, colocation)
    work = scores[:]
    deltas: dict[int, int] = {}
    for index, score in enumerate(scores):
        wish = wishes[index]
        if wish == 0 or score in (ABSENT, _POISON):
            continue
        if factor < 0 and wish < 0 and _ignores_double_negative(colocation, wish):
            continue
        delta = deltas.get(wish)
        if delta is None:
            delta = deltas[wish] = _weighted_preference(wish, factor)
        new = add_scores(delta, score)
        if nonnegative and new < 0:
            if score > 0:
                work[index] = _POISON
                continue
            if score == 0:
                continue
        work[index] = new
    return work


def _weighted_preference(wish: int, factor: float) -> int:
    """Return a node score multiplied by a colocation's weight `factor`, rounded to an integer.

    A result that would round to 0 becomes 1 if `factor` is positive, or -1 if it is negative.
    """
    weighted = to_float32(factor * to_float32(wish))
    delta = int(weighted - 0.5) if weighted < 0 else int(weighted + 0.5)
    if delta == 0:
        return 1 if factor > 0 else (-1 if factor < 0 else 0)
    return delta


def _source_preferences(cluster: Cluster, source: Resource, target: Resource, colocation: Colocation) -> list[int]:
    """Return how strongly the colocated resource `source` prefers each node.

    Nodes with the same value of the colocation's `node-attribute` are equivalent. Each gets the best score that
    `source` has on any available node with that value.
    """
    scores = source.placement.allowed.scores
    parent = source.parent
    if (
        colocation.dependent is source
        and colocation.explicit
        and parent is not None
        and parent.kind == GROUP
        and parent.children[0] is not source
    ):
        scores = _with_group_locations(source, parent)
    usable = cluster.usable
    mine = attribute_values(cluster, colocation.node_attribute, source)
    if mine.distinct:
        return [score if usable[index] and score != ABSENT else MINUS_INFINITY for index, score in enumerate(scores)]
    best: dict[str | None, int] = {}
    for index, value in enumerate(mine.values):
        score = scores[index]
        if score != ABSENT and usable[index] and score > best.get(value, MINUS_INFINITY - 1):
            best[value] = score
    theirs = attribute_values(cluster, colocation.node_attribute, target)
    return [best.get(value, MINUS_INFINITY) for value in theirs.values]


def _with_group_locations(member: Resource, group: Resource) -> list[int]:
    """Return a group member's scores as if the group's location constraints applied to it directly."""
    scores = member.placement.allowed.scores[:]
    for location in reversed(group.locations):
        if location.role not in (UNKNOWN, member.placement.next_role):
            continue
        for index, score in location.scores.items():
            scores[index] = score if scores[index] == ABSENT else add_scores(scores[index], score)
    return scores


def _ignores_double_negative(colocation: Colocation, wish: int) -> bool:
    """Return whether an anti-colocation should ignore the dependent resource's negative score for a node.

    Multiplying the two negative scores gives a positive one, which would draw the primary (`with-rsc`) to the node that
    the dependent avoids. That is useful only if the dependent has a single usable node, the colocation has `influence`,
    and the score outweighs the primary's stickiness.
    """
    if colocation.primary.settings.stickiness >= -wish or not colocation.has_influence():
        return True
    usable = sum(1 for score in colocation.dependent.placement.allowed.scores if score >= 0)
    return usable != 1


# The primary's effect on the dependent


def apply_colocation(cluster: Cluster, dependent: Resource, primary: Resource, colocation: Colocation) -> int:
    """Apply a colocation to its dependent after the primary has been assigned.

    Return the amount added to the dependent's promotion priority, which is 0 unless the colocation affects roles.
    """
    if dependent.kind == GROUP:
        return _apply_to_group(cluster, dependent, primary, colocation)
    if primary.kind == PRIMITIVE:
        return _apply_for_primitive(cluster, dependent, primary, colocation)
    if primary.placement.unassigned:
        return 0
    if primary.kind == GROUP:
        return _apply_for_group(cluster, dependent, primary, colocation)
    if primary.kind == BUNDLE:
        return _apply_for_bundle(cluster, dependent, primary, colocation)
    return _apply_for_clone(cluster, dependent, primary, colocation)


def _apply_to_group(cluster: Cluster, group: Resource, primary: Resource, colocation: Colocation) -> int:
    """Apply a colocation to the first member of a cloned group, or to all members if the group has
    `collocated=false`.
    """
    if group.settings.collocated:
        members = group.children[:1]
    elif colocation.score >= INFINITY:
        return 0
    else:
        members = group.children
    total = 0
    for member in members:
        total = add_scores(total, apply_colocation(cluster, member, primary, colocation))
    group.priority = add_scores(total, group.priority)
    return total


NOTHING, PLACE, ROLE = 0, 1, 2


def colocation_effect(dependent: Resource, primary: Resource, colocation: Colocation, preview: bool = False) -> int:
    """Return what a colocation currently affects: the dependent resource's node (PLACE), its role (ROLE), or
    NOTHING.
    """
    if not preview and primary.placement.unassigned:
        return NOTHING
    mine, theirs = dependent.role_object(), primary.role_object()
    promotable = mine.parent is not None and mine.parent.settings.promotable
    if colocation.dependent_role >= UNPROMOTED and promotable and not mine.placement.unassigned:
        return ROLE
    if not preview and not dependent.placement.unassigned:
        return NOTHING
    if colocation.dependent_role not in (UNKNOWN, mine.placement.next_role):
        return NOTHING
    if colocation.primary_role not in (UNKNOWN, theirs.placement.next_role):
        return NOTHING
    return PLACE


def _apply_for_primitive(cluster: Cluster, dependent: Resource, primary: Resource, colocation: Colocation) -> int:
    effect = colocation_effect(dependent, primary, colocation)
    if effect == ROLE:
        return _apply_to_priority(cluster, dependent, primary, colocation)
    if effect == PLACE:
        _apply_to_scores(cluster, dependent, primary, colocation)
    return 0


def _apply_to_scores(cluster: Cluster, dependent: Resource, primary: Resource, colocation: Colocation) -> None:
    score = colocation.score
    node = primary.placement.assigned
    if node is None and score < 0:
        return
    scores = dependent.placement.allowed.scores
    if node is None:
        work = [current if current == ABSENT else add_scores(-score, current) for current in scores]
    else:
        work = scores[:]
        wanted = attribute_for(cluster, node, colocation.node_attribute, primary)
        values = attribute_values(cluster, colocation.node_attribute, dependent).values
        for index, current in enumerate(scores):
            if current == ABSENT:
                continue
            if values[index] == wanted:
                if score < INFINITY:
                    work[index] = add_scores(score, current)
            elif score >= INFINITY:
                work[index] = MINUS_INFINITY
    if score <= MINUS_INFINITY or score >= INFINITY or any_available(cluster, work):
        replace_scores(cluster, dependent, work, "colocation", colocation.id)
    else:
        cluster.ledger.ignored.append((dependent.id, colocation.id))


def _apply_to_priority(cluster: Cluster, dependent: Resource, primary: Resource, colocation: Colocation) -> int:
    node = dependent.placement.assigned
    if node is None:
        return 0
    role = primary.role_object().placement.next_role
    if primary.placement.assigned is not None and colocation.primary_role not in (UNKNOWN, role):
        return 0
    attribute = colocation.node_attribute
    mine = attribute_for(cluster, node, attribute, dependent)
    theirs = (
        attribute_for(cluster, primary.placement.assigned, attribute, primary) if primary.placement.assigned else None
    )
    delta = 0
    if mine != theirs:
        if colocation.score >= INFINITY and colocation.dependent_role == PROMOTED:
            delta = -colocation.score
    else:
        delta = -colocation.score if colocation.dependent_role == UNPROMOTED else colocation.score
    dependent.priority = add_scores(delta, dependent.priority)
    return delta


def _apply_for_group(cluster: Cluster, dependent: Resource, group: Resource, colocation: Colocation) -> int:
    if group.settings.collocated:
        member = group.children[-1] if colocation.score >= INFINITY else group.children[0]
        return apply_colocation(cluster, dependent, member, colocation)
    if colocation.score >= INFINITY:
        cluster.note(
            f"constraint {colocation.id} is ignored: the members of group {group.id} can run on different "
            "nodes (collocated=false)",
            colocation.id,
        )
        return 0
    total = 0
    for member in group.children:
        total = add_scores(total, apply_colocation(cluster, dependent, member, colocation))
    return total


def _apply_for_clone(cluster: Cluster, dependent: Resource, clone: Resource, colocation: Colocation) -> int:
    if clone.settings.promotable and colocation.primary_role != UNKNOWN:
        if dependent.placement.unassigned:
            _follow_role(cluster, dependent, clone, colocation)
            return 0
        if colocation.dependent_role == PROMOTED:
            return _promote_with(cluster, dependent, clone, colocation)
    if _is_interleaved(colocation, clone):
        partner = compatible_instance(cluster, dependent, clone, UNKNOWN, False)
        if partner is not None:
            return apply_colocation(cluster, dependent, partner, colocation)
        if colocation.score >= INFINITY:
            record_missing_instance(cluster, dependent, clone, colocation.id)
            assign_nowhere(dependent)
        return 0
    if colocation.score >= INFINITY:
        allowed = {
            instance_node.index
            for instance in clone.children
            if not is_blocked(instance)
            for instance_node in assigned_nodes(instance)
        }
        _restrict_to(cluster, dependent, allowed, colocation)
        return 0
    total = 0
    for instance in clone.children:
        total = add_scores(total, apply_colocation(cluster, dependent, instance, colocation))
    return total


def _apply_for_bundle(cluster: Cluster, dependent: Resource, bundle: Resource, colocation: Colocation) -> int:
    if colocation.dependent.kind >= CLONE:
        container = _compatible_container(cluster, dependent, bundle)
        if container is not None:
            return apply_colocation(cluster, dependent, container, colocation)
        if colocation.score >= INFINITY:
            record_missing_instance(cluster, dependent, bundle, colocation.id)
            assign_nowhere(dependent)
        return 0
    allowed: set[int] = set()
    total = 0
    for replica in bundle.replicas:
        container = replica.container
        if colocation.score < INFINITY:
            total = add_scores(total, apply_colocation(cluster, dependent, container, colocation))
            continue
        host = container.placement.assigned
        if host is None or is_blocked(container):
            continue
        if colocation.primary_role >= PROMOTED and (
            replica.child is None or replica.child.placement.next_role < PROMOTED
        ):
            continue
        allowed.add(host.index)
    if colocation.score >= INFINITY:
        _restrict_to(cluster, dependent, allowed, colocation)
        return 0
    return total


def _compatible_container(cluster: Cluster, dependent: Resource, bundle: Resource) -> Resource | None:
    candidates = (
        [dependent.placement.assigned] if dependent.placement.assigned is not None else sorted_nodes(cluster, dependent)
    )
    for node in candidates:
        host: Node | None = node
        if node.connection is not None and node.connection.launcher is not None:
            host = node.connection.launcher.placement.assigned
        if host is None:
            continue
        for replica in bundle.replicas:
            container = replica.container
            if container.placement.assigned is host and not is_blocked(container):
                return container
    return None


def _restrict_to(cluster: Cluster, dependent: Resource, allowed: set[int], colocation: Colocation) -> None:
    work = [
        MINUS_INFINITY if score != ABSENT and index not in allowed else score
        for index, score in enumerate(dependent.placement.allowed.scores)
    ]
    replace_scores(cluster, dependent, work, "colocation", colocation.id)


def _follow_role(cluster: Cluster, dependent: Resource, clone: Resource, colocation: Colocation) -> None:
    """Adjust the node scores of a resource that is colocated with a clone role, such as Promoted.

    The scores are based on the nodes on which the clone has that role.
    """
    work = dependent.placement.allowed.scores[:]
    holders: dict[int, int] = {}
    for instance in clone.children:
        node = single_node(instance)
        if node is None or role_of(instance, False) != colocation.primary_role:
            continue
        if colocation.score < INFINITY:
            wanted = attribute_for(cluster, node, colocation.node_attribute, instance)
            values = attribute_values(cluster, colocation.node_attribute, dependent).values
            for index, score in enumerate(work):
                if score != ABSENT and values[index] == wanted:
                    work[index] = add_scores(score, colocation.score)
        holders[node.index] = assigned_score_of(instance)
    both_promoted = colocation.dependent_role == PROMOTED and colocation.primary_role == PROMOTED
    if colocation.score >= INFINITY and not both_promoted:
        for index, score in enumerate(work):
            if score == ABSENT:
                continue
            held = holders.get(index)
            work[index] = MINUS_INFINITY if held is None else add_scores(held, score)
    replace_scores(cluster, dependent, work, "colocation", colocation.id)


def _promote_with(cluster: Cluster, dependent: Resource, clone: Resource, colocation: Colocation) -> int:
    partner = compatible_instance(cluster, dependent, clone, colocation.primary_role, False, colocation.node_attribute)
    if partner is not None:
        dependent.priority = add_scores(dependent.priority, colocation.score)
        return colocation.score
    if colocation.score >= INFINITY:
        dependent.priority = add_scores(dependent.priority, MINUS_INFINITY)
        return MINUS_INFINITY
    return 0


def _is_interleaved(colocation: Colocation, clone: Resource) -> bool:
    configured = colocation.dependent
    if configured.kind < CLONE or not configured.settings.interleave:
        return False
    return configured.settings.clone_node_max == clone.settings.clone_node_max
