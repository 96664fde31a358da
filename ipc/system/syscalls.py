"""Linux system calls that not every build of Python exposes.

Portable builds, such as conda's, are compiled for kernels older than these calls, so `os` and `signal` omit them.

Source: pidfd_open(2), pidfd_send_signal(2), memfd_create(2), waitid(2) and epoll_ctl(2).
"""

import ctypes
import os

P_PIDFD = 3
EPOLLEXCLUSIVE = 1 << 28
_MFD_CLOEXEC = 1
# These numbers are the same on all supported architectures. glibc has wrappers only since 2.36.
_SYS_PIDFD_SEND_SIGNAL = 424
_SYS_PIDFD_OPEN = 434

_libc = ctypes.CDLL(None, use_errno=True)


def pidfd_open(pid: int) -> int:
    """Return a descriptor that refers to a process and becomes readable when the process exits. Raises OSError."""
    return _checked(_libc.syscall(_SYS_PIDFD_OPEN, pid, 0))


def pidfd_send_signal(pidfd: int, number: int) -> None:
    """Send a signal to the process that a pidfd refers to. Raises OSError."""
    _checked(_libc.syscall(_SYS_PIDFD_SEND_SIGNAL, pidfd, number, None, 0))


def memfd_create(name: str) -> int:
    """Return the descriptor of a new file that exists only in memory. It is closed on exec. Raises OSError."""
    return _checked(_libc.memfd_create(name.encode(), _MFD_CLOEXEC))


def _checked(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
