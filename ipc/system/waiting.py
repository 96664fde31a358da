"""The polling loop of all code that blocks until a condition holds."""

from __future__ import annotations

import time
from collections.abc import Callable

FOREVER = float("inf")


def wait_for[T](condition: Callable[[], T], timeout_s: float, pause_s: float | Callable[[float], float] = 0.1) -> T:
    """Call `condition` until it returns a true value, and return that value. After the timeout, return its last value.

    The condition is always called at least once. It is also called once after the deadline, so that a stall of this
    process is not mistaken for a timeout. `pause_s` may be a function of the seconds waited so far.
    """
    began = time.monotonic()
    while True:
        waited_s = time.monotonic() - began
        found = condition()
        if found or waited_s >= timeout_s:
            return found
        time.sleep(pause_s(waited_s) if callable(pause_s) else pause_s)
