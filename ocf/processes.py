"""Identify and terminate daemons that outlive the agent that started them.

A pid can be reused, so a process is identified by its pid, its start time and the boot id. Signals are sent through a
pidfd, which guards against reuse of the pid between the check and the signal.
"""

import contextlib
import os
import select
import signal
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from ipc.system import syscalls
from ipc.text.integer_parsing import is_number
from ocf.lib import process_table
from ocf.state_file import head_of

_CLOCK_TICK_S = 0.01
"""File times lag behind the clock by up to one tick."""


@dataclass(frozen=True, slots=True)
class Process:
    """The unique identity of a process. `started` is its start time in clock ticks since boot."""

    pid: int
    started: int
    boot: str


def process(pid: int) -> Process | None:
    """Return the running process that currently has this pid, or None."""
    found = process_table.find(pid)
    return None if found is None else identity(found)


def identity(found: process_table.ProcessInfo) -> Process:
    """Return the identity of a process from the process table."""
    return Process(found.pid, found.started, boot_id())


def matching(is_wanted: Callable[[process_table.ProcessInfo], bool]) -> list[Process]:
    """Return the running processes that satisfy a predicate."""
    return [identity(each) for each in process_table.scan() if is_wanted(each)]


def text_of(known: Process) -> str:
    """Serialise a process identity for a state file."""
    return f"{known.pid} {known.started} {known.boot}\n"


def read_process(text: str | None) -> Process | None:
    """Parse a process identity that `text_of` serialised for a state file. Return None if the text is invalid."""
    words = (text or "").split()
    if len(words) != 3 or not (is_number(words[0]) and is_number(words[1])):
        return None
    return Process(int(words[0]), int(words[1]), words[2])


def lives(known: Process) -> bool:
    """Return whether the process is still running. Another process with the same pid does not count."""
    return process(known.pid) == known


def pid_in(path: Path) -> int:
    """Return the pid in a pid file, or 0 if there is none."""
    words = (head_of(path) or "").split()
    return int(words[0]) if words and is_number(words[0]) else 0


def successor_in(path: Path, noted: Process | None) -> Process | None:
    """Return the process that has replaced the exited process `noted`, according to a pid file.

    Return None if the file still holds the old pid, or was written before the last boot.
    """
    pid = pid_in(path)
    if not pid or (noted is not None and pid == noted.pid):
        return None
    try:
        is_old = path.stat().st_mtime < time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)
    except OSError:
        return None
    return None if is_old else process(pid)


def writer_of(path: Path) -> Process | None:
    """Return the running process that a pid file names, or None.

    A process that started after the file was written has merely reused the pid, and is ignored.
    """
    found = successor_in(path, None)
    if found is None:
        return None
    age_s = time.clock_gettime(time.CLOCK_BOOTTIME) - found.started / os.sysconf("SC_CLK_TCK")
    return found if time.time() - age_s <= path.stat().st_mtime + _CLOCK_TICK_S else None


def program_of(pid: int) -> str:
    """Return the path of a process's executable, or "" if it cannot be read."""
    found = process_table.find(pid)
    return "" if found is None else found.program()


def session_of(leader: Process, is_ours: Callable[[int], bool]) -> list[Process]:
    """Return the processes in a daemon's session, even if the daemon itself has exited.

    The predicate `is_ours` filters out unrelated processes. It is needed because a session ID can be reused after the
    session has ended.
    """
    present = process(leader.pid)
    if present is not None and present != leader:
        return []  # the kernel reuses a pid only when no session has that id any more
    return matching(lambda each: each.session == leader.pid and is_ours(each.pid))


def end(processes: Sequence[Process], steps: Sequence[tuple[signal.Signals, float]]) -> list[Process]:
    """Terminate processes with a sequence of signals, and return the survivors.

    Each step is a signal and the maximum number of seconds to wait for the remaining processes to exit.
    """
    with contextlib.ExitStack() as stack:
        handles: dict[int, Process] = {}
        for each in processes:
            if each.boot == boot_id() and (handle := process_table.open_pidfd(each.pid, each.started)) is not None:
                stack.callback(os.close, handle)
                handles[handle] = each
        for number, limit_s in steps:
            for handle in handles:
                with contextlib.suppress(ProcessLookupError):
                    syscalls.pidfd_send_signal(handle, number)
            _wait(handles, limit_s)
            if not handles:
                break
        return list(handles.values())


def send(known: Process, number: signal.Signals) -> None:
    """Send a signal to the process if it is still running, guarding against pid reuse."""
    end([known], [(number, 0)])


def _wait(handles: dict[int, Process], limit_s: float) -> None:
    """Remove processes from `handles` as they exit, until none remains or the timeout expires."""
    poller = select.poll()
    for handle in handles:
        poller.register(handle, select.POLLIN)
    deadline = time.monotonic() + limit_s
    while handles and (left := deadline - time.monotonic()) > 0:
        for handle, _ in poller.poll(left * 1000):
            poller.unregister(handle)
            del handles[handle]


@cache
def boot_id() -> str:
    """Return the identifier of the current boot."""
    return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
