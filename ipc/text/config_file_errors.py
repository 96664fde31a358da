"""Structured errors and warnings about configuration files, and their formatting for display."""

import re
from collections.abc import Iterable
from pathlib import Path
from typing import Literal

import msgspec

from ipc.text.encodings import EncodingError, decode_text

_LINE_END = re.compile(r"\r\n|\n|\r")

Severity = Literal["info", "warning", "error"]


class Problem(msgspec.Struct, frozen=True):
    """An error, warning or hint about a configuration file. Any error prevents startup."""

    severity: Severity
    file: Path
    line: int
    """The line number, starting at 1, or 0 for the whole file."""
    text: str
    """The description of the problem, including the directive or field."""
    value: str = ""
    """The offending value as it appears in the file."""
    expected: str = ""
    """A description of the valid values."""
    column: int = 0
    """The column of `value`, starting at 1, or 0 if unknown."""


def render(problem: Problem) -> str:
    """Format a configuration problem as `FILE:LINE:COLUMN: severity: text; expected …`.

    Keep this format, because text editors parse it.
    """
    place = str(problem.file)
    if problem.line:
        place += f":{problem.line}"
        if problem.column:
            place += f":{problem.column}"
    value = f": {problem.value!r}" if problem.value else ""
    expected = f"; expected {problem.expected}" if problem.expected else ""
    return f"{place}: {problem.severity}: {problem.text}{value}{expected}"


def checked_lines(data: bytes, path: Path, bytes_max: int) -> tuple[list[str], Problem | None]:
    """Return the lines of a configuration file, or the error if the file is too long or is not text."""
    if len(data) > bytes_max:
        return [], Problem("error", path, 0, "the file is too long", expected=f"at most {bytes_max} bytes")
    try:
        return lines_of(decode_text(data, str(path))), None
    except EncodingError as error:
        return [], Problem("error", path, error.line, error.problem, expected=error.expected)


def lines_of(text: str) -> list[str]:
    """Split text at CR, LF and CRLF only, so that line numbers match those in an editor."""
    return _LINE_END.split(text)


def is_plain(word: str) -> bool:
    """Return whether a word is printable and was decoded from valid UTF-8."""
    return word.isprintable() and "\ufffd" not in word


def has_errors(problems: Iterable[Problem]) -> bool:
    """Return whether any of the problems is an error."""
    return any(problem.severity == "error" for problem in problems)
