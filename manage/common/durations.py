"""Parse command-line durations (`10`, `10s`, `500ms`, `2min`) and format durations for display."""

from __future__ import annotations

from cib.values.scalars import ValueFormatError, parse_interval_ms
from ipc.text.integer_parsing import is_number
from manage.common.option_parser import UsageError

_UNITS = ((86_400, "d"), (3_600, "h"), (60, "min"), (1, "s"))
_SHORT_S = 10
"""Durations below this many seconds are shown with one decimal."""


def seconds(text: str, option: str, *, bare_ms: bool = False) -> float:
    """Parse a duration into seconds. A bare number means seconds, or milliseconds with `bare_ms`. Raises UsageError."""
    if bare_ms and is_number(text):
        return int(text) / 1000
    try:
        return parse_interval_ms(text) / 1000
    except ValueFormatError as error:
        raise UsageError(f"{option}: '{text}' is not {error.expected}") from None


def human_duration(duration_s: float) -> str:
    """Format a duration in its two largest units, such as `2 h 5 min`, or as `0.4 s` if it is short."""
    if duration_s < _SHORT_S and duration_s != int(duration_s):
        return f"{max(duration_s, 0):.1f} s"
    left, parts = round(duration_s), []
    for size, name in _UNITS:
        if left >= size:
            parts.append(f"{left // size} {name}")
            left %= size
        elif parts:
            break
    return " ".join(parts[:2]) or "0 s"
