"""Builds a downloadable report for a time range in the format of `crm report`, with secrets masked."""

from __future__ import annotations

import io
import tarfile
from collections.abc import Iterable, Iterator, Sequence

from msgspec import Struct

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.compression import packed
from manage.common.secrets_in_files import Masking
from manage.frontend.history.node_history_files import Missing, NodeArchive
from manage.frontend.history.node_log import read_entries
from manage.state.history.cib_versions import read_document
from manage.state.history.log_file_handle import StoredFile
from manage.state.history.log_locations import INPUTS, LOG_NAMES, VERSIONS, ZONE_FILE, zone_name

LOG_BYTES_MAX = 8 << 20
"""The log size limit per node. The newest entries are kept."""
DOCUMENTS_BYTES_MAX = 8 << 20
"""The size limit per node and type of CIB file. The newest files are kept."""
MISSING = "missing.txt"


class ReportPart(Struct, frozen=True):
    """One node's report directory as a compressed tar file, with a list of missing data."""

    node: str
    content: bytes
    missing: list[Missing]


def part_of(archive: NodeArchive, since: float, until: float, current: bytes, tz: str) -> ReportPart:
    """Pack one node's history for a time range. Raises Failure.

    `current` is its active CIB, if available, and `tz` is the value of the environment variable TZ.
    """
    masking = Masking()
    window, missing = read_entries(archive, since, until, most=LOG_BYTES_MAX)
    if window.since > since:
        missing.append(Missing(archive.node, "the log exceeds the size limit for console reports", window.since))
    cib = masking.document(current)  # The log is searched for values from the CIB.
    log = "".join(f"{masking.text(entry.line)}\n" for entry in window.entries)
    files = [(LOG_NAMES[0], log.encode(), until), (ZONE_FILE, zone_name(tz).encode(), until)]
    if current:
        files.append(("cib.xml", cib, until))
    files += _documents(INPUTS, archive.inputs, since, until)
    # Include the last earlier version as the base for the first diff.
    older = next((file.changed_at for file in archive.versions if file.changed_at < since), since)
    files += _documents(VERSIONS, [] if archive.masked else archive.versions, older, until)
    return ReportPart(archive.node, _packed((f"{archive.node}/{name}", data, at) for name, data, at in files), missing)


def _documents(
    directory: str, files: Sequence[StoredFile], since: float, until: float
) -> Iterator[tuple[str, bytes, float]]:
    """Yield the CIB files in a time range with their secrets masked, newest first, up to the size limit."""
    size, masking = 0, Masking()
    for file in files:
        if not since <= file.changed_at <= until:
            continue
        try:
            data = packed(masking.document(read_document(file)), file.name)
        except Failure:
            continue  # The file is damaged or has just been overwritten.
        size += len(data)
        if size > DOCUMENTS_BYTES_MAX:
            return
        yield f"{directory}/{file.name}", data, file.changed_at


def combine_report(parts: Sequence[ReportPart], missing: Iterable[Missing], name: str, at: float) -> bytes:
    """Combine the diagnostic archives of all nodes into one, with the top-level directory `name`. Raises Failure."""
    lacking = [*missing, *(one for part in parts for one in part.missing)]
    told = "".join(f"{one.node}: {one.why}\n" for one in lacking)
    notes = [(f"{name}/{MISSING}", told.encode(), at)] if told else []
    return _packed((*notes, *((f"{name}/{path}", data, when) for part in parts for path, data, when in _files(part))))


def _files(part: ReportPart) -> Iterator[tuple[str, bytes, float]]:
    """Yield the files in one node's diagnostic archive, ignoring any outside that node's directory."""
    try:
        with tarfile.open(fileobj=io.BytesIO(part.content)) as archive:
            for member in archive:
                content = archive.extractfile(member) if member.isfile() else None
                if content is not None and member.name.startswith(f"{part.node}/") and ".." not in member.name:
                    yield member.name, content.read(), member.mtime
    except (tarfile.TarError, OSError, EOFError) as error:
        raise Failure(exit_codes.DATA_ERROR, f"cannot read the report data from {part.node}: {error}") from None


def _packed(files: Iterable[tuple[str, bytes, float]]) -> bytes:
    written = io.BytesIO()
    with tarfile.open(fileobj=written, mode="w:gz", compresslevel=6) as archive:
        for name, data, at in files:
            member = tarfile.TarInfo(name)
            member.size, member.mtime, member.mode = len(data), int(at), 0o600
            archive.addfile(member, io.BytesIO(data))
    return written.getvalue()
