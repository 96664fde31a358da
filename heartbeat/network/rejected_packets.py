"""Count rejected packets and log them with a rate limit."""

from heartbeat.file_changes import RefusedSender
from ipc.log.record import Note
from ipc.time_units import Milliseconds

LOG_INTERVAL_MS = 10_000
JUST_NOW_MS = 10_000
SENDERS_MAX = 32
"""The maximum number of rejected senders that are tracked."""


class Refusals:
    """Logs the first rejected packet immediately, and later ones as a periodic summary."""

    def __init__(self) -> None:
        self.total = 0
        self._untold = 0
        self._told_at: Milliseconds | None = None
        self._last: dict[str, tuple[Milliseconds, RefusedSender]] = {}
        """The time and reason of the last rejection, by source address."""

    def count(self, source: str, reason: str, now: Milliseconds, node: str = "", verdict: str = "") -> Note | None:
        """Count a rejected packet, and return a log record if the rate limit allows one."""
        self.total += 1
        self._untold += 1
        address = source.rpartition(":")[0].strip("[]")
        self._last.pop(address, None)  # the newest comes last
        self._last[address] = (now, RefusedSender(address, reason, node, verdict))
        if len(self._last) > SENDERS_MAX:
            del self._last[next(iter(self._last))]
        if self._told_at is not None and now - self._told_at < LOG_INTERVAL_MS:
            return None
        count, self._untold, self._told_at = self._untold, 0, now
        others = f" ({count - 1} more rejected since the last such message)" if count > 1 else ""
        fields: dict[str, str | int | bool] = {"source": source, "reason": reason, "total": self.total}
        return Note("warning", "network.refused", f"Rejected a packet from {source}: {reason}{others}", fields)

    def recent(self, now: Milliseconds) -> tuple[RefusedSender, ...]:
        """Return the senders whose packets were rejected recently, with the reasons."""
        since = now - JUST_NOW_MS
        return tuple(sender for at, sender in self._last.values() if at >= since)
