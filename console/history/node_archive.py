"""The files of one node that tell of its past, wherever they are."""

from __future__ import annotations

import asyncio
import os
import re
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from datetime import tzinfo
from pathlib import Path
from typing import IO

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from cib.disk.archive_listing import ARCHIVE, HEAD_BYTES
from ipc import exit_codes
from manage.ground.failure import Failure
from manage.history.commits import read_document
from manage.history.kept_file import KeptFile, kept_at
from manage.history.kept_inputs import NAME_OF_INPUT, decided_at
from manage.history.log_files import with_rotated
from manage.history.log_window import last_written
from manage.history.source import VERSIONS, HistorySource, NodeLogs
from pengine.local_zone import zone_here

Read = Callable[[str, str], Awaitable[int]]
"""See `console.web.request_context`."""
OPENED_S = 10.0
"""So long a file may take to be opened."""
_NUMBER = re.compile(r"(\d+)(?:\.[a-z]\w*)*$")


class NodeArchive(Struct, frozen=True):
    """What one node has kept, the newest first."""

    node: str
    zone: tzinfo
    """In which its logs mean their times."""
    logs: list[KeptFile]
    inputs: list[KeptFile]
    """What the policy engine decided about."""
    versions: list[KeptFile]
    """Documents by which the configuration can be followed."""
    masked: bool
    """Secrets were taken out of all of it."""
    console: tuple[KeptFile, ...] = ()
    """What its console wrote: orders, and who was refused."""


class Missing(Struct, frozen=True):
    """A node whose part is not there, or not all of it."""

    node: str
    why: str
    """A clause."""
    until: float | None = None
    """Only what was before is missing; null: all of it. In seconds since the epoch."""


class _Listed(Struct):
    """A file as the privileged process tells of it."""

    name: str
    size: int
    changed_at: int


def shelves_of(source: HistorySource) -> list[NodeArchive]:
    """Those of a report. Raises Failure."""
    return [_of_report(node) for node in source.nodes]


def end_of(shelves: Iterable[NodeArchive]) -> float:
    """The last moment that the logs of a report know of; 0: they know of none."""
    found = 0.0
    for archive in shelves:
        for file in archive.logs[:1]:
            with suppress(OSError):
                found = max(found, last_written(file, archive.zone) or 0)
    return found


def _of_report(node: NodeLogs) -> NodeArchive:
    try:
        logs = [kept_at(path) for path in with_rotated(node.log)] if node.log is not None else []
        inputs = [kept_at(path) for path in _files(node.inputs)]
        newest = [kept_at(node.cib)] if node.cib is not None else []
        archives = [kept_at(path) for path in _files(node.inputs.parent / VERSIONS) if ARCHIVE.match(path.name)]
    except OSError as error:
        raise Failure(exit_codes.NO_INPUT, f"cannot read {error.filename}: {error.strerror}") from None
    inputs = _by_age(_dated(each) for each in inputs if NAME_OF_INPUT.fullmatch(each.name))
    # What was decided about tells of the configuration as well, where nothing else does.
    versions = _by_number(archives) or [*newest, *inputs]
    return NodeArchive(node.name, node.zone, _by_age(logs), inputs, versions, masked=True)


def _dated(file: KeptFile) -> KeptFile:
    """Whoever copies a report may have given its files another time: a decision says itself when it was."""
    try:
        at = decided_at(read_document(file, HEAD_BYTES))
    except Failure:
        return file  # it is damaged; whoever reads it is told
    return file if at is None else replace(file, changed_at=float(at))


def _files(directory: Path) -> list[Path]:
    return [path for path in directory.iterdir() if path.is_file()] if directory.is_dir() else []


async def own_archive(node: str, read: Read) -> NodeArchive:
    """That of this node, for whom the privileged process lets read it. Raises Failure."""
    logs, inputs, archives = [await _listed(read, kind) for kind in ("log", "input", "archive")]
    own = KeptFile("journal", 0, time.time(), _opener(read, "console", "journal"))
    return NodeArchive(node, zone_here(), _by_age(logs), _by_age(inputs), _by_number(archives), False, (own,))


async def _listed(read: Read, kind: str) -> list[KeptFile]:
    with os.fdopen(await read("list", kind), "rb") as told:
        files = msgspec.json.decode(told.read(), type=list[_Listed])
    return [KeptFile(each.name, each.size, each.changed_at, _opener(read, kind, each.name)) for each in files]


def _opener(read: Read, kind: str, name: str) -> Callable[[], IO[bytes]]:
    """For the thread that reads, while the loop of whoever calls this talks with the privileged process."""
    loop = asyncio.get_running_loop()

    def opened() -> IO[bytes]:
        return os.fdopen(asyncio.run_coroutine_threadsafe(_open(read, kind, name), loop).result(OPENED_S), "rb")

    return opened


async def _open(read: Read, kind: str, name: str) -> int:
    return await read(kind, name)


def _by_age(files: Iterable[KeptFile]) -> list[KeptFile]:
    return sorted(files, key=lambda file: (file.changed_at, _number(file.name)), reverse=True)


def _by_number(archives: Iterable[KeptFile]) -> list[KeptFile]:
    """Versions of the configuration: their numbers have no end."""
    return sorted(archives, key=lambda file: _number(file.name), reverse=True)


def _number(name: str) -> int:
    found = _NUMBER.search(name)
    return int(found[1]) if found is not None else 0
