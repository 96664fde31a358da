"""The write-ahead journal for cib.xml, which makes a configuration version durable with a single sync.

Each entry has a length, a checksum and an increasing sequence number. cib.history records the last sequence number that
cib.xml contains. Entries with higher numbers were acknowledged later. Reading stops at a torn entry: it was never
acknowledged, and nothing is ever appended after one.

The file is preallocated, and is reused from the start once cib.xml contains all entries. An append then does not change
the file size, which would need a second write that stalls all writers on the file system. Sequence numbers distinguish
stale entries from new ones.
"""

from __future__ import annotations

import hashlib
import struct

import msgspec

from cib.disk.file_operations import Files
from cib.document import pretty_printed
from cib.replication.version_history import HistoryPoint
from ipc.transport.safe_decoding import from_msgpack

JOURNAL = "cib.journal"
ENTRY_BYTES_MAX = 16 * 1024 * 1024
"""Larger documents bypass the journal, because their write time is dominated by size rather than by syncs."""
JOURNAL_BYTES_MAX = 64 * 1024 * 1024
PREALLOCATED_BYTES = 256 * 1024
"""The space that is preallocated when a small entry extends the file."""

_HEAD = struct.Struct(">4sI16s")
_MAGIC = b"PKJ1"


class JournalEntry(msgspec.Struct, frozen=True):
    """An entry of the on-disk CIB journal. Each entry stores one version of the configuration."""

    number: int
    point: HistoryPoint
    document: bytes
    """The compact XML, as in `Persist`."""

    def content(self) -> bytes:
        """Return the document formatted as in cib.xml."""
        return pretty_printed(self.document)


class _Number(msgspec.Struct, frozen=True):
    """Decodes only the sequence number of a journal entry."""

    number: int


class Journal:
    """The journal file. Once `append` returns, the entry survives any crash until `clear` is called."""

    def __init__(self, files: Files, number: int = 0) -> None:
        """Create the on-disk journal of CIB versions.

        `number` is the last sequence number recorded in cib.history, and new entries get higher numbers. The caller
        supplies it because the journal file may no longer contain that entry.
        """
        self._files = files
        self._size = 0
        self._length = 0
        """The file length. 0 means that the content is unknown and the file must be recreated."""
        self._is_open = False
        self.number = number
        """The highest sequence number assigned so far."""

    def newest(self) -> JournalEntry | None:
        """Return the newest valid journal entry, or None.

        Reading stops at the first entry that is partly written or stale.
        """
        data = self._files.read(JOURNAL) or b""
        found = None
        start = last = 0
        while len(data) - start >= _HEAD.size:
            magic, length, checksum = _HEAD.unpack_from(data, start)
            start += _HEAD.size
            content = data[start : start + length]
            start += length
            if magic != _MAGIC or _checksum(content) != checksum:
                break
            number = from_msgpack(content, _Number).number
            if number <= last:
                break
            found, last = content, number
        if found is None:
            return None
        entry = from_msgpack(found, JournalEntry)
        self.number = max(self.number, entry.number)
        return entry

    def can_append(self, document: bytes) -> bool:
        """Return whether a CIB can be appended to the journal.

        The result is False until `clear` has initialised the journal, and after a failed write.
        """
        return self._is_open and len(document) <= ENTRY_BYTES_MAX and self._size < JOURNAL_BYTES_MAX

    def append(self, point: HistoryPoint, document: bytes) -> None:
        """Append a version and sync it to disk. Raise `OSError` on failure."""
        self.number += 1
        content = msgspec.msgpack.encode(JournalEntry(self.number, point, document))
        data = _HEAD.pack(_MAGIC, len(content), _checksum(content)) + content
        # Nothing may be appended after an entry that could be torn.
        self._is_open = False
        length, self._length = self._length, 0
        end = self._size + len(data)
        if end > length and len(data) < PREALLOCATED_BYTES:
            data += bytes(PREALLOCATED_BYTES)
        if length:
            self._files.overwrite(JOURNAL, self._size, data)
        else:
            self._files.write(JOURNAL, data)
            self._files.sync()
        self._length = max(length, self._size + len(data))
        self._size = end
        self._is_open = True

    def close(self) -> None:
        """Accept no more entries until `clear` is called."""
        self._is_open = False

    def clear(self) -> None:
        """Reset the journal, so that new entries overwrite the file from its beginning.

        The existing entries are lost, so first save their content to cib.xml and cib.history.
        """
        self._size = 0
        self._is_open = True

    def drop(self) -> None:
        """Delete the journal to erase secrets in old entries. The store's other files must be up to date."""
        self._files.remove(JOURNAL)
        self._length = 0


def _checksum(content: bytes) -> bytes:
    return hashlib.blake2b(content, digest_size=16).digest()
