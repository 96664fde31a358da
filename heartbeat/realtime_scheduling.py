"""Memory locking and real-time scheduling, which keep heartbeats on time."""

import ctypes
import os
import resource

from ipc.log.record import Note

PRIORITY_DEFAULT = 10

_MCL_CURRENT, _MCL_FUTURE, _MCL_ONFAULT = 1, 2, 4
_M_MMAP_THRESHOLD = -3
_LARGE_BLOCK_BYTES = 256 * 1024


def starved_ms(pid: int) -> int:
    """Return how long a process's main thread has waited for a CPU, or 0 if unknown.

    See the kernel's sched-stats.rst.
    """
    try:
        with open(f"/proc/{pid}/schedstat", "rb") as file:
            return int(file.read().split()[1]) // 1_000_000
    except OSError:
        return 0


def release_large_blocks_eagerly() -> None:
    """Make malloc return large blocks to the system immediately, so that they do not stay locked in memory."""
    ctypes.CDLL(None).mallopt(_M_MMAP_THRESHOLD, _LARGE_BLOCK_BYTES)


def become_realtime(priority: int | None) -> list[Note]:
    """Lock memory and enable real-time scheduling. Return a warning for each step that fails.

    Child processes inherit neither: memory locks end at fork, and SCHED_RESET_ON_FORK restores normal scheduling for
    children and threads.
    """
    notes: list[Note] = []
    refused = _lock_memory()
    if refused:
        text = f"Cannot lock memory ({refused}); heartbeats may be delayed when this machine swaps"
        notes.append(Note("warning", "realtime.memory", text))
    if refused := set_realtime_priority(priority or PRIORITY_DEFAULT):
        text = f"Cannot enable real-time scheduling ({refused}); heartbeats may be delayed under high load"
        notes.append(Note("warning", "realtime.class", text))
    return notes


def set_realtime_priority(priority: int) -> str:
    """Enable real-time scheduling for the calling thread. Return an error message, or an empty string on success."""
    try:
        os.sched_setscheduler(0, os.SCHED_RR | os.SCHED_RESET_ON_FORK, os.sched_param(priority))
    except OSError as error:
        return error.strerror or str(error)
    return ""


def _lock_memory() -> str:
    """Prevent this process from being swapped out, by locking each memory page when it is first used.

    Return an error message, or "" on success.
    """
    soft, _ = resource.getrlimit(resource.RLIMIT_MEMLOCK)
    if os.geteuid() != 0 and soft != resource.RLIM_INFINITY:
        return f"the limit is {soft} bytes"  # allocations beyond the limit would fail
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.mlockall(_MCL_CURRENT | _MCL_FUTURE | _MCL_ONFAULT) != 0:
        return os.strerror(ctypes.get_errno())
    return ""
