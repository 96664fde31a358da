"""Check that a worker has a caller's privileges and namespaces, and adopt its limits, priority, CPUs and groups."""

from __future__ import annotations

import os
import resource
import socket
import struct

from ipc.files.descriptors import closing_descriptor

_NAMESPACES = ("ns/mnt", "ns/net", "ns/uts", "ns/user", "root")
"""The links in /proc/PID that must match for names and paths to mean the same in both processes."""
_RIGHTS = (b"Uid:", b"Cap", b"NoNewPrivs:", b"Seccomp")
"""Prefixes of the lines in /proc/PID/status that describe user ids and privileges. /proc does not show securebits, so
the launcher checks those itself.
"""
_LIMITS = [getattr(resource, name) for name in sorted(dir(resource)) if name.startswith("RLIMIT_")]
_CREDENTIALS = struct.Struct("3i")
_FILES_MIN = 64
"""The lowest open-file limit that a worker can adopt. It has more files open than a new process."""


class IncompatibleCaller(Exception):
    """Raised when a pre-forked worker cannot run a tool for the calling process, which must then run the tool
    itself.
    """


class ProcessAttributes:
    """The privileges, namespaces and other attributes of the pre-forked tool workers.

    They are read once before forking, and compared with those of each process that asks a worker to run a tool.
    """

    def __init__(self) -> None:
        self._view = _namespaces(os.getpid())
        self._rights, self._groups = _status(os.getpid())
        self._label = _label(os.getpid())
        self._limits = [resource.getrlimit(which) for which in _LIMITS]
        self._nice = os.getpriority(os.PRIO_PROCESS, 0)
        self._scheduling = os.sched_getscheduler(0)
        self._processors = os.sched_getaffinity(0)

    def caller(self, connection: socket.socket) -> int:
        """Return the PID of the process at the other end of the connection.

        Raise IncompatibleCaller unless it has the same user, privileges, namespaces and security label as this process.
        """
        data = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size)
        pid, user, _ = _CREDENTIALS.unpack(data)
        if user != os.geteuid():
            raise IncompatibleCaller
        try:
            if _namespaces(pid) != self._view or _status(pid)[0] != self._rights or _label(pid) != self._label:
                raise IncompatibleCaller
        except OSError:
            raise IncompatibleCaller from None
        return int(pid)

    def adopt(self, pid: int) -> None:
        """Give this worker the process attributes that a child of the process `pid` would inherit.

        Raise IncompatibleCaller if that is not permitted.
        """
        try:
            self._adopt(pid)
        except OSError, ValueError:
            raise IncompatibleCaller from None

    def _adopt(self, pid: int) -> None:
        if 0 <= resource.prlimit(pid, resource.RLIMIT_NOFILE)[0] < _FILES_MIN:
            raise IncompatibleCaller
        groups = _status(pid)[1]
        if groups != self._groups:
            group, others = groups
            os.setgroups(others)
            os.setresgid(group, group, group)
        for which, own in zip(_LIMITS, self._limits, strict=True):
            wanted = resource.prlimit(pid, which)
            if wanted != own:
                _set_limit(which, wanted, own)
        nice = os.getpriority(os.PRIO_PROCESS, pid)
        if nice != self._nice:
            os.setpriority(os.PRIO_PROCESS, 0, nice)
        scheduling = os.sched_getscheduler(pid)
        if scheduling != self._scheduling:
            os.sched_setscheduler(0, scheduling, os.sched_getparam(pid))
        processors = os.sched_getaffinity(pid)
        if processors != self._processors:
            os.sched_setaffinity(0, processors)


def _set_limit(which: int, wanted: tuple[int, int], own: tuple[int, int]) -> None:
    """Set one of this process's resource limits (rlimits) to `wanted`.

    Keep the current hard limit if the process is not permitted to raise it.
    """
    try:
        resource.setrlimit(which, wanted)
    except ValueError:
        resource.setrlimit(which, (wanted[0], own[1]))


def _namespaces(pid: int) -> list[str]:
    return [os.readlink(f"/proc/{pid}/{name}") for name in _NAMESPACES]


def _label(pid: int) -> bytes:
    """Return a process's SELinux or AppArmor label, or empty bytes if there is none."""
    try:
        file = os.open(f"/proc/{pid}/attr/current", os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return b""
    try:
        return os.read(file, 4096)
    except OSError:
        return b""
    finally:
        os.close(file)


def _status(pid: int) -> tuple[list[bytes], tuple[int, list[int]]]:
    """Return the privilege lines of /proc/PID/status, and the effective and supplementary groups."""
    with closing_descriptor(os.open(f"/proc/{pid}/status", os.O_RDONLY | os.O_CLOEXEC)) as file:
        lines = os.read(file, 16_384).splitlines()
    group, others = 0, list[int]()
    for line in lines:
        if line.startswith(b"Gid:"):
            group, *rest = map(int, line.split()[1:])
            if rest != [group] * 3:
                raise IncompatibleCaller
        elif line.startswith(b"Groups:"):
            others = [int(word) for word in line.split()[1:]]
    return [line for line in lines if line.startswith(_RIGHTS)], (group, others)
