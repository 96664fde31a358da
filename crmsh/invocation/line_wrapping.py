"""Wrap long lines at word boundaries to fit the terminal."""

from __future__ import annotations

import re
from textwrap import fill
from typing import TYPE_CHECKING

from ipc.lazy_import import on_demand

if TYPE_CHECKING:
    import shutil
else:
    shutil = on_demand("shutil")

_QUOTED = re.compile(r"(?<!\w)'[^']+'(?!\w)")
_HELD = "\0"
_LABEL = re.compile(r"[A-Z]\w*: ")
"""Matches a label that starts a new line, such as `Usage: `."""
_EXAMPLE = re.compile(r" {4}\S")
_COLUMN = re.compile(r"\S {2,}(?=\S)")


def wrapped(text: str, columns: int = 0) -> str:
    """Wrap text to `columns` (0: the terminal width). Quoted commands stay on one line so that they can be copied."""
    columns = columns or shutil.get_terminal_size().columns
    return "\n".join(_fill(line, columns, 0) for line in text.split("\n"))


def fitted(page: str, columns: int = 0) -> str:
    """Reflow a help page to fit the terminal. Table rows wrap within their last column."""
    columns = columns or shutil.get_terminal_size().columns
    lines = page.split("\n")
    if all(len(line) <= columns for line in lines):
        return page
    whole: list[str] = []
    for line in lines:
        if whole and whole[-1][:1].strip() and line[:1].strip() and not _LABEL.match(line):
            whole[-1] += f" {line}"
        else:
            whole.append(line)
    filled = []
    for line in whole:
        column = _last_column(line, columns) if line.startswith(" ") and not _EXAMPLE.match(line) else 0
        # Do not wrap examples and other indented lines: users copy them.
        filled.append(line if line.startswith((" ", "Example: ")) and not column else _fill(line, columns, column))
    return "\n".join(filled)


def _last_column(line: str, columns: int) -> int:
    """Return the offset of the last column of a table row, or 0 if the line has no columns."""
    return max((found.end() for found in _COLUMN.finditer(line) if found.end() < columns // 2), default=0)


def _fill(line: str, columns: int, indent: int) -> str:
    if len(line) <= columns:
        return line
    held = _QUOTED.sub(lambda quoted: quoted[0].replace(" ", _HELD), line)
    further = " " * indent
    return fill(held, columns, subsequent_indent=further, break_long_words=False, break_on_hyphens=False).replace(
        _HELD, " "
    )
