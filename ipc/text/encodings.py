"""Convert text files that were saved as UTF-16 or with a byte-order mark to plain UTF-8."""

import codecs

_UTF_8 = codecs.BOM_UTF8
_UTF_16 = {codecs.BOM_UTF16_LE: "utf-16-le", codecs.BOM_UTF16_BE: "utf-16-be"}


def as_utf8(data: bytes) -> bytes:
    """Convert UTF-8 or UTF-16 data to UTF-8 without a byte-order mark.

    Data in any other encoding is returned unchanged.
    """
    if data.startswith(_UTF_8):
        return data.removeprefix(_UTF_8)
    encoding = _UTF_16.get(data[:2]) or _unmarked(data)
    if encoding is None:
        return data
    try:
        return data.decode(encoding).removeprefix("\ufeff").encode()
    except UnicodeError:
        return data


def _unmarked(data: bytes) -> str | None:
    """Detect UTF-16 without a byte-order mark, in which every second byte of Latin text is zero."""
    half = len(data) // 2
    if half and data[1::2].count(0) > half * 3 / 4 and 0 not in data[::2]:
        return "utf-16-le"
    return "utf-16-be" if half and data[::2].count(0) > half * 3 / 4 and 0 not in data[1::2] else None
