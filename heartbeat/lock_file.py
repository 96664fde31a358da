"""Lock files in the run directory. A process holds its lock until it exits, so others can test whether it is alive."""

import fcntl
import os
from pathlib import Path


def is_locked(path: Path) -> bool:
    """Return whether a process holds the flock on `path`, without keeping the lock."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return False
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return True
    finally:
        os.close(descriptor)
    return False


def take_lock(path: Path) -> int | None:
    """Acquire the flock on `path` and return its descriptor, or None if another process holds it.

    The lock is released when the descriptor and all its duplicates are closed.
    """
    create = 0 if path.exists() else os.O_CREAT  # O_CREAT would block on a stalled file system.
    descriptor = os.open(path, os.O_RDONLY | create | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        return None
    return descriptor
