"""Operations on raw file descriptors: closing, locking, syncing and redirecting."""

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress


@contextmanager
def closing_descriptor(descriptor: int) -> Iterator[int]:
    """Close a descriptor at the end of a `with` block."""
    try:
        yield descriptor
    finally:
        os.close(descriptor)


@contextmanager
def exclusive_lock(path: str | os.PathLike[str]) -> Iterator[None]:
    """Wait for the flock on an existing file or directory, and hold it during a `with` block. Raises OSError."""
    with closing_descriptor(os.open(path, os.O_RDONLY)) as descriptor:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield


def sync_directory(directory: str | os.PathLike[str]) -> None:
    """Fsync a directory, so that created and renamed files survive a power failure. Raises OSError."""
    with closing_descriptor(os.open(directory, os.O_RDONLY | os.O_DIRECTORY)) as descriptor:
        os.fsync(descriptor)


def redirect_to_null(*targets: int) -> None:
    """Connect these descriptors to /dev/null. Raises OSError."""
    null = os.open(os.devnull, os.O_RDWR)
    for target in targets:
        os.dup2(null, target)
    if null not in targets:  # A target that was closed may have given its number to /dev/null.
        os.close(null)


def close_all_but(kept: int) -> None:
    """Close all file descriptors except the standard streams and `kept`."""
    for name in os.listdir("/proc/self/fd"):
        if int(name) > 2 and int(name) != kept:
            with suppress(OSError):  # the descriptor used for the listing is already closed
                os.close(int(name))
