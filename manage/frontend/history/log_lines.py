"""Reads and merges the raw log entries of all nodes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec import Struct

from manage.common.secrets_in_files import Masking
from manage.frontend.history.node_history_files import Missing, NodeArchive
from manage.frontend.history.node_log import read_entries
from manage.state.history.log_filters import is_notable

LINES_MAX = 1000


class Line(Struct, frozen=True):
    """A log entry with its continuation lines. `at` is in seconds since the epoch."""

    at: float
    node: str
    level: str
    text: str
    """The original text, with secrets masked."""


class Lines(Struct, frozen=True):
    """The log entries in a time range, oldest first."""

    lines: list[Line]
    since: float
    """The time from which the list is complete, except for the nodes in `missing`."""
    more: bool
    """Whether the requested range has more entries before `since`."""
    missing: list[Missing]


def lines_of(archive: NodeArchive, since: float, until: float, *, everything: bool = False) -> Lines:
    """Return one node's log entries. Diagnostic entries are included only with `everything`. Raises Failure."""
    window, missing = read_entries(archive, since, until, everything=everything)
    chosen = [entry for entry in window.entries if everything or not entry.event or is_notable(entry)]
    masking = Masking()
    lines = [Line(one.at, one.node, one.level, masking.text(one.line)) for one in chosen[-LINES_MAX:]]
    is_cut = len(chosen) > LINES_MAX
    return Lines(lines, lines[0].at if is_cut else window.since, is_cut or window.since > since, missing)


def all_lines(parts: Sequence[Lines], since: float, missing: Iterable[Missing] = ()) -> Lines:
    """Merge the log entries of several nodes by time, and keep the last LINES_MAX."""
    begin = max([since, *(part.since for part in parts if part.more)])
    lines = sorted((line for part in parts for line in part.lines if line.at >= begin), key=lambda line: line.at)
    more = any(part.more for part in parts) or len(lines) > LINES_MAX
    lines = lines[-LINES_MAX:]
    return Lines(
        lines,
        lines[0].at if more and lines else begin,
        more,
        [*missing, *(one for part in parts for one in part.missing)],
    )
