"""Keeping configuration versions on this node's disk: one at a time, the newest next."""

from __future__ import annotations

from cib.errors import UNWRITABLE_STATE_WARNING
from cib.patches.patch import Patch
from cib.replication.events import TIMER_PREFIX, Persist
from cib.replication.history import HistoryPoint, at_version
from cib.replication.holding import ReplicaSettings
from cib.replication.parts import ConfigurationParts
from cib.values.version import CibVersion
from ipc.note import Note
from ipc.timers import SetTimer
from ipc.units import Milliseconds

RETRY_TIMER = f"{TIMER_PREFIX}persist"

PersisterEffect = Persist | SetTimer | Note


class Persister:
    """Knows what is on disk, what is being written and whether something newer waits.

    While one write is under way further versions only wait: the next write takes the newest and so keeps them all
    (one fsync for many changes).
    """

    def __init__(self, kept: HistoryPoint | None, settings: ReplicaSettings) -> None:
        self.kept = kept
        """What is on disk; None: nothing, or not known."""
        self.failure = ""
        """Why the disk refused last; empty while it works."""
        self._retry_ms = settings.retry_ms
        self._token = 0
        self._writing: HistoryPoint | None = None
        self._dirty = False
        self._patches: list[Patch | None] = []

    def keep(self, parts: ConfigurationParts, point: HistoryPoint, patch: Patch | None) -> list[PersisterEffect]:
        """Keep the document as it is now; `patch` led to it (None: it came as a whole)."""
        self._patches.append(patch)
        self._dirty = True
        return [] if self._writing is not None else self._write(parts, point)

    def persisted(self, token: int, parts: ConfigurationParts, point: HistoryPoint) -> list[PersisterEffect]:
        """The disk has what was asked for; goes on with what waits."""
        if token != self._token or self._writing is None:
            return []
        effects: list[PersisterEffect] = []
        if self.failure:
            effects.append(Note("notice", "cib.disk.works", "the CIB can be written to disk again"))
        self.kept, self._writing, self.failure = self._writing, None, ""
        return effects + (self._write(parts, point) if self._dirty else [])

    def failed(self, token: int, reason: str, now: Milliseconds) -> list[PersisterEffect]:
        """The disk refused; it is tried again after a while or at the next change."""
        if token != self._token or self._writing is None:
            return []
        self._writing, self._dirty = None, True
        self._patches.insert(0, None)
        new = reason != self.failure
        self.failure = reason
        text = f"the CIB cannot be written to disk, going on from memory: {reason}. {UNWRITABLE_STATE_WARNING}"
        note = Note("error", "cib.disk.failed", text)
        return [*([note] if new else []), SetTimer(RETRY_TIMER, Milliseconds(now + self._retry_ms))]

    def retry(self, parts: ConfigurationParts, point: HistoryPoint) -> list[PersisterEffect]:
        """RETRY_TIMER fired."""
        return self._write(parts, point) if self._dirty and self._writing is None else []

    def _write(self, parts: ConfigurationParts, point: HistoryPoint) -> list[PersisterEffect]:
        version = parts.document.version
        self._token += 1
        self._writing = at_version(point, CibVersion(version.admin_epoch, version.epoch, 0))
        patch = self._patches[0] if len(self._patches) == 1 else None
        self._patches.clear()
        self._dirty = False
        return [Persist(self._token, parts.text(), self._writing, patch)]
