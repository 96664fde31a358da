"""Parses and formats scalar CIB values: scores, booleans, durations, versions and node names.

The `parse_*` functions raise `ValueFormatError` for invalid input. The `*_or` functions return a default instead, which
is how the cluster treats invalid values that are already in the CIB.

Source: Pacemaker Explained, "Scores", "Boolean values", "Durations and intervals".
"""

from __future__ import annotations

from ipc.text.integer_parsing import DIGITS_MAX, is_number

INFINITY = 1_000_000
"""The score that means "always"; its negative means "never"."""

MINUS_INFINITY = -INFINITY


_ISO_DATE_MS = {
    "Y": 31_536_000_000,
    "M": 2_592_000_000,
    "W": 604_800_000,
    "D": 86_400_000,
    "H": 3_600_000,
    "S": 1_000,
}
_ISO_TIME_MS = {"H": 3_600_000, "M": 60_000, "S": 1_000}
_TRUE = frozenset({"true", "on", "yes", "y", "1"})
_FALSE = frozenset({"false", "off", "no", "n", "0"})
_LARGEST_INTEGER = 2_147_483_647


class ValueFormatError(ValueError):
    """A value does not have the expected format."""

    def __init__(self, value: str, expected: str) -> None:
        super().__init__(f"'{value}' is not {expected}")
        self.value = value
        self.expected = expected


def parse_score(text: str) -> int:
    """Parse a score and clamp it to the range from -INFINITY to INFINITY.

    Text after the leading digits is ignored, so "10x" is 10. Raise `ValueFormatError` if there are no leading digits.
    """
    if text == "-INFINITY":
        return MINUS_INFINITY
    if text in ("INFINITY", "+INFINITY"):
        return INFINITY
    number = leading_integer(text)
    if number is None:
        raise ValueFormatError(text, "a score (a whole number, INFINITY or -INFINITY)")
    return max(MINUS_INFINITY, min(INFINITY, number))


def score_or(text: str | None, default: int = 0) -> int:
    """Return the score, or `default` where it is absent or malformed."""
    if text is None:
        return default
    try:
        return parse_score(text)
    except ValueFormatError:
        return default


def format_score(score: int) -> str:
    """Format a score as text, using INFINITY and -INFINITY for the limits."""
    if score >= INFINITY:
        return "INFINITY"
    if score <= MINUS_INFINITY:
        return "-INFINITY"
    return str(score)


def add_scores(left: int, right: int) -> int:
    """Add two placement scores, saturating at the infinities.

    Minus infinity beats plus infinity, so that no preference can outvote a ban.

    Source: Pacemaker Explained, "Scores" (infinity math).
    """
    if left <= MINUS_INFINITY or right <= MINUS_INFINITY:
        return MINUS_INFINITY
    if left >= INFINITY or right >= INFINITY:
        return INFINITY
    total = left + right
    if total >= INFINITY:
        return INFINITY
    if total <= MINUS_INFINITY:
        return MINUS_INFINITY
    return total


def parse_boolean(text: str) -> bool:
    """Parse a boolean, ignoring case. Raise `ValueFormatError` if it is invalid."""
    lowered = text.lower()
    if lowered in _TRUE:
        return True
    if lowered in _FALSE:
        return False
    raise ValueFormatError(text, "a boolean (true or false)")


def is_true(text: str | None) -> bool:
    """Return whether `text` is a valid spelling of true."""
    return text is not None and text.lower() in _TRUE


def is_false(text: str | None) -> bool:
    """Return whether `text` is a valid spelling of false."""
    return text is not None and text.lower() in _FALSE


def boolean_or(text: str | None, default: bool) -> bool:
    """Parse a boolean, or return `default` if the text is missing or invalid."""
    if text is None:
        return default
    try:
        return parse_boolean(text)
    except ValueFormatError:
        return default


def leading_integer(text: str | None) -> int | None:
    """Return the whole number at the start of `text`, or None where there is none."""
    if text is None:
        return None
    if text.isdecimal():
        return whole_number(text)
    end = _integer_end(text)
    return whole_number(text[:end]) if end else None


def whole_number(text: str) -> int:
    """Parse an integer of any length, with optional leading whitespace and sign.

    Python's `int` rejects more than 4,300 digits, so the excess digits of a very long number are dropped. The result is
    still large enough to exceed any limit that a caller checks, and small enough to convert to a float.
    """
    text = text.strip()  # `int` rejects some characters that `str.isspace` accepts.
    if len(text) <= DIGITS_MAX:
        return int(text)
    number = int(text.lstrip("+-").lstrip("0")[:DIGITS_MAX] or "0")
    return -number if text.startswith("-") else number


def _integer_end(text: str) -> int:
    """Return the offset after the integer at the start of `text`, or 0 if there is none.

    This module avoids regular expressions to keep the command-line tools fast. Compiling them would take longer than
    reading a small CIB.
    """
    start = 0
    while start < len(text) and text[start].isspace():
        start += 1
    if text.startswith(("+", "-"), start):
        start += 1
    end = _digits_end(text, start)
    return end if end > start else 0


def _digits_end(text: str, start: int) -> int:
    """Return the offset after the run of digits that begins at `start`."""
    end = start
    while end < len(text) and text[end].isdecimal():
        end += 1
    return end


def leading_number(text: str) -> float | None:
    """Return the number at the start of `text`, with decimals and exponent, or None where there is none."""
    stripped = text.lstrip()
    start = 1 if stripped.startswith(("+", "-")) else 0
    whole = _digits_end(stripped, start)
    end = _digits_end(stripped, whole + 1) if stripped[whole : whole + 1] == "." else whole
    if not any(character.isdecimal() for character in stripped[start:end]):
        return None
    if stripped[end : end + 1] in ("e", "E"):
        digits = end + 2 if stripped[end + 1 : end + 2] in ("+", "-") else end + 1
        exponent = _digits_end(stripped, digits)
        end = exponent if exponent > digits else end
    return float(stripped[:end])


def bounded_integer(text: str | None, minimum: int) -> int:
    """Return the integer at the start of `text`, but at least `minimum`.

    Also return `minimum` if the text is missing or invalid.
    """
    value = leading_integer(text)
    if value is None or value < minimum:
        return minimum
    return min(value, _LARGEST_INTEGER)


def parse_interval_ms(text: str) -> int:
    """Return a duration in milliseconds.

    Accepted are a number with a unit (none, s, sec: seconds; ms; us; m, min; h, hr; any case) and ISO
    8601 durations (PT1M30S). A negative duration is 0. Raises `ValueFormatError`.
    """
    stripped = text.strip()
    if stripped.startswith("P"):
        return _iso_duration_ms(stripped)
    end = _integer_end(text)
    if not end:
        raise ValueFormatError(text, "a duration (such as 30s, 2min or PT30S)")
    number = max(0, whole_number(text[:end]))
    if text[end : end + 1] == ".":
        end = _digits_end(text, end + 1)
    rest = text[end:].lstrip()
    unit = rest.lower() if rest[:1].isascii() and rest[:1].isalpha() else ""
    if not unit or unit.startswith("s"):
        return number * 1000
    if unit.startswith("ms"):
        return number
    if unit.startswith("us"):
        return number // 1000
    if unit.startswith("m"):
        return number * 60_000
    if unit.startswith("h"):
        return number * 3_600_000
    raise ValueFormatError(text, "a duration (such as 30s, 2min or PT30S)")


def _iso_duration_ms(text: str) -> int:
    """Parse an ISO 8601 duration such as P1DT2H. Hours and seconds are also accepted without `T`, as in P30S."""
    date_part, _, time_part = text[1:].partition("T")
    total = found = 0
    for part, units in ((date_part, _ISO_DATE_MS), (time_part, _ISO_TIME_MS)):
        position = 0
        while position < len(part):
            end = _digits_end(part, position)
            if end == position or part[end : end + 1] not in units:
                raise ValueFormatError(text, "an ISO 8601 duration (such as PT1M30S)")
            total += whole_number(part[position:end]) * units[part[end]]
            position = end + 1
            found += 1
    if not found:
        raise ValueFormatError(text, "an ISO 8601 duration (such as PT1M30S)")
    return total


def interval_ms_or(text: str | None, default_ms: int = 0) -> int:
    """Return the duration in milliseconds, or `default_ms` where it is absent or malformed."""
    if text is None:
        return default_ms
    try:
        return parse_interval_ms(text)
    except ValueFormatError:
        return default_ms


def milliseconds_to_seconds(milliseconds: int) -> int:
    """Convert milliseconds to the nearest whole second, rounding halves up.

    A non-zero duration gives at least one second.
    """
    if 0 < milliseconds < 1000:
        return 1
    return (milliseconds + 500) // 1000


def is_name(text: str) -> bool:
    """Return whether `text` is a valid id: a letter or '_', followed by letters, digits, '.', '-' or '_'."""
    first, rest = text[:1], text.replace("_", "").replace("-", "").replace(".", "")
    return (first == "_" or (first.isalnum() and not first.isdecimal())) and (rest.isalnum() or not rest)


def compare_versions(left: str, right: str) -> int:
    """Compare two dotted versions number by number; negative, 0 or positive. Missing parts count as 0."""
    left_parts = [int(part) if is_number(part) else 0 for part in left.split(".")]
    right_parts = [int(part) if is_number(part) else 0 for part in right.split(".")]
    width = max(len(left_parts), len(right_parts))
    left_parts += [0] * (width - len(left_parts))
    right_parts += [0] * (width - len(right_parts))
    return (left_parts > right_parts) - (left_parts < right_parts)


def node_name_key(name: str) -> tuple[tuple[int, int, int], ...]:
    """Return a case-insensitive natural sort key, so that node2 sorts before node10.

    Sequences of digits are compared as numbers. If two numbers are equal, the one with fewer leading zeros sorts first.
    Other text is compared character by character.
    """
    key: list[tuple[int, int, int]] = []
    position = 0
    lowered = name.lower()
    while position < len(lowered):
        character = lowered[position]
        if "0" <= character <= "9":
            end = position + 1
            while end < len(lowered) and "0" <= lowered[end] <= "9":
                end += 1
            key.append((ord("0"), whole_number(lowered[position:end]), end - position))
            position = end
        else:
            key.append((ord(character), 0, 0))
            position += 1
    return tuple(key)


def readable_interval(milliseconds: int) -> str:
    """Return a duration as Pacemaker shows intervals: 1m30s, 10s, 1.500s, 20ms."""
    text = ""
    rest = milliseconds
    for unit, size in (("d", 86_400_000), ("h", 3_600_000), ("m", 60_000)):
        if rest >= size:
            text += f"{rest // size}{unit}"
            rest %= size
    if rest >= 1000 or (rest and text):
        fraction = f".{rest % 1000:03d}" if rest % 1000 else ""
        return f"{text}{rest // 1000}{fraction}s"
    return text + (f"{rest}ms" if rest else "") or "0s"
