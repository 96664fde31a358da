"""ISO 8601 dates, durations and periods give the same results as Pacemaker's `iso8601`."""

from __future__ import annotations

from datetime import UTC

import pytest

from cib.values.date_formats import (
    CALENDAR,
    EPOCH,
    ORDINAL,
    SECONDS,
    WEEK,
    duration_text,
    format_instant,
    parse_duration,
    parse_period,
)
from cib.values.dates import Duration, add_duration, fixed_zone, parse_instant, parse_moment
from cib.values.scalars import ValueFormatError
from pengine.local_timezone import local_zone

NOW = parse_instant("2026-03-02 12:00Z")


@pytest.mark.parametrize(
    ("text", "calendar"),
    [
        ("2020-1-2", "2020-01-02 00:00:00Z"),
        ("2020-12", "2020-01-12 00:00:00Z"),
        ("2020020", "2020-01-20 00:00:00Z"),
        ("2020-366T24", "2021-01-01 00:00:00Z"),
        ("2020-W53-1", "2020-12-28 00:00:00Z"),
        ("2020W531", "2020-12-28 00:00:00Z"),
        ("20191201T131211 -05:00", "2019-12-01 18:12:11Z"),
        ("2019-04-25 21:42:54.75+0420", "2019-04-25 17:22:54Z"),
        ("12000-02-29 00:00Z", "12000-02-29 00:00:00Z"),
        ("T12:30 +01", "2026-03-02 11:30:00Z"),
        ("1:30", "2026-03-02 01:30:00Z"),
        ("epoch", "1970-01-01 00:00:00Z"),
    ],
)
def test_date_formats_are_parsed(text: str, calendar: str) -> None:
    assert format_instant(parse_instant(text, UTC, NOW)) == calendar


@pytest.mark.parametrize(
    "text",
    ["2020", "202012", "2021-366", "2021-02-29", "2021-W53-1", "2020-W01", "0000-10-01", "2020/01/01",
     "2020-01-01 junk", "2020-01-01 24:00:01", "2020-01-01 10:00:60", "2020-01-01 10:00 +25:00",
     "20191001T000010 -00:61"],
)  # fmt: skip
def test_impossible_dates_and_times_are_rejected(text: str) -> None:
    with pytest.raises(ValueFormatError):
        parse_instant(text, UTC, NOW)


def test_bare_date_is_utc_and_time_without_offset_is_local() -> None:
    zone = local_zone("Europe/Berlin")
    assert format_instant(parse_instant("2020-01-01", zone)) == "2020-01-01 00:00:00Z"
    assert format_instant(parse_instant("2020-01-01 00:00", zone)) == "2019-12-31 23:00:00Z"
    assert format_instant(*parse_moment("2020-07-01 12:00", zone)) == "2020-07-01 12:00:00 +02:00"


@pytest.mark.parametrize(
    ("form", "text"),
    [
        (CALENDAR, "2008-12-31 23:00:00 -01:00"),
        (ORDINAL, "2008-366 23:00:00 -01:00"),
        (WEEK, "2009-W01-3 23:00:00 -01:00"),
        (EPOCH, "1230768000"),
        (SECONDS, "63366364800"),
    ],
)
def test_instant_is_printed_in_each_format(form: str, text: str) -> None:
    assert format_instant(parse_instant("2009-01-01"), fixed_zone(-3600), form) == text


@pytest.mark.parametrize(
    ("start", "duration", "end"),
    [
        ("2009-01-31", "P1M", "2009-02-28"),
        ("2009-01-31", "P2M", "2009-03-31"),
        ("2020-01-31", "P-25M", "2017-12-31"),
        ("2020-02-29", "P1Y", "2021-03-01"),
        ("2020-12-31", "P1Y", "2021-12-31"),
        ("2020-03-01", "P-1Y", "2019-03-02"),
        ("2020-02-29", "P1Y1M", "2021-04-01"),
        ("2020-02-27", "P1W2DT24H", "2020-03-08"),
    ],
)
def test_duration_is_added_to_a_date(start: str, duration: str, end: str) -> None:
    assert format_instant(add_duration(parse_instant(start), parse_duration(duration))) == f"{end} 00:00:00Z"


def test_adding_hours_and_days_across_daylight_saving_changes() -> None:
    zone = local_zone("Europe/Berlin")
    evening = parse_instant("2026-03-28 20:00", zone)
    assert add_duration(evening, Duration(hours=24), zone) == evening + 86_400
    assert add_duration(evening, Duration(days=1), zone) == parse_instant("2026-03-29 20:00", zone) == evening + 82_800


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("P1M", " 1 month "),
        ("P-1H", "-3600 seconds (1 hour)"),
        ("PT1S", "1 second"),
        ("P1Y2M3W4DT5H6M7S", "   1 year  2 months 25 days 18367 seconds (5 hours 6 minutes 7 seconds)"),
        ("P1M2M1D1D", " 2 months  2 days "),
    ],
)
def test_durations_are_parsed_and_formatted(text: str, shown: str) -> None:
    assert duration_text(parse_duration(text)) == shown


@pytest.mark.parametrize("text", ["", "1D", "P", "PT", "P0D", "P1", "P1YM", "P1.5D", "P1Z", "P99999999999D"])
def test_invalid_duration_is_rejected(text: str) -> None:
    with pytest.raises(ValueFormatError):
        parse_duration(text)


def test_a_period_has_two_dates_or_one_and_a_duration() -> None:
    def period(text: str) -> tuple[str, str]:
        (start, _), (end, _) = parse_period(text, UTC, NOW)
        return format_instant(start), format_instant(end)

    february = ("2005-02-09 00:00:00Z", "2005-03-09 00:00:00Z")
    assert period("2005-040/2005-068") == february
    assert period("2005-040/P1M") == february
    assert period("P1M/2005-068") == february
    assert period("PT1H") == ("2026-03-02 12:00:00Z", "2026-03-02 13:00:00Z")
    for wrong in ("2005-040", "2005-040/", "/2005-040", "P1M/P1M", ""):
        with pytest.raises(ValueFormatError):
            period(wrong)
