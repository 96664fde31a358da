"""Decodes the text files that users write. All of them are UTF-8, except XML, which lxml reads."""

import re

from ipc import exit_codes
from ipc.tool_error import Failure

INVALID_BYTE = re.compile("[\udc80-\udcff]")
"""Matches what `decode_text` returns for a byte that is not valid UTF-8."""


class EncodingError(Failure):
    """A file is not UTF-8. `problem` and `expected` are the parts of the message after the file name and line."""

    def __init__(self, name: str, line: int, evidence: str, conversion: str) -> None:
        self.line = line
        self.problem = f"the file's encoding is not UTF-8 ({evidence})"
        self.expected = f"UTF-8. Convert the file with '{conversion}'"
        super().__init__(exit_codes.DATA_ERROR, f"{name}:{line}: {self.problem}; expected {self.expected}")


def decode_text(data: bytes, name: str) -> str:
    """Decode UTF-8 and drop a byte-order mark. Raises EncodingError for data that cannot be text.

    An invalid byte becomes a surrogate, because it is harmless in a comment. The parser must reject it elsewhere.
    """
    if b"\0" in data:
        line = data.count(b"\n", 0, data.index(b"\0")) + 1
        raise EncodingError(name, line, "it contains NUL bytes, as UTF-16 does", "iconv -f utf-16 -t utf-8")
    return data.decode("utf-8-sig", "surrogateescape")


def require_utf8(text: str, name: str, line: int) -> None:
    """Raise EncodingError if a part of a decoded file had an invalid byte."""
    if INVALID_BYTE.search(text):
        raise EncodingError(name, line, "this line has an invalid byte", "iconv -f iso-8859-1 -t utf-8")
