"""Parses ISO 8601 durations and periods, and formats dates and durations for display."""

from __future__ import annotations

from datetime import UTC, tzinfo

from cib.values.dates import DAY_S, Duration, add_duration, calendar, parse_moment, wall_clock
from cib.values.scalars import ValueFormatError, whole_number

CALENDAR, ORDINAL, WEEK, SECONDS, EPOCH = "calendar", "ordinal", "week", "seconds", "epoch"
"""Date formats: 2026-03-01, 2026-060, 2026-W09-7, seconds since year 1, and seconds since the Unix epoch."""
_FIRST_YEAR_S = -62_135_596_800
_DURATION = "an ISO 8601 duration (such as P1M or PT1H30M)"
_PERIOD = "an ISO 8601 period (such as 2005-040/2005-043 or 2005-040/P1M)"
_INTEGER_MAX = 2**31 - 1
_UNITS = {"Y": "years", "M": "months", "W": "weeks", "D": "days"}
_TIME_UNITS = {"H": "hours", "M": "minutes", "S": "seconds"}


def parse_duration(text: str) -> Duration:
    """Parse an ISO 8601 duration. Raise `ValueFormatError` if it is malformed.

    `T` is needed only to distinguish minutes from months. If years or months are repeated, the last value is used.
    Other repeated units are added up.
    """
    if not text.startswith("P"):
        raise ValueFormatError(text, _DURATION)
    duration = Duration()
    position, in_time = 1, False
    while position < len(text) and not text[position].isspace():
        if text[position] == "T":
            position, in_time = position + 1, True
            continue
        end = position + 1 if text[position] in "+-" else position
        while text[end : end + 1].isdecimal():
            end += 1
        unit = text[end : end + 1]
        name = (_TIME_UNITS.get(unit) if in_time else None) or _UNITS.get(unit) or _TIME_UNITS.get(unit)
        if name is None or not text[end - 1].isdecimal() or abs(whole_number(text[position:end])) > _INTEGER_MAX:
            raise ValueFormatError(text, _DURATION)
        before = 0 if name in ("years", "months") else getattr(duration, name)
        setattr(duration, name, before + int(text[position:end]))
        position = end + 1
    if duration == Duration():
        raise ValueFormatError(text, _DURATION + " other than zero")
    return duration


def negated(duration: Duration) -> Duration:
    """Return the duration with every component negated."""
    return Duration(
        -duration.years, -duration.months, -duration.weeks, -duration.days,
        -duration.hours, -duration.minutes, -duration.seconds,
    )  # fmt: skip


def parse_period(text: str, zone: tzinfo, now: int) -> tuple[tuple[int, tzinfo], tuple[int, tzinfo]]:
    """Parse an ISO 8601 period into its start and end, each with its time zone, or raise `ValueFormatError`.

    Either side may be a duration. A duration on its own starts at `now`.
    """
    first, slash, second = text.partition("/")
    if first.startswith("P"):
        duration = parse_duration(first)
        if not slash:
            return (now, zone), (add_duration(now, duration, zone), zone)
        end, there = parse_moment(second, zone, now)
        return (add_duration(end, negated(duration), there), there), (end, there)
    if not second:
        raise ValueFormatError(text, _PERIOD)
    start, there = parse_moment(first, zone, now)
    if second.startswith("P"):
        return (start, there), (add_duration(start, parse_duration(second), there), there)
    return (start, there), parse_moment(second, zone, now)


def format_instant(instant: int, zone: tzinfo = UTC, form: str = CALENDAR) -> str:
    """Format a Unix time in a time zone, with its UTC offset. Formats that print a count of seconds ignore the zone."""
    if form == SECONDS:
        return str(instant - _FIRST_YEAR_S)
    if form == EPOCH:
        return str(instant)
    day, second = wall_clock(instant, zone)
    more, current = calendar(day)
    if form == ORDINAL:
        shown = f"{current.year + more}-{current.timetuple().tm_yday:03}"
    elif form == WEEK:
        year, week, weekday = current.isocalendar()
        shown = f"{year + more}-W{week:02}-{weekday}"
    else:
        shown = f"{current.year + more:04}-{current.month:02}-{current.day:02}"
    return f"{shown} {second // 3600:02}:{second // 60 % 60:02}:{second % 60:02}{_offset(instant, day, second)}"


def _offset(instant: int, day: int, second: int) -> str:
    utc_day, utc_second = wall_clock(instant, UTC)
    minutes = ((day - utc_day) * DAY_S + second - utc_second) // 60
    if not minutes:
        return "Z"
    return f" {'-' if minutes < 0 else '+'}{abs(minutes) // 60:02}:{abs(minutes) % 60:02}"


def duration_text(duration: Duration) -> str:
    """Return a duration as Pacemaker prints it: fields of fixed width, and the time of day in seconds."""
    days = duration.weeks * 7 + duration.days
    seconds = duration.hours * 3600 + duration.minutes * 60 + duration.seconds
    text = ""
    for amount, unit, width in ((duration.years, "year", 4), (duration.months, "month", 2), (days, "day", 2)):
        if amount:
            text += f"{_counted(amount, unit, width)} "
    if seconds:
        text += _counted(seconds, "second")
    if abs(seconds) >= 60:
        rest = abs(seconds)
        parts = ((rest // 3600, "hour"), (rest // 60 % 60, "minute"), (rest % 60, "second"))
        text += f" ({' '.join(_counted(amount, unit) for amount, unit in parts if amount)})"
    return text


def _counted(amount: int, unit: str, width: int = 0) -> str:
    return f"{amount:{width}} {unit}{'' if amount == 1 else 's'}"
