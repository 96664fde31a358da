"""Linux system calls that not every build of Python exposes.

Portable builds, such as conda's, are compiled for kernels older than these calls, so `os` and `signal` omit them.

Source: pidfd_open(2), pidfd_send_signal(2), memfd_create(2), posix_spawn(3), waitid(2) and epoll_ctl(2).
"""

import ctypes
import os
from collections.abc import Iterable, Mapping, Sequence

P_PIDFD = 3
EPOLLEXCLUSIVE = 1 << 28
_MFD_CLOEXEC = 1
# These numbers are the same on all supported architectures. glibc has wrappers only since 2.36.
_SYS_PIDFD_SEND_SIGNAL = 424
_SYS_PIDFD_OPEN = 434
_POSIX_SPAWN_SETSIGDEF = 0x04
_POSIX_SPAWN_SETSIGMASK = 0x08
_POSIX_SPAWN_SETSID = 0x80
_Opaque = ctypes.c_long * 128
"""Enough aligned memory for any of the structures of posix_spawn(3)."""

_libc = ctypes.CDLL(None, use_errno=True)


def pidfd_open(pid: int) -> int:
    """Return a descriptor that refers to a process and becomes readable when the process exits. Raises OSError."""
    if pid.bit_length() > 31:  # ctypes would truncate the number to the ID of another process
        raise OverflowError(f"{pid} is too large for a process ID")
    return _checked(_libc.syscall(_SYS_PIDFD_OPEN, pid, 0))


def pidfd_send_signal(pidfd: int, number: int) -> None:
    """Send a signal to the process that a pidfd refers to. Raises OSError."""
    _checked(_libc.syscall(_SYS_PIDFD_SEND_SIGNAL, pidfd, number, None, 0))


def memfd_create(name: str) -> int:
    """Return the descriptor of a new file that exists only in memory. It is closed on exec. Raises OSError."""
    return _checked(_libc.memfd_create(name.encode(), _MFD_CLOEXEC))


def spawn_in_new_session(
    argv: Sequence[str], environment: Mapping[str, str], descriptors: Sequence[int], default_signals: Iterable[int]
) -> int:
    """Start a program with vfork and return its pid. Raises OSError.

    `descriptors` become its descriptors 0, 1, 2 and so on. No signal is blocked, and `default_signals` get their
    default action.
    """
    arguments = _c_strings(argv)
    variables = _c_strings(f"{name}={value}" for name, value in environment.items())
    attributes, actions, signals = _Opaque(), _Opaque(), _Opaque()
    _libc.posix_spawnattr_init(attributes)
    _libc.posix_spawnattr_setflags(attributes, _POSIX_SPAWN_SETSID | _POSIX_SPAWN_SETSIGDEF | _POSIX_SPAWN_SETSIGMASK)
    _libc.posix_spawnattr_setsigmask(attributes, signals)
    for number in default_signals:
        _libc.sigaddset(signals, number)
    _libc.posix_spawnattr_setsigdefault(attributes, signals)
    _libc.posix_spawn_file_actions_init(actions)
    pid = ctypes.c_int()
    try:
        for target, source in enumerate(descriptors):
            _raise_if_error(_libc.posix_spawn_file_actions_adddup2(actions, source, target))
        _raise_if_error(_libc.posix_spawn(ctypes.byref(pid), arguments[0], actions, attributes, arguments, variables))
    finally:
        _libc.posix_spawn_file_actions_destroy(actions)
        _libc.posix_spawnattr_destroy(attributes)
    return pid.value


def _c_strings(texts: Iterable[str]) -> ctypes.Array[ctypes.c_char_p]:
    """Return a NULL-terminated array of strings."""
    encoded = [os.fsencode(text) for text in texts]
    if any(b"\0" in each for each in encoded):
        raise ValueError("embedded null byte")
    return (ctypes.c_char_p * (len(encoded) + 1))(*encoded)


def _raise_if_error(number: int) -> None:
    if number:
        raise OSError(number, os.strerror(number))


def _checked(result: int) -> int:
    if result < 0:
        _raise_if_error(ctypes.get_errno())
    return result
