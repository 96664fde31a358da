"""The earlier versions of the configuration that a node keeps beside cib.xml, for people who look for one of them."""

from __future__ import annotations

import re
from html import unescape
from pathlib import Path

import msgspec

ARCHIVE = re.compile(r"cib-(\d+)\.raw$")
"""Names of archived versions; the greatest number is the newest."""

HEAD_BYTES = 4096
"""So much of a document has its head for certain."""
_ATTRIBUTE = re.compile(r'\s([\w-]+)="([^"]*)"')
_KNOWN_WORDS = (("", "last_written"), ("on ", "origin"), ("by ", "client"), ("for ", "user"))


class CibHead(msgspec.Struct, frozen=True):
    """What a document says of itself; what it does not say is empty."""

    version: str
    """admin_epoch.epoch"""
    last_written: str
    """When its configuration was changed, by the clock of the node where that was."""
    origin: str
    """The node of whoever did it."""
    client: str
    """His program."""
    user: str


class ArchivedCib(msgspec.Struct, frozen=True):
    """An archived version, as far as the first lines of its file tell."""

    path: str
    version: str
    """admin_epoch.epoch"""
    written: str
    """When and by whom, as the document says it; parts that are not known are left out."""


def archived(directory: Path) -> tuple[ArchivedCib, ...]:
    """Return the archived versions in a store's directory, newest first. Raises `OSError`."""
    numbers = sorted(
        (int(match[1]) for path in directory.iterdir() if (match := ARCHIVE.match(path.name))), reverse=True
    )
    return tuple(_read(directory / f"cib-{number}.raw") for number in numbers)


def head_of(start: bytes) -> CibHead:
    """Read the head of a document, of which HEAD_BYTES are enough."""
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
