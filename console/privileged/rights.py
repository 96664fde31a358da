"""Who may read the whole CIB, and with it what a node has kept of it: logs, decisions, earlier versions."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import NamedTuple

import msgspec

from cib.access.lists import EXEMPT, Subject, access_for
from cib.disk.files import Files
from cib.disk.journal import Journal
from cib.document import Document
from cib.errors import CibError
from crmd.client import Client
from crmd.client_errors import ClientError
from ipc.accounts import groups_of
from ipc.directories import NodeDirectories

HOLDS_S = 2.0
"""So long an answer is good for the next question: as long as a login may go on that has ended."""
_ANSWER_S = 10.0


class Unknown(Exception):
    """There is no CIB on this node that would say it."""


class _Allowed(NamedTuple):
    reads_all: bool
    manages: bool


class ReadRights:
    """What the access lists of the CIB in force say. Each question may take seconds."""

    def __init__(self, directories: NodeDirectories) -> None:
        self._directories = directories
        self._told: dict[str, tuple[float, _Allowed]] = {}
        """What was found last for each user, and until when it holds."""

    def reads_all(self, user: str) -> bool:
        """Whether nothing that could stand in the CIB is hidden from a user. Raises Unknown."""
        return self._of(user).reads_all

    def manages(self, user: str) -> bool:
        """Whether a user may say what others may. Raises Unknown."""
        return self._of(user).manages

    def _of(self, user: str) -> _Allowed:
        if user in EXEMPT:
            return _Allowed(reads_all=True, manages=True)
        now = time.monotonic()
        self._told = {name: told for name, told in self._told.items() if told[0] > now}
        if user not in self._told:
            subject = Subject(user, groups_of(user))
            found = [_allowed(each, subject) for each in self._in_force()]
            allowed = _Allowed(all(each.reads_all for each in found), all(each.manages for each in found))
            self._told[user] = (now + HOLDS_S, allowed)
        return self._told[user][1]

    def _in_force(self) -> Iterator[Document]:
        """The cluster's document; while it does not run here, each one on disk that can be the last. Raises Unknown."""
        try:
            with Client.connect(self._directories, _ANSWER_S) as client:
                found = [client.query()]
        except ClientError:
            found = self._on_disk()
        if not found:
            raise Unknown
        try:
            yield from [Document.from_bytes(each) for each in found]
        except CibError:
            raise Unknown from None

    def _on_disk(self) -> list[bytes]:
        files = Files(self._directories.cib)
        try:
            content, entry = files.read("cib.xml"), Journal(files).newest()
        except (OSError, msgspec.MsgspecError):
            return []
        return [each for each in (content, entry.content() if entry is not None else None) if each]


def _allowed(document: Document, subject: Subject) -> _Allowed:
    access = access_for(document, subject)
    if access is None:
        return _Allowed(reads_all=True, manages=True)
    return _Allowed(access.sees_all(document), access.writes_lists)
