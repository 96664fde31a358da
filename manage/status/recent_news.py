"""The news of the last minutes, for whoever comes now or has heard some of them."""

from __future__ import annotations

from cib.document import Document
from cib.errors import CibError
from cib.patches.patch import Patch
from manage.status.news import News, news

_KEPT_MAX = 50
LASTS_S = 600
_PATCH_BYTES_MAX = 64 << 10
"""What a larger one has to tell is in the status, once that is read: this here must take no time."""


class RecentNews:
    """Counts them, so that a reader can go on where he was. Another thread may read while one takes."""

    def __init__(self) -> None:
        self.names = Document.from_bytes(b"<cib/>")
        """A document with the names of the nodes. Another one may be put in its place, but it must not change."""
        self.count = 0
        self._kept: tuple[News, ...] = ()

    def take(self, patch: bytes, at: int) -> None:
        """Keep what a patch has to tell. One that can't be read is the business of whoever applies it."""
        if len(patch) > _PATCH_BYTES_MAX:
            return
        try:
            found = news(Patch.from_xml(patch), self.names, at)
        except CibError:
            return
        self._kept = (*self._kept, *found)[-_KEPT_MAX:]
        self.count += len(found)

    def since(self, count: int) -> list[News]:
        """Those that came after so many."""
        fresh = min(self.count - count, len(self._kept))
        return list(self._kept[-fresh:]) if fresh > 0 else []

    def latest(self, now: int) -> tuple[News, ...]:
        """Those of the last minutes, the newest first."""
        return tuple(each for each in reversed(self._kept) if each.at > now - LASTS_S)
