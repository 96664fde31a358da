"""Whether a process of the node sees and may do what a caller does, and taking over what can be taken over: limits,
priority, processors, groups."""

from __future__ import annotations

import os
import resource
import socket
import struct

_NAMESPACES = ("ns/mnt", "ns/net", "ns/uts", "ns/user", "root")
"""Links in /proc/PID: what a process sees under the same names only if these are the same."""
_RIGHTS = (b"Uid:", b"Cap", b"NoNewPrivs:", b"Seccomp")
"""Beginnings of lines of /proc/PID/status: which user a process is in every sense, and what it may do, or get to do,
besides what a user may. The launcher itself looks at its securebits, which no file shows."""
_LIMITS = [getattr(resource, name) for name in sorted(dir(resource)) if name.startswith("RLIMIT_")]
_CREDENTIALS = struct.Struct("3i")
_FILES_MIN = 64
"""So many open files a caller must allow: the processes here have more open than one that has just been started."""


class NotAlike(Exception):
    """The caller is to run the tool itself."""


class Likeness:
    """What the processes that carry out calls have in common, looked up once before they are forked."""

    def __init__(self) -> None:
        self._view = _view(os.getpid())
        self._rights, self._groups = _status(os.getpid())
        self._label = _label(os.getpid())
        self._limits = [resource.getrlimit(which) for which in _LIMITS]
        self._nice = os.getpriority(os.PRIO_PROCESS, 0)
        self._scheduling = os.sched_getscheduler(0)
        self._processors = os.sched_getaffinity(0)

    def caller(self, connection: socket.socket) -> int:
        """The process at the other end, if it is the same user, with the same rights, files, network and host name.

        Raises NotAlike.
        """
        data = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size)
        pid, user, _ = _CREDENTIALS.unpack(data)
        if user != os.geteuid():
            raise NotAlike
        try:
            if _view(pid) != self._view or _status(pid)[0] != self._rights or _label(pid) != self._label:
                raise NotAlike
        except OSError:
            raise NotAlike from None
        return int(pid)

    def take_over(self, pid: int) -> None:
        """Become like the caller in all that a new process would inherit. Raises NotAlike where that is not allowed."""
        try:
            self._take_over(pid)
        except (OSError, ValueError):
            raise NotAlike from None

    def _take_over(self, pid: int) -> None:
        if 0 <= resource.prlimit(pid, resource.RLIMIT_NOFILE)[0] < _FILES_MIN:
            raise NotAlike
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
    """Set the limit in force. How far it could be raised is less where only root could say otherwise."""
    try:
        resource.setrlimit(which, wanted)
    except ValueError:
        resource.setrlimit(which, (wanted[0], own[1]))


def _view(pid: int) -> list[str]:
    return [os.readlink(f"/proc/{pid}/{name}") for name in _NAMESPACES]


def _label(pid: int) -> bytes:
    """What SELinux or AppArmor lets a process do goes by this; empty where there is neither."""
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
    """The rights of a process, as the kernel shows them, and its groups: the effective one, and the others."""
    file = os.open(f"/proc/{pid}/status", os.O_RDONLY | os.O_CLOEXEC)
    try:
        lines = os.read(file, 16_384).splitlines()
    finally:
        os.close(file)
    group, others = 0, list[int]()
    for line in lines:
        if line.startswith(b"Gid:"):
            group, *rest = map(int, line.split()[1:])
            if rest != [group] * 3:
                raise NotAlike
        elif line.startswith(b"Groups:"):
            others = [int(word) for word in line.split()[1:]]
    return [line for line in lines if line.startswith(_RIGHTS)], (group, others)
