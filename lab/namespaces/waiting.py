"""The polling loop of the lab and the tests."""

import resource
import time
from collections.abc import Callable

from ipc.system import waiting
from lab.namespaces.node import HANGS_S, WaitTimeout

POLL_CPU_SHARE = 0.05
"""The share of one CPU that a long wait may spend on its condition."""
BACKOFF_MAX_S = 1.5


def wait_for[T](
    what: str,
    condition: Callable[[], T | None],
    timeout_s: float = HANGS_S,
    *,
    pause_s: float = 0.02,
    backs_off: bool = False,
) -> T:
    """Poll until `condition` returns a true value, and return that value. Raises `WaitTimeout`.

    With `backs_off`, a slow condition is polled less often, to leave CPU time for the cluster. For a condition that
    needs much CPU time, the pause also grows to a fifth of the time waited so far.
    """
    start = time.monotonic()
    used = _cpu_seconds()

    def growing_pause(polled_s: float) -> float:
        nonlocal used
        waited_s = time.monotonic() - start
        before, used = used, _cpu_seconds()
        backoff = min((used - before) / POLL_CPU_SHARE, waited_s / 5, BACKOFF_MAX_S)
        return max(pause_s, waited_s - polled_s, backoff)

    if not (found := waiting.wait_for(condition, timeout_s, growing_pause if backs_off else pause_s)):
        raise WaitTimeout(f"timed out after {timeout_s:.0f} s waiting for this condition: {what}")
    return found


def _cpu_seconds() -> float:
    """Return the CPU time of this thread and of all finished child processes."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.thread_time() + children.ru_utime + children.ru_stime
