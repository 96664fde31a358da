"""List and inspect the machine's processes. This is the only module that scans /proc or imports psutil.

A process that exits during an inspection yields empty values, never an exception. A process runs until its last thread
has exited, even if its main thread is a zombie.

No function accesses a file that a process uses, so an unresponsive file server does not block a scan. This rules out
psutil's `exe`, `cwd`, `open_files` and `memory_maps`, which call stat(2) on such files. psutil's `create_time` is not
used either: it changes when the clock is set, and state files identify a process by its start time in clock ticks.
"""

import errno
import os
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

import psutil

from ipc.system import syscalls
from ocf.lib import call_timeouts
from ocf.lib.mounts import mounted_at, parse_mountinfo

_LISTINGS_MAX = 20
"""Ends a scan on a machine that starts processes all the time."""
_MEMORY_S_MAX = 2.0
"""How long to wait for the memory of a process that is loading a program or is blocked in the kernel."""
_PF_KTHREAD = 0x200000
_NO_PROCESS = (errno.ESRCH, errno.EINVAL, errno.ENOENT)
"""The errors of pidfd_open(2) for a number that is unused, or names only a thread, a process group or a session."""


@dataclass(frozen=True, slots=True)
class ProcessInfo:
    """A running process. The fields are a snapshot, and the methods read its current properties."""

    pid: int
    started: int
    """The start time in clock ticks since boot."""
    name: str
    """The command name, which the kernel truncates to 15 bytes."""
    parent: int
    session: int
    is_kernel_thread: bool
    thread: int
    """The id of a running thread. The /proc directory of a main thread that has exited is mostly empty."""

    def path(self, name: str) -> str:
        """Return the path of an entry in the process's /proc directory."""
        return f"/proc/{self.thread}/{name}"

    def read(self, name: str) -> str:
        """Return the content of a file in the process's /proc directory, or "". For `maps`, use `memory_map`."""
        return _read(self.thread, name)

    def link(self, name: str) -> str:
        """Return the target of a link in the process's /proc directory, or ""."""
        try:
            return os.readlink(self.path(name))
        except OSError:
            return ""

    def program(self) -> str:
        """Return the path of the executable, even if that file has been deleted, or ""."""
        return self.link("exe").removesuffix(" (deleted)")

    def threads(self) -> list[int]:
        return _threads(self.pid)

    def uid(self) -> int | None:
        """Return the real user ID, or None if the process has exited."""
        try:
            return psutil.Process(self.thread).uids().real
        except psutil.Error, OSError:
            return None

    def arguments(self) -> list[str]:
        """Return the command line. If the process has replaced it by a title, the title may be split at spaces."""
        text = self._from_memory(lambda thread: "\0".join(psutil.Process(thread).cmdline())).rstrip("\0")
        return text.split("\0") if text else []

    def title(self) -> str:
        """Return the command line as one string, as ps(1) shows it."""
        return " ".join(self.arguments())

    def environment(self) -> list[str]:
        """Return the initial environment as NAME=VALUE strings."""
        text = self._from_memory(lambda thread: "\0".join(map("=".join, psutil.Process(thread).environ().items())))
        return text.split("\0") if text else []

    def memory_map(self) -> str:
        """Return the content of /proc/PID/maps, or ""."""
        return self._from_memory(lambda thread: _read(thread, "maps"))

    def has_our_root(self) -> bool:
        """Return whether the process has the caller's root directory, unlike a process in a container or chroot."""
        ours = _root_mount(_read("self", "mountinfo"))
        return self.link("root") == "/" and _root_mount(self.read("mountinfo")) == ours

    def is_local(self) -> bool:
        """Return whether the process shares the caller's root directory and PID and network namespaces.

        A process in a container can have the same program path and arguments as a service of the host.
        """
        spaces = ("ns/pid", "ns/net")
        return all(self.link(name) == os.readlink(f"/proc/self/{name}") for name in spaces) and self.has_our_root()

    def _from_memory(self, read: Callable[[int], str]) -> str:
        """Return the result of a function that reads the process's memory through a thread, or "".

        The result is empty during execve(2), so the function is then called again.
        """
        deadline, thread = time.monotonic() + _MEMORY_S_MAX, self.thread
        while time.monotonic() < deadline:
            before = _stat(thread)
            if before is None or not before.has_memory:  # The thread has exited, but another one may still run.
                current = find(self.pid)
                if current is None or current.thread == thread:
                    return ""
                thread = current.thread
                continue
            if before.started != self.started and thread == self.pid:
                return ""  # The pid was reused.
            if before.state == "D":
                # The process may hold the lock on its memory while it waits for a file server.
                text = call_timeouts.call_in_child(partial(_attempt, read, thread), _MEMORY_S_MAX) or ""
            else:
                text = _attempt(read, thread)
            if text or (not before.is_loading and (after := _stat(thread)) and after.layout == before.layout):
                return text
            time.sleep(0.001)
        return ""


class Usage(NamedTuple):
    """The resources that a process has used."""

    cpu_s: float
    children_cpu_s: float
    resident_bytes: int
    is_sleeping: bool


def find(pid: int) -> ProcessInfo | None:
    """Return the running process with this pid, or None. The id of a thread is not a pid."""
    stat = _stat(pid)
    if stat is None or not stat.is_main_thread or (stat.state in "ZX" and stat.threads <= 1):
        return None
    thread = pid
    if not stat.has_memory and stat.threads > 1:
        thread = next((each for each in _threads(pid) if (other := _stat(each)) and other.has_memory), pid)
    return ProcessInfo(pid, stat.started, stat.name, stat.parent, stat.session, stat.is_kernel_thread, thread)


def scan() -> Iterator[ProcessInfo]:
    """Yield the running processes, including the caller and kernel threads.

    A process can fork and exit after /proc was listed, so the listing is repeated until it has no new entry.
    """
    seen: set[int] = set()
    for _ in range(_LISTINGS_MAX):
        if not (new := [pid for pid in psutil.pids() if pid not in seen]):
            return
        seen.update(new)
        yield from filter(None, map(find, new))


def open_pidfd(pid: int, started: int | None = None) -> int | None:
    """Return a pidfd, which the caller must close, or None if the process does not exist.

    With `started`, also return None unless the process is running and has this start time.
    """
    try:
        descriptor = syscalls.pidfd_open(pid)
    except OSError as error:
        if error.errno in _NO_PROCESS:
            return None
        raise
    # Checking after the open ensures that the pidfd refers to the checked process.
    if started is None or ((found := find(pid)) and found.started == started):
        return descriptor
    os.close(descriptor)
    return None


def usage(pid: int) -> Usage:
    """Return a process's use of CPU and memory, or zeros if it has exited."""
    with suppress(psutil.Error, OSError):
        process = psutil.Process(pid)
        with process.oneshot():
            times, is_sleeping = process.cpu_times(), process.status() == psutil.STATUS_SLEEPING
            children_s = times.children_user + times.children_system
            return Usage(times.user + times.system, children_s, process.memory_info().rss, is_sleeping)
    return Usage(0.0, 0.0, 0, is_sleeping=False)


class _Stat(NamedTuple):
    """Fields of /proc/PID/stat, most of which psutil does not provide. See proc_pid_stat(5)."""

    name: str
    state: str
    parent: int
    session: int
    is_kernel_thread: bool
    threads: int
    started: int
    has_memory: bool
    is_loading: bool
    """Whether execve(2) has replaced the memory, but has not yet filled it."""
    is_main_thread: bool
    layout: tuple[str, ...]
    """The addresses of the code, the arguments and the environment."""


def _stat(pid: int) -> _Stat | None:
    head, _, tail = _read(pid, "stat").rpartition(")")  # The name can contain spaces and parentheses.
    if not (fields := tail.split()):
        return None
    return _Stat(
        name=head.partition("(")[2],
        state=fields[0],
        parent=int(fields[1]),
        session=int(fields[3]),
        is_kernel_thread=bool(int(fields[6]) & _PF_KTHREAD),
        threads=int(fields[17]),
        started=int(fields[19]),
        has_memory=fields[20] != "0",
        is_loading=fields[23] == "0",
        is_main_thread=fields[35] != "-1",  # Other threads have no exit signal.
        layout=(fields[23], *fields[45:49]),
    )


def _threads(pid: int) -> list[int]:
    try:
        return [each.id for each in psutil.Process(pid).threads()]
    except psutil.Error, OSError:
        return []


def _attempt(read: Callable[[int], str], thread: int) -> str:
    try:
        return read(thread)
    except psutil.Error, OSError:
        return ""


def _root_mount(mountinfo: str) -> tuple[int, int, str] | None:
    mount = mounted_at(parse_mountinfo(mountinfo), "/")
    return (mount.major, mount.minor, mount.root) if mount else None


def _read(pid: int | str, name: str) -> str:
    try:
        with open(f"/proc/{pid}/{name}", "rb", buffering=0) as file:
            return os.fsdecode(file.read())
    except OSError:
        return ""
