"""What a run leaves out because nothing has changed for it, and what the others feel of it: how full the nodes are."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

import msgspec

from cib.values.scalars import MINUS_INFINITY

if TYPE_CHECKING:
    from pengine.run.working import Node

Place = tuple[int, ...]
"""When an outermost resource is assigned: by priority (negated, so that the highest is first), under a placement
strategy then by its `Standing`, then as configured."""


class Standing(msgspec.Struct):
    """The scores by which an outermost resource gets its turn under a placement strategy.

    `here`: on the node that it has; `scores`: by the indices of nodes; `follows`: whether those of another resource
    are in them, which has none on a node that can't be used.
    """

    here: int
    scores: list[int]
    follows: bool

    def rank(self, order: Sequence[int], usable: Sequence[bool]) -> Place:
        """Return what is lower for those that choose earlier. `order`: the indices of the nodes, the best first."""
        scores, follows = self.scores, self.follows
        return -self.here, *[-scores[index] if usable[index] or not follows else -MINUS_INFINITY for index in order]


class Claim(msgspec.Struct):
    """What an outermost resource is to the others under a placement strategy.

    `used`: the utilization of its primitives, by the index of their node; `primary`: the outermost resource that it has
    to be with, which is assigned no later; `load_points`: the indices of nodes on which it would wait for room.
    """

    standing: Standing
    used: dict[int, dict[str, int]]
    primary: str | None
    load_points: frozenset[int]


class LeftOutResource(msgspec.Struct):
    """An outermost resource that is left out. `taken`: how many primitives have which node, by its index."""

    name: str
    place: Place
    taken: dict[int, int]
    claim: Claim | None = None

    def without(self, nodes: Collection[int]) -> LeftOutResource:
        """Return it with nothing on the nodes that have these indices."""
        taken = {index: count for index, count in self.taken.items() if index not in nodes}
        return LeftOutResource(self.name, self.place, taken, self.claim)


class LeftOut:
    """All that a run leaves out.

    Where several nodes are equally good, the one with fewer resources is chosen, or with more room; so what is left out
    has to count on its nodes from the moment on at which it would have been assigned.
    """

    __slots__ = ("_position", "_waiting", "configured", "crowded")

    def __init__(self, left_out: list[LeftOutResource], configured: dict[str, int]) -> None:
        """`configured` are the positions of all outermost resources in the configuration."""
        self._waiting = sorted(((resource.place, resource) for resource in left_out), key=_place)
        self._position = 0
        self.configured = configured
        self.crowded: set[str] = set()
        """Those whose room others have taken, and which so can't be left out."""

    def __bool__(self) -> bool:
        """Say whether anything is left out."""
        return bool(self._waiting)

    def place_of(self, identifier: str, priority: int, rank: Place = ()) -> Place:
        """Return when a resource of the run is assigned; what is not configured comes last."""
        return -priority, *rank, self.configured.get(identifier, len(self.configured))

    def load_points(self) -> set[int]:
        """Return the indices of the nodes on which any of them would wait for room."""
        return set().union(*{one.claim.load_points for _, one in self._waiting if one.claim is not None})

    def rank(self, order: Sequence[int], usable: Sequence[bool]) -> None:
        """Put them into the order of a placement strategy; see `Standing.rank`."""
        claims = {one.name: (one.claim, -one.place[0]) for _, one in self._waiting if one.claim is not None}
        places: dict[str, Place] = {}
        for name, (claim, priority) in claims.items():
            place = self.place_of(name, priority, claim.standing.rank(order, usable))
            assigned: str | None = name
            while assigned is not None:
                places[assigned] = min(place, places.get(assigned, place))
                assigned = claims[assigned][0].primary
        self._waiting = sorted(((places[one.name], one) for _, one in self._waiting), key=_place)

    def settle(self, nodes: list[Node], before: Place | None) -> None:
        """Let those count that would have been assigned before a place (None: all)."""
        while self._position < len(self._waiting):
            place, resource = self._waiting[self._position]
            if before is not None and place >= before:
                return
            for index, count in resource.taken.items():
                nodes[index].assigned_count += count
            if resource.claim is not None and resource.claim.used:
                self._take_room(nodes, resource, resource.claim.used)
            self._position += 1

    def _take_room(self, nodes: list[Node], resource: LeftOutResource, used: dict[int, dict[str, int]]) -> None:
        for index in resource.taken:
            free = nodes[index].utilization
            for name, value in used[index].items():
                left = free[name] = free.get(name, 0) - value
                if left < 0:
                    self.crowded.add(resource.name)


def _place(waiting: tuple[Place, LeftOutResource]) -> Place:
    return waiting[0]
