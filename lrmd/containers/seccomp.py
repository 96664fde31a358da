"""Reads the seccomp filters of a container's init process, and installs them for agents.

The kernel reveals filters only to a tracer that has stopped the process. The result is cached in a file, so each
container is stopped only once, briefly.

Source: ptrace(2) on PTRACE_SECCOMP_GET_FILTER, seccomp(2).
"""

import contextlib
import ctypes
import errno
import fcntl
import os
from collections.abc import Sequence
from itertools import count
from pathlib import Path

import msgspec

from lrmd.containers.init_process import ContainerInit

_DETACH, _SEIZE, _INTERRUPT, _GET_FILTER = 17, 0x4206, 0x4207, 0x420C
_GET_SECCOMP, _SET_SECCOMP, _MODE_FILTER = 21, 22, 2
_INSTRUCTION_BYTES, _INSTRUCTIONS_MAX = 8, 4096
_NO_DEBUGGERS = "3"

_libc = ctypes.CDLL(None, use_errno=True)
_libc.ptrace.argtypes = (ctypes.c_long, ctypes.c_long, ctypes.c_void_p, ctypes.c_void_p)
_libc.ptrace.restype = ctypes.c_long
_libc.prctl.argtypes = (ctypes.c_int, ctypes.c_ulong, ctypes.c_void_p, ctypes.c_ulong, ctypes.c_ulong)


class _Program(ctypes.Structure):
    _fields_ = (("length", ctypes.c_ushort), ("instructions", ctypes.c_char_p))


def has_filters(first: ContainerInit) -> bool:
    """Return whether the container's init process runs under a seccomp filter."""
    return first.status().get("Seccomp") == [str(_MODE_FILTER)]


def unfiltered_marker(init_cache: Path) -> Path:
    """Return the path of the marker file that records that a container's seccomp filters could not be read.

    The file identifies the container's init process.
    """
    return init_cache.with_name(f"{init_cache.name}@unfiltered")


def read_filters(first: ContainerInit, kept: Path) -> list[bytes]:
    """Return the seccomp filters of a container's init process, oldest first.

    They are cached in the file `kept`. If the host does not allow reading filters, return an empty list, and agents
    then run unfiltered. Raise `OSError` instead for any failure that the container could provoke, such as by attaching
    its own tracer. The container must not be able to escape its filters that way.
    """
    if not has_filters(first) or _is_barred():
        return []
    with open(os.open(kept, os.O_RDWR | os.O_CREAT, 0o600), "r+b", buffering=0) as file:
        fcntl.flock(file, fcntl.LOCK_EX)  # A process can have only one tracer.
        with contextlib.suppress(msgspec.DecodeError):
            identity, filters = msgspec.msgpack.decode(file.read(), type=tuple[str, list[bytes]])
            if identity == first.identity:
                return filters
        filters = _read(first)
        with contextlib.suppress(OSError):  # Without the cache, the filters are read again.
            file.truncate(0)
            os.pwrite(file.fileno(), msgspec.msgpack.encode((first.identity, filters)), 0)
        return filters


def install(filters: Sequence[bytes]) -> None:
    """Install seccomp filters for this process and its descendants. Raise `OSError` on failure."""
    for instructions in filters:
        program = _Program(len(instructions) // _INSTRUCTION_BYTES, instructions)
        _checked("seccomp", _libc.prctl(_SET_SECCOMP, _MODE_FILTER, ctypes.byref(program), 0, 0))


def _is_barred() -> bool:
    """Return whether this process is unable to read other processes' seccomp filters.

    That is so if it runs under a seccomp filter itself, or if the Yama security module disables ptrace.
    """
    scope = Path("/proc/sys/kernel/yama/ptrace_scope")
    is_filtered = _libc.prctl(_GET_SECCOMP, 0, None, 0, 0) != 0
    return is_filtered or (scope.exists() and scope.read_text().strip() == _NO_DEBUGGERS)


def _read(first: ContainerInit) -> list[bytes]:
    if _libc.ptrace(_SEIZE, first.pid, None, None) < 0:
        if ctypes.get_errno() == errno.EACCES:  # Denied by SELinux or AppArmor.
            return []
        raise OSError(
            f"cannot read the seccomp filter of the container's init process: {os.strerror(ctypes.get_errno())}"
        )
    _checked("ptrace", _libc.ptrace(_INTERRUPT, first.pid, None, None))
    status = os.waitpid(first.pid, 0)[1]
    try:
        return _read_from_stopped(first.pid)
    finally:
        held_back = os.WSTOPSIG(status) if os.WIFSTOPPED(status) and not status >> 16 else 0
        _libc.ptrace(_DETACH, first.pid, None, held_back)


def _read_from_stopped(pid: int) -> list[bytes]:
    filters = []
    room = ctypes.create_string_buffer(_INSTRUCTION_BYTES * _INSTRUCTIONS_MAX)
    for number in count():
        length = _libc.ptrace(_GET_FILTER, pid, number, room)
        if length < 0 and ctypes.get_errno() in (errno.ENOENT, errno.EINVAL, errno.EIO):
            break  # There are no more filters, or the kernel does not support this request.
        filters.append(room.raw[: _checked("ptrace", length) * _INSTRUCTION_BYTES])
    return filters


def _checked(call: str, result: int) -> int:
    if result < 0:
        raise OSError(f"{call}: {os.strerror(ctypes.get_errno())}")
    return result
