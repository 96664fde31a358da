"""Lists the earlier configuration versions that a node archives next to cib.xml."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from html import unescape
from pathlib import Path
from typing import Annotated

import msgspec

from cib.replication.version_history import ChainEntry
from ipc.change_intent import common_intent

ARCHIVE = re.compile(r"cib-(\d+)\.raw$")
"""Matches the file name of an archived version. The highest number is the newest."""

ARCHIVE_TOPIC = "archived-cib"
"""The topic of `InspectNode` that reads an `ArchiveChunk`."""

HEAD_BYTES = 4096
"""The number of leading bytes that are sure to contain the `cib` start tag."""
_ATTRIBUTE = re.compile(r'\s([\w-]+)="([^"]*)"')
_KNOWN_WORDS = (("", "last_written"), ("on ", "origin"), ("by ", "client"), ("for ", "user"))


class CibHead(msgspec.Struct, frozen=True):
    """The version and last-change attributes of a document's `cib` element. Missing attributes are empty."""

    version: str
    """The version, as `admin_epoch.epoch`."""
    last_written: str
    """The time of the last configuration change, by the clock of the node that applied it."""
    origin: str
    """The node from which the change was requested."""
    client: str
    """The program that requested the change."""
    user: str


class ArchivedCib(msgspec.Struct, frozen=True):
    """A summary of an archived CIB file, read from its first lines."""

    path: str
    version: str
    """The version, as `admin_epoch.epoch`."""
    written: str
    """The time and author of the change, as far as the document records them."""


def archived(directory: Path) -> tuple[ArchivedCib, ...]:
    """Return the archived versions in a store's directory, newest first. Raises `OSError`."""
    numbers = sorted(
        (int(match[1]) for path in directory.iterdir() if (match := ARCHIVE.match(path.name))), reverse=True
    )
    found = []
    for number in numbers:
        with suppress(FileNotFoundError):  # The store deletes the oldest version when it adds one.
            found.append(_read(directory / f"cib-{number}.raw"))
    return tuple(found)


class ArchiveChunk(msgspec.Struct, frozen=True):
    """A request for a part of a version in another node's archive. It is the question of `InspectNode`."""

    version: str
    offset: Annotated[int, msgspec.Meta(ge=0, le=1 << 40)]


def read_archived(directory: Path, version: str, offset: int = 0, size: int = -1) -> bytes:
    """Return a version from a store's archive, or a part of it, or b"" if it is missing. Raises `OSError`."""
    for each in archived(directory):
        if each.version == version:
            with open(each.path, "rb") as file:
                file.seek(offset)
                return file.read(size)
    return b""


def needed_for_undo(history: Sequence[ChainEntry]) -> set[str]:
    """Return the digests of the versions that must be archived even during a burst of commits.

    These are the versions before and after the last commit, the administrator's last commit, and each commit of a
    command that recorded its intent.
    """
    intents = [common_intent(entry.intents) for entry in history]
    manual = [place for place, intent in enumerate(intents) if not intent.is_automatic]
    intended = [place for place in manual if intents[place].id]
    places = (*intended, *manual[-1:], len(history) - 1)
    return {entry.digest for place in places for entry in history[max(place - 1, 0) : place + 1]}


def head_of(start: bytes) -> CibHead:
    """Parse the attributes of the `cib` element from the first HEAD_BYTES of a document."""
    text = start.decode(errors="replace")
    head = {name: unescape(value) for name, value in _ATTRIBUTE.findall(text.partition("<cib")[2].partition(">")[0])}
    return CibHead(
        f"{head.get('admin_epoch', '?')}.{head.get('epoch', '?')}", head.get("cib-last-written", ""),
        head.get("update-origin", ""), head.get("update-client", ""), head.get("update-user", ""),
    )  # fmt: skip


def _read(path: Path) -> ArchivedCib:
    with path.open("rb") as file:
        head = head_of(file.read(HEAD_BYTES))
    written = (f"{word}{value}" for word, name in _KNOWN_WORDS if (value := getattr(head, name)))
    return ArchivedCib(str(path), head.version, " ".join(written))
