"""A file that a node has kept, wherever it is opened."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import IO

from msgspec import Struct


class KeptFile(Struct, frozen=True):
    """What is known of a file before it is read. `changed_at` in seconds since the epoch."""

    name: str
    size: int
    changed_at: float
    open: Callable[[], IO[bytes]]
    """Whoever calls it closes what it returns. Raises OSError and Failure."""


def kept_at(path: Path) -> KeptFile:
    """The file of this name. Raises OSError."""
    status = path.stat()
    return KeptFile(path.name, status.st_size, status.st_mtime, lambda: path.open("rb"))
