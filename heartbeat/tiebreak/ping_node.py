"""The pure core that uses ping replies to decide whether a node is isolated.

Only pings sent after the peer went silent count, because both nodes may have replies from before the partition. An
address counts only if it was replying until then. Otherwise a router restart would stop a node that has just lost its
peer.
"""

from ipc.time_units import Milliseconds


class PingNode:
    """Tracks when the ping addresses last replied. A reply from any one of them is sufficient."""

    def __init__(self, configured: bool, deadtime_ms: int) -> None:
        self.configured = configured
        """Whether a usable ping address is configured."""
        self._deadtime_ms = deadtime_ms
        self._asked_at: Milliseconds | None = None
        """The send time of the latest ping that was answered."""
        self._since = Milliseconds(0)
        self.other_reaches = False
        """Whether the peer last reported that it can reach a ping address."""

    def answered(self, asked_at: Milliseconds) -> None:
        """Record a reply to the ping that was sent at `asked_at`."""
        if self._asked_at is None or asked_at - self._asked_at > self._deadtime_ms:
            self._since = asked_at
        self._asked_at = max(asked_at, self._asked_at or asked_at)

    def reaches(self, now: Milliseconds) -> bool:
        """Return whether a ping sent within the last deadtime was answered."""
        return self._asked_at is not None and now - self._asked_at <= self._deadtime_ms

    def reached_since(self, now: Milliseconds) -> Milliseconds:
        """Return the time since which a ping address has been continuously reachable."""
        return self._since if not self.configured or self.reaches(now) else now

    def allows_survivor(self, silent_since: Milliseconds, now: Milliseconds) -> bool:
        """Return whether the ping results show that this node, which has lost its peer, is not the isolated one and may
        continue.

        Only a reply to a ping sent after the peer had been silent for half of deadtime counts. A shorter silence could
        be ordinary packet loss.
        """
        if not self.configured:
            return True
        half = self._deadtime_ms // 2
        # The peer can be declared lost earlier, if it hangs or sends a crash announcement.
        if self._asked_at is not None and self._asked_at >= min(silent_since + half, now - half):
            return True
        answered_until_then = self._asked_at is not None and self._asked_at >= silent_since - self._deadtime_ms
        return not (answered_until_then or self.other_reaches)

    def allows_lone_start(self, now: Milliseconds) -> bool:
        """Return whether the ping results allow a node that has not seen its peer to start alone."""
        return not self.configured or self.reaches(now)
