"""Private temporary directories that can be cleaned up even after their process is killed.

The owner holds a lock on its directory. The kernel releases the lock when the process ends, so a later process can
recognise abandoned directories.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import tempfile
import weakref
from collections.abc import Iterator
from pathlib import Path


class WorkingDirectory:
    """A temporary directory that is removed on leaving a `with` block, on garbage collection or at exit."""

    def __init__(self, place: str | os.PathLike[str] | None, prefix: str) -> None:
        """Create the directory in `place`, or in the system's temporary directory if that is None. Raises OSError."""
        self.path, lock = _create_locked(place, prefix)
        self._end = weakref.finalize(self, _remove, self.path, lock)

    def __enter__(self) -> Path:
        return self.path

    def __exit__(self, *_: object) -> None:
        self.remove()

    def remove(self) -> None:
        """Delete the directory and release its lock."""
        self._end()


def _create_locked(place: str | os.PathLike[str] | None, prefix: str) -> tuple[Path, int]:
    while True:
        path = tempfile.mkdtemp(dir=place, prefix=prefix)
        # A concurrent cleanup may remove the directory before it is locked.
        try:
            lock = _locked(path, fcntl.LOCK_EX)
        except FileNotFoundError:
            continue
        if os.path.exists(path):
            return Path(path), lock
        os.close(lock)


def _locked(path: str, how: int) -> int:
    """Open a directory, lock it if the filesystem supports locks, and return the descriptor. Raises BlockingIOError."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, how)
    except BlockingIOError:
        os.close(descriptor)
        raise
    except OSError:
        if how & fcntl.LOCK_NB:
            os.close(descriptor)
            raise
    return descriptor


def _remove(path: Path, lock: int) -> None:
    shutil.rmtree(path, ignore_errors=True)
    os.close(lock)


def abandoned(place: str | os.PathLike[str] | None, prefix: str) -> Iterator[Path]:
    """Yield the temporary directories that killed processes of this user left behind.

    Each directory is removed after the caller has processed it.
    """
    top = tempfile.gettempdir() if place is None else os.fspath(place)
    try:
        found = [entry.path for entry in os.scandir(top) if entry.name.startswith(prefix)]
    except OSError:
        return
    for path in sorted(found):
        try:
            if os.lstat(path).st_uid != os.geteuid():
                continue
            lock = _locked(path, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            continue  # in use, already removed, or not a directory
        try:
            yield Path(path)
        finally:
            _remove(Path(path), lock)


def remove_abandoned(place: str | os.PathLike[str] | None, prefix: str) -> None:
    """Remove the temporary directories that killed processes left behind."""
    for _ in abandoned(place, prefix):
        pass
