"""Lists the current user's processes, including those that a single pass over /proc would miss."""

import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

EXEC_WAIT_S_MAX = 2.0
# Positions in /proc/PID/stat after the command's name; see proc_pid_stat(5).
_VSIZE, _ENV_START, _ENV_END = 20, 47, 48


class Process(NamedTuple):
    pid: int
    environment: bytes
    command: bytes


def own_processes() -> Iterator[Process]:
    """Yield the other processes of this user that still have a running thread.

    A process may fork and exit after /proc was listed, so the listing is repeated until it has no new entry.
    """
    seen = {os.getpid()}
    while new := {int(name) for name in os.listdir("/proc") if name.isdigit()} - seen:
        seen |= new
        for pid in sorted(new):
            if process := _read_process(pid):
                yield process


def _read_process(pid: int) -> Process | None:
    """Read a process through any running thread. The main thread may exit while another finishes a write."""
    try:
        if os.stat(f"/proc/{pid}").st_uid not in (os.geteuid(), 0):  # An exited main thread belongs to root.
            return None
        threads = list(Path(f"/proc/{pid}/task").iterdir())
    except OSError:
        return None  # The process has exited.
    for thread in threads:
        try:
            if process := _read_thread(pid, thread):
                return process
        except OSError:
            continue  # The thread has exited, or is not readable.
    return None


def _read_thread(pid: int, thread: Path) -> Process | None:
    """Read a thread's environment and command line. Both are empty during execve(2), so wait for that call."""
    deadline = time.monotonic() + EXEC_WAIT_S_MAX
    while thread.stat().st_uid == os.geteuid() and time.monotonic() < deadline:
        environment, command = (thread / "environ").read_bytes(), (thread / "cmdline").read_bytes()
        if environment and command:
            return Process(pid, environment, command)
        fields = (thread / "stat").read_bytes().rpartition(b")")[2].split()
        if fields[_VSIZE] == b"0":
            return None  # A kernel thread, or a thread that has exited.
        if command and fields[_ENV_START] == fields[_ENV_END] != b"0":
            return Process(pid, b"", command)
        time.sleep(0.001)
    return None
