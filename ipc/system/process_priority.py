"""Drop the elevated priorities that a child process may inherit from the heartbeat daemon."""

import contextlib
import os


def give_up_realtime() -> None:
    """Switch this process to normal scheduling. Only the heartbeat daemon may run with real-time priority."""
    with contextlib.suppress(OSError):
        if os.sched_getscheduler(0) & ~os.SCHED_RESET_ON_FORK != os.SCHED_OTHER:
            os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))


def reset_priority() -> None:
    """Drop real-time scheduling, any negative nice value and any protection from the OOM killer."""
    give_up_realtime()
    with contextlib.suppress(OSError):
        if os.getpriority(os.PRIO_PROCESS, 0) < 0:
            os.setpriority(os.PRIO_PROCESS, 0, 0)
    with contextlib.suppress(OSError, ValueError), open("/proc/self/oom_score_adj", "r+", encoding="ascii") as file:
        if int(file.read()) < 0:
            file.seek(0)
            file.write("0")
