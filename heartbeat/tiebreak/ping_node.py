"""An address that tells a node whether it is cut off: one of ha.cf's `ping` and `ping_group` lines (pure core).

Only what was asked after the other node fell silent can tell anything: an answer from before the cut would be a
witness for both. And only an address that answered until then is a witness at all, or else a router that is being
restarted would stop a node that has just lost its partner.
"""

from ipc.units import Milliseconds


class PingNode:
    """Owns when an address has answered; one of several is enough."""

    def __init__(self, configured: bool, deadtime_ms: int) -> None:
        self.configured = configured
        """There is an address that could tell."""
        self._deadtime_ms = deadtime_ms
        self._asked_at: Milliseconds | None = None
        """When the newest question was sent that was answered."""
        self._since = Milliseconds(0)
        self.other_reaches = False
        """The other node's last word: it does."""

    def answered(self, asked_at: Milliseconds) -> None:
        """An address answered what it was asked then."""
        if self._asked_at is None or asked_at - self._asked_at > self._deadtime_ms:
            self._since = asked_at
        self._asked_at = max(asked_at, self._asked_at or asked_at)

    def reaches(self, now: Milliseconds) -> bool:
        """Whether one has answered lately."""
        return self._asked_at is not None and now - self._asked_at <= self._deadtime_ms

    def reached_since(self, now: Milliseconds) -> Milliseconds:
        """Since when one answers without a gap."""
        return self._since if not self.configured or self.reaches(now) else now

    def speaks_for_survivor(self, silent_since: Milliseconds, now: Milliseconds) -> bool:
        """Whether a node that has lost its partner may go on, as far as an address can tell.

        From half of deadtime on the silence is no lost packet, and the way to the address would have gone as well.
        """
        if not self.configured:
            return True
        half = self._deadtime_ms // 2
        # A partner may be given up before it was silent for so long, if it hangs or has said its last words.
        if self._asked_at is not None and self._asked_at >= min(silent_since + half, now - half):
            return True
        answered_until_then = self._asked_at is not None and self._asked_at >= silent_since - self._deadtime_ms
        return not (answered_until_then or self.other_reaches)

    def speaks_for_starter(self, now: Milliseconds) -> bool:
        """Whether a node that was with nobody yet may be more than cut off."""
        return not self.configured or self.reaches(now)
