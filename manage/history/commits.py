"""Each version of the configuration that a node has kept: who made it, when, and what was changed by it."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, tzinfo
from email.utils import parsedate
from itertools import pairwise

from msgspec import Struct

from cib.disk.archive_listing import HEAD_BYTES, CibHead, head_of
from cib.document import Document
from cib.errors import CibError
from cib.patches.diff import compare
from cib.patches.patch import Change, Delete, Patch
from cib.tree.xml import MAX_BYTES
from ipc import exit_codes
from manage.ground.failure import Failure
from manage.ground.packing import read_at_most
from manage.history.kept_file import KeptFile
from manage.status.change_words import deeds


class KeptVersion(Struct, frozen=True):
    """A version and its file. `before`: the one that this node had until then; None: none is kept."""

    file: KeptFile
    head: CibHead
    at: float
    before: KeptFile | None = None
    followed: str = ""
    """The version of `before`."""


def head_in(file: KeptFile) -> CibHead:
    """What a kept document says of itself. Raises Failure."""
    return head_of(read_document(file, HEAD_BYTES))


def kept_versions_in(heads: Sequence[tuple[KeptFile, CibHead]], zone: tzinfo) -> list[KeptVersion]:
    """The versions that these documents have, the newest first. `heads`: by age, the newest first."""
    # Of several documents with one version the first that there was is nearest to the change.
    known = [(file, head) for (file, head), (_, older) in pairwise(heads) if head.version != older.version]
    known += heads[-1:]
    found = [
        KeptVersion(file, head, written_at(head, file, zone), older, before.version)
        for (file, head), (older, before) in pairwise(known)
    ]
    return [*found, *(KeptVersion(file, head, written_at(head, file, zone)) for file, head in known[-1:])]


def written_at(head: CibHead, file: KeptFile, zone: tzinfo) -> float:
    """When a version was made, in seconds since the epoch; of one that does not say it, when it was kept."""
    written = parsedate(head.last_written)
    try:
        return datetime(*written[:6], tzinfo=zone).timestamp() if written is not None else file.changed_at
    except ValueError:
        return file.changed_at


def read_document(file: KeptFile, most: int = MAX_BYTES) -> bytes:
    """A kept document, or the begin of it. Raises Failure."""
    try:
        with file.open() as opened:
            return read_at_most(opened, file.name, most)
    except OSError as error:
        raise Failure(exit_codes.NO_INPUT, f"cannot read {file.name}: {error.strerror or error}") from None
    except ValueError as error:
        raise Failure(exit_codes.DATA_ERROR, str(error)) from None


def configuration_in(file: KeptFile) -> Document:
    """A kept document without its status. Raises Failure."""
    try:
        found = Document.from_bytes(read_document(file), file.name)
        status = found.section("status")
        if status is None or not len(status):
            return found
        return Document.from_bytes(found.to_bytes_without_status(), file.name)
    except CibError as error:
        raise Failure(error.rc, f"{file.name}: {error.text}", error.details) from None


def words_between(before: Document, after: Document) -> tuple[str, ...]:
    """What was changed from one configuration to the next: `standby of n1`, `new: web`."""
    words = (each for change in compare(before.root, after.root) for each in _words(change, before, after))
    return tuple(dict.fromkeys(words))


def _words(change: Change, before: Document, after: Document) -> list[str]:
    gone = before.find(change.path) if isinstance(change, Delete) else None
    if gone is not None and gone.tag == "nvpair" and "/crm_config/" in change.path:
        return [f"removed: option {gone.get('name', '')}"]  # a patch alone knows no more than its id
    return deeds(Patch(changes=(change,)), after)
