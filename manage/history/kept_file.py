"""A handle for a node's log or archive file that is independent of how the file is opened."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import IO

from msgspec import Struct


class KeptFile(Struct, frozen=True):
    """A file's metadata and a function that opens it. `changed_at` is in seconds since the epoch."""

    name: str
    size: int
    changed_at: float
    open: Callable[[], IO[bytes]]
    """Opens the file, which the caller must close. Raises OSError and Failure."""


def kept_at(path: Path) -> KeptFile:
    """Return a handle for a local file. Raises OSError."""
    status = path.stat()
    return KeptFile(path.name, status.st_size, status.st_mtime, lambda: path.open("rb"))
