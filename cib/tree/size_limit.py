"""Enforces the CIB's size limit without measuring the whole document on every write.

The last measured size plus the size of all later writes is an upper bound. The document is measured again only when
that bound reaches the limit, and at most once per interval. It is usually much smaller, because most results replace
older ones.

The cluster's own writes are always accepted, because recovery depends on them. Their size is bounded by the number of
resources and nodes, and part of the limit is reserved for them.
"""

from __future__ import annotations

from cib.errors import InvalidRequestError
from cib.tree.xml import Element, serialise
from ipc.size_limits import DOCUMENT_VARIABLE, MIB
from ipc.time_units import Milliseconds

MEASURE_EVERY_MS = 10_000
"""The minimum interval between measurements. Measuring 500 MB takes about a second."""
_LEFT_TO_THE_CLUSTER = 16
"""One sixteenth of the limit is reserved for the cluster's own writes."""


class SizeLimit:
    """Tracks an upper bound on one document's size."""

    def __init__(self, document_max: int) -> None:
        self._max = document_max - document_max // _LEFT_TO_THE_CLUSTER
        self._came = 0
        """The number of bytes accepted since the last measurement, or since creation."""
        self._measured: int | None = None
        """The last measured size. None until enough has been written to justify a measurement."""
        self._measured_at = Milliseconds(0)

    def reserve(self, size: int, root: Element, now: Milliseconds) -> None:
        """Account for a write of `size` bytes. Raise `InvalidRequestError` if it would exceed the limit."""
        if size and self._is_reached(size) and self._may_measure(now):
            self._measured, self._measured_at, self._came = size_of(root), now, 0
        if size and self._is_reached(size) and self._measured is not None:
            raise InvalidRequestError(
                f"the CIB is full: it has {self._measured // MIB} MiB including its status, and the "
                f"space above {self._max // MIB} MiB is reserved for the cluster. Delete unused "
                f"attributes or operation histories, or raise {DOCUMENT_VARIABLE} in the daemons' "
                "environment on all nodes"
            )
        self._came += size

    def _is_reached(self, size: int) -> bool:
        if self._measured is None:
            return self._came + size > self._max // _LEFT_TO_THE_CLUSTER
        return self._measured + self._came + size > self._max

    def _may_measure(self, now: Milliseconds) -> bool:
        return self._measured is None or now - self._measured_at >= MEASURE_EVERY_MS


def size_of(root: Element) -> int:
    """Return a document's serialised size. It is measured piecewise to avoid a second copy in memory."""
    return sum(len(serialise(part)) for section in root for part in section)
