"""The cluster as it was when a decision was made: what the policy engine was given, read again."""

from __future__ import annotations

from cib.disk.archives import HEAD_BYTES
from cib.document import Document
from cib.errors import CibError
from console.origin import Reading
from console.past.memory import FileCache, stamp
from console.past.shelf import NodeArchive
from console.picture import Picture
from crmsh.ground.failure import Failure
from crmsh.ground.packing import plain_name
from crmsh.history.commits import read_document
from crmsh.history.kept_file import KeptFile
from crmsh.history.kept_inputs import decided_at

READ_ONLY = "this is what was"
PLANS_MAX = 4
"""So many are named in one line; the page of the decision has all."""


def picture_of(shelf: NodeArchive, file: KeptFile, memory: FileCache) -> Picture:
    """Everything as it was when it was decided. Raises Failure."""
    return memory.large(("picture", stamp(shelf.node, file)), lambda: _picture(shelf, file))


def _picture(shelf: NodeArchive, file: KeptFile) -> Picture:
    data = read_document(file)
    try:
        document = Document.from_bytes(data, file.name)
    except CibError as error:
        raise Failure(error.rc, f"{file.name}: {error.text}", error.details) from None
    at = decided_at(data[:HEAD_BYTES])
    return Picture(
        Reading(
            document, f"{shelf.node}:{plain_name(file.name)}", int(file.changed_at) if at is None else at, shelf.zone,
            shelf.masked, read_only=READ_ONLY,
        )
    )  # fmt: skip


def words_of(shelf: NodeArchive, file: KeptFile, memory: FileCache) -> str:
    """What was to be done, for a time line; empty where that can't be found out."""

    def find_out() -> str:
        try:
            plans = _picture(shelf, file).plans
        except Failure:
            return ""
        more = len(plans) - PLANS_MAX
        text = ", ".join(plans[:PLANS_MAX]) + (f" and {more} more" if more > 0 else "")
        return f"To do: {text}" if text else "Nothing to do"

    return memory.of(("plans", stamp(shelf.node, file)), find_out)
