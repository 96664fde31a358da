"""List and restore the earlier configuration versions that this node has archived."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import lru_cache, partial
from itertools import pairwise
from pathlib import Path

from msgspec import Struct, json

from cib.disk.archived_versions import ARCHIVE_TOPIC, ArchiveChunk, ArchivedCib, archived, read_archived
from cib.disk.startup_recovery import decode_record
from cib.document import Document
from cib.errors import CibError
from cib.replication.version_history import ChainEntry
from cib.store import RECORD
from cib.tree.xml import Element, MalformedXml, parse_xml
from cib.values.version import ConfigurationVersion
from crmd.client_errors import ClientError
from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.configuration.editing.changed_objects import touched_names
from manage.configuration.editing.load_files import load_xml
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.undeclared_values import keep_cluster_state
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.versions.recorded_changes import RecordedChange, last_change

ARCHIVING_S = 30.0
"""How long to wait for the controller to archive the current version. It normally takes at most two seconds."""


class Checkpoint(Struct, frozen=True):
    """An archived configuration version. Number 1 is the version just before the current one."""

    number: int
    version: str
    written: str
    """When and by whom this version was committed, if known."""
    changed: tuple[str, ...]
    """The objects that the next commit changed. Empty if it changed only attributes of the root element."""


def read_archived_versions(directory: Path, current: ConfigurationVersion | None) -> tuple[ArchivedCib, ...]:
    """Return the archived configurations, the current one first. Raises Failure if there is no earlier one."""
    found: tuple[ArchivedCib, ...] = ()

    def is_up_to_date() -> bool:
        nonlocal found
        found = archived(directory)
        return not (found and current and ConfigurationVersion.parse(found[0].version) < current)

    _await_archive(is_up_to_date, directory, current)
    if len(found) < 2:
        raise Failure(exit_codes.ERROR, "there is no earlier version of the configuration on this node")
    return found


def _await_archive(is_up_to_date: Callable[[], bool], directory: Path, current: ConfigurationVersion | None) -> None:
    """Wait for the running cluster's version `current`, because a commit is acknowledged before it is archived."""
    try:
        if not wait_for(is_up_to_date, ARCHIVING_S, pause_s=0.05):
            text = (
                f"cannot identify the earlier versions: {directory} does not have the current version, {current}. "
                "Check this node's disk, or run the command on another node"
            )
            raise Failure(exit_codes.TIMEOUT, text)
    except OSError as error:
        text = f"cannot read the earlier versions in {directory}: {error.strerror}"
        raise Failure(exit_codes.ERROR, text) from None


def last_archived_change(backend: Backend, directory: Path) -> RecordedChange:
    """Return the administrator's last change of a running cluster. Raises Failure.

    Versions that this node did not archive are fetched from the other members.
    """
    current = backend.parsed().version.configuration
    history: tuple[ChainEntry, ...] = ()

    def is_up_to_date() -> bool:
        nonlocal history
        record = decode_record(read_whole(directory / RECORD))
        history = record.point.recent if record is not None else ()
        return bool(history) and history[-1].version >= current

    _await_archive(is_up_to_date, directory, current)
    return last_change(history, lru_cache(maxsize=2)(partial(_read_version, backend, directory)))


def _read_version(backend: Backend, directory: Path, entry: ChainEntry) -> bytes:
    with suppress(OSError):
        if is_version(data := read_archived(directory, str(entry.version)), entry):
            return data
    reasons = []
    state = backend.client().state()
    for node in (each for each in state.members if each != state.node):
        try:
            if is_version(data := _fetch_version(backend, node, str(entry.version)), entry):
                return data
        except ClientError as error:
            reasons.append(f"{node}: {error.text}")
    raise Failure(exit_codes.ERROR, f"no online node has archived version {entry.version}", tuple(reasons))


def _fetch_version(backend: Backend, node: str, version: str) -> bytes:
    data = bytearray()
    while True:
        chunk = backend.client().inspect_node(node, ARCHIVE_TOPIC, json.encode(ArchiveChunk(version, len(data))))
        if chunk.code:
            raise ClientError(chunk.code, "its release does not share archived versions: run the command on that node")
        data += chunk.out
        if not chunk.more:
            return bytes(data)


def is_version(data: bytes, entry: ChainEntry) -> bool:
    """Return whether an archived CIB is a version of the history. Partitions can give two versions the same number."""
    try:
        return Document.from_bytes(data).configuration_digest() == entry.digest
    except CibError:
        return False


def checkpoints(versions: tuple[ArchivedCib, ...]) -> list[Checkpoint]:
    """Return a checkpoint for each version except the current one."""
    found = []
    for number, (newer, older) in enumerate(pairwise(versions), 1):
        between = WorkingCopy.between(*(parse_xml(Path(each.path).read_bytes()) for each in (older, newer)))
        found.append(Checkpoint(number, older.version, older.written, tuple(touched_names(between))))
    return found


def author_of_change(name: str, base: Element, current: Element, directory: Path) -> str:
    """Return when and by whom an object was last changed between two versions of the CIB, or "" if that is unknown."""
    commits = int(current.get("epoch", "0")) - int(base.get("epoch", "0"))
    if commits == 1:
        return _author(current)
    with suppress(OSError, MalformedXml):
        versions = (parse_xml(Path(each.path).read_bytes()) for each in archived(directory)[: max(commits + 1, 0)])
        expected = current
        for newer, older in pairwise(versions):
            # The archive may belong to another cluster, or lack the commits of a time when this node was down.
            if _author(newer) != _author(expected) or int(newer.get("epoch", "0")) != int(older.get("epoch", "0")) + 1:
                break
            if name in touched_names(WorkingCopy.between(older, newer)):
                return _author(newer)
            expected = older
    return ""


def _author(cib: Element) -> str:
    words = (("by", "update-user"), ("on", "update-origin"), ("with", "update-client"), ("at", "cib-last-written"))
    return " ".join(f"{word} {cib.get(name)}" for word, name in words if cib.get(name))


def load_version(copy: WorkingCopy, version: ArchivedCib) -> list[str]:
    """Load an archived configuration, except for cluster and agent state, and return warnings. Raises Failure."""
    load_xml(copy, Path(version.path).read_bytes(), version.path)
    return keep_cluster_state(configuration_in(copy.base), copy)
