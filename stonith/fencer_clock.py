"""The time of the event that the fencer is handling."""

from ipc.time_units import Milliseconds, WallSeconds


class FencerClock:
    """The monotonic time of the current event, and the wall time derived from it.

    Only some events carry the wall time. Timeouts never depend on it, so a clock change affects only the history.
    """

    def __init__(self) -> None:
        self.now = Milliseconds(0)
        self._wall_ahead_ms = 0

    def set_wall_time(self, wall: WallSeconds) -> None:
        """Record that `now` corresponds to `wall`."""
        self._wall_ahead_ms = wall * 1000 - self.now

    def wall_time_at(self, monotonic_ms: int) -> WallSeconds:
        """Convert a monotonic time to wall time."""
        return WallSeconds((monotonic_ms + self._wall_ahead_ms) // 1000)

    @property
    def wall_time(self) -> WallSeconds:
        """The wall time of the current event."""
        return self.wall_time_at(self.now)
