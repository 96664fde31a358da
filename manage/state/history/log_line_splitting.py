"""Splits a log file into lines, and undoes the changes that terminals, editors and web pages make to copied logs."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import IO

from ipc.text.encodings import decode_text

LINE_BYTES_MAX = 65_536
"""The size of one read. A longer line may be split into several lines."""
_START_BYTES = 16
_LINE_END = re.compile(rb"\r\r?\n|\n|\r")
_INVISIBLE = re.compile(r"\x1b\[[0-9;:?]*[A-Za-z]|[\x00\ufeff\u200b]")
"""ANSI escape sequences such as colour codes, byte order marks, zero-width spaces, and NULs from a power cut."""
_NON_BREAKING_SPACE = re.compile(r"[\u00a0\u2007\u202f]")


def read_lines(file: IO[bytes]) -> Iterator[str]:
    """Yield the lines from the current position as plain text. A line ends with LF, CRLF or CR."""
    partial = b""
    while data := file.readline(LINE_BYTES_MAX):
        if b"\r" in data:
            *lines, partial = _LINE_END.split(partial + data)
            yield from map(_plain_text, lines)
        else:
            yield _plain_text(partial + data.removesuffix(b"\n"))
            partial = b""
    if partial:
        yield _plain_text(partial)


def skip_line(file: IO[bytes]) -> None:
    """Move to the start of the next line of a seekable file."""
    start = file.tell()
    if end := _LINE_END.search(file.readline(LINE_BYTES_MAX)):
        file.seek(start + end.end())


def check_encoding(file: IO[bytes], name: str) -> None:
    """Raise Failure if a log is not text, because it would otherwise appear to be empty. Rewinds the file."""
    start = file.read(_START_BYTES)
    file.seek(0)
    decode_text(start.strip(b"\0"), name)  # A power cut or a rotation by truncation can leave a run of NULs.


def _plain_text(data: bytes) -> str:
    line = data.decode(errors="replace")
    if line.isascii() and "\x1b" not in line and "\0" not in line:
        return line
    return _NON_BREAKING_SPACE.sub(" ", _INVISIBLE.sub("", line))
