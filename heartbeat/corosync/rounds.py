"""The timing of a node's periodic status messages on Corosync (pure core).

Corosync circulates its token 30 times after the last message. Idle nodes therefore send rarely, and at the same time.
See docs/design/corosync.md, "Idle traffic".
"""

from ipc.time_units import Milliseconds

IDLE_INTERVALS = 2.1
"""The keepalive intervals between the rounds of an idle node.

The fraction lets a slightly late keepalive of the DC still start the round.
"""


class Rounds:
    """Decides when a round starts, and how much of a peer's silence it proves.

    A round lasts from sending a periodic status message until Corosync delivers that message to its sender.
    """

    def __init__(self, interval_ms: int) -> None:
        self.interval_ms = interval_ms
        self.is_slow = False
        """Whether the next round is due after `IDLE_INTERVALS` instead of one interval."""
        self._started_at = Milliseconds(0)
        self._intervals = 0.0
        """The time between the last two rounds. A delay does not count, because it may have delayed the peers too."""
        self._traffic_at = Milliseconds(0)

    @property
    def due_at(self) -> Milliseconds:
        """The time at which the next round starts at the latest."""
        return Milliseconds(self._started_at + int(self._planned_intervals * self.interval_ms))

    @property
    def _planned_intervals(self) -> float:
        return IDLE_INTERVALS if self.is_slow else 1

    def start(self, now: Milliseconds, *, is_idle: bool) -> None:
        """Record that the node has sent its periodic status message."""
        self._intervals = min(self._planned_intervals, (now - self._started_at) / self.interval_ms)
        self._started_at, self.is_slow = now, is_idle

    def silence_since(self, heard_at: Milliseconds) -> float:
        """Return the intervals that the last round adds to the silence of a peer that last sent at `heard_at`."""
        return min(self._intervals, max(0, self._started_at - heard_at) / self.interval_ms)

    def follows_status(self, now: Milliseconds) -> bool:
        """Return whether a peer's status message starts a round, rather than belonging to the last one."""
        return now - self._started_at >= self.interval_ms // 2

    def record_traffic(self, now: Milliseconds) -> bool:
        """Record a controller's message, and return whether it starts a round.

        Only an isolated message does, such as the DC's keepalive, and only if no round has just started.
        """
        quiet_ms, self._traffic_at = now - self._traffic_at, now
        return quiet_ms >= self.interval_ms and now - self._started_at > self.interval_ms // 25
