"""Handles the files that release 1.2 read differently: files in UTF-16, and the stored compatibility level."""

from __future__ import annotations

import codecs
from collections.abc import Iterator
from contextlib import suppress

from ipc.files.atomic_write import replace_file
from ipc.files.node_directories import NodeDirectories

LEVEL_FILE = "compatibility"
LEVEL_ADVICE = "Adapt your scripts as the changelog describes under 2.0.0, and then delete the file"
_FILES = (
    ("config", "ha.cf"),
    ("config", "authkeys"),
    ("config", "haresources"),
    ("config", "remote/clusters"),
    ("config", LEVEL_FILE),
    ("state", "node-name"),
)


def stored_level(directories: NodeDirectories) -> str:
    """Return a sentence that names the stored compatibility level, or "" if there is none or it was the default."""
    path = directories.config / LEVEL_FILE
    try:
        level = as_utf8("config", LEVEL_FILE, path.read_bytes()).decode("utf-8-sig", "replace").strip()
    except OSError:
        return ""
    return "" if level == "1.0" else f"the compatibility level {level[:20]!r} in {path} no longer applies"


def upgrade_node_files(directories: NodeDirectories) -> Iterator[str]:
    """Convert the files in place, and yield the messages for the user. Raises OSError.

    This is safe while the node still runs 1.2, which reads both encodings.
    """
    for place, name in _FILES:
        path = (directories.config if place == "config" else directories.state) / name
        if path.is_file() and (converted := as_utf8(place, name, stored := path.read_bytes())) != stored:
            replace_file(path, converted)
            yield f"converted {path} from UTF-16 to UTF-8"
    if level := stored_level(directories):
        yield f"WARNING: {level}. {LEVEL_ADVICE}."


def as_utf8(place: str, name: str, data: bytes) -> bytes:
    """Return the content of a node's file in UTF-8. Other files and damaged data are returned unchanged."""
    if (place, name) in _FILES and (encoding := _utf16_variant(data)):
        with suppress(UnicodeError):
            return data.decode(encoding).encode()
    return data


def _utf16_variant(data: bytes) -> str | None:
    """Recognise UTF-16 by its byte-order mark, or because every second byte of Latin text is zero."""
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return "utf-16"
    for encoding, low, high in (("utf-16-le", data[::2], data[1::2]), ("utf-16-be", data[1::2], data[::2])):
        if high.count(0) > len(high) * 3 / 4 and 0 not in low:
            return encoding
    return None
