"""A handle for a node's log or archive file that is independent of how the file is opened."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import IO

from msgspec import Struct


class StoredFile(Struct, frozen=True):
    """A file's metadata and a function that opens it. `changed_at` is in seconds since the epoch."""

    name: str
    size: int
    changed_at: float
    open: Callable[[], IO[bytes]]
    """Opens the file, which the caller must close. Raises OSError and Failure."""


def stored_file_at(path: Path) -> StoredFile:
    """Return a handle for a local file. Raises OSError."""
    status = path.stat()
    return StoredFile(path.name, status.st_size, status.st_mtime, lambda: path.open("rb"))
