"""How shell and tools tell people what is no answer: `INFO: …`, coloured and broken into lines on a terminal."""

from __future__ import annotations

import os
from typing import TextIO

from crmsh.caller.wrapping import wrapped

_COLOURS = {"ERROR": "31;1", "WARNING": "33;1", "INFO": "32;1"}


def has_colours(stream: TextIO, display: str = "") -> bool:
    """Whether what is written there is coloured. `display`: see `ShellSession`."""
    if display in ("plain", "uppercase") or (os.environ.get("NO_COLOR") and display != "color-always"):
        return False
    return display == "color-always" or (stream.isatty() and os.environ.get("TERM") != "dumb")


def write_message(stream: TextIO, level: str, text: str, line_number: int = 0, display: str = "") -> None:
    """Write a message with its level; `line_number` (0: none) is that of the line that it is about."""
    number = f"{line_number}: " if line_number else ""
    if stream.isatty():
        text = wrapped(f"{level}: {number}{text}").removeprefix(f"{level}: {number}")
    shown = f"\x1b[{_COLOURS.get(level, '0')}m{level}\x1b[0m" if has_colours(stream, display) else level
    stream.write(f"{shown}: {number}{text}\n")
