"""Collects the pending and successful fencing operations of all members on the DC.

The DC can change during a fencing operation, and may even be its target. Each member therefore reports its fencer's
status when it joins and after every change.
"""

from __future__ import annotations

from collections.abc import Callable

from crmd.peer_messages import NO_FENCING, FencingHere, RemoteJoin


class ClusterFencingStatus:
    """The DC's record of the running and completed fencing operations that each member has reported."""

    def __init__(self, last_seen: Callable[[str], int]) -> None:
        """Create the tracker of the members' fencing activity.

        The function `last_seen` returns a node's last known incarnation number, which changes each time the node
        restarts. It returns 0 for a node that has never been a member.
        """
        self.last_seen = last_seen
        self._reported: dict[str, FencingHere] = {}

    def update(self, member: str, fencing: FencingHere) -> tuple[str, ...]:
        """Store a member's report of its fencing operations, and return the nodes that it reports as fenced for the
        first time.

        A node is not returned if it has restarted and rejoined since that fencing.
        """
        before = self._reported.pop(member, NO_FENCING)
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

    def has_ended(self, join: RemoteJoin | None) -> bool:
        """Return whether a member has fenced a remote node after this join."""
        return any(join in fencing.remotes for fencing in self._reported.values())

    def by_another(self, target: str, me: str) -> str:
        """Return a member other than `me` that is fencing `target`, or an empty string."""
        return next((name for name, fencing in self._reported.items() if name != me and target in fencing.resets), "")

    def fenced_nodes(self) -> tuple[str, ...]:
        """Return the nodes that were fenced or manually confirmed as down, and have not rejoined since."""
        ended = (each for fencing in self._reported.values() for each in fencing.ended)
        return tuple(dict.fromkeys(name for name, incarnation in ended if self.last_seen(name) == incarnation))
