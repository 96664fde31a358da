"""Until when a node's past is known to be over, by this node's clock alone.

DLM asks whether a node was fenced after a failure that it saw here. The times in the records are those of other clocks,
and a record may be told long after its fencing. So only what this controller has witnessed counts.
"""

from collections.abc import Mapping

import msgspec

from ipc.units import Milliseconds, WallSeconds
from stonith.messages import FenceRecord


class Instant(msgspec.Struct, frozen=True):
    """One moment on both clocks of this node: the wall clock may be set at any time."""

    now: Milliseconds
    wall: WallSeconds


class FencedPast:
    """Follows views and records; nodes are named in small letters inside."""

    def __init__(self, node: str) -> None:
        self._node = node.lower()
        self._here: dict[str, int] = {}
        """The lives in the view."""
        self._left: dict[str, tuple[int, Instant]] = {}
        """The last life of each node that has left the view, and when."""
        self._ended: dict[str, int] = {}
        """The newest life of each that was fenced."""
        self._witnessed: dict[str, Instant] = {}

    def members_changed(self, lives: Mapping[str, int], at: Instant) -> None:
        """These lives are in the view now."""
        before, self._here = self._here, {name.lower(): life for name, life in lives.items()}
        if before.get(self._node) != self._here.get(self._node):  # this node was away, and has missed lives
            self._left.clear()
            self._witnessed.clear()
            return
        self._left |= {name: (life, at) for name, life in before.items() if self._here.get(name) != life}

    def recorded(self, record: FenceRecord, at: Instant | None) -> None:
        """A record is new or has changed; None: nobody knows when that happened."""
        if record.state.has_fenced(record.action):
            name = record.target.lower()
            self._ended[name] = max(record.life, self._ended.get(name, 0))
            if at is not None:
                self._witnessed[name] = at

    def until(self, target: str, present: Instant) -> WallSeconds:
        """Whatever had failed on that node by this time was ended by a fencing, or by a person's word; 0: nothing.

        A fencing that itself made the node fail is over before the loss is noticed: it counts until then.
        """
        name = target.lower()
        instants = [self._witnessed[name]] if name in self._witnessed else []
        if name in self._left:
            life, at = self._left[name]
            if name not in self._ended or life > self._ended[name]:
                return WallSeconds(0)
            instants.append(at)
        times = (min(each.wall, present.wall - (present.now - each.now) // 1000) for each in instants)
        return WallSeconds(max(times, default=0))
