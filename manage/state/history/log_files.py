"""Reads the entries of a given period from a log file, using binary search to find the start."""

from __future__ import annotations

import heapq
import lzma
import os
import re
import zlib
from collections.abc import Iterable, Iterator
from datetime import tzinfo
from pathlib import Path
from typing import IO

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.compression import is_packed, open_unpacked
from manage.state.history.log_entry import LogEntry, TimestampParser, read_entry
from manage.state.history.log_line_splitting import check_encoding, read_lines, skip_line

FOLLOWING_MAX = 500
"""The maximum number of lines per entry. This bounds the memory used for a runaway program's output."""
DISORDER_S = 5.0
"""How far timestamps may be out of order, because several processes write to the same log."""
_SEARCHED_BYTES = 65_536
"""The binary search stops when the remaining range is this small."""
_ROTATED = re.compile(r"(?:[.-]\d[\d-]*)?(?:\.(?:gz|bz2|xz))?")


def with_rotated(path: Path) -> list[Path]:
    """Return the paths of a log and its rotated files, oldest first."""
    named = [each for each in path.parent.glob(f"{path.name}*") if _ROTATED.fullmatch(each.name[len(path.name) :])]
    return sorted((each for each in named if each.is_file()), key=lambda each: (each.stat().st_mtime, each.name))


def lines_between(path: Path, since: float, until: float, zone: tzinfo) -> Iterator[tuple[float, str]]:
    """Yield (time, text) for the entries of a period in a log and its rotated files.

    The text includes continuation lines. Raises OSError and Failure.
    """
    for each in with_rotated(path):
        yield from lines_of_file(each, since, until, zone)


def lines_of_file(path: Path, since: float, until: float, zone: tzinfo) -> Iterator[tuple[float, str]]:
    """Yield (time, text) for the entries of a period in one file. Raises OSError and Failure."""
    newest = path.stat().st_mtime
    if newest < since - DISORDER_S:
        return  # No entry is newer than the file's modification time.
    with open_unpacked(path, path.name) as file:
        try:
            check_encoding(file, str(path))
            clock = TimestampParser(zone, newest)
            if not is_packed(path.name):
                file.seek(offset_before(file, clock, since - DISORDER_S))
            yield from read_period(file, clock, since, until)
        except (EOFError, OSError, lzma.LZMAError, zlib.error) as error:
            raise Failure(exit_codes.DATA_ERROR, f"cannot read the log {path}: {error}") from None


def entries_between(path: Path, node: str, since: float, until: float, zone: tzinfo) -> Iterator[LogEntry]:
    """Yield the parsed entries of a period in a log and its rotated files. Raises OSError and Failure."""
    return (read_entry(at, node, line) for at, line in lines_between(path, since, until, zone))


def merge_by_time(streams: Iterable[Iterator[LogEntry]]) -> Iterator[LogEntry]:
    """Merge the entries of several logs in chronological order."""
    return heapq.merge(*streams, key=lambda entry: entry.at)


def read_period(file: IO[bytes], clock: TimestampParser, since: float, until: float) -> Iterator[tuple[float, str]]:
    """Yield (time, text) for the entries of a period, starting at the file's current position."""
    at: float | None = None
    held: list[str] = []
    for line in read_lines(file):
        written = clock.at(line)
        if written is None:
            if at is not None and len(held) < FOLLOWING_MAX:
                held.append(line)
            continue
        if at is not None and since <= at <= until:
            yield at, "\n".join(held)
        if written > until + DISORDER_S:
            return
        at, held = written, [line]
    if at is not None and since <= at <= until:
        yield at, "\n".join(held)


def offset_before(file: IO[bytes], clock: TimestampParser, since: float) -> int:
    """Return the offset of a line shortly before the time `since`, found by binary search."""
    low, high = 0, file.seek(0, os.SEEK_END)
    while high - low > _SEARCHED_BYTES:
        middle = (low + high) // 2
        at = _time_after(file, clock, middle, high)
        if at is None or at >= since:
            high = middle
        else:
            low = middle
    file.seek(low)
    if low:
        skip_line(file)
    return file.tell()


def _time_after(file: IO[bytes], clock: TimestampParser, place: int, end: int) -> float | None:
    """Return the first timestamp between the offsets `place` and `end`, or None if there is none."""
    file.seek(place)
    skip_line(file)
    for line in read_lines(file):
        at = clock.at(line)
        if at is not None or file.tell() >= end:
            return at
    return None
