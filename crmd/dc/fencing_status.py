"""Collects the pending and successful fencing operations of all members on the DC.

The DC can change during a fencing operation, and may even be its target. Each member therefore reports its fencer's
status when it joins and after every change.
"""

from __future__ import annotations

from collections.abc import Callable

from crmd.peer_messages import NO_FENCING, FencingHere


class ClusterFencingStatus:
    """The latest fencer status of each member during one DC term."""

    def __init__(self, last_seen: Callable[[str], int]) -> None:
        """Create the tracker of the members' fencing activity.

        `last_seen` returns the generation (incarnation number) with which a node was last a member, or 0 if it never
        was.
        """
        self.last_seen = last_seen
        self._reported: dict[str, FencingHere] = {}

    def update(self, member: str, fencing: FencingHere | None) -> tuple[str, ...]:
        """Store a member's fencer status, and return the nodes that it newly reports as fenced since they last started.

        `fencing` is None for a member that runs an earlier release.
        """
        before = self._reported.pop(member, NO_FENCING)
        if fencing is None:
            return ()
        self._reported[member] = fencing
        return tuple(
            name
            for name, incarnation in fencing.ended
            if (name, incarnation) not in before.ended and self.last_seen(name) == incarnation
        )

    def forget(self, member: str) -> None:
        """Discard the fencer status of a member whose controller is gone."""
        self._reported.pop(member, None)

    def under_way(self, target: str) -> bool:
        """Return whether any member has a queued, delayed or running fencing operation against `target`."""
        return any(target in fencing.resets for fencing in self._reported.values())

    def ended(self, target: str) -> frozenset[tuple[str, int]]:
        """Return each successful fencing of `target` as (member that reported it, incarnation number that was
        fenced).
        """
        told = self._reported.items()
        return frozenset(
            (member, incarnation) for member, each in told for name, incarnation in each.ended if name == target
        )

    def by_another(self, target: str, me: str) -> str:
        """Return a member other than `me` that is fencing `target`, or an empty string."""
        return next((name for name, fencing in self._reported.items() if name != me and target in fencing.resets), "")

    def fenced_nodes(self) -> tuple[str, ...]:
        """Return the nodes that were fenced or manually confirmed as down, and have not rejoined since."""
        ended = (each for fencing in self._reported.values() for each in fencing.ended)
        return tuple(dict.fromkeys(name for name, incarnation in ended if self.last_seen(name) == incarnation))
