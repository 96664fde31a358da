"""A timeout for another process that excludes time in which the process could not run (pure).

A snapshot, live migration or overloaded host can pause the whole machine. A single timer would then expire on wake-up,
before the watched process could respond. This timeout runs in steps instead. If a step fires late, the delay is not
counted, because the watched process was probably paused too.
"""

from ipc.time_units import Milliseconds
from ipc.timers import SetTimer

STEPS = 5
STEP_MS_MAX = 2000
LATE_MS = 100
"""The timer delay above which a pause is assumed."""
STRETCH_MAX = 4
"""The maximum factor by which CPU starvation extends a timeout, so that every timeout eventually expires."""


class PauseAwareTimeout:
    """A timeout that does not count time during which the machine or process was paused.

    It runs as a series of short timers, so that a pause shows up as a timer that fires late.
    """

    def __init__(self, timer: str, limit_ms: int, since: Milliseconds, stretch_max: int = STRETCH_MAX) -> None:
        self._stretch_max = stretch_max
        self._timer = timer
        self._step_ms = max(1, min(limit_ms // STEPS, STEP_MS_MAX))
        self._ends_at = since + limit_ms
        self._due: int = since

    def step(self, now: Milliseconds) -> SetTimer:
        """Return a request to set the next of the short timers that make up this timeout."""
        self._due = max(now, min(now + self._step_ms, self._ends_at))
        return SetTimer(self._timer, Milliseconds(self._due))

    def fired(self, now: Milliseconds, starved_ms: int = 0) -> SetTimer | None:
        """Handle the expiry of one of the short timers that make up this timeout.

        Return the next timer to set, or None if the whole timeout has expired. `starved_ms` is how long the monitored
        process waited for a CPU since the last timer.
        """
        late_ms = now - self._due
        not_counted = min(starved_ms, self._step_ms - self._step_ms // self._stretch_max)
        if late_ms > LATE_MS:
            # The pause began somewhere in this step.
            not_counted = late_ms + max(not_counted, self._step_ms // 2)
        is_last = self._due >= self._ends_at and late_ms <= LATE_MS
        self._ends_at += not_counted
        return None if is_last or now >= self._ends_at else self.step(now)
