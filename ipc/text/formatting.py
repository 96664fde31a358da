"""Format lists and tables for messages."""

from collections.abc import Iterable, Sequence

from ipc.text.control_characters import escape_controls


def join_words(words: Iterable[str], conjunction: str = "and") -> str:
    """Join words as `a, b and c`."""
    *others, last = list(words) or [""]
    return f"{', '.join(others)} {conjunction} {last}" if others else last


def abbreviated(items: Sequence[str], most: int, rest: str = "more") -> list[str]:
    """Replace the items after the first `most` with a count, such as `7 more`. A single further item is kept."""
    return list(items) if len(items) <= most + 1 else [*items[:most], f"{len(items) - most} {rest}"]


def align_columns(rows: Sequence[Sequence[str]]) -> list[str]:
    """Return one line per row, with the cells left-aligned in columns."""
    rows = [[escape_controls(cell) for cell in row] for row in rows]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return ["  ".join(map(str.ljust, row, widths, strict=False)).rstrip() for row in rows]
