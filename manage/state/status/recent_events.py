"""Buffers recent cluster events for clients that connect or reconnect."""

from __future__ import annotations

from cib.document import Document
from cib.errors import CibError
from cib.patches.patch import Patch
from manage.state.status.cib_patch_events import News, events_in_patch

_KEPT_MAX = 50
LASTS_S = 600
_PATCH_BYTES_MAX = 64 << 10
"""Larger patches are skipped to keep event extraction fast. Their effects appear in the next full status."""


class RecentEvents:
    """A buffer of recent cluster events. The events are numbered, so that a client can fetch those that it has missed.

    One thread may read while another writes.
    """

    def __init__(self) -> None:
        self.names = Document.from_bytes(b"<cib/>")
        """A document for looking up node names. It may be replaced, but must not be modified."""
        self.count = 0
        self._kept: tuple[News, ...] = ()

    def record_patch(self, patch: bytes, at: int) -> None:
        """Add the cluster events that a CIB patch describes to the buffer.

        An invalid patch is ignored here. The error is reported when the patch is applied to the CIB.
        """
        if len(patch) > _PATCH_BYTES_MAX:
            return
        try:
            found = events_in_patch(Patch.from_xml(patch), self.names, at)
        except CibError:
            return
        self._kept = (*self._kept, *found)[-_KEPT_MAX:]
        self.count += len(found)

    def since(self, count: int) -> list[News]:
        """Return the buffered events that were recorded after the first `count` events."""
        fresh = min(self.count - count, len(self._kept))
        return list(self._kept[-fresh:]) if fresh > 0 else []

    def latest(self, now: int) -> tuple[News, ...]:
        """Return the events of the last `LASTS_S` seconds, newest first."""
        return tuple(each for each in reversed(self._kept) if each.at > now - LASTS_S)
