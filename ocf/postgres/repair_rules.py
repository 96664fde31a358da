"""Decides whether a standby can follow the primary, or needs a rewind or a clone."""

from enum import Enum, auto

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


def choose_repair(
    own: Wal, primary: Wal, record: Record, *, lineage: int, lacks_wal: bool = False, failed_rewinds: int = 0
) -> Repair:
    """Choose the repair of a standby. `primary` must have been read after `own`.

    `lacks_wal` means that the standby waits for WAL that the primary has removed.
    """
    was_forced = lineage != record.lineage
    if was_forced and (lineage != record.lineage - 1 or own.end.timeline > record.forced_from):
        return Repair.CLONE  # Equal timeline numbers may denote different WAL.
    path, depth = (*primary.history, primary.end), len(own.history)
    if len(path) <= depth or path[:depth] != own.history or path[depth].timeline != own.end.timeline:
        return Repair.CLONE
    if own.end <= path[depth]:
        return Repair.CLONE if lacks_wal else Repair.NONE
    may_hold_commits = was_forced or own.end.timeline == primary.end.timeline
    return Repair.CLONE if may_hold_commits or failed_rewinds >= REWIND_ATTEMPTS else Repair.REWIND


def space_shortage(copied_bytes: int, free_bytes: int) -> str:
    """Describe the lack of space for a copy and the WAL that arrives meanwhile. Return "" if there is enough."""
    needed = copied_bytes + copied_bytes // 10 + _SPARE_BYTES
    return f"{needed >> 20} MB are needed, but only {free_bytes >> 20} MB are free" if free_bytes < needed else ""
