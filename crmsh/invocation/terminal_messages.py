"""Print INFO, WARNING and ERROR messages, with colour and line wrapping on a terminal."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import TextIO

from crmsh.invocation.line_wrapping import wrapped
from ipc.text.control_characters import as_one_message

_COLOURS = {"ERROR": "31;1", "WARNING": "33;1", "INFO": "32;1"}


def has_colours(stream: TextIO, display: str = "") -> bool:
    """Return whether output to `stream` should be coloured. For `display`, see `ShellSession`."""
    if display in ("plain", "uppercase") or (os.environ.get("NO_COLOR") and display != "color-always"):
        return False
    return display == "color-always" or (stream.isatty() and os.environ.get("TERM") != "dumb")


def write_message(
    stream: TextIO, level: str, text: str, line_number: int = 0, display: str = "", details: Sequence[str] = ()
) -> None:
    """Write a message, prefixed with its level and, unless `line_number` is 0, the input line that it refers to.

    A closed pipe or a full disk is ignored. Procedures report progress between their steps, and an exception there
    could leave a service stopped or skip a rollback.
    """
    number = f"{line_number}: " if line_number else ""
    text = as_one_message(text)
    if stream.isatty():
        text = wrapped(f"{level}: {number}{text}").removeprefix(f"{level}: {number}")
    shown = f"\x1b[{_COLOURS.get(level, '0')}m{level}\x1b[0m" if has_colours(stream, display) else level
    with suppress(OSError):
        stream.write(f"{shown}: {number}{text}\n" + "".join(f"{as_one_message(line)}\n" for line in details))
