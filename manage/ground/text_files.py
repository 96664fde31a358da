"""Text files that people wrote, on whatever system."""

from __future__ import annotations

from typing import BinaryIO, TextIO

from ipc import exit_codes
from manage.ground.failure import Failure

_UTF_16 = (b"\xff\xfe", b"\xfe\xff")
"""Byte-order marks: how some editors begin what they save as Unicode."""


def text_of(data: bytes, name: str) -> str:
    """The text of the file `name`, with newlines alone between its lines. Raises Failure for other encodings."""
    try:
        text = data.decode("utf-16" if data.startswith(_UTF_16) else "utf-8-sig")
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        advice = f"save it as UTF-8, or convert it: iconv -f iso-8859-1 -t utf-8 {name}"
        raise Failure(exit_codes.DATA_ERROR, f"{name}:{line}: this is no UTF-8 text; {advice}") from None
    return _lines_of(text)


def piped(stream: TextIO) -> bytes:
    """All that comes on a stream such as the standard input, whose encoding is the text's own matter."""
    buffer: BinaryIO | None = getattr(stream, "buffer", None)
    return stream.read().encode(errors="surrogateescape") if buffer is None else buffer.read()


def piped_text(stream: TextIO) -> str:
    """As text. Letters of a code page are carried along: they may stand in a remark only."""
    data = piped(stream)
    if data.startswith(_UTF_16):
        return text_of(data, "the input")
    return _lines_of(data.decode("utf-8-sig", errors="surrogateescape"))


def _lines_of(text: str) -> str:
    return text.replace("\r\n", "\n").replace("\r", "\n")


def is_xml(data: bytes) -> bool:
    """Whether a file begins as XML does, which says itself how it is encoded."""
    return data.lstrip(b"\xff\xfe\xef\xbb\xbf\x00 \t\r\n").startswith(b"<")
