"""Dates without an offset use the local time zone, including daylight saving time."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from cib.values.dates import DatePattern, Duration, add_duration, compare_with_pattern, parse_instant
from pengine.local_timezone import local_zone


def test_dates_are_read_and_compared_in_the_zone_that_is_named() -> None:
    zone = local_zone(":Europe/Berlin")
    winter, summer = parse_instant("2026-01-10 12:00", zone), parse_instant("2026-07-10 12:00", zone)
    assert winter == parse_instant("2026-01-10 11:00Z")
    assert summer == parse_instant("2026-07-10 10:00Z")
    assert add_duration(winter, Duration(months=6), zone) == summer
    assert compare_with_pattern(summer, DatePattern((("hours", 12, 12),)), zone) == 0
    assert datetime.fromtimestamp(summer, zone).tzname() == "CEST"
    assert datetime.fromtimestamp(summer, zone).dst() == timedelta(hours=1)


def test_unknown_zone_falls_back_to_the_current_offset() -> None:
    now = datetime.now(UTC)
    assert now.astimezone(local_zone("Nowhere/At_All")).utcoffset() == now.astimezone().utcoffset()
