"""The saved copies of CIBs that the cluster did not use, including edits of cib.xml on a running node (live edits).

A live edit is pending while `kept-N.base.xml` exists. That file holds the version that the user edited, so that the
difference can be computed after the archives have rotated. `crm` deletes it once the edit is applied or discarded.
For an applied edit, it writes `kept-N.applied`, which names that version.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterable
from contextlib import suppress
from hashlib import sha256

import msgspec

from cib.disk.archived_versions import HEAD_BYTES, CibHead, head_of
from cib.disk.file_operations import Files
from cib.disk.startup_recovery import DivergentDocument
from cib.errors import CibError
from cib.tree.xml import parse_cib, serialise, shell_of
from ipc.text.integer_parsing import is_number
from ipc.transport.safe_decoding import from_json

CONFLICTING_COPIES_MAX = 50
"""The number of conflicting copies to keep. Closed live edits are deleted first, and then the oldest copies."""
_DESCRIPTION = re.compile(r"kept-(\d+)\.json$")


class KeptCib(msgspec.Struct, frozen=True, omit_defaults=True):
    """Metadata of a CIB that conflicted with the cluster's CIB and was saved for the administrator to review."""

    name: str
    """File name in the store's directory."""
    version: str
    digest: str
    reason: str
    kept_at: int
    """The Unix time when the copy was saved."""
    edited_file: tuple[str, int] | None = None
    """For a live edit, the checksum and modification time of cib.xml, by which the next start recognises the file."""


class ConflictingCopies:
    """The `kept-N` files of a CIB directory. Methods raise `OSError` on failure."""

    def __init__(self, files: Files) -> None:
        self._files = files

    def newest_first(self) -> list[KeptCib]:
        """Return the copies whose descriptions are intact."""
        found = []
        for number in reversed(self._files.numbers(_DESCRIPTION)):
            with suppress(msgspec.MsgspecError):
                kept = from_json(self._files.read(f"kept-{number}.json") or b"", KeptCib)
                found.append(msgspec.structs.replace(kept, name=f"kept-{number}.xml"))
        return found

    def save(self, aside: DivergentDocument, digest: str = "") -> None:
        """Save a CIB that lost against another version."""
        self._add(KeptCib(self._free_name(), aside.version, digest, aside.reason, int(time.time())), aside.content)

    def save_edit(self, content: bytes, modified_ns: int, base: bytes) -> KeptCib:
        """Save a live edit as pending, together with the version that was edited."""
        reason = "cib.xml was changed while the cluster was running"
        version, file = head_of(base[:HEAD_BYTES]).version, (_checksum(content), modified_ns)
        kept = KeptCib(self._free_name(), version, "", reason, int(time.time()), file)
        self._files.write(base_name(kept.name), base)
        self._add(kept, content)
        return kept

    def find_edit(self, content: bytes, modified_ns: int) -> KeptCib | None:
        """Return the live edit that was saved from exactly this cib.xml."""
        edits = {each.edited_file: each for each in self.newest_first() if each.edited_file}
        return edits.get((_checksum(content), modified_ns)) if edits else None

    def is_pending(self, kept: KeptCib) -> bool:
        """Return whether a copy is a live edit that has been neither applied nor discarded."""
        return kept.edited_file is not None and self._files.identity(base_name(kept.name)) is not None

    def close(self, name: str, applied_to: bytes | None) -> None:
        """Mark a live edit as applied to the version `applied_to`, or as discarded if that is None."""
        if applied_to is not None:
            self._files.write(_applied_name(name), _identity(applied_to))
        self._files.remove(base_name(name))
        self._files.sync()

    def last_applied(self, version: bytes) -> str | None:
        """Return the name of the newest live edit that was applied to a version."""
        closed = (each.name for each in self.newest_first() if each.edited_file and not self.is_pending(each))
        return next((name for name in closed if self._files.read(_applied_name(name)) == _identity(version)), None)

    def withdraw(self, edit: KeptCib) -> None:
        """Close a live edit that was replaced in cib.xml, unless the user has also changed the copy.

        The copy is kept, because the edit that replaced it may be another administrator's.
        """
        if edit.edited_file and edit.edited_file[0] == _checksum(self._files.read(edit.name) or b""):
            self.close(edit.name, None)

    def _free_name(self) -> str:
        return f"kept-{max(self._files.numbers(_DESCRIPTION), default=0) + 1}.xml"

    def _add(self, kept: KeptCib, content: bytes) -> None:
        self._files.write(kept.name, content)
        if kept.edited_file:
            self._files.sync()  # Once the description exists, the next start overwrites the edited cib.xml.
        self._files.write(kept.name.replace(".xml", ".json"), msgspec.json.encode(kept) + b"\n")
        self._files.sync()
        names = [f"kept-{number}.xml" for number in self._files.numbers(_DESCRIPTION)]
        if len(names) > CONFLICTING_COPIES_MAX:
            closed = {each.name for each in self.newest_first() if each.edited_file and not self.is_pending(each)}
            for name in sorted(names, key=lambda name: name not in closed)[:-CONFLICTING_COPIES_MAX]:
                self._remove(name)

    def _remove(self, name: str) -> None:
        for each in (base_name(name), _applied_name(name), name, name.replace(".xml", ".json")):
            self._files.remove(each)


def base_name(name: str) -> str:
    """Return the name of the file with the version on which the live edit in the file `name` is based."""
    return name.replace(".xml", ".base.xml")


def _applied_name(name: str) -> str:
    return name.replace(".xml", ".applied")


def _identity(version: bytes) -> bytes:
    head = head_of(version[:HEAD_BYTES])
    return f"{head.version} {head.last_written}\n".encode()


def find_base(edited: bytes, versions: Iterable[bytes]) -> bytes | None:
    """Return the version that a user edited, from `versions` (newest first), or None if it is not among them.

    An editor may have been opened several commits ago. Users also raise the epoch by habit, and it can then equal that
    of a later commit. The version is therefore identified by `cib-last-written`, and the epoch only breaks ties.
    """
    with suppress(CibError):
        edited = serialise(shell_of(parse_cib(edited)))  # This normalises the encoding and the quotes.
    wanted = head_of(edited[:HEAD_BYTES])
    for content in versions:
        head = head_of(content[:HEAD_BYTES])
        if head.last_written == wanted.last_written and _epoch(head) <= _epoch(wanted):
            return content
    return None


def _epoch(head: CibHead) -> int:
    text = head.version.partition(".")[2]
    return int(text) if is_number(text) else 0


def _checksum(content: bytes) -> str:
    return sha256(content).hexdigest()
