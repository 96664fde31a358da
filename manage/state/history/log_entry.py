"""Parses the timestamp, level, message and fields of a log line.

The supported formats are those of the cluster daemons (`ipc.log.record`), of resource agents (a tag, then the time),
and of syslog with a traditional or ISO timestamp. A line without a timestamp continues the previous line.
"""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta, tzinfo
from typing import Literal

from msgspec import Struct, field

from cib.values.dates import fixed_zone
from ipc.text.integer_parsing import is_number
from manage.state.history.legacy_log import with_legacy_fields
from manage.state.history.time_formats import MONTHS

Level = Literal["debug", "info", "notice", "warning", "error", "critical"]

_TIME = re.compile(
    r"(?:([^\s\[\]]+)\[\d+\]:\s+)?"
    r"(?:(\d{4})[-/](\d\d)[-/](\d\d)[T _](\d\d):(\d\d):(\d\d)([.,]\d+)?(Z|[+-]\d\d:?\d\d)?"
    r"|([A-Z][a-z]{2}) ([ \d]\d) (\d\d):(\d\d):(\d\d)([.,]\d+)?)\s"
)
_NOTE = re.compile(
    r"(\S+) ([\w.-]+) *\[\d+\]:?(?: \([^()]{1,100}\))?\s+(debug|info|notice|warning|error|crit|critical): +"
)
"""Matches the node, process and level. Pacemaker's lines also contain a function name and extra colons."""
_TAIL = re.compile(r" \[([\w.-]+)((?: \w+=(?:\"[^\"]*\"|[^\s\"]+))*)\]")
_TAILS_TRIED = 8
"""How many opening brackets to try as the start of the fields. A quoted value may itself contain brackets."""
_FIELD = re.compile(r" (\w+)=(\"[^\"]*\"|[^\s\"]+)")
_LEVEL_WORD = re.compile(r"\b(debug|info|notice|warning|warn|error|err|crit|critical|emerg|alert)\b:", re.IGNORECASE)
_LEVELS: dict[str, Level] = {
    "debug": "debug", "info": "info", "notice": "notice", "warning": "warning", "warn": "warning", "error": "error",
    "err": "error", "crit": "critical", "critical": "critical", "alert": "critical", "emerg": "critical",
}  # fmt: skip


class LoggedOperation(Struct, frozen=True):
    """The resource operation that a log event refers to."""

    resource: str
    task: str
    interval_ms: int
    node: str


class LogEntry(Struct, frozen=True):
    """A parsed log entry. `line` is its complete text, including continuation lines."""

    at: float
    node: str
    line: str
    level: Level = "info"
    text: str = ""
    process: str = ""
    event: str = ""
    """The stable event name, such as `view.installed`. Empty for lines from other programs."""
    fields: dict[str, str] = field(default_factory=dict)

    def number(self, name: str) -> int:
        """Return a numeric field, or 0 if it is missing or damaged."""
        value = self.fields.get(name, "")
        return int(value) if is_number(value) else 0

    @property
    def operation(self) -> LoggedOperation | None:
        """Return the resource operation that the fields identify, if any."""
        resource, task, node = (self.fields.get(name) for name in ("resource", "operation", "node"))
        return LoggedOperation(resource, task, self.number("interval_ms"), node) if resource and task and node else None


class TimestampParser:
    """Parses the timestamps of log lines. A missing year is inferred from `newest`, the latest possible time."""

    def __init__(self, zone: tzinfo, newest: float) -> None:
        self._zone = zone
        self._newest = newest
        self._minute = ("", 0.0)
        """A cache of the last parsed minute, which consecutive lines usually share."""

    def at(self, line: str) -> float | None:
        """Return a line's timestamp in seconds since the epoch, or None if it has none."""
        found = _TIME.match(line)
        if found is None:
            return None
        year, month, day, hour, minute, second, fraction, offset = found.group(2, 3, 4, 5, 6, 7, 8, 9)
        if year is None:
            name, day, hour, minute, second, fraction = found.group(10, 11, 12, 13, 14, 15)
            if name.lower() not in MONTHS:
                return None
            month = str(MONTHS.index(name.lower()) + 1)
        key = f"{year}-{month}-{day} {hour}:{minute}{offset}"
        if key != self._minute[0]:
            try:
                began = self._instant(year, int(month), int(day), int(hour), int(minute), offset)
            except ValueError:
                return None
            self._minute = (key, began)
        return self._minute[1] + int(second) + (float(f"0.{fraction[1:]}") if fraction else 0.0)

    def _instant(self, year: str | None, month: int, day: int, hour: int, minute: int, offset: str | None) -> float:
        zone = self._zone if offset is None else _zone_of(offset)
        if year is not None:
            return datetime(int(year), month, day, hour, minute, tzinfo=zone).timestamp()
        this_year = datetime.fromtimestamp(self._newest, zone).year
        at = datetime(this_year, month, day, hour, minute, tzinfo=zone).timestamp()
        if at <= self._newest + 86_400:
            return at
        return datetime(this_year - 1, month, day, hour, minute, tzinfo=zone).timestamp()


def _zone_of(offset: str) -> tzinfo:
    if offset == "Z":
        return UTC
    ahead = timedelta(hours=int(offset[1:3]), minutes=int(offset[-2:]))
    return fixed_zone(int(ahead.total_seconds()) * (-1 if offset[0] == "-" else 1))


def read_entry(at: float, node: str, line: str) -> LogEntry:
    """Parse a line from a node's log."""
    start = _TIME.match(line)
    rest = line[start.end() :] if start is not None else line
    note = _NOTE.match(rest)
    if note is not None:
        text, event, fields = _split_fields(rest[note.end() :].rstrip())
        return LogEntry(at, node, line, _LEVELS[note[3]], text, note[2], event, with_legacy_fields(event, text, fields))
    said = _LEVEL_WORD.search(rest[:200])
    level = _LEVELS[said[1].lower()] if said is not None else "info"
    return LogEntry(at, node, line, level, rest.strip(), (start[1] or "") if start is not None else "")


def _split_fields(said: str) -> tuple[str, str, dict[str, str]]:
    """Split a formatted log message into its text, event name and structured fields.

    See `ipc.log.record` for the format.
    """
    place = len(said)
    for _ in range(_TAILS_TRIED):
        place = said.rfind(" [", 0, place)
        if place < 0:
            break
        tail = _TAIL.fullmatch(said, place)
        if tail is not None:
            return said[:place], tail[1], {name: value.strip('"') for name, value in _FIELD.findall(tail[2])}
        if said.count('"', place) % 2:
            place = max(said.rfind('"', 0, place), 0)  # Skip the rest of a quoted value.
    return said, "", {}
