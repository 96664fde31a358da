"""How much a document may still grow, known without looking at all of it for each write.

A write adds at most what it brings, so the size is at most the one that was measured last and all that came since.
Only when that reaches the limit is the document measured again: it is much smaller as a rule, since most results take
the place of older ones. Where it is that large indeed, it is measured once in a while.

What the cluster writes itself is always taken, or it could not recover anything any more. It is bounded by the number
of resources and nodes; a part of the limit is left to it.
"""

from __future__ import annotations

from cib.errors import InvalidRequestError
from cib.tree.xml import Element, serialise
from ipc.limits import DOCUMENT_VARIABLE, MIB
from ipc.units import Milliseconds

MEASURE_EVERY_MS = 10_000
"""To measure a document of 500 MB takes about a second."""
_LEFT_TO_THE_CLUSTER = 16
"""One part in so many."""


class SizeLimit:
    """Owns what is known of one document's size."""

    def __init__(self, document_max: int) -> None:
        self._max = document_max - document_max // _LEFT_TO_THE_CLUSTER
        self._came = 0
        """How much was taken since the document was measured, or since this began."""
        self._measured: int | None = None
        """None: not yet, because a term without many writes need not know."""
        self._measured_at = Milliseconds(0)

    def take(self, size: int, root: Element, now: Milliseconds) -> None:
        """A write brings so many bytes; raises `InvalidRequestError` where the document has no room for them."""
        if size and self._is_reached(size) and self._may_measure(now):
            self._measured, self._measured_at, self._came = size_of(root), now, 0
        if size and self._is_reached(size) and self._measured is not None:
            raise InvalidRequestError(
                f"the CIB has {self._measured // MIB} MiB with its status; the cluster itself needs the room above "
                f"{self._max // MIB} ({DOCUMENT_VARIABLE} in the daemons' environment changes that): delete attributes "
                "or histories that nobody needs"
            )
        self._came += size

    def _is_reached(self, size: int) -> bool:
        if self._measured is None:
            return self._came + size > self._max // _LEFT_TO_THE_CLUSTER
        return self._measured + self._came + size > self._max

    def _may_measure(self, now: Milliseconds) -> bool:
        return self._measured is None or now - self._measured_at >= MEASURE_EVERY_MS


def size_of(root: Element) -> int:
    """Return how many bytes a document has as it travels, in pieces: it need not be in memory twice."""
    return sum(len(serialise(part)) for section in root for part in section)
