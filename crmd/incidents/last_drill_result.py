"""The result of the last nightly drill. Every member stores it, so that the next DC has a baseline."""

from __future__ import annotations

import zlib
from contextlib import suppress
from pathlib import Path

import msgspec
from msgspec import Struct

from ipc.files.atomic_write import replace_file
from ipc.files.permissions import make_directory

LAST_DRILL = (1 << 62) + 1
"""The reserved `since_ms` value with which `ReadIncidents` returns the last drill result instead of incidents."""
FILE = "drill.json"
AHEAD_MAX_S = 3600
"""A result dated further in the future than this came from a wrong clock and is ignored."""


class DrillAnswer(Struct, frozen=True, omit_defaults=True):
    """The outcome of one failure that the nightly drill simulated.

    The next night's drill compares its own outcome with this one to detect new risks.
    """

    kind: str
    names: tuple[str, ...]
    level: str
    down: tuple[str, ...] = ()
    remarks: int = 0
    """The number of warnings for this failure."""
    away_ms: int = 0
    """The estimated downtime, or 0 if it is unknown."""
    worse_at: int = 0
    """The time of the drill that found a regression which still persists, or 0."""
    how: str = ""
    cause: str = ""
    """The change that caused the regression."""


class Drilled(Struct, frozen=True):
    """The result of one nightly drill. Times are seconds since the epoch."""

    at: int
    node: str
    version: tuple[int, int]
    """The configuration's admin_epoch and epoch."""
    answers: tuple[DrillAnswer, ...]
    online: tuple[str, ...] = ()
    failures: tuple[str, ...] = ()
    """The resources that had a fail count, such as `db on n2`."""
    alert: str = ""
    """The text of the alert that was sent, or empty if there was no regression."""
    about: str = ""
    """The node that the alert concerns."""


def decode_drill_result(data: bytes) -> Drilled | None:
    """Decode a drill result. Return None for other data, such as a damaged file."""
    try:
        return msgspec.json.decode(data, type=Drilled)
    except msgspec.MsgspecError, UnicodeDecodeError, RecursionError:
        return None


def decode_drill_reply(answer: bytes) -> Drilled | None:
    """Decode the compressed drill result in a member's reply, or return None."""
    with suppress(zlib.error):
        return decode_drill_result(zlib.decompress(answer))
    return None


def newest_drill(known: list[Drilled | None], now: int) -> Drilled | None:
    """Return the most recent drill result, ignoring any that are dated too far in the future."""
    return max((each for each in known if each and each.at <= now + AHEAD_MAX_S), key=lambda it: it.at, default=None)


def load_drill_result(directory: Path) -> Drilled | None:
    """Load this node's saved drill result, or return None."""
    with suppress(OSError):
        return decode_drill_result((directory / FILE).read_bytes())
    return None


def save_drill_result(directory: Path, drilled: Drilled) -> None:
    """Save a drill result, or raise `OSError`."""
    make_directory(directory, 0o750)
    replace_file(directory / FILE, msgspec.json.encode(drilled), 0o640)
