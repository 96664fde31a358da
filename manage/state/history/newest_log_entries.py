"""Reads the newest log entries of a period, up to a size limit, so that a console page loads quickly for any log."""

from __future__ import annotations

import os
import re
from collections import deque
from collections.abc import Iterator, Sequence
from datetime import tzinfo
from io import BytesIO
from itertools import chain, islice
from typing import IO

from msgspec import Struct

from manage.common.compression import is_packed, open_unpacked
from manage.state.history.log_entry import LogEntry, TimestampParser, read_entry
from manage.state.history.log_file_handle import StoredFile
from manage.state.history.log_files import DISORDER_S, FOLLOWING_MAX, offset_before, read_period
from manage.state.history.log_line_splitting import check_encoding, read_lines, skip_line

WINDOW_BYTES = 16 << 20
"""The maximum amount of log data that is read for one page."""
AFTER_BYTES = 1 << 20
"""How much to read past the end of the period, to find the outcome of transitions that began within it."""
UNPACKED_BYTES_MAX = 1 << 30
"""The maximum amount to decompress. A compressed log can only be read from its beginning."""
_BLOCK = 1 << 20
_END = 1 << 16
_QUIET = re.compile(r"^.{15,200}?\[\d+\]:?(?: \([^()]{1,100}\))?\s+(?:info|debug|trace): ")


class Window(Struct, frozen=True):
    """An excerpt of a log, in chronological order. Entries before the time `since` may be missing from it."""

    entries: list[LogEntry]
    since: float
    begins: float | None = None
    """The time of the log's first entry, if the log begins within the requested period."""


def read_window(
    files: Sequence[StoredFile],
    node: str,
    since: float,
    until: float,
    zone: tzinfo,
    *,
    most: int = WINDOW_BYTES,
    everything: bool = True,
) -> Window:
    """Return the newest entries from `since` up to, but excluding, `until` in a log and its rotated files.

    If `everything` is false, omit info, debug and trace entries. Raises OSError and Failure.
    """
    parts: list[list[LogEntry]] = []
    first: float | None = None
    for file in _by_age(files):
        if file.changed_at < since - DISORDER_S:
            first = None  # The log begins before the period.
            break
        with file.open() as opened:
            clock = TimestampParser(zone, file.changed_at)
            content, is_whole = _seek_window(opened, file, clock, since, until, most)
            first = _first_timestamp(content, clock)
            lines = [(at, line) for at, line in read_period(content, clock, since, until) if at < until]
        parts.append([read_entry(at, node, line) for at, line in lines if everything or not _QUIET.search(line)])
        most -= sum(len(line) for _, line in lines)
        if not is_whole or most <= 0:
            complete = lines[0][0] if lines else min(first or since, until)
            return Window([*chain.from_iterable(reversed(parts))], complete)
    begins = first if first is not None and first > since else None
    return Window([*chain.from_iterable(reversed(parts))], since, begins)


def last_written(file: StoredFile, zone: tzinfo) -> float | None:
    """Return the last timestamp in a log, or None if the log is compressed or has none. Raises OSError."""
    if is_packed(file.name):
        return None
    with file.open() as opened:
        clock = TimestampParser(zone, file.changed_at)
        opened.seek(max(opened.seek(0, os.SEEK_END) - _END, 0))
        written = [at for line in islice(read_lines(opened), _END) if (at := clock.at(line)) is not None]
    return max(written, default=None)


def entries_after(
    files: Sequence[StoredFile], node: str, since: float, until: float, zone: tzinfo
) -> Iterator[LogEntry]:
    """Yield up to `AFTER_BYTES` of log entries, starting at the time `since`. Raises OSError and Failure."""
    left = AFTER_BYTES
    for file in reversed(_by_age(files)):
        if file.changed_at < since or is_packed(file.name):
            continue
        with file.open() as opened:
            clock = TimestampParser(zone, file.changed_at)
            opened.seek(offset_before(opened, clock, since - DISORDER_S))
            for at, line in read_period(opened, clock, since, until):
                yield read_entry(at, node, line)
                left -= len(line)
                if left <= 0:
                    return


def _by_age(files: Sequence[StoredFile]) -> list[StoredFile]:
    """Sort files by modification time, newest first."""
    return sorted(files, key=lambda file: (file.changed_at, file.name), reverse=True)


def _seek_window(
    file: IO[bytes], kept: StoredFile, clock: TimestampParser, since: float, until: float, most: int
) -> tuple[IO[bytes], bool]:
    """Locate the last `most` bytes that a log holds for the period from `since` to `until`.

    Return a stream positioned at the first of these bytes, and whether they cover the whole period.
    """
    if is_packed(kept.name):
        return _unpacked(open_unpacked(file, kept.name), clock, until, most)
    check_encoding(file, kept.name)
    begin, end = (offset_before(file, clock, at) for at in (since - DISORDER_S, until))
    is_whole = end - begin <= most
    file.seek(begin if is_whole else end - most)
    if not is_whole:
        skip_line(file)
    return file, is_whole


def _unpacked(file: IO[bytes], clock: TimestampParser, until: float, most: int) -> tuple[IO[bytes], bool]:
    """Decompress a log and keep the last `most` bytes that were written before the time `until`.

    Return a buffer with these bytes, and whether it includes the start of the file. Reading stops at damaged data.
    """
    blocks: deque[bytes] = deque()
    kept = total = 0
    is_whole = True
    while total < UNPACKED_BYTES_MAX:
        try:
            block = file.read(_BLOCK) + file.readline(_BLOCK)
        except OSError, EOFError, ValueError:
            break
        if not block:
            break
        at = _first_timestamp(BytesIO(block), clock)
        if at is not None and at > until + DISORDER_S:
            break
        blocks.append(block)
        kept, total = kept + len(block), total + len(block)
        while kept > most and len(blocks) > 1:
            kept -= len(blocks.popleft())
            is_whole = False
    return BytesIO(b"".join(blocks)), is_whole


def _first_timestamp(file: IO[bytes], clock: TimestampParser) -> float | None:
    """Return the next timestamp in a file without changing the file position."""
    place = file.tell()
    found = next((at for line in islice(read_lines(file), FOLLOWING_MAX) if (at := clock.at(line)) is not None), None)
    file.seek(place, os.SEEK_SET)
    return found
