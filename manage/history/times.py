"""Times as people write them, and how they are shown.

Beyond the forms of `cib.values.dates`: how long ago (`2h`, `90 min ago`), `now`, `today`, `yesterday`, months by name
as in system logs (`Dec 17 10:15`), and seconds since the epoch (`@1767600000`). What has no zone is meant in this
machine's.
"""

from __future__ import annotations

import re
from datetime import datetime, tzinfo

from cib.values.dates import DAY_S, day_of, instant_at, is_time_alone, parse_instant, wall_clock
from cib.values.scalars import ValueFormatError

EXPECTED = "a time such as 10:15, '2026-03-01 10:15', 'Mar 1 10:15', yesterday, or how long ago, such as 2h"
_UNITS_S = {"s": 1, "m": 60, "h": 3600, "d": DAY_S, "w": 7 * DAY_S}
_AGO = re.compile(r"-?(\d{1,9})\s*(s|sec|seconds?|m|mins?|minutes?|h|hours?|d|days?|w|weeks?)(?:\s+ago)?")
MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
_BY_NAME = re.compile(
    r"(?:([a-z]{3})[a-z]* +(\d{1,2})|(\d{1,2}) +([a-z]{3})[a-z]*),?(?: +(\d{4}))?(?: +(\d{1,2}:[\d:]*))?"
)
_DATE = re.compile(r"\d{4}-\d{1,2}-\d{1,2}")


def parse_time(text: str, now: int, zone: tzinfo) -> int:
    """Return the instant that a text means, in seconds since the epoch. Raises ValueFormatError.

    A time of day, or a day without its year, is the last one that has been.
    """
    words = text.strip().lower()
    if words == "now":
        return now
    if words in ("today", "yesterday"):
        return instant_at(wall_clock(now, zone)[0] - (words == "yesterday"), 0, zone)
    if words.startswith("@") and words[1:].isdecimal():
        return int(words[1:])
    ago = _AGO.fullmatch(words)
    if ago is not None:
        return now - int(ago[1]) * _UNITS_S[ago[2][0]]
    try:
        if _DATE.fullmatch(words):
            return parse_instant(f"{words} 00:00:00", zone)
        named = _BY_NAME.fullmatch(words)
        if named is not None:
            return _by_name(named, text, now, zone)
        at = parse_instant(text, zone, now)
    except ValueFormatError:
        raise ValueFormatError(text, EXPECTED) from None
    return at - DAY_S if at > now and is_time_alone(words) else at


def _by_name(found: re.Match[str], text: str, now: int, zone: tzinfo) -> int:
    name, day = found[1] or found[4], int(found[2] or found[3])
    if name not in MONTHS:
        raise ValueFormatError(text, EXPECTED)
    second = parse_instant(f"1970-01-01 {found[6]}Z") if found[6] else 0
    month = MONTHS.index(name) + 1
    try:
        year = int(found[5] or datetime.fromtimestamp(now, zone).year)
        at = instant_at(day_of(year, month, day), second, zone)
        return at if at <= now or found[5] else instant_at(day_of(year - 1, month, day), second, zone)
    except ValueError:
        raise ValueFormatError(text, EXPECTED) from None


def show_time(at: float, zone: tzinfo) -> str:
    """An instant as logs have it, in whole seconds."""
    return datetime.fromtimestamp(at, zone).strftime("%Y-%m-%d %H:%M:%S")
