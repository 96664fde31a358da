"""Directories for what is worked on: for this user alone, and gone with the work.

Where a process was killed, somebody removes later what it left. The two are told apart by a lock on the directory,
which the system gives back when the process is gone.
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
    """Goes at the end of a `with`, with the last reference to this, or with the process."""

    def __init__(self, place: str | os.PathLike[str] | None, prefix: str) -> None:
        """`place`: the directory to make it in; None: the usual one for temporary files. Raises OSError."""
        self.path, lock = _made(place, prefix)
        self._end = weakref.finalize(self, _remove, self.path, lock)

    def __enter__(self) -> Path:
        return self.path

    def __exit__(self, *_: object) -> None:
        self.remove()

    def remove(self) -> None:
        """End the work now."""
        self._end()


def _made(place: str | os.PathLike[str] | None, prefix: str) -> tuple[Path, int]:
    while True:
        path = tempfile.mkdtemp(dir=place, prefix=prefix)
        # Somebody who is clearing up may be faster than the lock.
        try:
            lock = _locked(path, fcntl.LOCK_EX)
        except FileNotFoundError:
            continue
        if os.path.exists(path):
            return Path(path), lock
        os.close(lock)


def _locked(path: str, how: int) -> int:
    """A descriptor of a directory with a lock, where the file system has locks. Raises BlockingIOError."""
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
    """The directories that killed processes of this user have left in a place; each is removed after it was seen."""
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
            continue  # it is in use, gone, or no directory
        try:
            yield Path(path)
        finally:
            _remove(Path(path), lock)


def clear_up(place: str | os.PathLike[str] | None, prefix: str) -> None:
    """Remove what killed processes have left in a place."""
    for _ in abandoned(place, prefix):
        pass
