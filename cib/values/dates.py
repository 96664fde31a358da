"""ISO 8601 dates and times, and the calendar arithmetic for date rules.

An instant is a Unix time in whole seconds. Calendar (2026-03-01), ordinal (2005-020) and week dates (2005-W03-4) are
accepted. A time without an offset uses the caller's time zone. A date without a time means midnight UTC, and a time
without a date means today.

Source: Pacemaker's date syntax, which ignores text after a valid date.
"""

from __future__ import annotations

from datetime import UTC, date, datetime, timedelta, timezone, tzinfo

import msgspec

from cib.values.scalars import ValueFormatError, whole_number

_EXPECTED = "an ISO 8601 date and time (such as 2026-03-01 12:00:00Z)"
DAY_S = 86_400
_EPOCH_DAY = 719_163
"""Day 1 is 0001-01-01, as `date.toordinal` counts."""
_CYCLE_YEARS, _CYCLE_DAYS = 400, 146_097
"""The period of the Gregorian calendar, including weekdays. It lets rules use years beyond `date`'s 9999."""
_LAST_CYCLE = 24
"""The last 400-year cycle that `date` can represent."""


class Duration(msgspec.Struct):
    """An ISO 8601 duration in calendar units, each of which may be negative. Larger units are added to a time first."""

    years: int = 0
    months: int = 0
    weeks: int = 0
    days: int = 0
    hours: int = 0
    minutes: int = 0
    seconds: int = 0


class DatePattern(msgspec.Struct):
    """A parsed `date_spec`, with the matching (low, high) range of each unit that it specifies."""

    ranges: tuple[tuple[str, int | None, int | None], ...]


# reading


def parse_instant(text: str, zone: tzinfo = UTC, now: int | None = None) -> int:
    """Parse a date and time into a Unix time. Raise `ValueFormatError` if it is malformed.

    A time without a date requires `now`, which supplies the day.
    """
    return parse_moment(text, zone, now)[0]


def parse_moment(text: str, zone: tzinfo = UTC, now: int | None = None) -> tuple[int, tzinfo]:
    """Parse a date and time like `parse_instant`, and also return its time zone."""
    stripped = text.strip()
    if stripped == "epoch":
        return 0, UTC
    if is_time_alone(stripped):
        if now is None:
            raise ValueFormatError(text, _EXPECTED + " with a date")
        second, written = _read_time(stripped.removeprefix("T"), text)
        there = written or zone
        return instant_at(wall_clock(now, there)[0], second, there), there
    day, end = _read_day(stripped, text)
    if stripped[end : end + 1] not in ("T", " "):
        return (day - _EPOCH_DAY) * DAY_S, UTC
    second, written = _read_time(stripped[end + 1 :].lstrip(), text)
    there = written or zone
    return instant_at(day, second, there), there


def is_time_alone(text: str) -> bool:
    """Return whether the text is a time of day without a date."""
    return text.startswith("T") or text[1:2] == ":" or text[2:3] == ":"


def _digits_end(text: str, start: int) -> int:
    end = start
    while end < len(text) and "0" <= text[end] <= "9":
        end += 1
    return end


def _read_day(text: str, whole: str) -> tuple[int, int]:
    """Parse the date at the start of `text`. Return its day number and the offset after it."""
    # Compiling regular expressions would take a tool longer than scheduling a small cluster.
    end = _digits_end(text, 0)
    digits, mark = text[:end], text[end : end + 1]
    try:
        if len(digits) == 8 and mark != "-":
            return day_of(int(digits[:4]), int(digits[4:6]), int(digits[6:])), end
        if len(digits) == 7 and mark != "-":
            return _ordinal_day(int(digits[:4]), int(digits[4:])), end
        if digits and (mark == "W" or text[end : end + 2] == "-W"):
            return _read_week_day(int(digits), text, end + 1 + (mark == "-"))
        if digits and mark == "-":
            return _read_month_or_day(int(digits), text, end + 1)
    except ValueError:
        pass
    raise ValueFormatError(whole, _EXPECTED)


def _read_month_or_day(year: int, text: str, start: int) -> tuple[int, int]:
    """Parse the part of a date after the year: a month and day, or a day of the year."""
    end = _digits_end(text, start)
    first = int(text[start:end])
    after = _digits_end(text, end + 1)
    if text[end : end + 1] == "-" and after > end + 1:
        return day_of(year, first, int(text[end + 1 : after])), after
    return _ordinal_day(year, first), end


def _read_week_day(year: int, text: str, start: int) -> tuple[int, int]:
    end = _digits_end(text, start)
    if end - start == 3:
        return _week_day(year, int(text[start : end - 1]), int(text[end - 1])), end
    after = _digits_end(text, end + 1)
    if text[end : end + 1] != "-":
        raise ValueError("an ISO 8601 week date must include the day of the week, as in 2026-W10-1")
    return _week_day(year, int(text[start:end]), int(text[end + 1 : after])), after


def _read_time(text: str, whole: str) -> tuple[int, tzinfo | None]:
    """Parse a time into seconds since midnight, and a time zone if it has an offset."""
    if text and not "0" <= text[0] <= "9":
        raise ValueFormatError(whole, _EXPECTED)
    second, end = _read_clock(text, 0)
    if second > DAY_S or second < 0:
        raise ValueFormatError(whole, _EXPECTED)
    if text[end : end + 1] in (".", ","):
        end = _digits_end(text, end + 1)
    rest = text[end:].lstrip()
    if rest.startswith("Z"):
        return second, UTC
    if not rest.startswith(("+", "-")):
        return second, None
    offset, _ = _read_clock(rest, 1)
    if not 0 <= offset < DAY_S:
        raise ValueFormatError(whole, _EXPECTED)
    return second, fixed_zone(-offset if rest[0] == "-" else offset)


def _read_clock(text: str, start: int) -> tuple[int, int]:
    """Parse a time such as 12, 12:30 or 123000. Return the seconds (-1 if out of range) and the end offset."""
    end = _digits_end(text, start)
    parts = [text[at : min(at + 2, end)] for at in range(start, end, 2)][:3]
    while len(parts) < 3 and text[end : end + 1] == ":":
        after = _digits_end(text, end + 1)
        parts.append(text[end + 1 : after] or "0")
        end = after
    hours, minutes, seconds = [whole_number(part) for part in parts] + [0] * (3 - len(parts))
    if hours > 24 or minutes > 59 or seconds > 59:
        return -1, end
    return hours * 3600 + minutes * 60 + seconds, end


def fixed_zone(offset_s: int) -> tzinfo:
    """Return a time zone with a fixed UTC offset in seconds."""
    return timezone(timedelta(seconds=offset_s)) if offset_s else UTC


# the calendar


def day_of(year: int, month: int, day: int) -> int:
    """Return the ordinal day number of a date. Raise `ValueError` if the date does not exist."""
    if year < 1:
        raise ValueError("the year must be at least 1")
    if month > 12 or day > 31:  # `date` would raise OverflowError for huge values.
        raise ValueError("there is no such day")
    return _day_of(year, month, day)


def _day_of(year: int, month: int, day: int) -> int:
    cycles, rest = divmod(year - 1, _CYCLE_YEARS)
    return date(rest + 1, month, day).toordinal() + cycles * _CYCLE_DAYS


def _ordinal_day(year: int, number: int) -> int:
    if not 1 <= number <= _days_in(year):
        raise ValueError("no such day in this year")
    return day_of(year, 1, 1) + number - 1


def _week_day(year: int, week: int, weekday: int) -> int:
    cycles, rest = divmod(year - 1, _CYCLE_YEARS)
    if cycles < 0:
        raise ValueError("the year must be at least 1")
    return date.fromisocalendar(rest + 1, week, weekday).toordinal() + cycles * _CYCLE_DAYS


def _days_in(year: int) -> int:
    return _day_of(year + 1, 1, 1) - _day_of(year, 1, 1)


def calendar(day: int) -> tuple[int, date]:
    """Convert an ordinal day number to (year offset, date).

    The real year is the date's year plus the offset. The offset allows years outside the range of Python's `date`.
    """
    cycles, rest = divmod(day - 1, _CYCLE_DAYS)
    return cycles * _CYCLE_YEARS, date.fromordinal(rest + 1)


def wall_clock(instant: int, zone: tzinfo) -> tuple[int, int]:
    """Convert a Unix time to a local day number and seconds since midnight."""
    day, second = divmod(instant, DAY_S)
    day += _EPOCH_DAY
    if zone is not UTC:
        shown = datetime.combine(_in_reach(day), datetime.min.time(), UTC) + timedelta(seconds=second)
        offset = shown.astimezone(zone).utcoffset()
        days, second = divmod(second + (int(offset.total_seconds()) if offset is not None else 0), DAY_S)
        day += days
    return day, second


def instant_at(day: int, second: int, zone: tzinfo) -> int:
    """Convert a local day number and seconds since midnight to a Unix time."""
    instant = (day - _EPOCH_DAY) * DAY_S + second
    if zone is UTC:
        return instant
    shown = datetime.combine(_in_reach(day), datetime.min.time(), zone) + timedelta(seconds=second)
    offset = shown.utcoffset()
    return instant - (int(offset.total_seconds()) if offset is not None else 0)


def _in_reach(day: int) -> date:
    """Return the date for a day number, shifted by whole 400-year cycles if it is outside the supported range."""
    cycles, rest = divmod(day - 1, _CYCLE_DAYS)
    return date.fromordinal(max(1, min(cycles, _LAST_CYCLE - 1)) * _CYCLE_DAYS + rest + 1)


def add_duration(instant: int, duration: Duration, zone: tzinfo = UTC) -> int:
    """Add a duration to a Unix time.

    Adding years keeps the day of the year. Adding months keeps the day of the month, or uses the month's last day.
    Hours are elapsed time, regardless of daylight saving changes.
    """
    day, second = wall_clock(instant, zone)
    if duration.years:
        more, current = calendar(day)
        number = day - _day_of(current.year + more, 1, 1)
        year = current.year + more + duration.years
        day = _day_of(year, 1, 1) + min(number, _days_in(year) - 1)
    if duration.months:
        more, current = calendar(day)
        years, month = divmod(current.month - 1 + duration.months, 12)
        year = current.year + more + years
        following = _day_of(year + 1, 1, 1) if month == 11 else _day_of(year, month + 2, 1)
        day = min(_day_of(year, month + 1, 1) + current.day, following) - 1
    day += duration.weeks * 7 + duration.days
    return instant_at(day, second, zone) + duration.hours * 3600 + duration.minutes * 60 + duration.seconds


def next_pattern_change(instant: int, pattern: DatePattern, zone: tzinfo = UTC) -> int:
    """Return the next time at which a `date_spec` can begin or cease to match.

    The result is never later than the next full hour of local time, so daylight saving changes need no special case.
    """
    second = wall_clock(instant, zone)[1]
    waits = [3600 - second % 3600]
    for unit, low, high in pattern.ranges:
        if size := {"seconds": 1, "minutes": 60}.get(unit):
            edges = (0, low or 0, 0 if high is None else high + 1)
            waits += ((edge * size - second - 1) % (60 * size) + 1 for edge in edges)
    return instant + min(waits)


def compare_with_pattern(instant: int, pattern: DatePattern, zone: tzinfo = UTC) -> int:
    """Compare a time with a `date_spec`, and return 0 if it matches.

    Otherwise return -1 if the first field that does not match is below its range, or 1 if it is above.
    """
    day, second = wall_clock(instant, zone)
    more, current = calendar(day)
    week_year, week, weekday = current.isocalendar()
    units = {
        "years": current.year + more,
        "months": current.month,
        "monthdays": current.day,
        "hours": second // 3600,
        "minutes": second // 60 % 60,
        "seconds": second % 60,
        "yeardays": current.timetuple().tm_yday,
        "weekyears": week_year + more,
        "weeks": week,
        "weekdays": weekday,
    }
    for unit, low, high in pattern.ranges:
        value = units[unit]
        if low is not None and value < low:
            return -1
        if high is not None and value > high:
            return 1
    return 0
