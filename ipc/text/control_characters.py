"""Keep text from users and agents from adding lines to a display, or from controlling a terminal."""

import re
from collections.abc import Iterable

CONTROL = "[\x00-\x08\x0a-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069]"
"""Matches the characters that end a line, control a terminal or reverse the writing direction. A tab does neither."""


def printable(text: str) -> str:
    """Replace unprintable characters with spaces. Use this for a program's output that is stored or passed on."""
    return text if text.isprintable() else "".join(each if each.isprintable() else " " for each in text)


def has_controls(text: str) -> bool:
    """Return whether a text cannot be displayed as it is."""
    return not text.isprintable() and re.search(CONTROL, text) is not None


def escape_controls(text: str, keep: str = "") -> str:
    r"""Replace the control characters, except those in `keep`, with escapes such as `\n` and `\x9b`."""
    if text.isprintable():
        return text
    return re.sub(CONTROL, lambda found: found[0] if found[0] in keep else ascii(found[0])[1:-1], text)


def join_lines(lines: Iterable[str]) -> str:
    """Join lines for display. Each item gives exactly one line, whatever values it quotes."""
    return "\n".join(map(escape_controls, lines))


def as_one_message(text: str) -> str:
    """Escape a message that may have several lines. Indent its further lines, so that none looks like a new message."""
    if text.isprintable():
        return text
    return re.sub(r"\n(?=.)", "\n    ", escape_controls(text.replace("\r\n", "\n"), keep="\n"))
