"""Access to a node's history files, either in a report or through the privileged process."""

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

from cib.disk.archived_versions import ARCHIVE, HEAD_BYTES
from cib.disk.startup_recovery import decode_record
from cib.replication.version_history import ChainEntry
from cib.store import RECORD
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.error_conversion import file_errors_as_failure
from manage.frontend.health_assessment import Assessment
from manage.state.history.cib_versions import read_document
from manage.state.history.log_file_handle import StoredFile, stored_file_at
from manage.state.history.log_files import with_rotated
from manage.state.history.log_locations import VERSIONS, HistorySource, NodeLogs
from manage.state.history.newest_log_entries import last_written
from manage.state.history.scheduler_inputs import NAME_OF_INPUT, execution_time
from pengine.local_timezone import process_zone

Read = Callable[[str, str], Awaitable[int]]
"""A function that opens a root-only file by kind and name, and returns its descriptor."""
OPENED_S = 10.0
"""The timeout for opening a file."""
_NUMBER = re.compile(r"(\d+)(?:\.[a-z]\w*)*$")


class NodeArchive(Struct, frozen=True):
    """The history files of one node. Each list is sorted newest first."""

    node: str
    zone: tzinfo
    """The time zone of the log timestamps."""
    logs: list[StoredFile]
    inputs: list[StoredFile]
    """The saved scheduler inputs."""
    versions: list[StoredFile]
    """The CIB files from which the configuration history is derived."""
    masked: bool
    """Whether secrets are masked in all files."""
    assessment: Assessment
    """The health checks for past states."""
    console: tuple[StoredFile, ...] = ()
    """The console's journal, which records actions and rejected logins."""
    history: tuple[ChainEntry, ...] = ()
    """The recent configuration versions with their intents, oldest first. A report has none."""


class Missing(Struct, frozen=True):
    """A node whose history is unavailable or incomplete."""

    node: str
    why: str
    until: float | None = None
    """The time before which data is missing, in seconds since the epoch. Null if all data is missing."""


class _Listed(Struct):
    """One entry in a listing of history files, as returned by the console's root process."""

    name: str
    size: int
    changed_at: int


def report_archives(source: HistorySource, assessment: Assessment) -> list[NodeArchive]:
    """Return the history files of each node in a `crm report` archive. Raises Failure."""
    return [_of_report(node, assessment) for node in source.nodes]


def end_of(shelves: Iterable[NodeArchive]) -> float:
    """Return the latest timestamp in a report's logs, or 0 if there is none."""
    found = 0.0
    for archive in shelves:
        for file in archive.logs[:1]:
            with suppress(OSError):
                found = max(found, last_written(file, archive.zone) or 0)
    return found


def _of_report(node: NodeLogs, assessment: Assessment) -> NodeArchive:
    with file_errors_as_failure(exit_codes.NO_INPUT, "cannot read"):
        logs = [stored_file_at(path) for path in with_rotated(node.log)] if node.log is not None else []
        inputs = [stored_file_at(path) for path in _files(node.inputs)]
        newest = [stored_file_at(node.cib)] if node.cib is not None else []
        archives = [stored_file_at(path) for path in _files(node.inputs.parent / VERSIONS) if ARCHIVE.match(path.name)]
    inputs = _by_age(_dated(each) for each in inputs if NAME_OF_INPUT.fullmatch(each.name))
    # Without CIB archives, derive the configuration history from the scheduler inputs.
    versions = _by_number(archives) or [*newest, *inputs]
    return NodeArchive(node.name, node.zone, _by_age(logs), inputs, versions, masked=True, assessment=assessment)


def _dated(file: StoredFile) -> StoredFile:
    """Set a scheduler input file's timestamp from its content. File times can change when a `crm report` is copied."""
    try:
        at = execution_time(read_document(file, HEAD_BYTES))
    except Failure:
        return file  # The damage is reported when the file is read.
    return file if at is None else replace(file, changed_at=float(at))


def _files(directory: Path) -> list[Path]:
    return [path for path in directory.iterdir() if path.is_file()] if directory.is_dir() else []


async def own_archive(node: str, read: Read, assessment: Assessment) -> NodeArchive:
    """Return this node's history files, such as archived CIBs and scheduler inputs.

    The console's root process checks that the user may read them. Raises Failure.
    """
    logs, inputs, archives = [await _listed(read, kind) for kind in ("log", "input", "archive")]
    own = StoredFile("journal", 0, time.time(), _opener(read, "console", "journal"))
    versions = _by_number(each for each in archives if each.name != RECORD)
    history = await _history(read) if len(versions) < len(archives) else ()
    return NodeArchive(
        node, process_zone(), _by_age(logs), _by_age(inputs), versions, False, assessment, (own,), history
    )


async def _history(read: Read) -> tuple[ChainEntry, ...]:
    with os.fdopen(await read("archive", RECORD), "rb") as file:
        record = decode_record(file.read())
    return record.point.recent if record is not None else ()


async def _listed(read: Read, kind: str) -> list[StoredFile]:
    with os.fdopen(await read("list", kind), "rb") as told:
        files = msgspec.json.decode(told.read(), type=list[_Listed])
    return [StoredFile(each.name, each.size, each.changed_at, _opener(read, kind, each.name)) for each in files]


def _opener(read: Read, kind: str, name: str) -> Callable[[], IO[bytes]]:
    """Return a function with which a worker thread can open a root-only history file.

    The function sends its request to the console's privileged process through the current event loop.
    """
    loop = asyncio.get_running_loop()

    def opened() -> IO[bytes]:
        return os.fdopen(asyncio.run_coroutine_threadsafe(_open(read, kind, name), loop).result(OPENED_S), "rb")

    return opened


async def _open(read: Read, kind: str, name: str) -> int:
    return await read(kind, name)


def _by_age(files: Iterable[StoredFile]) -> list[StoredFile]:
    return sorted(files, key=lambda file: (file.changed_at, _number(file.name)), reverse=True)


def _by_number(archives: Iterable[StoredFile]) -> list[StoredFile]:
    """Sort CIB archives newest first by their sequence number, which never wraps."""
    return sorted(archives, key=lambda file: _number(file.name), reverse=True)


def _number(name: str) -> int:
    found = _NUMBER.search(name)
    return int(found[1]) if found is not None else 0
