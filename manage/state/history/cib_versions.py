"""Lists the configuration versions that a node has archived, with the author, time and changes of each."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, tzinfo
from email.utils import parsedate
from itertools import pairwise

from msgspec import Struct

from cib.disk.archived_versions import HEAD_BYTES, CibHead, head_of
from cib.document import Document
from cib.errors import CibError
from cib.patches.diff import compare
from cib.patches.patch import Change, Delete, Patch
from cib.tree.xml import MAX_BYTES, children
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.compression import read_at_most
from manage.state.history.log_file_handle import StoredFile
from manage.state.status.config_change_summary import DEFAULTS, change_labels

_SECTION_DEPTH = 3


class ArchivedVersion(Struct, frozen=True):
    """A configuration version from a node's CIB archive.

    `before` is the preceding version, or None if it is not archived.
    """

    file: StoredFile
    head: CibHead
    at: float
    before: StoredFile | None = None
    followed: str = ""
    """The version number of `before`."""


def read_cib_header(file: StoredFile) -> CibHead:
    """Read the version and author from the start of an archived CIB. Raises Failure."""
    return head_of(read_document(file, HEAD_BYTES))


def archived_versions_in(heads: Sequence[tuple[StoredFile, CibHead]], zone: tzinfo) -> list[ArchivedVersion]:
    """Return the distinct configuration versions in a CIB archive, newest first.

    `heads` holds the headers of the archived files, and must also be sorted newest first.
    """
    # If several files have the same version, the oldest is closest to the change.
    known = [(file, head) for (file, head), (_, older) in pairwise(heads) if head.version != older.version]
    known += heads[-1:]
    found = [
        ArchivedVersion(file, head, written_at(head, file, zone), older, before.version)
        for (file, head), (older, before) in pairwise(known)
    ]
    return [*found, *(ArchivedVersion(file, head, written_at(head, file, zone)) for file, head in known[-1:])]


def written_at(head: CibHead, file: StoredFile, zone: tzinfo) -> float:
    """Return a version's cib-last-written time in seconds since the epoch, or else the file's modification time."""
    written = parsedate(head.last_written)
    try:
        return datetime(*written[:6], tzinfo=zone).timestamp() if written is not None else file.changed_at
    except ValueError:
        return file.changed_at


def read_document(file: StoredFile, most: int = MAX_BYTES) -> bytes:
    """Read up to `most` bytes of an archived CIB. Raises Failure."""
    try:
        with file.open() as opened:
            return read_at_most(opened, file.name, most)
    except OSError as error:
        raise Failure(exit_codes.NO_INPUT, f"cannot read {file.name}: {error.strerror or error}") from None
    except ValueError as error:
        raise Failure(exit_codes.DATA_ERROR, str(error)) from None


def configuration_in(file: StoredFile) -> Document:
    """Parse an archived CIB and return it without its status. Raises Failure."""
    try:
        found = Document.from_bytes(read_document(file), file.name)
        status = found.section("status")
        if status is None or not len(status):
            return found
        return Document.from_bytes(found.to_bytes_without_status(), file.name)
    except CibError as error:
        raise Failure(error.rc, f"{file.name}: {error.text}", error.details) from None


def changes_between(before: Document, after: Document) -> tuple[str, ...]:
    """Return short labels for the differences between two configurations, such as `standby of n1` or `new: web`."""
    words = (each for change in compare(before.root, after.root) for each in _labels(change, before, after))
    return tuple(dict.fromkeys(words))


def _labels(change: Change, before: Document, after: Document) -> list[str]:
    gone = before.find(change.path) if isinstance(change, Delete) else None
    if gone is not None and gone.tag == "nvpair" and "/crm_config/" in change.path:
        return [f"removed: option {gone.get('name', '')}"]  # The patch contains only the option's ID.
    if gone is not None and (kind := DEFAULTS.get("".join(change.path.split("/")[3:4]))):
        return [f"removed: {kind} {pair.get('name', '')}" for pair in gone.iter("nvpair")]
    if gone is not None and change.path.count("/") == _SECTION_DEPTH:
        return [f"removed: {each.get('id', '')}" for each in children(gone)]
    return change_labels(Patch(changes=(change,)), after)
