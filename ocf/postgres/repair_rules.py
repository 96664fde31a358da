"""Decides whether a standby can follow the primary, or needs a rewind or a clone."""

from enum import Enum, auto
from itertools import pairwise

from msgspec import Struct

from ocf.postgres.records import Position, Record, parse_lsn

REWIND_ATTEMPTS = 3
_SPARE_BYTES = 64 << 20


class Repair(Enum):
    """The ways to make a standby follow the primary."""

    NONE = auto()
    REWIND = auto()
    CLONE = auto()
    """Unlike a rewind, a clone keeps the old data in another directory."""


class Wal(Struct, frozen=True):
    """The path of an instance's WAL through the timelines."""

    history: tuple[Position, ...]
    """The points at which the instance left its earlier timelines."""
    end: Position


def parse_history(text: str) -> tuple[Position, ...]:
    """Parse a timeline history file."""
    rows = (line.split() for line in text.splitlines())
    return tuple(Position(int(row[0]), parse_lsn(row[1])) for row in rows if len(row) > 1 and row[0].isdecimal())


def segment_start(name: str, segment_bytes: int) -> int:
    """Return the first LSN of a WAL file. The name may omit the timeline."""
    return (int(name[-16:-8], 16) << 32) + int(name[-8:], 16) * segment_bytes


def shared_end(own: Wal, primary: Wal) -> Position | None:
    """Return the position up to which two instances have the same WAL, according to their timelines.

    Return None if the primary has never been on the standby's timeline.
    """
    path, depth = (*primary.history, primary.end), len(own.history)
    if len(path) <= depth or path[:depth] != own.history or path[depth].timeline != own.end.timeline:
        return None
    return min(own.end, path[depth])


def can_send_wal(primary: Wal, segments: list[str], segment_bytes: int, start: Position) -> bool:
    """Return whether the primary's WAL files are enough for a standby at `start`.

    PostgreSQL sends the last file of a timeline from the next timeline's copy. If archiving is on, a second promotion
    within that file renames the copy to `.partial`.
    """
    files = {Position(int(name[:8], 16), segment_start(name, segment_bytes)) for name in segments}
    return any(each.lsn <= start.lsn for each in files) and all(
        Position(successor.timeline, end.lsn - end.lsn % segment_bytes) in files
        for end, successor in pairwise((*primary.history, primary.end))
        if start < end
    )


def choose_repair(
    own: Wal,
    primary: Wal,
    record: Record,
    *,
    lineage: int,
    lacks_wal: bool = False,
    failed_rewinds: int = 0,
    is_unsupervised: bool = False,
    has_same_wal: bool | None = None,
) -> Repair:
    """Choose the repair of a standby. `primary` must have been read after `own`.

    `lacks_wal` means that the standby waits for WAL that the primary has removed. `has_same_wal` is the result of
    comparing the WAL files at `shared_end`, or None if a file is missing.
    """
    was_forced = lineage != record.lineage
    if was_forced and (lineage != record.lineage - 1 or own.end.timeline > record.forced_from):
        return Repair.CLONE  # Equal timeline numbers may denote different WAL.
    shared = shared_end(own, primary)
    if shared is None or has_same_wal is False or (is_unsupervised and not has_same_wal):
        return Repair.CLONE
    if shared == own.end:
        return Repair.CLONE if lacks_wal else Repair.NONE
    may_hold_commits = was_forced or own.end.timeline == primary.end.timeline or is_unsupervised
    return Repair.CLONE if may_hold_commits or failed_rewinds >= REWIND_ATTEMPTS else Repair.REWIND


def segment_before(lsn: int, segment_bytes: int) -> tuple[str, int]:
    """Return the WAL file that holds the byte before an LSN, without its timeline, and its length up to that LSN."""
    last = lsn - 1
    return f"{last >> 32:08X}{(last & 0xFFFFFFFF) // segment_bytes:08X}", last % segment_bytes + 1


def space_shortage(copied_bytes: int, free_bytes: int) -> str:
    """Describe the lack of space for a copy and the WAL that arrives meanwhile. Return "" if there is enough."""
    needed = copied_bytes + copied_bytes // 10 + _SPARE_BYTES
    return f"{needed >> 20} MB are needed, but only {free_bytes >> 20} MB are free" if free_bytes < needed else ""
