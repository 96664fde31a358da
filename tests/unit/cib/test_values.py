"""Parsing and formatting of numbers, durations and names in the CIB."""

from __future__ import annotations

import pytest

from cib.values.dates import parse_instant
from cib.values.scalars import (
    INFINITY,
    bounded_integer,
    interval_ms_or,
    is_name,
    leading_integer,
    node_name_key,
    parse_score,
    readable_interval,
)


@pytest.mark.parametrize(
    ("milliseconds", "text"),
    [
        (0, "0s"),
        (20, "20ms"),
        (1_500, "1.500s"),
        (10_000, "10s"),
        (60_000, "1m"),
        (90_000, "1m30s"),
        (3_600_000, "1h"),
        (86_400_000, "1d"),
        (90_061_001, "1d1h1m1.001s"),
    ],
)
def test_an_interval_is_shown_in_the_largest_units_that_fit(milliseconds: int, text: str) -> None:
    assert readable_interval(milliseconds) == text


@pytest.mark.parametrize(
    ("text", "number"),
    [("12", 12), (" -7x", -7), ("+5 6", 5), ("\t08", 8), ("", None), ("x1", None), ("- 1", None), ("+", None)],
)
def test_leading_number_is_parsed(text: str, number: int | None) -> None:
    assert leading_integer(text) == number
    assert bounded_integer(text, 0) == max(number or 0, 0)


@pytest.mark.parametrize(
    ("text", "milliseconds"),
    [
        ("10", 10_000),
        ("1.9 min", 60_000),
        (" 3 Sec", 3_000),
        ("20msec", 20),
        ("2500us", 2),
        ("2HR", 7_200_000),
        ("-5s", 0),
        ("7;", 7_000),
        ("7x", -1),
        ("s", -1),
        ("PT1M30S", 90_000),
        ("P1DT2H", 93_600_000),
        ("P30S", 30_000),
        ("PT", -1),
        ("PT1", -1),
        ("PT1D", -1),
        ("PT1M x", -1),
    ],
)
def test_durations_accept_units_and_trailing_text(text: str, milliseconds: int) -> None:
    assert interval_ms_or(text, -1) == milliseconds


def test_name_starts_with_a_letter_or_underscore() -> None:
    assert all(map(is_name, ("a", "_", "a-b.c_1", "é1")))
    assert not any(map(is_name, ("", "1a", "-a", ".a", "a b", "a:b", "a\n")))


def test_numbers_beyond_the_python_digit_limit_count_as_very_large() -> None:
    digits = "9" * 5_000
    assert parse_score(digits) == INFINITY
    assert parse_score(f"-{digits}") == -INFINITY
    assert float(interval_ms_or(f"{digits}s")) > 1e90
    assert leading_integer("0" * 5_000 + "7") == 7
    assert parse_instant("1970-01-01 01:" + "0" * 5_000) == 3_600


def test_a_node_name_with_thousands_of_digits_sorts_last() -> None:
    assert sorted(["n" + "9" * 5000, "n10", "n2"], key=node_name_key)[:2] == ["n2", "n10"]
