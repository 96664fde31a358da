"""Reconstructs, from QEMU's write log, the torn disk images that a power cut could leave.

Killing QEMU causes no torn writes, because the host's page cache keeps all data. A real disk keeps the flushed data and
an arbitrary subset of the other sectors.

Source: QEMU's `blklogwrites` block driver, which uses the log format of Linux's dm-log-writes.
"""

import random
import struct
from collections.abc import Iterator, Sequence
from pathlib import Path

from lab.namespaces.node import LabError

SECTOR = 512
_HEAD = struct.Struct("<QQQI")
"""The log header: magic number, version, entry count and sector size."""
_ENTRY = struct.Struct("<QQQ")
"""A log entry: first sector, sector count and flags. It occupies one sector and is followed by the data."""
_MAGIC = 0x6A736677736872
_FLUSH, _DISCARD = 1, 4
_UNDER_WAY = 32
"""The number of final entries that may be counted but unwritten when QEMU is killed."""

Write = tuple[int, bytes]
"""A disk offset and the data written there."""


def drive(file: Path, log: Path) -> str:
    """Return the options of QEMU's `-drive` for a disk whose writes are logged."""
    files = f"file.driver=file,file.filename={file},log.driver=file,log.filename={log}"
    return f"driver=blklogwrites,{files},log-sector-size={SECTOR},log-super-update-interval=1"


def between_flushes(log: Path) -> list[list[Write]]:
    """Return the logged writes, grouped by flush. Raises LabError."""
    data = log.read_bytes()
    if len(data) < SECTOR or _HEAD.unpack_from(data)[0] != _MAGIC:
        raise LabError(f"{log} is not a QEMU write log")
    at = SECTOR
    found: list[list[Write]] = [[]]
    for _ in range(_HEAD.unpack_from(data)[2] - _UNDER_WAY):
        first, count, flags = _ENTRY.unpack_from(data, at)
        size = 0 if flags & _DISCARD else count * SECTOR
        if size:
            found[-1].append((first * SECTOR, data[at + SECTOR : at + SECTOR + size]))
        if flags & _FLUSH and found[-1]:
            found.append([])
        at += SECTOR + size
    return found


def after_cuts(before: bytes, log: Sequence[Sequence[Write]], rng: random.Random) -> Iterator[tuple[bytes, bytes]]:
    """Yield the intended and the torn disk image for a power cut just before each flush."""
    flushed = bytearray(before)
    for writes in log:
        torn, share = bytearray(flushed), rng.choice((0.0, 0.5, 0.5, 0.9))
        for offset, data in writes:
            flushed[offset : offset + len(data)] = data
            for at in range(0, len(data), SECTOR):
                if rng.random() < share:
                    torn[offset + at : offset + at + SECTOR] = data[at : at + SECTOR]
        yield bytes(flushed), bytes(torn)
