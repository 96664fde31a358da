"""Processes that outlive the agent that started them: known by more than a number, and ended for sure.

A pid alone may be somebody else's by now. With the time of its start and the boot it is one process for ever; the
kernel's handle (pidfd) then keeps it apart from a successor between the look and the signal.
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

from ipc.digits import is_number
from ocf.state_file import head_of

_CLOCK_TICK_S = 0.01
"""File times lag behind the clock by up to one tick."""


@dataclass(frozen=True, slots=True)
class Process:
    """One process. `started`: ticks since the boot."""

    pid: int
    started: int
    boot: str


def process(pid: int) -> Process | None:
    """The process that has this pid now; None when it is gone or has ended (a zombie does nothing any more)."""
    fields = _stat(pid)
    return None if fields is None or fields[0] in ("Z", "X") else Process(pid, int(fields[19]), _boot())


def text_of(known: Process) -> str:
    """For a state file."""
    return f"{known.pid} {known.started} {known.boot}\n"


def read_process(text: str | None) -> Process | None:
    """What `text_of` wrote; None for anything else."""
    words = (text or "").split()
    if len(words) != 3 or not (is_number(words[0]) and is_number(words[1])):
        return None
    return Process(int(words[0]), int(words[1]), words[2])


def lives(known: Process) -> bool:
    """Whether this very process still runs."""
    return process(known.pid) == known


def pid_in(path: Path) -> int:
    """The pid that a daemon wrote into its file; 0 when there is none."""
    words = (head_of(path) or "").split()
    return int(words[0]) if words and is_number(words[0]) else 0


def successor_in(path: Path, noted: Process | None) -> Process | None:
    """The process that a pid file names, unless that is the number of the noted one, which has ended.

    A file that is older than the boot names nobody: it lay on a disk.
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
    """Return the live process that a pid file names, unless it is younger than the file and has reused the number."""
    found = successor_in(path, None)
    if found is None:
        return None
    age_s = time.clock_gettime(time.CLOCK_BOOTTIME) - found.started / os.sysconf("SC_CLK_TCK")
    return found if time.time() - age_s <= path.stat().st_mtime + _CLOCK_TICK_S else None


def program_of(pid: int) -> str:
    """The path of the program that it executes; empty when it can't be seen."""
    try:
        return os.readlink(f"/proc/{pid}/exe").removesuffix(" (deleted)")
    except OSError:
        return ""


def session_of(leader: Process, is_ours: Callable[[int], bool]) -> list[Process]:
    """The processes of a session: what a daemon has started and not let go, also after its own end.

    `is_ours` has the last word on each: after the last of them has ended, the session's number may be another one's.
    """
    present = process(leader.pid)
    if present is not None and present != leader:
        return []  # the kernel gives a number away only when no session has it any more
    found = []
    for name in os.listdir("/proc"):
        if name.isdecimal() and (fields := _stat(int(name))) is not None and int(fields[3]) == leader.pid:
            member = process(int(name))
            if member is not None and is_ours(member.pid):
                found.append(member)
    return found


def end(processes: Sequence[Process], steps: Sequence[tuple[signal.Signals, float]]) -> list[Process]:
    """Signal them and wait for their end; returns who is left.

    `steps`: a signal for all who are left, and how many seconds they have then. A step is over when all have ended.
    """
    with contextlib.ExitStack() as stack:
        handles: dict[int, Process] = {}
        for each in processes:
            with contextlib.suppress(ProcessLookupError):
                handle = os.pidfd_open(each.pid)
                stack.callback(os.close, handle)
                if lives(each):  # only now is it sure whose handle this is
                    handles[handle] = each
        for number, limit_s in steps:
            for handle in handles:
                with contextlib.suppress(ProcessLookupError):
                    signal.pidfd_send_signal(handle, number)
            _wait(handles, limit_s)
            if not handles:
                break
        return list(handles.values())


def send(known: Process, number: signal.Signals) -> None:
    """Signal this very process, if it still runs."""
    with contextlib.suppress(ProcessLookupError):
        handle = os.pidfd_open(known.pid)
        try:
            if lives(known):
                signal.pidfd_send_signal(handle, number)
        finally:
            os.close(handle)


def _wait(handles: dict[int, Process], limit_s: float) -> None:
    """Take out those that end, until none is left or the time is over."""
    poller = select.poll()
    for handle in handles:
        poller.register(handle, select.POLLIN)
    deadline = time.monotonic() + limit_s
    while handles and (left := deadline - time.monotonic()) > 0:
        for handle, _ in poller.poll(left * 1000):
            poller.unregister(handle)
            del handles[handle]


def _stat(pid: int) -> list[str] | None:
    """The fields of /proc/PID/stat from the state on, which is the third in proc(5); None when it is gone."""
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8", errors="replace") as file:
            return file.read().rpartition(")")[2].split()
    except OSError:
        return None


@cache
def _boot() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
