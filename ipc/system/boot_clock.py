"""The clock of all daemons."""

import time

from ipc.time_units import Milliseconds


def boot_clock() -> Milliseconds:
    """Return CLOCK_BOOTTIME in milliseconds. This clock is monotonic and includes time spent suspended."""
    return Milliseconds(time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000)
