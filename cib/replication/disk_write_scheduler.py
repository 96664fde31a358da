"""Schedules writes of the configuration to this node's disk, one at a time."""

from __future__ import annotations

from cib.errors import UNWRITABLE_STATE_WARNING
from cib.patches.patch import Patch
from cib.replication.configuration_cache import ConfigurationParts
from cib.replication.events import TIMER_PREFIX, Persist
from cib.replication.replica_state import ReplicaSettings
from cib.replication.version_history import HistoryPoint, at_version
from cib.values.version import CibVersion
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer

RETRY_TIMER = f"{TIMER_PREFIX}persist"

PersisterEffect = Persist | SetTimer | Note


class Persister:
    """Schedules the writes of the CIB to disk, one at a time.

    It tracks the version on disk, the write in progress, and whether a newer version is waiting. After each write, only
    the newest waiting version is written, so one fsync can cover many changes.
    """

    def __init__(self, kept: HistoryPoint | None, settings: ReplicaSettings) -> None:
        self.kept = kept
        """The history of the version on disk, or None if there is none or it is unknown."""
        self.failure = ""
        """The last disk error. Empty while writes succeed."""
        self._retry_ms = settings.retry_ms
        self._token = 0
        self._writing: HistoryPoint | None = None
        self._dirty = False
        self._patches: list[Patch | None] = []

    def persist(self, parts: ConfigurationParts, point: HistoryPoint, patch: Patch | None) -> list[PersisterEffect]:
        """Schedule the current document for writing. `patch` is the change that produced it, or None for a snapshot."""
        self._patches.append(patch)
        self._dirty = True
        return [] if self._writing is not None else self._write(parts, point)

    def persisted(self, token: int, parts: ConfigurationParts, point: HistoryPoint) -> list[PersisterEffect]:
        """Record a completed disk write, and start the next one if a newer version is waiting."""
        if token != self._token or self._writing is None:
            return []
        effects: list[PersisterEffect] = []
        if self.failure:
            effects.append(Note("notice", "cib.disk.works", "the CIB can be written to disk again"))
        self.kept, self._writing, self.failure = self._writing, None, ""
        return effects + (self._write(parts, point) if self._dirty else [])

    def failed(self, token: int, reason: str, now: Milliseconds) -> list[PersisterEffect]:
        """Record a failed disk write. It is retried after a delay or at the next change."""
        if token != self._token or self._writing is None:
            return []
        self._writing, self._dirty = None, True
        self._patches.insert(0, None)
        new = reason != self.failure
        self.failure = reason
        text = f"the CIB cannot be written to disk and is held only in memory: {reason}. {UNWRITABLE_STATE_WARNING}"
        note = Note("error", "cib.disk.failed", text)
        return [*([note] if new else []), SetTimer(RETRY_TIMER, Milliseconds(now + self._retry_ms))]

    def retry(self, parts: ConfigurationParts, point: HistoryPoint) -> list[PersisterEffect]:
        """Retry a failed disk write when RETRY_TIMER fires."""
        return self._write(parts, point) if self._dirty and self._writing is None else []

    def _write(self, parts: ConfigurationParts, point: HistoryPoint) -> list[PersisterEffect]:
        version = parts.document.version
        self._token += 1
        self._writing = at_version(point, CibVersion(version.admin_epoch, version.epoch, 0))
        patch = self._patches[0] if len(self._patches) == 1 else None
        self._patches.clear()
        self._dirty = False
        return [Persist(self._token, parts.text(), self._writing, patch)]
