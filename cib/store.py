"""Stores the CIB on disk. No other module writes the CIB while a node runs.

- `cib.xml`: the configuration in Pacemaker's format. A manual edit is loaded only if it was made on a stopped node.
- `cib.history`: the record of its version history.
- `commit-mark.json`: the newest version that was committed while a voter was absent.
- `cib-N.raw`: archived versions. The newest has the same content as cib.xml.
- `kept-N.*`: conflicting copies, and edits made on a running node (see `cib.disk.conflicting_copies`).
- `cib.journal`: acknowledged changes that the other files do not have yet (see `cib.disk.journal`).

A write stores the archive, then the record (with the new and the previous version), then cib.xml. Each step is durable
before the next. After a crash, the record therefore lists whichever cib.xml is found.
"""

from __future__ import annotations

import errno
import os
import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain
from pathlib import Path

import msgspec

from cib.disk.archived_versions import ARCHIVE, needed_for_undo
from cib.disk.conflicting_copies import ConflictingCopies, KeptCib, find_base
from cib.disk.file_operations import Files
from cib.disk.journal import JOURNAL, Journal, JournalEntry
from cib.disk.secret_redaction import secret_pairs
from cib.disk.startup_recovery import (
    DivergentDocument,
    DocumentOrigin,
    Start,
    StoreRecord,
    UnstoredVersion,
    UnusableError,
    choose_startup_document,
    decode_record,
    encode_record,
    is_last_written,
    newest_good,
    pending_journal_base,
)
from cib.document import Document, pretty_printed
from cib.errors import UNWRITABLE_STATE_WARNING, CibError
from cib.operations import Validator
from cib.replication.events import Persist, Persisted, PersistFailed, SaveCommitMark, StoreEffect, StoreEvent
from cib.replication.version_history import CommitMark, HistoryPoint
from cib.tree.xml import new_element
from cib.typed_views.empty_cib import empty_document
from cib.values.version import VERSION_ATTRIBUTES
from ipc.log.record import Level, Note
from ipc.transport.safe_decoding import from_json

DOCUMENT = "cib.xml"
RECORD = "cib.history"
COMMIT_MARK = "commit-mark.json"
ARCHIVES_MAX = 100
"""The number of archived versions to keep, as in Pacemaker."""

_SUPERSEDED_MAX = 16
"""The number of versions that may wait in memory for the archive."""
_NO_FILE = (0, 0, 0)
"""An identity that no file has, so that any cib.xml found later counts as an external edit."""


class Store:
    """One node's CIB directory. Methods block and must be called from one thread at a time.

    After `open`, `document` and `point` hold the initial CIB and its history, `origin` gives their source, and `notes`
    holds messages to log.
    """

    def __init__(self, directory: Path, files: Files, decision: Start) -> None:
        self._files = files
        self._source = str(directory / DOCUMENT)
        self._current: HistoryPoint | None = None
        self._attempted = ""
        self._identity: tuple[int, int, int] | None = _NO_FILE
        """The last known identity of cib.xml. None disables the check for external edits."""
        self._polled: tuple[int, int, int] | None = self._identity
        self._content = decision.document
        """The text of the version `_current`."""
        self._needs_rewrite = False
        """Whether cib.xml may differ from `_content`."""
        self._copies = ConflictingCopies(files)
        self._edit_in_file: KeptCib | None = None
        """The saved live edit that cib.xml still holds."""
        self._edit_error = ""
        self.pending_edits: list[KeptCib] = []
        """The live edits that have been neither applied nor discarded."""
        self.document = document_at_start(decision.document, self._source)
        self.point = decision.point
        self.origin = decision.origin
        self._journal = Journal(files)
        self._contained = 0
        """The last entry of the journal that cib.xml contains."""
        self._ahead: Persist | None = None
        """The newest version that is in the journal but not yet in cib.xml."""
        self._superseded: list[Persist] = []
        """The versions that were replaced before they were archived and that an undo needs, oldest first."""
        self._is_refusing = False
        """Whether the failure to update cib.xml from the journal was already logged."""
        self.is_kept = False
        """Whether the initial document and history are on disk. This is the `kept` argument of `Replica`."""
        self.moved = secret_pairs(decision.document)
        """The nvpairs whose values are stored in secret files."""
        self.notes: list[Note] = []

    @classmethod
    def open(
        cls, directory: Path, validator: Validator, files: Files | None = None, *, was_running: bool = False
    ) -> Store:
        """Load the CIB from a directory and recover from any crash. Raise `UnusableError` or `OSError` on failure.

        `was_running` means that only the controller restarts, so that any edit of cib.xml was made on a running node.
        """
        used = files if files is not None else Files(directory)
        missing = _prepared(used)
        if missing:
            decision = choose_startup_document(
                None, None, lambda: (), validator, empty_document, str(directory / DOCUMENT)
            )
            store = cls(directory, used, decision)
            store._log(
                "error", "cib.disk.failed", f"{missing}. The CIB is held only in memory. {UNWRITABLE_STATE_WARNING}"
            )
            return store
        found, sidecar, archives = used.read(DOCUMENT), used.read(RECORD), _Archives(used)
        record = decode_record(sidecar)
        journal = Journal(used, record.journal if record is not None else 0)
        try:
            entry = journal.newest()
        except msgspec.DecodeError as error:  # The entry is complete, so it may have been acknowledged.
            text = f"{directory / JOURNAL} has an entry that this version cannot read ({error})"
            raise UnusableError(
                f"{text}. Start the Pacekeeper version that wrote the file, or delete the file and lose "
                "the configuration changes in it"
            ) from None
        has_live_edit = _is_live_edit(used, found, record, was_running=was_running)
        if has_live_edit:
            found = None  # Recover the last version from the archive or the journal.
        behind = pending_journal_base(record, found, entry.number) if entry is not None else None
        if entry is not None and behind is not None:
            # Continue as if the controller had finished writing the files.
            sidecar = encode_record(entry.point, behind.base)
            archives.newest = entry.content()
            found = archives.newest if behind.base is not None else found
        decision = choose_startup_document(
            found, sidecar, archives.newest_first, validator, empty_document, str(directory / DOCUMENT)
        )
        store = cls(directory, used, decision)
        for text in () if has_live_edit else decision.warnings:
            store._log("warning", "cib.start", text)
        store._journal = journal
        with suppress(OSError):
            store.pending_edits = list(filter(store._copies.is_pending, store._copies.newest_first()))
        if has_live_edit and not store._save_edit_at_startup():
            return store
        if entry is None or behind is None or store._replay_journal(entry, behind):
            store._store_startup_document(decision)
        if store.is_kept and store.moved:
            store._drop_journal()
        return store

    @property
    def is_new(self) -> bool:
        """Whether this node has never had a CIB, in which case haresources may be imported."""
        return self.origin is DocumentOrigin.EMPTY

    def take_notes(self) -> list[Note]:
        """Return and clear the log messages collected since the last call."""
        notes, self.notes = self.notes, []
        return notes

    def _replay_journal(self, entry: JournalEntry, behind: UnstoredVersion) -> bool:
        """Recover the CIB version in a journal entry by writing it to the CIB directory, and return whether that
        succeeded.

        A cib.xml that was edited by hand is not overwritten, because `_store_startup_document` handles it later.
        """
        self._current, self._contained = behind.base, behind.number
        try:
            self._files.sync()
            if behind.base is not None:
                self._write(entry.content(), entry.point)
            else:
                self._archive(entry.content())
                self._replace(RECORD, self._record(entry.point, None))
                self._files.sync()
        except OSError as error:
            self._log_write_failure(error)
            return False
        return True

    def _store_startup_document(self, decision: Start) -> None:
        """Write the CIB chosen at startup to disk, unless it is already there, and remember the state of the files.

        cib.xml is written before cib.history, so that a crash between the two writes is harmless. At the next start,
        cib.xml then holds either the last good version or a manual edit, which is accepted again.
        """
        try:
            identity = self._files.identity(DOCUMENT)  # The file could be edited during the syncs below.
            if decision.origin is not DocumentOrigin.EMPTY:
                # A killed controller may have renamed files without syncing the directory. Make the names durable
                # before anything is acknowledged or based on them.
                self._files.sync()
            if decision.aside is not None:
                self._copies.save(decision.aside)
            if decision.origin in (DocumentOrigin.EDITED, DocumentOrigin.ARCHIVE):
                if self._edit_in_file is None:
                    self._archive(decision.document)
                self._replace(DOCUMENT, decision.document)
                identity = self._files.identity(DOCUMENT)
                self._files.sync()
            if decision.origin in (DocumentOrigin.EDITED, DocumentOrigin.IMPORTED):
                self._replace(RECORD, self._record(decision.point, None))
                self._files.sync()
        except OSError as error:
            self._log_write_failure(error)
            return
        self._contained = self._journal.number
        if decision.origin is not DocumentOrigin.EMPTY:
            self._current = decision.point
            self._file_replaced(identity, decision.document)
            self.is_kept = True

    def _log_write_failure(self, error: OSError) -> None:
        reason = reason_of(error)
        text = (
            f"{self._source} cannot be written, so the CIB is held only in memory: {reason}. {UNWRITABLE_STATE_WARNING}"
        )
        self._log("error", "cib.disk.failed", text)
        self._identity, self._needs_rewrite = None, True

    def _log(self, level: Level, event: str, text: str, **fields: str) -> None:
        self.notes.append(Note(level, event, text, {"file": self._source, **fields}))

    def perform(self, effect: StoreEffect, *, journal: bool = False) -> StoreEvent | None:
        """Write a CIB version to disk, as requested by the CIB replica. Return `PersistFailed` on a disk error.

        If `journal` is true, a small CIB is only appended to the journal file, which needs just one sync. The caller
        must then call `catch_up` soon to update cib.xml.
        """
        try:
            try:
                return self._execute(effect, journal)
            except FileNotFoundError:
                # The directory was removed, or could not be created earlier.
                self._files.prepare()
                return self._execute(effect, journal)
        except OSError as error:
            reason = reason_of(error)
            if isinstance(effect, Persist):
                return PersistFailed(effect.token, reason)
            self._log(
                "error", "cib.aside.failed", f"cannot save this node's diverged CIB as a conflicting copy: {reason}"
            )
            return None

    def _execute(self, effect: StoreEffect, journal: bool) -> Persisted | None:
        if isinstance(effect, Persist):
            return self._persist(effect, journal)
        if isinstance(effect, SaveCommitMark):
            with suppress(OSError):  # The next write of the CIB reports a faulty disk.
                self._replace(COMMIT_MARK, msgspec.json.encode(effect.mark) + b"\n")
                self._files.sync()
            return None
        self._copies.save(
            DivergentDocument(effect.document, effect.reason, str(effect.point.version)), effect.point.digest
        )
        return None

    def commit_mark(self) -> CommitMark | None:
        """Return the stored commit mark, or None if it is missing or unreadable."""
        try:
            return from_json(self._files.read(COMMIT_MARK) or b"", CommitMark)
        except OSError, msgspec.MsgspecError:
            return None

    def divergences(self) -> tuple[KeptCib, ...]:
        """List the CIBs that were saved because they conflicted with the cluster's CIB, newest first.

        Raise `CibError` on a disk error.
        """
        try:
            return tuple(self._copies.newest_first())
        except OSError as error:
            raise CibError(f"cannot read the conflicting copies of the CIB: {reason_of(error)}") from error

    def read_kept(self, name: str) -> bytes | None:
        """Return the content of a CIB that was saved because it conflicted with the cluster's CIB.

        `divergences` lists the available names.
        """
        return self._files.read(name) if re.fullmatch(r"kept-\d+\.xml", name) else None

    # writing

    @property
    def is_ahead(self) -> bool:
        """Whether the journal has a newer version than cib.xml."""
        return self._ahead is not None

    def catch_up(self) -> bool:
        """Write the journal's newest version to cib.xml, cib.history and the archive. Return False on a disk error."""
        if self._ahead is None:
            return True
        try:
            self._write_through(self._ahead)
        except OSError as error:
            # Nothing is lost. The next change bypasses the journal, and fails if the disk error persists.
            self._journal.close()
            if not self._is_refusing:
                self._is_refusing = True
                text = f"{self._source} cannot be written: {reason_of(error)}. The latest changes are safe in {JOURNAL}"
                self._log("error", "cib.disk.failed", text)
            return False
        return True

    def _persist(self, effect: Persist, journal: bool) -> Persisted:
        if self._ahead is not None and self._ahead.point.digest != effect.point.digest:
            needed = needed_for_undo(effect.point.recent)
            kept = [each for each in (*self._superseded, self._ahead) if each.point.digest in needed]
            self._superseded = kept[-_SUPERSEDED_MAX:]
        if journal and self._journal.can_append(effect.document):
            # The disk may have space for the regular files even if the journal cannot grow.
            with suppress(OSError):
                self._journal.append(effect.point, effect.document)
                self._ahead = effect
                return Persisted(effect.token)
        self._write_through(effect)
        return Persisted(effect.token)

    def _write_through(self, effect: Persist) -> None:
        """Write a version to cib.xml, cib.history and the archive."""
        self._save_external_edit()
        superseded, self._superseded = self._superseded, []
        if self._is_same_document(effect.point):
            # Only the stamp changed, so only the record needs to be written.
            self._replace(RECORD, self._record(effect.point, self._current))
            self._files.sync()
            self._written(effect.point)
            return
        for before in superseded:
            if before is not effect and not self._is_same_document(before.point):
                self._archive(pretty_printed(before.document))
        self._write(pretty_printed(effect.document), effect.point)

    def _is_same_document(self, point: HistoryPoint) -> bool:
        current = self._current
        return current is not None and current.digest == point.digest and not self._needs_rewrite

    def _write(self, document: bytes, point: HistoryPoint) -> None:
        self._archive(document)
        self._replace(RECORD, self._record(point, self._current))
        self._files.sync()
        self._attempted = point.digest
        self._write_document(document)
        self._written(point)
        before, self.moved = self.moved, secret_pairs(document)
        if not self.moved <= before:
            self._drop_journal()

    def _write_document(self, document: bytes) -> None:
        self._files.write(f"{DOCUMENT}.new", document)
        identity = self._files.identity(f"{DOCUMENT}.new")  # After the rename, it could be edited at any time.
        self._save_external_edit()  # A user may have saved an edit during the preceding writes.
        self._files.rename(f"{DOCUMENT}.new", DOCUMENT)
        self._edit_in_file = None  # Even if the sync fails, the new file does not mean that the user undid the edit.
        self._files.sync()
        self._file_replaced(identity, document)

    def _file_replaced(self, identity: tuple[int, int, int] | None, content: bytes) -> None:
        self._identity, self._content, self._needs_rewrite, self._edit_in_file = identity, content, False, None

    def _drop_journal(self) -> None:
        """Delete the CIB journal file.

        Its old entries may contain the plain text of parameters that have since been made secret.
        """
        with suppress(OSError):
            self._journal.drop()

    def _written(self, point: HistoryPoint) -> None:
        """Record that cib.xml and cib.history now contain this version, and so are up to date with the journal."""
        self._current, self._ahead, self._is_refusing = point, None, False
        self._contained = self._journal.number
        self._journal.clear()

    def _record(self, point: HistoryPoint, before: HistoryPoint | None) -> bytes:
        return encode_record(point, before, self._journal.number, self._contained)

    def _archive(self, document: bytes) -> None:
        archives = self._files.numbers(ARCHIVE)
        self._replace(f"cib-{archives[-1] + 1 if archives else 0}.raw", document)
        for number in archives[: max(0, len(archives) + 1 - ARCHIVES_MAX)]:
            self._files.remove(f"cib-{number}.raw")

    def _replace(self, name: str, content: bytes) -> None:
        self._files.write(f"{name}.new", content)
        self._files.rename(f"{name}.new", name)

    # External edits

    @property
    def holds_edit(self) -> bool:
        """Whether cib.xml holds a live edit instead of the cluster's configuration."""
        return self._edit_in_file is not None

    @property
    def may_hold_unsaved_edit(self) -> bool:
        """Whether a disk error has prevented the last check for edits."""
        return bool(self._edit_error)

    def poll_edits(self) -> None:
        """Call `check_edits`, unless cib.xml has changed since the last poll and may still be incomplete."""
        with suppress(OSError):
            before, self._polled = self._polled, self._files.identity(DOCUMENT)
            if before == self._polled:
                self.check_edits()

    def check_edits(self, *, is_closing: bool = False) -> None:
        """Save a new live edit, and update `pending_edits`.

        A pending edit stays in cib.xml until the next write, so that the user can continue to work on it. When the
        store closes, the file is restored, because an edit on the stopped node would otherwise include the live edit.
        """
        if self._current is None:
            return
        try:
            self._save_external_edit()
            self.pending_edits = list(filter(self._copies.is_pending, self.pending_edits))
            if self.holds_edit and (is_closing or self._edit_in_file not in self.pending_edits):
                self._write_document(self._content)
            self._edit_error = ""
        except OSError as error:
            if self._edit_error != (reason := reason_of(error)):
                self._edit_error = reason
                self._log("error", "cib.aside.failed", f"cannot check {self._source} for edits or save them: {reason}")

    def _save_edit_at_startup(self) -> bool:
        """Save the live edit in cib.xml, and return whether the file may be overwritten."""
        try:
            self._save_external_edit()
        except OSError as error:
            self._log_write_failure(error)
            self._identity = _NO_FILE
            return False
        return True

    def _save_external_edit(self) -> None:
        """Save cib.xml if it was edited. After a failure, this is retried before cib.xml is overwritten."""
        if self._identity is None or (identity := self._files.identity(DOCUMENT) or _NO_FILE) == self._identity:
            return
        self._needs_rewrite = True
        if (found := self._files.read(DOCUMENT)) is not None:  # Some editors remove the file while they save it.
            earlier = self._edit_in_file
            edit = self._edit_in_file = None if self._is_own(found) else self._save_edit(found, identity[2])
            # An edit of another version comes from another editor, and does not include the earlier edit.
            if earlier is not None and earlier != edit and (edit is None or edit.version == earlier.version):
                self._copies.withdraw(earlier)
        self._identity = identity

    def _save_edit(self, content: bytes, modified_ns: int) -> KeptCib:
        if (known := self._copies.find_edit(content, modified_ns)) is not None:
            return known
        if self._current is not None and not self._files.numbers(ARCHIVE):
            self._archive(self._content)  # An imported CIB has no other copy for the next start.
        versions = chain([self._content], (each for _, each in _Archives(self._files).newest_first()))
        edit = self._copies.save_edit(content, modified_ns, find_base(content, versions) or self._content)
        self.pending_edits = [*(each for each in self.pending_edits if each.name != edit.name), edit]
        text = (
            f"{self._source} was changed while the cluster is running. The edit was not applied and is saved as "
            f"{self._files.directory / edit.name}. To review and apply it, run 'crm cib apply-edit' on this node"
        )
        self._log("warning", "cib.edited.running", text, kept=edit.name)
        return edit

    def _is_own(self, content: bytes) -> bool:
        """Return whether `content` is the version that this store last wrote or attempted to write."""
        digest = _digest(content)
        last = self._current.digest if self._current is not None else ""
        return digest != "" and digest in (last, self._attempted)


def _is_live_edit(files: Files, found: bytes | None, record: StoreRecord | None, *, was_running: bool) -> bool:
    """Return whether the cib.xml found at startup was edited on a running node, and an archive can replace it."""
    if found is None or record is None:
        return False
    is_live = was_running and not is_last_written(found, record)
    with suppress(OSError):  # Unreadable copies must not prevent a start.
        modified_ns = (files.identity(DOCUMENT) or _NO_FILE)[2]
        is_live = is_live or ConflictingCopies(files).find_edit(found, modified_ns) is not None
    return is_live and newest_good(record, _Archives(files).newest_first) is not None


def reason_of(error: OSError) -> str:
    """Describe a disk error, with the file name if it is relevant and an ownership hint for permission errors."""
    reason = error.strerror or str(error)
    if error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EIO) or error.filename is None:
        return reason
    text = f"{error.filename}: {reason}"
    if isinstance(error, PermissionError):
        text += f"; the directory and its files must belong to the user that the cluster runs as (uid {os.geteuid()})"
    return text


def _prepared(files: Files) -> str:
    """Create the CIB directory if it is missing. Return an error message if it cannot be created.

    Raise `OSError` if the directory exists but is unusable. That case is fatal because the directory may contain the
    cluster's newest configuration.
    """
    try:
        files.prepare()
    except OSError as error:
        if files.directory.exists():
            raise
        return f"the directory {files.directory} is missing and cannot be created: {reason_of(error)}"
    return ""


class _Archives:
    """The archived versions, read one at a time when they are needed."""

    def __init__(self, files: Files) -> None:
        self._files = files
        self.newest = b""
        """A version from the journal that has not been archived yet."""

    def newest_first(self) -> Iterator[tuple[str, bytes]]:
        if self.newest:
            yield JOURNAL, self.newest
        for number in reversed(self._files.numbers(ARCHIVE)):
            content = self._files.read(f"cib-{number}.raw")
            if content is not None:
                yield f"cib-{number}.raw", content


def document_at_start(content: bytes, source: str) -> Document:
    """Parse a stored CIB for use at startup: empty the status, remove `dc-uuid` and reset `num_updates` to 0."""
    document = Document.from_bytes(content, source)
    for status in list(document.root.iterchildren("status")):
        document.remove(status)
    document.insert(document.root, new_element("status"))
    document.remove_attribute(document.root, "dc-uuid")
    for name, number in zip(VERSION_ATTRIBUTES, (*document.version.configuration, 0), strict=True):
        document.set_attribute(document.root, name, str(number))
    document.clear_journal()
    return document


def _digest(content: bytes) -> str:
    try:
        return Document.from_bytes(content).configuration_digest()
    except CibError:
        return ""
