"""Runs all operations of the on-disk CIB store in order on a dedicated thread."""

from __future__ import annotations

import asyncio
import bz2
import os
import random
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from hashlib import sha256
from pathlib import Path

from cib.disk.archived_versions import ARCHIVE
from cib.disk.conflicting_copies import KeptCib
from cib.disk.journal import JOURNAL
from cib.disk.secret_redaction import Pair, redact_secrets
from cib.document import Document
from cib.errors import CibError
from cib.replica import StoreEffect, StoreEvent
from cib.store import Store
from cib.typed_views.empty_cib import is_unconfigured
from crmd import pacemaker_cib_mirror
from crmd.daemon import unclean_stop
from crmd.daemon.worker_thread import WorkerThread
from crmd.messages import Divergence
from ipc.files.optional_files import text_or_empty
from ipc.files.permissions import private
from ipc.log.record import Note
from ipc.text.integer_parsing import is_number

QUIET_S = 0.1
"""cib.xml is rewritten once there has been no change for this long."""
BEHIND_S_MAX = 1.0
"""The maximum time for which a change is only in the journal and not yet in cib.xml."""
SPREAD_MAX = 2.0
"""The maximum random factor applied to `QUIET_S` and `BEHIND_S_MAX`.

A node cannot store changes while it rewrites cib.xml. Staggering the rewrites keeps a majority of the nodes available.
"""
INPUTS_S = 2.0
"""The delay before scrubbing a new secret, because a scheduler input that contains it may still be written."""
LISTING_S = 5.0
"""How long a client waits for the list of conflicting copies, which is read after all queued writes."""
REFUSED_S = 5.0
"""The delay before retrying a failed disk write."""

_EMPTY_BYTES_MAX = 64 * 1024
"""A larger document is assumed to hold a configuration, so that listing divergences stays cheap."""


class Persistence:
    """Performs all of the controller's CIB disk I/O in a separate thread, so that it cannot block the event loop.

    The queue cannot grow without limit, because the CIB replica requests only one disk write (`Persist`) at a time.
    """

    def __init__(
        self,
        store: Store,
        directory: Path,
        post: Callable[[StoreEvent], None],
        note: Callable[[Note], None],
        broken: Callable[[BaseException], None],
        machine: Path | None = None,
    ) -> None:
        """Start the thread that writes the CIB to disk.

        The logging callback `note` is called from that thread. The callback `broken` receives unexpected exceptions.
        `machine` is the file system root under which the CIB is also copied to Pacemaker's usual location (see
        `crmd.pacemaker_cib_mirror`).
        """
        self._machine = machine
        self._not_shown = ""
        self._store = store
        self._directory = directory
        self._post = post
        self._note = note
        self._broken = broken
        self._loop = asyncio.get_running_loop()
        self._thread = WorkerThread("store")

        self._catching_up: asyncio.TimerHandle | None = None
        self._behind_since: float | None = None
        self._last_change = 0.0
        self._spread = 1.0
        self._is_closed = False
        self._is_listing_overdue = False

        self._old_values = SecretScrubber(directory, directory.parent / "pengine")
        self._looked_for = frozenset[Pair]()
        self._clearing: asyncio.TimerHandle | None = None

        for kept in store.take_notes():
            note(kept)
        self._thread.put(partial(unclean_stop.mark_in_use, directory), lambda _: None, broken)
        self._schedule_export()
        self._schedule_scrub()

    def put(self, effect: StoreEffect) -> None:
        """Queue a CIB disk operation. Any result is delivered to the controller through the `post` callback."""
        self._thread.put(partial(self._perform, effect), self._performed, self._broken)

    async def divergences(self) -> tuple[Divergence, ...]:
        """Return the saved conflicting copies of the CIB, newest first. Raise CibError if the disk is bad."""
        if not self._is_listing_overdue:
            with suppress(TimeoutError):
                return await asyncio.wait_for(self._thread.do(self._list_divergences), LISTING_S)
            self._is_listing_overdue = True
            self._thread.put(lambda: None, self._disk_responded, self._broken)
        raise CibError(f"cannot list the conflicting copies of the CIB: {self._directory} is not responding")

    async def poll_edits(self) -> int:
        """Check cib.xml for a manual edit, and return the number of pending edits."""
        return await self._thread.do(self._poll_edits)

    def _poll_edits(self) -> int:
        self._store.poll_edits()
        self._log_notes()
        return len(self._store.pending_edits)

    def _list_divergences(self) -> tuple[Divergence, ...]:
        self._store.check_edits()  # The client may have saved cib.xml since the last poll.
        self._log_notes()
        return tuple(map(self._as_divergence, self._store.divergences()))

    def _disk_responded(self, _result: None) -> None:
        self._is_listing_overdue = False

    async def close(self) -> None:
        """Finish the queued operations and bring cib.xml up to date, logging an error if that fails."""
        self._is_closed = True
        for timer in (self._catching_up, self._clearing):
            if timer is not None:
                timer.cancel()
        try:
            is_whole = await self._thread.do(self._finish)
        except Exception as error:
            self._broken(error)
            return
        finally:
            self._thread.close()
        if not is_whole:
            text = (
                f"cannot write the latest configuration changes to {self._directory / 'cib.xml'}. Do not "
                f"delete {JOURNAL} in the same directory: the next start recovers the changes from it"
            )
            self._note(Note("error", "store.behind", text))

    def _perform(self, effect: StoreEffect) -> StoreEvent | None:
        event = self._store.perform(effect, journal=True)
        self._log_notes()
        return event

    def _finish(self) -> bool:
        if is_whole := self._catch_up():
            self._store.check_edits(is_closing=True)
            self._log_notes()
        if is_whole and not self._store.may_hold_unsaved_edit:
            unclean_stop.mark_closed(self._directory)
        else:
            unclean_stop.mark_in_use(self._directory)
        return is_whole

    def _catch_up(self) -> bool:
        done = self._store.catch_up()
        self._log_notes()
        self._export()
        return done

    def _schedule_export(self) -> None:
        if self._machine is not None and not self._is_closed:
            self._thread.put(self._export, lambda _: None, self._broken)

    def _export(self) -> None:
        if self._machine is None or self._store.holds_edit:
            return
        try:
            pacemaker_cib_mirror.update_mirror(self._machine, self._directory)
        except OSError as error:
            text = (
                f"cannot write to {pacemaker_cib_mirror.DIRECTORY}, so 'pcs config' "
                f"may be out of date: {error.strerror}"
            )
            if text != self._not_shown:
                self._note(Note("warning", "store.not_shown", text))
            self._not_shown = text

    def _log_notes(self) -> None:
        for note in self._store.take_notes():
            self._note(note)

    def _performed(self, event: StoreEvent | None) -> None:
        if event is not None:
            self._post(event)
        if self._store.is_ahead and not self._is_closed:
            self._plan_catching_up()
        else:
            self._schedule_export()
        self._schedule_scrub()

    def _plan_catching_up(self) -> None:
        self._last_change = self._loop.time()
        if self._behind_since is None:
            self._behind_since = self._last_change
            self._spread = random.uniform(1.0, SPREAD_MAX)
            if self._catching_up is not None:
                self._catching_up.cancel()
            self._catching_up = self._loop.call_at(self._last_change + QUIET_S * self._spread, self._begin_catching_up)

    def _begin_catching_up(self) -> None:
        self._catching_up = None
        if self._behind_since is not None:
            at = min(self._last_change + QUIET_S * self._spread, self._behind_since + BEHIND_S_MAX * self._spread)
            if at > self._loop.time():
                # More changes arrived. Extending one timer is cheaper than setting a new one for each change.
                self._catching_up = self._loop.call_at(at, self._begin_catching_up)
                return
        self._behind_since = None
        self._thread.put(self._catch_up, self._caught_up, self._broken)

    def _caught_up(self, is_whole: bool) -> None:
        if not is_whole and self._catching_up is None and not self._is_closed:
            self._catching_up = self._loop.call_later(REFUSED_S, self._begin_catching_up)
        self._schedule_scrub()

    # Scrubbing secrets

    def _schedule_scrub(self) -> None:
        if self._store.moved != self._looked_for and self._clearing is None and not self._is_closed:
            self._clearing = self._loop.call_later(INPUTS_S, self._clear)

    def _clear(self) -> None:
        self._looked_for = self._store.moved
        self._thread.put(self._clear_one, self._cleared, self._broken)

    def _clear_one(self) -> bool:
        try:
            return self._old_values.step(self._store.moved)
        except OSError as error:
            text = (
                "cannot remove a secret from a saved copy of the CIB, which may still contain it in plain "
                f"text: {error}"
            )
            self._note(Note("warning", "store.old_value", text))
            return True

    def _cleared(self, is_more: bool) -> None:
        if self._is_closed:
            return
        if is_more:
            self._clear()
            return
        self._clearing = None
        if self._old_values.changed:
            text = "removed secret parameter values from the saved copies of the CIB"
            self._note(Note("notice", "store.old_values", text, {"files": self._old_values.changed}))
        self._schedule_scrub()

    def _as_divergence(self, kept: KeptCib) -> Divergence:
        numbers = [int(part) if is_number(part) else 0 for part in kept.version.split(".")]
        admin_epoch, epoch, num_updates = (*numbers, 0, 0, 0)[:3]
        path = str(self._directory / kept.name)
        return Divergence(
            path,
            (admin_epoch, epoch, num_updates),
            kept.digest,
            kept.reason,
            kept.kept_at,
            self._is_empty(kept),
            edit="pending" if kept in self._store.pending_edits else "closed" if kept.edited_file else "",
        )

    def _is_empty(self, kept: KeptCib) -> bool:
        try:
            if (self._directory / kept.name).stat().st_size > _EMPTY_BYTES_MAX:
                return False
            return is_unconfigured(Document.from_bytes(self._store.read_kept(kept.name) or b""))
        except OSError, CibError:
            return False


# When a parameter becomes a secret, its value is removed from the CIB archives, the conflicting copies and the
# scheduler inputs. The secret marker replaces it, so a restored copy uses the current secret. There can be hundreds of
# files, so they are processed one at a time.


STAMP = "cib.moved"
"""The file next to cib.xml that records which secrets have been scrubbed."""


class SecretScrubber:
    """Removes secret values from saved copies of the CIB.

    It runs in the thread that writes the CIB to disk, so that the two never modify a file at the same time.
    """

    def __init__(self, cib: Path, inputs: Path) -> None:
        """Create the object that removes secrets from saved CIB files.

        `cib` is the CIB directory, and `inputs` is the directory of saved scheduler inputs.
        """
        self._cib, self._inputs = cib, inputs
        self._pairs: frozenset[Pair] = frozenset()
        self._waiting: list[Path] = []
        self.changed = 0
        """The number of files from which secrets were removed."""

    def step(self, pairs: frozenset[Pair]) -> bool:
        """Remove the secrets from the next saved CIB file, and return whether more files remain.

        After an `OSError`, the next call continues with the next file.
        """
        if pairs != self._pairs:
            self._pairs, self._waiting, self.changed = pairs, [], 0
            if text_or_empty(self._cib / STAMP) == _stamp(pairs):
                return False
            self._waiting = self._files()
        elif not self._waiting:
            return False
        if self._waiting:
            self._clean(self._waiting.pop())
        if not self._waiting:
            self._write_stamp(_stamp(pairs))
        return bool(self._waiting)

    def _files(self) -> list[Path]:
        if not self._pairs:
            return []
        kept = [path for path in self._cib.iterdir() if ARCHIVE.match(path.name) or path.match("kept-*.xml")]
        return sorted([*kept, *self._inputs.glob("pe-*.bz2")])

    def _clean(self, path: Path) -> None:
        try:
            before, data = path.stat(), path.read_bytes()
        except FileNotFoundError:
            return  # The file was rotated away.
        is_packed = path.suffix == ".bz2"
        try:
            document = bz2.decompress(data) if is_packed else data
        except OSError, ValueError:
            return  # A crash may have truncated the file.
        cleaned = redact_secrets(document, self._pairs)
        if cleaned == document:
            return
        _replace(path, bz2.compress(cleaned) if is_packed else cleaned, before)
        self.changed += 1

    def _write_stamp(self, stamp: str) -> None:
        path = self._cib / STAMP
        with suppress(OSError):  # Without the stamp, the next start scans the files again.
            if not stamp:
                path.unlink(missing_ok=True)
                return
            with open(path, "w", encoding="ascii", opener=private) as file:
                file.write(stamp)


def _stamp(pairs: frozenset[Pair]) -> str:
    return sha256(repr(sorted(pairs)).encode()).hexdigest() if pairs else ""


def _replace(path: Path, data: bytes, before: os.stat_result) -> None:
    """Replace a saved CIB file's contents, or raise `OSError`.

    The timestamps are preserved, because administrators look for these files by time.
    """
    draft = path.with_name(f"{path.name}.new")
    try:
        with open(draft, "wb", opener=private) as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        os.utime(draft, ns=(before.st_atime_ns, before.st_mtime_ns))
        now = path.stat()
        if (now.st_ino, now.st_mtime_ns) == (before.st_ino, before.st_mtime_ns):
            draft.replace(path)
    finally:
        draft.unlink(missing_ok=True)
