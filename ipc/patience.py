"""A time limit for another process that counts the chances which it had to run, not the clock (pure).

A machine may stand still: a snapshot, a live migration, a starved host. One timer at the end of the limit would be due
when it wakes, before the other process could say a word. So the limit goes by in steps, and the time by which a step
comes late does not count: who watches did not run then, and presumably nobody else.
"""

from ipc.timers import SetTimer
from ipc.units import Milliseconds

STEPS = 5
STEP_MS_MAX = 2000
LATE_MS = 100
"""A timer that comes less late than this says nothing of a pause."""
STRETCH_MAX = 4
"""A process that waits for a processor all the time has so many times its limit: every limit ends."""


class Patience:
    """One limit that runs, by one timer."""

    def __init__(self, timer: str, limit_ms: int, since: Milliseconds) -> None:
        self._timer = timer
        self._step_ms = max(1, min(limit_ms // STEPS, STEP_MS_MAX))
        self._ends_at = since + limit_ms
        self._due: int = since

    def step(self, now: Milliseconds) -> SetTimer:
        """The timer of the next step."""
        self._due = max(now, min(now + self._step_ms, self._ends_at))
        return SetTimer(self._timer, Milliseconds(self._due))

    def fired(self, now: Milliseconds, starved_ms: int = 0) -> SetTimer | None:
        """The timer came: the next one, or None when the limit is used up.

        `starved_ms`: how long the other process was ready to run during this step, and had no processor.
        """
        late_ms = now - self._due
        not_counted = min(starved_ms, self._step_ms - self._step_ms // STRETCH_MAX)
        if late_ms > LATE_MS:
            # The pause began somewhere in this step.
            not_counted = late_ms + max(not_counted, self._step_ms // 2)
        is_last = self._due >= self._ends_at and late_ms <= LATE_MS
        self._ends_at += not_counted
        return None if is_last or now >= self._ends_at else self.step(now)
