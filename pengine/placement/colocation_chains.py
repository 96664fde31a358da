"""Cache the combined node preferences of a chain of dependents, so that a chain of n colocations takes O(n) work.

`add_dependent_preferences` visits every direct and indirect dependent of a primary. In a chain, each resource therefore
visits all later ones. A `_Sum` describes the effect of those visits on any starting score, and is built from the sums
of the next dependents. The scores are the same as those of an exact visit: if a sum does not determine the result, the
dependents are visited one by one.
"""

from __future__ import annotations

import msgspec

from cib.values.scalars import INFINITY, MINUS_INFINITY
from pengine.constants import CLONE, GROUP, UNKNOWN
from pengine.placement.colocation_scores import add_dependent_preferences, add_one_source, chained_factor, score_factor
from pengine.placement.colocations import with_this_colocations
from pengine.working_set.cluster_model import Cluster, Resource
from pengine.working_set.constraint_types import Colocation
from pengine.working_set.score_change_log import replace_scores

UNCACHED_STEPS = 4
"""The mean number of visits per colocation from which the cache is used. Short chains are faster without it."""
SUMS_MAX = 1_000_000
"""The number of sums after which a scheduler run stops using the cache, to bound its time and memory."""


class _Sum(msgspec.Struct, frozen=True, gc=False):
    """A sequence of additions to one node's score: its total, and its lowest and highest subtotal, starting at 0."""

    total: int = 0
    lowest: int = 0
    highest: int = 0

    @classmethod
    def of(cls, amount: int) -> _Sum:
        if amount >= INFINITY:
            amount = 2 * INFINITY  # enough to raise any finite score to INFINITY
        return cls(amount, min(amount, 0), max(amount, 0))

    def then(self, later: _Sum) -> _Sum:
        return _Sum(
            self.total + later.total,
            min(self.lowest, self.total + later.lowest),
            max(self.highest, self.total + later.highest),
        )


_Sums = dict[int, _Sum]
"""The sum for each node index. A node that is missing is banned."""


class _CacheFull(Exception):
    """The scheduler run has computed `SUMS_MAX` sums."""


class ColocationChains:
    """Adds the preferences of dependents to their primaries during one scheduler run.

    Invariant: the sums of a colocation are cached only while the scores of all dependents in them are unchanged.
    Changes are read from the ledger.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._computed = 0
        self._reset()

    def _reset(self) -> None:
        self._usable, self._colocations = self._cluster.usable, len(self._cluster.colocations)
        self._ledger_position = self._cluster.ledger.position
        self._cacheable: dict[Resource, bool] = {}
        self._cache: dict[Colocation, dict[tuple[float, tuple[int, ...]], _Sums]] = {}
        """The sums of each colocation, by weight and by the nodes from which the primary is not banned."""
        self._readers: dict[str | Colocation, set[Colocation]] = {}
        """For a resource ID or a colocation, the colocations whose sums were computed from its scores or sums."""

    def add_dependent_preferences(self, primitive: Resource, colocation: Colocation) -> None:
        """Add the node preferences of a colocation's direct and indirect dependents to the scores of a primitive."""
        scores = self._cached_scores(primitive, colocation)
        if scores is None:
            add_dependent_preferences(self._cluster, primitive, colocation)
        else:
            replace_scores(self._cluster, primitive, scores, "dependent", colocation.id)

    def _cached_scores(self, primitive: Resource, colocation: Colocation) -> list[int] | None:
        """Return the primitive's new scores, or None if the dependents must be visited one by one."""
        cluster, scores = self._cluster, primitive.placement.allowed.scores
        if cluster.preference_steps < UNCACHED_STEPS * len(cluster.colocations):
            return None
        if _source(colocation).placement.approximated:
            return None
        self._discard_outdated()
        if not (colocation.has_influence() and _is_simple(primitive) and self._is_cacheable(_source(colocation))):
            return None
        nodes = tuple(index for index, score in enumerate(scores) if score > MINUS_INFINITY)
        try:
            return _apply(self._sums(colocation, score_factor(colocation.score), nodes), scores, cluster.usable)
        except _CacheFull:
            return None

    def _discard_outdated(self) -> None:
        cluster = self._cluster
        # Assigning a remote connection can change the usable nodes, and assigning a bundle can add colocations.
        if cluster.usable != self._usable or len(cluster.colocations) != self._colocations:
            self._reset()
        changed: list[str | Colocation] = [*cluster.ledger.resources_since(self._ledger_position)]
        self._ledger_position = cluster.ledger.position
        while changed:
            for reader in self._readers.pop(changed.pop(), ()):
                self._cache.pop(reader, None)
                changed.append(reader)

    def _is_cacheable(self, source: Resource) -> bool:
        """Return whether a resource and all its dependents are simple, and form no loop."""
        if source not in self._cacheable:
            self._cacheable[source] = False  # the answer if a loop leads back here
            if not _is_simple(source):
                return False
            for colocation in _influencing(source):  # Recursion through `all` would overflow the C stack.
                if not self._is_cacheable(_source(colocation)):
                    return False
            self._cacheable[source] = True
        return self._cacheable[source]

    def _sums(self, colocation: Colocation, factor: float, nodes: tuple[int, ...]) -> _Sums:
        """Return what a colocation's dependents add to a primary that is banned from all nodes except `nodes`."""
        self._computed += len(nodes)  # The caller also combines cached sums, and a dense set has many of them.
        if self._computed > SUMS_MAX:
            raise _CacheFull
        cached = self._cache.setdefault(colocation, {})
        if (factor, nodes) in cached:
            return cached[factor, nodes]
        source = _source(colocation)
        for resource in (source, colocation.dependent):
            self._readers.setdefault(resource.id, set()).add(colocation)
        # All simple resources see the same node attributes, so the source can stand in for the primary.
        amounts = add_one_source(self._cluster, source, source, [0] * len(self._usable), colocation, factor, False)
        sums = {index: _Sum.of(amounts[index]) for index in nodes if amounts[index] > MINUS_INFINITY}
        if any(self._usable[index] for index in sums):
            for following in _influencing(source):
                self._readers.setdefault(following, set()).add(colocation)
                later = self._sums(following, chained_factor(factor, following), tuple(sums))
                sums = {index: sums[index].then(each) for index, each in later.items()}
        else:
            sums = dict.fromkeys(nodes, _Sum())  # A dependent that would ban every usable node is ignored.
        cached[factor, nodes] = sums
        return sums


def _apply(sums: _Sums, scores: list[int], usable: list[bool]) -> list[int] | None:
    """Return `scores` with the sums added, or None if the sums do not determine the result.

    They do if no subtotal reaches -INFINITY, and one usable node never has a negative score. Without such a node,
    further dependents might have to be ignored.
    """
    result = [min(score, MINUS_INFINITY) for score in scores]  # ABSENT is lower, and is kept
    has_node = False
    for index, each in sums.items():
        score = scores[index]
        lowest = INFINITY if score >= INFINITY else score + each.lowest
        if lowest <= MINUS_INFINITY:
            return None
        has_node = has_node or (lowest >= 0 and usable[index])
        result[index] = INFINITY if score + each.highest >= INFINITY else score + each.total
    return result if has_node else None


def _source(colocation: Colocation) -> Resource:
    """Return the resource whose scores are the preferences of a colocation's dependent."""
    dependent = colocation.dependent
    return dependent.children[0] if dependent.kind == GROUP else dependent


def _influencing(primary: Resource) -> list[Colocation]:
    return [colocation for colocation in with_this_colocations(primary) if colocation.has_influence()]


def _is_simple(resource: Resource) -> bool:
    """Return whether a resource's preferences depend on neither roles, instances nor the hosts of guest nodes."""
    outermost = resource.outermost()
    return (
        outermost.kind < CLONE
        and "container-attribute-target" not in resource.meta
        and all(location.role == UNKNOWN for location in outermost.locations)
    )
