"""Reading what a log says of a time frame, without reading the log whole."""

from __future__ import annotations

import heapq
import os
import re
from collections.abc import Iterable, Iterator
from datetime import tzinfo
from pathlib import Path
from typing import IO

from manage.ground.packing import is_packed, open_unpacked
from manage.history.log_entry import LineClock, LogEntry, read_entry
from manage.history.log_lines import check_encoding, read_lines, skip_line

FOLLOWING_MAX = 500
"""Lines without a time that are kept with the one before them; a program that went wild writes more."""
DISORDER_S = 5.0
"""By how much a line may be older than the one before it: several processes write."""
_SEARCHED_BYTES = 65_536
"""A part of a file that is not worth dividing again."""
_ROTATED = re.compile(r"(?:[.-]\d[\d-]*)?(?:\.(?:gz|bz2|xz))?")


def with_rotated(path: Path) -> list[Path]:
    """A log and what logrotate made of it before, oldest first."""
    named = [each for each in path.parent.glob(f"{path.name}*") if _ROTATED.fullmatch(each.name[len(path.name) :])]
    return sorted((each for each in named if each.is_file()), key=lambda each: (each.stat().st_mtime, each.name))


def lines_between(path: Path, since: float, until: float, zone: tzinfo) -> Iterator[tuple[float, str]]:
    """Yield the lines of a log and of its rotated files that were written in a time frame, with their time.

    What follows a line without a time of its own comes with it. Raises OSError.
    """
    for each in with_rotated(path):
        newest = each.stat().st_mtime
        # Nothing in a file is later than its last change.
        if newest >= since - DISORDER_S:
            with open_unpacked(each, each.name) as file:
                check_encoding(file, str(each))
                clock = LineClock(zone, newest)
                if not is_packed(each.name):
                    file.seek(place_of(file, clock, since - DISORDER_S))
                yield from within(file, clock, since, until)


def entries_between(path: Path, node: str, since: float, until: float, zone: tzinfo) -> Iterator[LogEntry]:
    """As `lines_between`, taken apart."""
    return (read_entry(at, node, line) for at, line in lines_between(path, since, until, zone))


def merged(streams: Iterable[Iterator[LogEntry]]) -> Iterator[LogEntry]:
    """The entries of several logs by their time."""
    return heapq.merge(*streams, key=lambda entry: entry.at)


def within(file: IO[bytes], clock: LineClock, since: float, until: float) -> Iterator[tuple[float, str]]:
    """Yield the lines of a time frame from a place in a log on, with what follows each one."""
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


def place_of(file: IO[bytes], clock: LineClock, since: float) -> int:
    """Where a line begins that is older than `since`, and near it: the lines of a log are in the order of time."""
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


def _time_after(file: IO[bytes], clock: LineClock, place: int, end: int) -> float | None:
    """When the first line with a time was written that begins between two places."""
    file.seek(place)
    skip_line(file)
    for line in read_lines(file):
        at = clock.at(line)
        if at is not None or file.tell() >= end:
            return at
    return None
