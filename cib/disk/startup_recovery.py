"""Chooses the CIB to use at startup from the files on disk. This module performs no I/O.

cib.xml is unedited if its digest matches a version in the record, cib.history. The store writes the record first, with
both the new and the previous version. After a crash at any step, cib.xml therefore matches one of the two. Any unknown
digest indicates a manual edit.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from enum import Enum

import msgspec

from cib.document import Document
from cib.editing.replication_records import Records, restore_records, stored_records
from cib.errors import CibError
from cib.operations import Validator
from cib.replication.version_history import HistoryPoint, extend, history_ending_at, start
from cib.tree.source_positions import located
from cib.tree.xml import elements, name_of
from cib.values.parameter_digests import WITH_REMOTE_NODES
from cib.values.scalars import compare_versions
from cib.values.validation_reports import Report
from cib.values.version import CibVersion
from ipc import exit_codes
from ipc.transport.safe_decoding import from_json

Archives = Callable[[], Iterable[tuple[str, bytes]]]
"""A function that yields the name and content of each archived version, newest first."""


class StoreRecord(msgspec.Struct, frozen=True):
    """The content of cib.history, which is written atomically."""

    format: int
    point: HistoryPoint
    """The version of cib.xml once the write is complete."""
    before: HistoryPoint | None
    """The version of cib.xml before this write."""
    journal: int = 0
    """The sequence number of the last journal entry that `point` includes."""
    journal_before: int = 0
    """The sequence number of the last journal entry that `before` includes."""


FORMAT = 1


class DocumentOrigin(Enum):
    """The source of the CIB that a node loads at startup."""

    OURS = "the CIB version that was written last"
    EDITED = "cib.xml was edited"
    IMPORTED = "an existing cib.xml was imported"
    ARCHIVE = "an archived version"
    EMPTY = "a new, empty document"


class DivergentDocument(msgspec.Struct, frozen=True):
    """A CIB that was rejected at startup. It is saved to a separate file, so that the administrator can review it."""

    content: bytes
    reason: str
    version: str = ""


class Start(msgspec.Struct, frozen=True):
    """The CIB chosen at startup, with its history, its origin and any warnings."""

    document: bytes
    point: HistoryPoint
    origin: DocumentOrigin
    aside: DivergentDocument | None = None
    warnings: tuple[str, ...] = ()


class UnusableError(CibError):
    """cib.xml cannot be used, and no archived version is available to replace it."""

    rc = exit_codes.CONFIG


def encode_record(point: HistoryPoint, before: HistoryPoint | None, journal: int = 0, journal_before: int = 0) -> bytes:
    """Return the content of cib.history as one line of JSON."""
    if before is not None and any(entry.digest == before.digest for entry in point.recent):
        # The previous history is a prefix of the new one, so store it only once.
        before = msgspec.structs.replace(before, recent=())
    return msgspec.json.encode(StoreRecord(FORMAT, point, before, journal, journal_before)) + b"\n"


def decode_record(data: bytes | None) -> StoreRecord | None:
    """Parse cib.history. Return None if it is missing, damaged or in an unknown format."""
    if data is None:
        return None
    try:
        record = from_json(data, StoreRecord)
    except msgspec.MsgspecError:
        return None
    if record.format != FORMAT:
        return None
    before, entries = record.before, record.point.recent
    if before is None or before.recent:
        return record
    index = next((index for index, entry in enumerate(entries) if entry.digest == before.digest), -1)
    return msgspec.structs.replace(record, before=msgspec.structs.replace(before, recent=entries[: index + 1]))


def choose_startup_document(
    found: bytes | None,
    sidecar: bytes | None,
    archives: Archives,
    validator: Validator,
    empty: Callable[[], Document],
    source: str,
) -> Start:
    """Choose the CIB to start with, given the contents of cib.xml (`found`) and cib.history (`sidecar`).

    Raise `UnusableError`, with the line and column of the problem, if no version is usable.
    """
    record = decode_record(sidecar)
    warnings = () if record is not None or sidecar is None else (f"the file cib.history next to {source} is damaged",)
    if found is None:
        return _without_document(record, archives, empty, source)
    try:
        document = Document.from_bytes(found, source)
        _require_valid(document, found, validator, source)
    except CibError as error:
        # Accept a version that the store wrote even if the current schema rejects it: the cluster was using it.
        own = _if_written_by_store(found, record, source)
        return own if own is not None else _fall_back_to_archive(found, error, record, archives, source)
    digest = document.configuration_digest()
    if record is None:
        point = start(_on_disk(document.version), digest)
        return Start(found, point, DocumentOrigin.IMPORTED, warnings=warnings)
    known = point_of(record, digest)
    if known is not None and (_is_recent(known, record) or _has_newest_records(document, record, archives)):
        return Start(found, known, DocumentOrigin.OURS)
    return _edited(document, record, archives, source)


class UnstoredVersion(msgspec.Struct, frozen=True):
    """Describes an outdated cib.xml: its version, and the last journal entry that it includes."""

    base: HistoryPoint | None
    """The version of cib.xml, or None if the file is missing or was edited."""
    number: int
    """The last entry of the journal that cib.xml contains."""


def pending_journal_base(record: StoreRecord | None, found: bytes | None, newest: int) -> UnstoredVersion | None:
    """Return the version information of cib.xml if the journal has a newer CIB that must be replayed, or else None.

    `newest` is the sequence number of the last journal entry. The journal is ignored if cib.history is missing, which
    indicates a deliberate reset. It is also ignored if cib.xml was restored from an archive.
    """
    if record is None:
        return None
    digest = _digest_of(found)
    if digest == record.point.digest:
        base = UnstoredVersion(record.point, record.journal)
    elif record.before is not None and digest == record.before.digest:
        base = UnstoredVersion(record.before, record.journal_before)
    elif digest and (known := point_of(record, digest)) is not None:
        if record.before is None or known.version <= record.before.version:
            return None
        # An earlier write failed after renaming cib.xml, so the store did not know whether it was durable.
        base = UnstoredVersion(known, record.journal_before)
    else:
        base = UnstoredVersion(None, record.journal)
    return base if newest > base.number else None


def _digest_of(found: bytes | None) -> str:
    try:
        return Document.from_bytes(found or b"").configuration_digest()
    except CibError:
        return ""


def point_of(record: StoreRecord, digest: str) -> HistoryPoint | None:
    """Return the version history up to the CIB with this digest, or None if cib.history does not list that CIB."""
    for point in (record.point, record.before):
        if point is not None and point.digest == digest:
            return point
    entries = record.point.recent
    for index in range(len(entries) - 1, -1, -1):
        if entries[index].digest == digest:
            return history_ending_at(entries[: index + 1])
    return None


def is_last_written(found: bytes, record: StoreRecord) -> bool:
    """Return whether cib.xml holds a version that a complete or interrupted write can have left there."""
    known = point_of(record, _digest_of(found))
    return known is not None and _is_recent(known, record)


def _is_recent(known: HistoryPoint, record: StoreRecord) -> bool:
    return known.digest == record.point.digest or known.version >= (record.before or record.point).version


def _has_newest_records(document: Document, record: StoreRecord, archives: Archives) -> bool:
    """Return whether a restored archive leaves the replication records as they are."""
    return _newest_records(record, archives) in (None, stored_records(document.section("crm_config")))


def _newest_records(record: StoreRecord, archives: Archives) -> Records | None:
    """Return the replication records of the newest version, or None if its archive is missing."""
    good = newest_good(record, archives)
    if good is None or good[1].digest != record.point.digest:
        return None
    return stored_records(Document.from_bytes(good[0]).section("crm_config"))


def _if_written_by_store(found: bytes, record: StoreRecord | None, source: str) -> Start | None:
    try:
        document = Document.from_bytes(found, source)
    except CibError:
        return None
    sections = [name_of(child) for child in elements(document.root)]
    if sections not in (["configuration"], ["configuration", "status"]):
        # The digest does not cover other top-level elements.
        return None
    known = point_of(record, document.configuration_digest()) if record is not None else None
    return Start(found, known, DocumentOrigin.OURS) if known is not None else None


def _require_valid(document: Document, content: bytes, validator: Validator, source: str) -> None:
    errors = file_errors(document, content, validator, source)
    if errors:
        lines = tuple(report.sentence() for report in errors)
        raise CibError(lines[0], lines)


def file_errors(document: Document, content: bytes, validator: Validator, source: str) -> tuple[Report, ...]:
    """Return the errors that make a cib.xml unusable, with file, line and column. `content` is its raw text.

    A document with a newer feature set is also rejected. Every change to it would fail, so the cluster could not even
    record operation results.
    """
    errors = [report for report in validator(document) if report.severity == "error"]
    wanted = document.root.get("crm_feature_set", "")
    if wanted and compare_versions(wanted, WITH_REMOTE_NODES) > 0:
        text = (
            f"attribute 'crm_feature_set' has the value '{wanted}', but this version supports at most "
            f"{WITH_REMOTE_NODES}"
        )
        line = document.root.sourceline or 0
        errors.append(Report("feature_set", "error", text, "cib", line=line, attribute="crm_feature_set"))
    return located(errors, document.root, content, source)


def _on_disk(version: CibVersion) -> CibVersion:
    return CibVersion(version.admin_epoch, version.epoch, 0)


def _edited(document: Document, record: StoreRecord, archives: Archives, source: str) -> Start:
    """Handle a cib.xml that was edited by hand.

    An edit of the newest version is accepted as the next version, except for changes of the replication records. An
    edit of an older version is rejected.
    """
    newest, claimed = record.point, document.version
    if claimed.configuration < newest.version.configuration:
        reason = (
            f"{source} is an edited copy of the outdated version {claimed.configuration}. The newest "
            f"version on this node is {newest.version.configuration}"
        )
        aside = DivergentDocument(document.to_bytes(), reason, str(claimed.configuration))
        good = newest_good(record, archives)
        if good is None:
            raise UnusableError(f"{reason}, but no archived copy of that version remains")
        return Start(
            good[0],
            good[1],
            DocumentOrigin.ARCHIVE,
            aside,
            (f"{reason}. The edited file is not used and is saved as a conflicting copy",),
        )
    if (records := _newest_records(record, archives)) is not None:
        restore_records(document, records)
    if claimed.configuration == newest.version.configuration:
        document.root.set("epoch", str(newest.version.epoch + 1))
    document.root.set("num_updates", "0")
    point = extend(newest, document.version, document.configuration_digest(), newest.members, forced=True)
    text = (
        f"{source} was edited while the cluster was stopped, and is loaded as version {document.version.configuration}"
    )
    return Start(document.to_bytes(), point, DocumentOrigin.EDITED, warnings=(text,))


def _fall_back_to_archive(
    found: bytes,
    error: CibError,
    record: StoreRecord | None,
    archives: Archives,
    source: str,
) -> Start:
    good = newest_good(record, archives) if record is not None else None
    details = error.details or (error.text,)
    if good is None:
        raise UnusableError(f"{source} cannot be used: {error.text}", details)
    reason = f"{source} cannot be used: {error.text}"
    text = (
        f"{reason}. The file is saved as a conflicting copy, and version {good[1].version.configuration} is "
        "used instead"
    )
    return Start(good[0], good[1], DocumentOrigin.ARCHIVE, DivergentDocument(found, reason), (text, *details[1:]))


def _without_document(
    record: StoreRecord | None,
    archives: Archives,
    empty: Callable[[], Document],
    source: str,
) -> Start:
    good = newest_good(record, archives) if record is not None else None
    if good is not None:
        text = f"{source} is missing, so the archived version {good[1].version.configuration} is used"
        return Start(good[0], good[1], DocumentOrigin.ARCHIVE, warnings=(text,))
    document = empty()
    point = start(document.version, document.configuration_digest())
    return Start(document.to_bytes(), point, DocumentOrigin.EMPTY)


def newest_good(record: StoreRecord | None, archives: Archives) -> tuple[bytes, HistoryPoint] | None:
    """Return the newest archived document that cib.history lists, with its history."""
    if record is None:
        return None
    for name, content in archives():
        try:
            digest = Document.from_bytes(content, name).configuration_digest()
        except CibError:
            continue
        known = point_of(record, digest)
        if known is not None:
            return content, known
    return None
