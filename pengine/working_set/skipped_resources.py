"""Account for the node load and capacity of the resources that an incremental scheduler run skips."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

import msgspec

from cib.values.scalars import MINUS_INFINITY

if TYPE_CHECKING:
    from pengine.working_set.cluster_model import Node

AssignmentKey = tuple[int, ...]
"""The sort key for the assignment order of top-level resources.

It consists of the negated priority, the `RankingScores` rank if a placement strategy is set, and the position in the
configuration.
"""


class RankingScores(msgspec.Struct):
    """The scores that determine how early a top-level resource is assigned when `placement-strategy` is set.

    `here` is the score on the resource's current node, and `scores` holds the scores by node index. `follows` is true
    if the scores include those of a resource that it is colocated with. In that case, unavailable nodes score
    -INFINITY.
    """

    here: int
    scores: list[int]
    follows: bool

    def rank(self, order: Sequence[int], usable: Sequence[bool]) -> AssignmentKey:
        """Return a sort key that is lower for resources assigned earlier. `order` lists node indices, best first."""
        scores, follows = self.scores, self.follows
        return -self.here, *[-scores[index] if usable[index] or not follows else -MINUS_INFINITY for index in order]


class CapacityClaim(msgspec.Struct):
    """The node capacity used by a top-level resource that an incremental scheduler run skips.

    When `placement-strategy` is set, this capacity must not be given to other resources. `used` is the utilization by
    node index. `primary` is the top-level resource that the skipped resource is colocated with, and is assigned first.
    `load_points` holds the indices of the nodes on which a start of the skipped resource would wait for the
    `load_stopped` pseudo-action.
    """

    standing: RankingScores
    used: dict[int, dict[str, int]]
    primary: str | None
    load_points: frozenset[int]


class SkippedResource(msgspec.Struct):
    """A top-level resource that an incremental scheduler run skips because it needs no actions.

    `taken` maps each node index to the number of the resource's primitives on that node.
    """

    name: str
    place: AssignmentKey
    taken: dict[int, int]
    claim: CapacityClaim | None = None

    def without(self, nodes: Collection[int]) -> SkippedResource:
        """Return a copy of this skipped resource that no longer counts towards the load of the nodes with the given
        indices.
        """
        taken = {index: count for index, count in self.taken.items() if index not in nodes}
        return SkippedResource(self.name, self.place, taken, self.claim)


class SkippedResources:
    """The resources that an incremental scheduler run skips because they need no actions.

    They still affect placement, because ties between nodes are broken by resource count or free capacity. To get the
    same result as a full run, each skipped resource is added to its nodes' load at the point where a full run would
    assign it.
    """

    __slots__ = ("_position", "_waiting", "configured", "crowded")

    def __init__(self, left_out: list[SkippedResource], configured: dict[str, int]) -> None:
        """Track the resources in `left_out`, which an incremental scheduler run skips.

        `configured` gives the position of every top-level resource in the configuration.
        """
        self._waiting = sorted(((resource.place, resource) for resource in left_out), key=_place)
        self._position = 0
        self.configured = configured
        self.crowded: set[str] = set()
        """The resources that cannot be skipped after all, because others have used up their capacity."""

    def __bool__(self) -> bool:
        """Return whether any resource is skipped."""
        return bool(self._waiting)

    def assignment_key(self, identifier: str, priority: int, rank: AssignmentKey = ()) -> AssignmentKey:
        """Return the sort key that determines when a resource is assigned to a node.

        In a tie, orphaned resources come last.
        """
        return -priority, *rank, self.configured.get(identifier, len(self.configured))

    def load_points(self) -> set[int]:
        """Return the indices of the nodes that need a `load_stopped` pseudo-action because of resources that the
        scheduler skips.
        """
        return set().union(*{one.claim.load_points for _, one in self._waiting if one.claim is not None})

    def rank(self, order: Sequence[int], usable: Sequence[bool]) -> None:
        """Sort the skipped resources into the assignment order of a placement strategy. See `RankingScores.rank`."""
        claims = {one.name: (one.claim, -one.place[0]) for _, one in self._waiting if one.claim is not None}
        places: dict[str, AssignmentKey] = {}
        for name, (claim, priority) in claims.items():
            place = self.assignment_key(name, priority, claim.standing.rank(order, usable))
            assigned: str | None = name
            while assigned is not None:
                places[assigned] = min(place, places.get(assigned, place))
                assigned = claims[assigned][0].primary
        self._waiting = sorted(((places[one.name], one) for _, one in self._waiting), key=_place)

    def apply_load(self, nodes: list[Node], before: AssignmentKey | None) -> None:
        """Add the resources that the scheduler skips to the load of their nodes.

        Only resources that precede the sort key `before` in the assignment order are added. If `before` is None, all
        are added.
        """
        while self._position < len(self._waiting):
            place, resource = self._waiting[self._position]
            if before is not None and place >= before:
                return
            for index, count in resource.taken.items():
                nodes[index].assigned_count += count
            if resource.claim is not None and resource.claim.used:
                self._consume_capacity(nodes, resource, resource.claim.used)
            self._position += 1

    def _consume_capacity(self, nodes: list[Node], resource: SkippedResource, used: dict[int, dict[str, int]]) -> None:
        for index in resource.taken:
            free = nodes[index].utilization
            for name, value in used[index].items():
                left = free[name] = free.get(name, 0) - value
                if left < 0:
                    self.crowded.add(resource.name)


def _place(waiting: tuple[AssignmentKey, SkippedResource]) -> AssignmentKey:
    return waiting[0]
