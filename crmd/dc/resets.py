"""Which nodes are being reset, and which lives are over: what the fencers of all members know, in the DC's hands.

A fencer carries out what a DC asked for, and DCs change meanwhile: the one that asked may be the very node that was
reset. So every member tells the DC that it joins, and then at each change, what its fencer is at and what came of it.
"""

from __future__ import annotations

from collections.abc import Callable

from crmd.peer_messages import NO_FENCING, FencingHere


class Resets:
    """What each member told last, in one term."""

    def __init__(self, last_seen: Callable[[str], int]) -> None:
        """`last_seen` tells the life in which a node was last in a view here (0: never)."""
        self.last_seen = last_seen
        self._told: dict[str, FencingHere] = {}

    def told(self, member: str, fencing: FencingHere | None) -> tuple[str, ...]:
        """A member said what its fencer knows (one of an earlier release says nothing); returns the nodes whose last
        life is over by what is new in it."""
        before = self._told.pop(member, NO_FENCING)
        if fencing is None:
            return ()
        self._told[member] = fencing
        return tuple(
            name for name, life in fencing.ended if (name, life) not in before.ended and self.last_seen(name) == life
        )

    def forget(self, member: str) -> None:
        """A member's controller is gone, and with it whatever its fencer was at."""
        self._told.pop(member, None)

    def under_way(self, target: str) -> bool:
        """Whether a reset of this node is queued, delayed or begun anywhere."""
        return any(target in fencing.resets for fencing in self._told.values())

    def ended(self, target: str) -> frozenset[tuple[str, int]]:
        """Which members know which of this node's lives to be over; each reset that succeeds adds to it."""
        told = self._told.items()
        return frozenset((member, life) for member, each in told for name, life in each.ended if name == target)

    def by_another(self, target: str, me: str) -> str:
        """Another member than `me` that is at the reset of this node; empty if none is."""
        return next((name for name, fencing in self._told.items() if name != me and target in fencing.resets), "")

    def over(self) -> tuple[str, ...]:
        """The nodes whose last life was ended by a device, or is over by a person's word."""
        ended = (each for fencing in self._told.values() for each in fencing.ended)
        return tuple(dict.fromkeys(name for name, life in ended if self.last_seen(name) == life))
