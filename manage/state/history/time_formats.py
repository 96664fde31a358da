"""Parses the times that users enter, and formats times for display.

A time without a zone is local time. In addition to the formats of `cib.values.dates`, these are accepted:

- relative times: `2h`, `90 min ago`, `now`, `today`, `yesterday`
- syslog timestamps (`Dec 17 10:15`), and the output of `date` and ctime
- the formats of crmsh's report command: `2pm`, `2007/9/5 12:30`, `09-sep-07 2:00`
- seconds since the epoch: `@1767600000`
"""

from __future__ import annotations

import re
from datetime import UTC, datetime, tzinfo

from cib.values.dates import DAY_S, day_of, fixed_zone, instant_at, is_time_alone, parse_instant, wall_clock
from cib.values.scalars import ValueFormatError
from ipc.text.integer_parsing import is_number

EXPECTED = "a time such as 10:15, '2026-03-01 10:15', 'Mar 1 10:15' or yesterday, or an age such as 2h"
_UNITS_S = {"s": 1, "m": 60, "h": 3600, "d": DAY_S, "w": 7 * DAY_S}
_AGO = re.compile(r"-?(\d{1,9})\s*(s|sec|seconds?|m|mins?|minutes?|h|hours?|d|days?|w|weeks?)(?:\s+ago)?")
MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
_WEEKDAY = re.compile(r"^(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*,? +")
_BY_NAME = re.compile(
    r"(?:(?P<month>[a-z]{3})[a-z]* +(?P<day>\d{1,2})|(?P<day2>\d{1,2}) +(?P<month2>[a-z]{3})[a-z]*),?"
    r"(?: +(?P<year>\d{4}))?(?: +(?P<time>\d{1,2}:[\d:]*)(?: +(?P<zone>[a-z]{1,5}|[+-]\d\d(?::?\d\d)?))?"
    r"(?: +(?P<year2>\d{4}))?)?"
)
_DASHED = re.compile(r"^(\d{1,2})-([a-z]{3})-(\d\d)?(\d\d)\b")
_SLASHED = re.compile(r"^(\d{4})/(\d{1,2})/(\d{1,2})\b")
_HALF_DAY = re.compile(r"(?<![\d:])(1[0-2]|0?[1-9])((?::\d\d){0,2}) ?([ap])m\b")
_DATE = re.compile(r"\d{4}-\d{1,2}-\d{1,2}")


def parse_time(text: str, now: int, zone: tzinfo) -> int:
    """Parse a time into seconds since the epoch.

    A time without a date, or a date without a year, means its most recent occurrence. Raises ValueFormatError.
    """
    words = text.strip().lower()
    if words == "now":
        return now
    if words in ("today", "yesterday"):
        return instant_at(wall_clock(now, zone)[0] - (words == "yesterday"), 0, zone)
    if words.startswith("@") and is_number(words[1:]):
        return int(words[1:])
    ago = _AGO.fullmatch(words)
    if ago is not None:
        return now - int(ago[1]) * _UNITS_S[ago[2][0]]
    words, before = _normalise(words), words
    try:
        if _DATE.fullmatch(words):
            return parse_instant(f"{words} 00:00:00", zone)
        named = _BY_NAME.fullmatch(words)
        if named is not None:
            return _by_name(named, text, now, zone)
        at = parse_instant(text if words == before else words, zone, now)
    except ValueFormatError:
        raise ValueFormatError(text, EXPECTED) from None
    return at - DAY_S if at > now and is_time_alone(words) else at


def _normalise(words: str) -> str:
    """Normalise a time by removing the weekday, unifying the date separators and converting to the 24-hour clock."""
    words = _SLASHED.sub(r"\1-\2-\3", _WEEKDAY.sub("", words))
    words = _DASHED.sub(lambda date: f"{date[1]} {date[2]} {date[3] or 20}{date[4]}", words)
    return _HALF_DAY.sub(lambda time: f"{int(time[1]) % 12 + 12 * (time[3] == 'p')}{time[2] or ':00'}", words)


def _by_name(found: re.Match[str], text: str, now: int, zone: tzinfo) -> int:
    name, day = found["month"] or found["month2"], int(found["day"] or found["day2"])
    if name not in MONTHS or (found["year"] and found["year2"]):
        raise ValueFormatError(text, EXPECTED)
    second = parse_instant(f"1970-01-01 {found['time']}Z") if found["time"] else 0
    month, given_year, given_zone = MONTHS.index(name) + 1, found["year"] or found["year2"], found["zone"] or ""
    if given_zone in ("utc", "gmt", "z"):
        zone, given_zone = UTC, ""
    elif given_zone.startswith(("+", "-")):
        zone, given_zone = fixed_zone(-parse_instant(f"1970-01-01 00:00:00 {given_zone}")), ""
    try:
        year = int(given_year or datetime.fromtimestamp(now, zone).year)
        at = instant_at(day_of(year, month, day), second, zone)
        at = at if at <= now or given_year else instant_at(day_of(year - 1, month, day), second, zone)
        # Time zone abbreviations are ambiguous, so accept only the one that was in use locally at that time.
        if given_zone and given_zone != (datetime.fromtimestamp(at, zone).tzname() or "").lower():
            raise ValueFormatError(text, EXPECTED)
    except ValueError:
        raise ValueFormatError(text, EXPECTED) from None
    return at


def show_time(at: float, zone: tzinfo) -> str:
    """Format a time as YYYY-MM-DD HH:MM:SS."""
    return datetime.fromtimestamp(at, zone).strftime("%Y-%m-%d %H:%M:%S")
