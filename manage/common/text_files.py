"""Reads the scripts and configurations that users supply, as files or on standard input."""

from __future__ import annotations

import re
from io import BytesIO
from typing import BinaryIO, TextIO

from ipc.files.limited_reading import read_limited
from ipc.text.encodings import INVALID_BYTE, decode_text, require_utf8

_BEFORE_COMMENT = re.compile(r"""(?:"[^"]*"|'[^']*'|(?!^\s*#|\s#\s).)*""")
"""A comment fills its line, or follows a separate `#`. A word such as `#uname` does not begin one."""


def text_of(data: bytes, name: str) -> str:
    """Decode a UTF-8 file and normalise its line endings. Raises Failure, unless only comments are invalid."""
    text = decode_text(data, name).replace("\r\n", "\n").replace("\r", "\n")
    if not INVALID_BYTE.search(text):
        return text
    for number, line in enumerate(text.split("\n"), 1):
        if code := _BEFORE_COMMENT.match(line):
            require_utf8(code[0], name, number)
    return INVALID_BYTE.sub("\ufffd", text)  # Comments are stored in the CIB, which must be valid UTF-8.


def piped(stream: TextIO, limit: int | None = None) -> bytes:
    """Return the raw bytes of standard input, using `read_limited`. Raises OSError."""
    buffer: BinaryIO | None = getattr(stream, "buffer", None)
    return read_limited(buffer or BytesIO(stream.read().encode(errors="surrogateescape")), "standard input", limit)


def is_xml(data: bytes) -> bool:
    """Return whether data starts with `<`, ignoring byte-order marks and whitespace."""
    return data.lstrip(b"\xff\xfe\xef\xbb\xbf\x00 \t\r\n").startswith(b"<")
