"""Split a crm script into logical lines, joining backslash continuations."""

from __future__ import annotations

import re

_NEWLINE = re.compile(r"\r\n|\r|\n")
"""`str.splitlines` would also split at Unicode separators, which values and comments may contain."""


def logical_lines(text: str) -> list[tuple[int, str]]:
    """Return (line number, text) for each non-empty logical line. A trailing backslash continues a line."""
    found: list[tuple[int, str]] = []
    held, number = "", 0
    for count, line in enumerate(_NEWLINE.split(text), 1):
        if not held:
            number = count
        if line.rstrip().endswith("\\"):
            held += line.rstrip()[:-1] + " "
            continue
        found.append((number, held + line))
        held = ""
    if held.strip():
        found.append((number, held))
    return [(number, line) for number, line in found if line.strip()]


def line_at(text: str, number: int, place: int) -> int:
    """Return the line number in `text` of a character within a backslash-continued line.

    The continued line starts at line `number`, and `place` is the character's offset in it.
    """
    for line in _NEWLINE.split(text)[number - 1 :]:
        length = len(line.rstrip())
        if place < length or not line.rstrip().endswith("\\"):
            break
        place -= length
        number += 1
    return number
