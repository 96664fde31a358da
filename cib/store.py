"""The CIB on disk: the only place that writes its files while a node runs.

Files in the directory: `cib.xml` (without status; the same as Pacemaker's, may be edited while the cluster is
stopped), `cib.history` (the record beside it), `cib-N.raw` (archives, the newest with the content of cib.xml),
`kept-N.xml` with `kept-N.json` (documents that were set aside, and why).

`cib.journal` has changes that are answered for before these files have them (`cib.journal`, the module).

Order of a write, each step on disk before the next: archive copy, record (which names the new and the replaced
version), then cib.xml. Whatever is found after a crash is therefore known to the record.
"""

from __future__ import annotations

import errno
import os
import re
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

from cib.disk.archive_listing import ARCHIVE
from cib.disk.files import Files
from cib.disk.journal import JOURNAL, Journal, JournalEntry
from cib.disk.moved_values import moved_values
from cib.disk.start import (
    DivergentDocument,
    DocumentOrigin,
    Start,
    UnstoredVersion,
    UnusableError,
    decide,
    decode_record,
    encode_record,
    unfinished,
)
from cib.document import Document, laid_out
from cib.errors import UNWRITABLE_STATE_WARNING, CibError
from cib.operations import Validator
from cib.replication.events import Persist, Persisted, PersistFailed, StoreEffect, StoreEvent
from cib.replication.history import HistoryPoint
from cib.tree.xml import new_element
from cib.typed.initial import empty_document
from cib.values.version import VERSION_ATTRIBUTES
from ipc.decoding import from_json
from ipc.note import Level, Note

DOCUMENT = "cib.xml"
RECORD = "cib.history"
ARCHIVES_MAX = 100
"""Archived versions that are kept (as many as Pacemaker keeps)."""
KEPT_MAX = 50
"""Documents that are kept aside; the oldest goes when there are more."""

_NO_FILE = (0, 0, 0)
"""What `Files.identity` never gives: any cib.xml that is found later is somebody else's."""
_KEPT = re.compile(r"kept-(\d+)\.json$")


class KeptCib(msgspec.Struct, frozen=True):
    """A document that was set aside."""

    name: str
    """File name in the store's directory."""
    version: str
    digest: str
    reason: str
    kept_at: int
    """Wall clock seconds."""


class Store:
    """One node's CIB directory. Calls block; use it from one thread at a time.

    After `open`: `document` and `point` are what to start with, `origin` says where they come from, `notes` what a
    person should know.
    """

    def __init__(self, directory: Path, files: Files, decision: Start) -> None:
        self._files = files
        self._source = str(directory / DOCUMENT)
        self._current: HistoryPoint | None = None
        self._attempted = ""
        self._identity: tuple[int, int, int] | None = _NO_FILE
        """Of cib.xml as we know it; None: whatever is there is ours."""
        self.document = document_at_start(decision.document, self._source)
        self.point = decision.point
        self.origin = decision.origin
        self._journal = Journal(files)
        self._contained = 0
        """The last entry of the journal that cib.xml contains."""
        self._ahead: Persist | None = None
        """What the journal has and cib.xml has not."""
        self._is_refusing = False
        """Whether it was told that the journal's content can't be brought to the files."""
        self.is_kept = False
        """Whether document and record are on disk as they are used (`kept` of `Replica`)."""
        self.moved = moved_values(decision.document)
        """Which values of the document are in files of the nodes."""
        self.notes: list[Note] = []

    @classmethod
    def open(cls, directory: Path, validator: Validator, files: Files | None = None) -> Store:
        """Read what is there; raises `UnusableError` (with file, line and column) or `OSError`."""
        used = files if files is not None else Files(directory)
        missing = _prepared(used)
        if missing:
            decision = decide(None, None, lambda: (), validator, empty_document, str(directory / DOCUMENT))
            store = cls(directory, used, decision)
            store._say("error", "cib.disk.failed", f"{missing}; going on from memory. {UNWRITABLE_STATE_WARNING}")
            return store
        found, sidecar, archives = used.read(DOCUMENT), used.read(RECORD), _Archives(used)
        record = decode_record(sidecar)
        journal = Journal(used, record.journal if record is not None else 0)
        try:
            entry = journal.newest()
        except msgspec.DecodeError as error:  # it is whole, so that it may have been acknowledged
            text = f"{directory / JOURNAL} has an entry that this version can't read ({error})"
            raise UnusableError(f"{text}: start the version that wrote it, or remove it and lose its changes") from None
        behind = unfinished(record, found, entry.number) if entry is not None else None
        if entry is not None and behind is not None:
            # The files as they would be, had the controller had the time.
            sidecar = encode_record(entry.point, behind.base)
            archives.newest = entry.content()
            found = archives.newest if behind.base is not None else found
        decision = decide(found, sidecar, archives.newest_first, validator, empty_document, str(directory / DOCUMENT))
        store = cls(directory, used, decision)
        for text in decision.warnings:
            store._say("warning", "cib.start", text)
        store._journal = journal
        if entry is None or behind is None or store._finish(entry, behind):
            store._settle(decision)
        if store.is_kept and store.moved:
            store._forget_entries()
        return store

    @property
    def is_new(self) -> bool:
        """Whether this node never had a CIB: the classic configuration may be imported."""
        return self.origin is DocumentOrigin.EMPTY

    def take_notes(self) -> list[Note]:
        """Return what is new for people since the last call."""
        notes, self.notes = self.notes, []
        return notes

    def _finish(self, entry: JournalEntry, behind: UnstoredVersion) -> bool:
        """Give the files what only the journal has. A cib.xml that is not ours stays: what becomes of it is decided."""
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
            self._refused(error)
            return False
        return True

    def _settle(self, decision: Start) -> None:
        """Remember what stands on disk; bring what is used there, where it is something else.

        Here the document goes before the record: after a crash in between, an edited document is still one that the
        record does not know, or the good one that it does.
        """
        try:
            identity = self._files.identity(DOCUMENT)  # it may be edited while the disk is waited for
            if decision.origin is not DocumentOrigin.EMPTY:
                # A controller that was killed may have left names that can be seen and are not on the disk yet: nothing
                # may be answered for or built on them before they are.
                self._files.sync()
            if decision.aside is not None:
                self._set_aside(decision.aside)
            if decision.origin in (DocumentOrigin.EDITED, DocumentOrigin.ARCHIVE):
                self._archive(decision.document)
                self._replace(DOCUMENT, decision.document)
                identity = self._files.identity(DOCUMENT)
                self._files.sync()
            if decision.origin in (DocumentOrigin.EDITED, DocumentOrigin.IMPORTED):
                self._replace(RECORD, self._record(decision.point, None))
                self._files.sync()
        except OSError as error:
            self._refused(error)
            return
        self._contained = self._journal.number
        if decision.origin is not DocumentOrigin.EMPTY:
            self._current = decision.point
            self._identity = identity
            self.is_kept = True

    def _refused(self, error: OSError) -> None:
        reason = reason_of(error)
        text = f"{self._source} cannot be written, going on from memory: {reason}. {UNWRITABLE_STATE_WARNING}"
        self._say("error", "cib.disk.failed", text)
        self._identity = None

    def _say(self, level: Level, event: str, text: str, **fields: str) -> None:
        self.notes.append(Note(level, event, text, {"file": self._source, **fields}))

    def perform(self, effect: StoreEffect, *, journal: bool = False) -> StoreEvent | None:
        """Carry out an effect of the replica's; errors of the disk come back as `PersistFailed`.

        `journal`: a small document may go to the journal alone, with one sync; `catch_up` is to be called soon.
        """
        try:
            try:
                return self._carry_out(effect, journal)
            except FileNotFoundError:
                # Somebody removed the directory, or it could not be made before.
                self._files.prepare()
                return self._carry_out(effect, journal)
        except OSError as error:
            reason = reason_of(error)
            if isinstance(effect, Persist):
                return PersistFailed(effect.token, reason)
            self._say("error", "cib.aside.failed", f"a CIB that lost could not be kept aside: {reason}")
            return None

    def _carry_out(self, effect: StoreEffect, journal: bool) -> Persisted | None:
        if isinstance(effect, Persist):
            return self._persist(effect, journal)
        self._set_aside(
            DivergentDocument(effect.document, effect.reason, str(effect.point.version)), effect.point.digest
        )
        return None

    def divergences(self) -> tuple[KeptCib, ...]:
        """Return what was set aside, newest first. Raises `CibError` where the disk refuses."""
        found: list[KeptCib] = []
        for data in self._descriptions():
            try:
                found.append(from_json(data or b"", KeptCib))
            except msgspec.MsgspecError:
                continue
        return tuple(found)

    def _descriptions(self) -> list[bytes | None]:
        try:
            return [self._files.read(f"kept-{number}.json") for number in reversed(_numbers(self._files, _KEPT))]
        except OSError as error:
            raise CibError(f"what was kept aside cannot be read: {reason_of(error)}") from error

    def read_kept(self, name: str) -> bytes | None:
        """Return a document that was set aside, by the name that `divergences` gives."""
        return self._files.read(name) if re.fullmatch(r"kept-\d+\.xml", name) else None

    # writing

    @property
    def is_ahead(self) -> bool:
        """Whether the journal has a version that cib.xml has not."""
        return self._ahead is not None

    def catch_up(self) -> bool:
        """Give cib.xml, its record and the archive what the journal has; False where the disk refuses."""
        if self._ahead is None:
            return True
        try:
            self._write_through(self._ahead)
        except OSError as error:
            # Nothing is lost. The next change is for the files, which refuse it if the disk still does.
            self._journal.close()
            if not self._is_refusing:
                self._is_refusing = True
                text = f"{self._source} cannot be written, {JOURNAL} has what is missing in it: {reason_of(error)}"
                self._say("error", "cib.disk.failed", text)
            return False
        return True

    def _persist(self, effect: Persist, journal: bool) -> Persisted:
        if journal and self._journal.takes(effect.document):
            # A disk that has no room for a longer journal may have it for the files.
            with suppress(OSError):
                self._journal.append(effect.point, effect.document)
                self._ahead = effect
                return Persisted(effect.token)
        self._write_through(effect)
        return Persisted(effect.token)

    def _write_through(self, effect: Persist) -> None:
        """Bring a version to the store's own files."""
        self._keep_foreign_edit()
        if self._is_same_document(effect.point):
            # Only the stamp is new: the record alone says so.
            self._replace(RECORD, self._record(effect.point, self._current))
            self._files.sync()
            self._written(effect.point)
        else:
            self._write(laid_out(effect.document), effect.point)

    def _is_same_document(self, point: HistoryPoint) -> bool:
        current = self._current
        return current is not None and current.digest == point.digest and self._identity is not None

    def _write(self, document: bytes, point: HistoryPoint) -> None:
        self._archive(document)
        self._replace(RECORD, self._record(point, self._current))
        self._files.sync()
        self._attempted = point.digest
        self._files.write(f"{DOCUMENT}.new", document)
        identity = self._files.identity(f"{DOCUMENT}.new")  # under its real name it may be edited at once
        self._keep_foreign_edit()  # somebody may have saved his while all that was written
        self._files.rename(f"{DOCUMENT}.new", DOCUMENT)
        self._files.sync()
        self._identity = identity
        self._written(point)
        before, self.moved = self.moved, moved_values(document)
        if not self.moved <= before:
            self._forget_entries()

    def _forget_entries(self) -> None:
        """Values that are in files now stand in old entries of the journal, which nobody needs."""
        with suppress(OSError):
            self._journal.drop()

    def _written(self, point: HistoryPoint) -> None:
        """The files have this version, and so all that the journal has."""
        self._current, self._ahead, self._is_refusing = point, None, False
        self._contained = self._journal.number
        self._journal.clear()

    def _record(self, point: HistoryPoint, before: HistoryPoint | None) -> bytes:
        return encode_record(point, before, self._journal.number, self._contained)

    def _archive(self, document: bytes) -> None:
        archives = _numbers(self._files, ARCHIVE)
        self._files.write(f"cib-{archives[-1] + 1 if archives else 0}.raw", document)
        for number in archives[: max(0, len(archives) + 1 - ARCHIVES_MAX)]:
            self._files.remove(f"cib-{number}.raw")

    def _replace(self, name: str, content: bytes) -> None:
        self._files.write(f"{name}.new", content)
        self._files.rename(f"{name}.new", name)

    # what others wrote

    def _keep_foreign_edit(self) -> None:
        """Keep a document aside that somebody wrote over ours while the cluster runs."""
        if self._identity is None or self._files.identity(DOCUMENT) == self._identity:
            return
        found = self._files.read(DOCUMENT)
        if found is None or self._is_own(found):
            self._identity = None
            return
        # If the disk refuses even that, it is tried again before anything is written over it.
        name = self._set_aside(DivergentDocument(found, "cib.xml was changed while the cluster was running"))
        # Whatever is there now, it is not the file that we wrote: write it anew.
        self._identity = None
        kept = self._files.directory / name
        text = (
            f"{self._source} was changed while the cluster is running: that is not taken over but kept as {kept}; "
            f"`crm configure load replace {kept}` or `cibadmin --replace --xml-file {kept}` brings it into force"
        )
        self._say("warning", "cib.edited.running", text, kept=name)

    def _is_own(self, content: bytes) -> bool:
        """Whether it is what this store wrote last, or was writing when the disk refused."""
        digest = _digest(content)
        last = self._current.digest if self._current is not None else ""
        return digest != "" and digest in (last, self._attempted)

    def _set_aside(self, aside: DivergentDocument, digest: str = "") -> str:
        numbers = _numbers(self._files, _KEPT)
        number = numbers[-1] + 1 if numbers else 1
        name = f"kept-{number}.xml"
        about = KeptCib(name, aside.version, digest, aside.reason, int(time.time()))
        self._files.write(name, aside.content)
        self._files.write(f"kept-{number}.json", msgspec.json.encode(about) + b"\n")
        self._files.sync()
        for old in numbers[: max(0, len(numbers) + 1 - KEPT_MAX)]:
            self._files.remove(f"kept-{old}.xml")
            self._files.remove(f"kept-{old}.json")
        return name


def reason_of(error: OSError) -> str:
    """Say why the disk refused: with the file, where the reason is not the file system's as a whole, and with whose it
    is, where that may be the reason."""
    reason = error.strerror or str(error)
    if error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EROFS, errno.EIO) or error.filename is None:
        return reason
    text = f"{error.filename}: {reason}"
    if isinstance(error, PermissionError):
        text += f"; the directory and its files must belong to the user that the cluster runs as (uid {os.geteuid()})"
    return text


def _prepared(files: Files) -> str:
    """Make the directory; returns why there is none and none can be made.

    Raises `OSError` where there is one that can't be used: what it holds may be this cluster's newest configuration.
    """
    try:
        files.prepare()
    except OSError as error:
        if files.directory.exists():
            raise
        return f"the directory {files.directory} is missing and cannot be made: {reason_of(error)}"
    return ""


class _Archives:
    """The archived versions, read one at a time when they are needed."""

    def __init__(self, files: Files) -> None:
        self._files = files
        self.newest = b""
        """What is to be archived still."""

    def newest_first(self) -> Iterator[tuple[str, bytes]]:
        if self.newest:
            yield JOURNAL, self.newest
        for number in reversed(_numbers(self._files, ARCHIVE)):
            content = self._files.read(f"cib-{number}.raw")
            if content is not None:
                yield f"cib-{number}.raw", content


def document_at_start(content: bytes, source: str) -> Document:
    """Return the document that a node starts with: no status yet, no DC, all three version numbers."""
    document = Document.from_bytes(content, source)
    for status in list(document.root.iterchildren("status")):
        document.remove(status)
    document.insert(document.root, new_element("status"))
    document.remove_attribute(document.root, "dc-uuid")
    for name, number in zip(VERSION_ATTRIBUTES, (*document.version.configuration, 0), strict=True):
        document.set_attribute(document.root, name, str(number))
    document.forget_journal()
    return document


def _numbers(files: Files, pattern: re.Pattern[str]) -> list[int]:
    return sorted(int(match.group(1)) for name in files.names() if (match := pattern.match(name)))


def _digest(content: bytes) -> str:
    try:
        return Document.from_bytes(content).configuration_digest()
    except CibError:
        return ""
