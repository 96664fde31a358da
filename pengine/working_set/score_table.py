"""The table of a resource's allowed nodes and their scores."""

from __future__ import annotations

import msgspec

from pengine.constants import ABSENT, PROBE_ALWAYS


class Table(msgspec.Struct):
    """A resource's allowed nodes: the score, assignment count and probe mode for each node index."""

    scores: list[int]
    counts: list[int]
    modes: bytearray

    def copy(self) -> Table:
        """Return an independent copy of the table."""
        return Table(self.scores[:], self.counts[:], self.modes[:])

    def grow(self, places: int) -> None:
        """Extend the score table to `places` nodes. The resource is not yet allowed to run on the new nodes."""
        while len(self.scores) < places:
            self.scores.append(ABSENT)
            self.counts.append(0)
            self.modes.append(PROBE_ALWAYS)


def empty_table(size: int) -> Table:
    """Return a score table for `size` nodes that does not allow the resource on any of them."""
    return Table([ABSENT] * size, [0] * size, bytearray([PROBE_ALWAYS]) * size)
