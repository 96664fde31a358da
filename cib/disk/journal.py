"""The journal beside cib.xml: versions that are on disk with one sync, until the files of the store have them.

Entries stand one behind the other in one file, each with its length and a checksum in front, and a number that only
grows. The record beside cib.xml says up to which number the document contains them; whatever has a greater number was
acknowledged since. A torn entry ends the reading: it was not acknowledged, and nothing is ever written behind it.

The file has its length before there is something to write, and once the document contains the entries new ones take
their place. So the disk has to write an entry only, and not also that the file has grown: that is a second write, for
which all who write to that file system wait. What is left of old entries is told from new ones by the number.
"""

from __future__ import annotations

import hashlib
import struct

import msgspec

from cib.disk.files import Files
from cib.document import laid_out
from cib.replication.history import HistoryPoint
from ipc.decoding import from_msgpack

JOURNAL = "cib.journal"
ENTRY_BYTES_MAX = 16 * 1024 * 1024
"""Larger documents are written to their own files at once: not the syncs but the bytes take the time there."""
JOURNAL_BYTES_MAX = 64 * 1024 * 1024
ROOM_BYTES = 256 * 1024
"""So much is written ahead of small entries."""

_HEAD = struct.Struct(">4sI16s")
_MAGIC = b"PKJ1"


class JournalEntry(msgspec.Struct, frozen=True):
    """One version of the configuration."""

    number: int
    point: HistoryPoint
    document: bytes
    """As in `Persist`."""

    def content(self) -> bytes:
        """The document as it stands in cib.xml."""
        return laid_out(self.document)


class _Number(msgspec.Struct, frozen=True):
    """What is read of an entry that may not be the last."""

    number: int


class Journal:
    """Invariant: what `append` returned for is found by `newest` until `clear`, whatever happens in between."""

    def __init__(self, files: Files, number: int = 0) -> None:
        """`number`: up to which the record knows the journal; what was in it may be gone from the file."""
        self._files = files
        self._size = 0
        self._length = 0
        """Of the file; 0: it is to be made, since nothing is known of what is in it."""
        self._is_open = False
        self.number = number
        """The greatest number that was given to an entry."""

    def newest(self) -> JournalEntry | None:
        """Return the last of the whole entries that follow each other from the beginning of the file."""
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

    def takes(self, document: bytes) -> bool:
        """Whether there is room for a document: not before the first `clear`, nor behind what the disk refused."""
        return self._is_open and len(document) <= ENTRY_BYTES_MAX and self._size < JOURNAL_BYTES_MAX

    def append(self, point: HistoryPoint, document: bytes) -> None:
        """Bring a version to the disk. Raises `OSError`."""
        self.number += 1
        content = msgspec.msgpack.encode(JournalEntry(self.number, point, document))
        data = _HEAD.pack(_MAGIC, len(content), _checksum(content)) + content
        # Until it is known to be whole, nothing may stand behind it.
        self._is_open = False
        length, self._length = self._length, 0
        end = self._size + len(data)
        if end > length and len(data) < ROOM_BYTES:
            data += bytes(ROOM_BYTES)
        if length:
            self._files.overwrite(JOURNAL, self._size, data)
        else:
            self._files.write(JOURNAL, data)
            self._files.sync()
        self._length = max(length, self._size + len(data))
        self._size = end
        self._is_open = True

    def close(self) -> None:
        """Take no more entries until `clear`."""
        self._is_open = False

    def clear(self) -> None:
        """Everything is in the store's files, and the record says so: the next entry is the first again."""
        self._size = 0
        self._is_open = True

    def drop(self) -> None:
        """Remove the file, all of which the store's files have: old entries have what is to be read no more."""
        self._files.remove(JOURNAL)
        self._length = 0


def _checksum(content: bytes) -> bytes:
    return hashlib.blake2b(content, digest_size=16).digest()
