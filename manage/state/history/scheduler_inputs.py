"""Finds the scheduler inputs (pe-input-N.bz2) that Pacekeeper or Pacemaker has saved."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from msgspec import Struct

from manage.common.compression import plain_name, read_at_most, read_unpacked

NAME_OF_INPUT = re.compile(r"pe-(input|warn|error)-(\d+)(?:\.(?:bz2|gz|xz))?")
_AT = re.compile(rb"<cib\b[^>]*? execution-date=\"(\d+)\"")
_HEAD_BYTES = 4096


class SavedInput(Struct, frozen=True):
    """A saved scheduler input. `at` is the time of the scheduler run, in seconds since the epoch."""

    node: str
    path: Path
    number: int
    at: int

    @property
    def name(self) -> str:
        """The file name without its compression suffix."""
        return plain_name(self.path.name)

    def read(self) -> bytes:
        """Return the decompressed XML. Raises OSError and ValueError."""
        return read_unpacked(self.path, self.path.name)


def saved_inputs(directory: Path, node: str, since: float, until: float) -> Iterator[SavedInput]:
    """Yield the saved scheduler inputs of a period, in no particular order. Raises OSError."""
    for path in directory.iterdir() if directory.exists() else ():
        # An input is saved after its scheduler run, so older files need not be opened.
        if NAME_OF_INPUT.fullmatch(path.name) and path.stat().st_mtime >= since:
            found = saved_input(path, node)
            if since <= found.at <= until:
                yield found


def execution_time(start: bytes) -> int | None:
    """Return the execution-date from the first bytes of a scheduler input, or None if it is missing."""
    found = _AT.search(start)
    return int(found[1]) if found is not None else None


def saved_input(path: Path, node: str) -> SavedInput:
    """Read the metadata of an input file. Without an execution-date, use the modification time. Raises OSError."""
    name = NAME_OF_INPUT.fullmatch(path.name)
    try:
        at = execution_time(read_at_most(path, path.name, _HEAD_BYTES))
    except ValueError:
        at = None  # A damaged file is still listed. Reading it reports the error.
    return SavedInput(node, path, int(name[2]) if name else -1, int(path.stat().st_mtime) if at is None else at)
