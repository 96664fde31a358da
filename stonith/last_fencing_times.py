"""Determine when each node was last fenced, by the local clock, for DLM.

DLM asks whether a node was fenced after a failure that it observed locally. Fencing records carry timestamps from other
clocks and can arrive much later, so only events that this controller witnessed are used.
"""

from collections.abc import Mapping

import msgspec

from ipc.time_units import Milliseconds, WallSeconds
from stonith.messages import FenceRecord


class Instant(msgspec.Struct, frozen=True):
    """A point in time, recorded on both the wall clock and the monotonic clock.

    The latter is unaffected by clock changes.
    """

    now: Milliseconds
    wall: WallSeconds


class LastFencingTimes:
    """Tracks membership changes and fencing results to derive each node's last fencing time."""

    def __init__(self, node: str) -> None:
        self._node = node.lower()
        self._here: dict[str, int] = {}
        """The generation of each member, by lower-case name."""
        self._left: dict[str, tuple[int, Instant]] = {}
        """The last generation of each node that left the view, and the time at which it left."""
        self._ended: dict[str, int] = {}
        """The latest fenced generation of each node."""
        self._witnessed: dict[str, Instant] = {}

    def members_changed(self, incarnations: Mapping[str, int], at: Instant) -> None:
        """Record the current members and their incarnation numbers."""
        before, self._here = self._here, {name.lower(): incarnation for name, incarnation in incarnations.items()}
        if before.get(self._node) != self._here.get(self._node):  # this node rejoined and may have missed restarts
            self._left.clear()
            self._witnessed.clear()
            return
        self._left |= {
            name: (incarnation, at) for name, incarnation in before.items() if self._here.get(name) != incarnation
        }

    def recorded(self, record: FenceRecord, at: Instant | None) -> None:
        """Update the last fencing times from a new or changed fencing record.

        `at` is the time at which the record changed, or None if that is unknown.
        """
        if record.state.has_fenced(record.action):
            name = record.target.lower()
            self._ended[name] = max(record.life, self._ended.get(name, 0))
            if at is not None:
                self._witnessed[name] = at

    def until(self, target: str, present: Instant) -> WallSeconds:
        """Return the time at which a node was last fenced or manually confirmed down, or 0 if it never was.

        A failure of the node at or before this time needs no further fencing. If fencing took down a running node, the
        cluster notices the loss only after the fencing has completed. That later time is then returned, so that the
        node is not fenced again.
        """
        name = target.lower()
        instants = [self._witnessed[name]] if name in self._witnessed else []
        if name in self._left:
            incarnation, at = self._left[name]
            if name not in self._ended or incarnation > self._ended[name]:
                return WallSeconds(0)
            instants.append(at)
        times = (min(each.wall, present.wall - (present.now - each.now) // 1000) for each in instants)
        return WallSeconds(max(times, default=0))
