"""Reads a cluster's files on a member, installs them on a new node, and rolls that back if the join fails.

Changes are journalled before they are made, so that a later command can roll back an interrupted join.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import time
from collections.abc import Iterator, Sequence
from pathlib import Path, PurePosixPath
from typing import Literal

import msgspec

from crmd.remote_access.remote_node_certificates import DIRECTORY
from heartbeat.config.cluster_stack import FILE_NAME as ENGINE
from heartbeat.corosync import config_files
from heartbeat.daemon.state_file import StateUnreadable, read_state, write_state
from heartbeat.events import DurableState
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.system import node_name
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically
from manage.common.error_conversion import file_errors_as_failure
from manage.common.file_acls import mode_without_acl
from manage.nodes.joining.messages import FILES_BYTES_MAX, File

HA_CF, AUTHKEYS = "ha.cf", "authkeys"
FROM_PACEMAKER, FROM_HEARTBEAT = "adopted.json", "adopted-heartbeat.json"
"""The files that hold the rollback state of a node that was migrated from another cluster manager."""
USED_TOKEN = "used-token"
_NOTES = "joining.json"
BACKUP_PREFIX = "before-"
"""The name prefix of the backup directories that hold the files of this machine's previous cluster."""
Place = Literal["config", "state", "corosync"]
_SHARED: tuple[tuple[Place, str], ...] = (("config", "remote"), ("config", DIRECTORY), ("state", "secrets"))
"""The directories that have the same contents on all nodes."""
_OWN: tuple[tuple[Place, str], ...] = (
    ("config", HA_CF), ("config", AUTHKEYS), ("config", "haresources"),
    ("state", "cib"), ("state", "pengine"), ("state", FROM_PACEMAKER), ("state", FROM_HEARTBEAT), ("state", ENGINE),
    ("state", node_name.FILE_NAME), ("state", node_name.ORIGIN_FILE_NAME),
    ("state", USED_TOKEN), *_SHARED,
)  # fmt: skip
"""All files and directories that are specific to one cluster."""


class _Journal(msgspec.Struct):
    """The journal of the changes that a join makes to this machine."""

    moved: dict[str, str] = msgspec.field(default_factory=dict)
    """The backup path of each original path."""
    voters: tuple[str, ...] = ()
    """The voters of this machine's previous cluster."""
    of_corosync: tuple[str, ...] = ()
    """The entries that the join writes in Corosync's directory. No others are modified."""

    @property
    def own(self) -> tuple[tuple[Place, str], ...]:
        """All paths that the join backs up and a rollback restores."""
        return (*_OWN, *(("corosync", name) for name in self.of_corosync))


def belongs_to_one_cluster(place: Place, name: str) -> bool:
    """Return whether a file belongs to one particular cluster, so that it must be replaced when the machine joins
    another.

    `JoinFiles` manages these files.
    """
    return (place, name.partition("/")[0]) in _OWN


def shared_files(directories: NodeDirectories) -> Iterator[File]:
    """Yield the files that a new node needs besides ha.cf: keys, remote access data and secrets. Raises Failure."""
    with file_errors_as_failure(exit_codes.IO_ERROR, "cannot read"):
        yield File("config", AUTHKEYS, (directories.config / AUTHKEYS).read_bytes(), 0o600)
        size = 0
        for place, name in _SHARED:
            root = directories.config if place == "config" else directories.state
            for path in sorted((root / name).rglob("*")):
                if path.is_file() and not path.is_symlink():
                    content = path.read_bytes()
                    size += len(content)
                    if size > FILES_BYTES_MAX // 2:
                        text = f"the files in {root / name} are too large to send to a new node. Copy them manually"
                        raise Failure(exit_codes.ERROR, text)
                    yield File(place, str(path.relative_to(root)), content, mode_without_acl(path))


class JoinFiles:
    """Installs a cluster's files on this machine as a transaction, with a journal on disk."""

    def __init__(self, directories: NodeDirectories) -> None:
        self._directories = directories
        self._path = directories.state / _NOTES

    @property
    def is_open(self) -> bool:
        """Whether a transaction is neither committed nor rolled back, for example after an interrupted join."""
        return self._path.exists()

    @property
    def is_of_corosync(self) -> bool:
        """Whether the open transaction includes Corosync's files. Raises Failure."""
        return self.is_open and bool(self._read().of_corosync)

    def put(self, files: Sequence[File], voters: tuple[str, ...] = ()) -> None:
        """Back up the files of any previous cluster, install the given files, and store the node's name.

        `voters` lists the nodes that will count towards quorum when this node starts. It defaults to all nodes named in
        the files. Raises Failure.
        """
        name = node_name.local_node_name(self._directories)
        for place in ("state", "config"):
            make_directory(getattr(self._directories, place), 0o750 if place == "state" else 0o755)
        with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot write"):
            self._back_up_existing(
                tuple({_safe_relative_path(file.name).partition("/")[0] for file in files if file.place == "corosync"})
            )
            _change_voters(self._directories.state, voters)
            if any(file.name == HA_CF for file in files):
                node_name.store_node_name(self._directories, name)
            for file in files:
                path = self._directory(file.place) / _safe_relative_path(file.name)
                make_directory(path.parent, 0o700 if file.place == "state" else 0o755)
                write_atomically(path, file.content, file.mode & 0o777)

    def _back_up_existing(self, of_corosync: tuple[str, ...]) -> None:
        """Move a previous cluster's files aside, so that its CIB cannot be mistaken for a newer version."""
        now = time.strftime("%Y-%m-%d-%H%M%S")
        notes = _Journal(voters=_read_durable_state(self._directories.state).nodes, of_corosync=of_corosync)
        for place, name in notes.own:
            directory = self._directory(place)
            if (directory / name).exists():
                notes.moved[str(directory / name)] = str(directory / f"{BACKUP_PREFIX}{now}" / name)
        write_atomically(self._path, msgspec.json.encode(notes), 0o600)
        _change_voters(self._directories.state, ())
        for old, new in notes.moved.items():
            make_directory(Path(new).parent, 0o700)
            os.rename(old, new)

    def roll_back(self) -> None:
        """Restore the files that existed before the open transaction, if there is one. Raises Failure."""
        if not self.is_open:
            return
        notes = self._read()
        with file_errors_as_failure(exit_codes.IO_ERROR, "cannot remove"):
            for place, name in notes.own:
                path = self._directory(place) / name
                kept = notes.moved.get(str(path))
                if kept is None or Path(kept).exists():
                    _remove(path)  # The join created this path.
                if kept is not None and Path(kept).exists():
                    os.rename(kept, path)
                    with contextlib.suppress(OSError):
                        Path(kept).parent.rmdir()
            _change_voters(self._directories.state, notes.voters)
            self._path.unlink()

    def commit(self) -> list[str]:
        """Commit the transaction, and return the directories that hold the previous files. Raises Failure."""
        kept = sorted({str(Path(kept).parent) for kept in self._read().moved.values()})
        self._path.unlink()
        return kept

    def _read(self) -> _Journal:
        try:
            return msgspec.json.decode(self._path.read_bytes(), type=_Journal)
        except (OSError, msgspec.MsgspecError) as error:
            text = (
                f"cannot read {self._path}, the journal of an interrupted join ({error}). Remove the file and try again"
            )
            raise Failure(exit_codes.CONFIG, text) from None

    def _directory(self, place: Place) -> Path:
        if place == "corosync":
            return config_files.DIRECTORY
        return self._directories.config if place == "config" else self._directories.state


def _remove(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def _change_voters(state: Path, nodes: tuple[str, ...]) -> None:
    """Save `nodes` in this node's state file as the nodes that count towards quorum.

    An empty tuple means the nodes in ha.cf. The file's restart counter and record of past membership votes are kept,
    because they are needed if the node rejoins its previous cluster. Raises Failure or OSError.
    """
    known = _read_durable_state(state)
    if known.nodes != nodes:
        write_state(state, msgspec.structs.replace(known, nodes=nodes))


def _read_durable_state(state: Path) -> DurableState:
    try:
        return read_state(state)
    except (StateUnreadable, OSError) as error:
        raise Failure(exit_codes.CONFIG, str(error)) from None


def _safe_relative_path(name: str) -> str:
    """Return a normalised relative path. Raises Failure if it could lead outside its directory."""
    path = PurePosixPath(name)
    if path.is_absolute() or ".." in path.parts or not path.parts or "\0" in name:
        raise Failure(exit_codes.PROTOCOL, f"the inviting node sent a file with the invalid name {name!r}")
    return os.fspath(path)
