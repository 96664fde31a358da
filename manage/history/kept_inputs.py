"""The documents that the policy engine decided about, as the controller and Pacemaker keep them: pe-input-N.bz2."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from msgspec import Struct

from cib.tree.xml import MAX_BYTES
from manage.ground.packing import plain_name, read_at_most

NAME_OF_INPUT = re.compile(r"pe-(input|warn|error)-(\d+)(?:\.(?:bz2|gz|xz))?")
_AT = re.compile(rb"<cib\b[^>]*? execution-date=\"(\d+)\"")
_HEAD_BYTES = 4096


class KeptInput(Struct, frozen=True):
    """One kept document. `at`: the time that the decision went by, in seconds since the epoch."""

    node: str
    path: Path
    number: int
    at: int

    @property
    def name(self) -> str:
        """The file's name without its packing."""
        return plain_name(self.path.name)

    def read(self) -> bytes:
        """The document. Raises OSError and ValueError."""
        return read_at_most(self.path, self.path.name, MAX_BYTES)


def kept_inputs(directory: Path, node: str, since: float, until: float) -> Iterator[KeptInput]:
    """Yield what was decided about in a time frame; in no order. Raises OSError."""
    for path in directory.iterdir() if directory.exists() else ():
        # A decision is older than the file that it was kept in.
        if NAME_OF_INPUT.fullmatch(path.name) and path.stat().st_mtime >= since:
            found = kept_input(path, node)
            if since <= found.at <= until:
                yield found


def decided_at(start: bytes) -> int | None:
    """By which time a decision went, as the begin of its document says it."""
    found = _AT.search(start)
    return int(found[1]) if found is not None else None


def kept_input(path: Path, node: str) -> KeptInput:
    """Look at a file; one that does not say when it was decided about is as old as the file. Raises OSError."""
    name = NAME_OF_INPUT.fullmatch(path.name)
    try:
        at = decided_at(read_at_most(path, path.name, _HEAD_BYTES))
    except ValueError:
        at = None  # damaged: it is still listed, and whoever reads it is told
    return KeptInput(node, path, int(name[2]) if name else -1, int(path.stat().st_mtime) if at is None else at)
