"""Decode user-supplied text files, handling byte-order marks, UTF-16 and any line ending."""

from __future__ import annotations

import shlex
from io import BytesIO
from typing import BinaryIO, TextIO

from ipc import exit_codes
from ipc.files.limited_reading import read_limited
from ipc.tool_error import Failure

_UTF_16 = (b"\xff\xfe", b"\xfe\xff")
"""The UTF-16 byte-order marks."""


def text_of(data: bytes, name: str) -> str:
    """Decode a UTF-8 or UTF-16 file and normalise its line endings. Raises Failure for other encodings."""
    try:
        text = data.decode("utf-16" if data.startswith(_UTF_16) else "utf-8-sig")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        advice = f"save it as UTF-8, or convert it: iconv -f iso-8859-1 -t utf-8 {shlex.quote(name)}"
        raise Failure(exit_codes.DATA_ERROR, f"{name}:{line}: the file is not valid UTF-8; {advice}") from None
    return _lines_of(text)


def piped(stream: TextIO, limit: int | None = None) -> bytes:
    """Return the raw bytes of standard input, using `read_limited`. Raises OSError."""
    buffer: BinaryIO | None = getattr(stream, "buffer", None)
    return read_limited(buffer or BytesIO(stream.read().encode(errors="surrogateescape")), "standard input", limit)


def piped_text(stream: TextIO) -> str:
    """Read a stream as text. Invalid UTF-8 is preserved, since it is harmless in comments."""
    data = piped(stream)
    if data.startswith(_UTF_16):
        return text_of(data, "the input")
    return _lines_of(data.decode("utf-8-sig", errors="surrogateescape"))


def _lines_of(text: str) -> str:
    return text.replace("\r\n", "\n").replace("\r", "\n")


def is_xml(data: bytes) -> bool:
    """Return whether data starts with `<`, ignoring byte-order marks and whitespace."""
    return data.lstrip(b"\xff\xfe\xef\xbb\xbf\x00 \t\r\n").startswith(b"<")
