"""The files that make a machine a node: read on a member, put in place on a new one, taken back if it does not join.

What was done is written down before it is done. So whoever comes after a join that was killed can take it back.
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

from crmd.remote_access.machines import DIRECTORY
from heartbeat.config.engine import FILE_NAME as ENGINE
from heartbeat.corosync import ring_files
from heartbeat.daemon.state_file import StateUnreadable, read_state, write_state
from heartbeat.events import DurableState
from host.joining.messages import FILES_BYTES_MAX, File
from ipc import exit_codes
from ipc.directories import NodeDirectories
from ipc.modes import make_directory
from manage.ground.failure import Failure
from manage.ground.whole_files import write_whole

HA_CF, AUTHKEYS = "ha.cf", "authkeys"
FROM_PACEMAKER, FROM_HEARTBEAT = "adopted.json", "adopted-heartbeat.json"
"""What a node that came from another manager keeps for its way back."""
_NOTES = "joining.json"
PUT_AWAY = "before-"
"""How the directories begin, each beside what it holds, that keep what another cluster left on this machine."""
Place = Literal["config", "state", "corosync"]
_SHARED: tuple[tuple[Place, str], ...] = (("config", "remote"), ("config", DIRECTORY), ("state", "secrets"))
"""Directories that are alike on all nodes."""
_OWN: tuple[tuple[Place, str], ...] = (
    ("config", HA_CF), ("config", AUTHKEYS), ("config", "haresources"),
    ("state", "cib"), ("state", "pengine"), ("state", FROM_PACEMAKER), ("state", FROM_HEARTBEAT), ("state", ENGINE),
    *_SHARED,
)  # fmt: skip
"""All that belongs to one cluster."""


class _Notes(msgspec.Struct):
    """What a join has done to this machine so far."""

    moved: dict[str, str] = msgspec.field(default_factory=dict)
    """Where something was -> where it is to be kept meanwhile."""
    voters: tuple[str, ...] = ()
    """Who had a vote in this machine's former cluster."""
    of_corosync: tuple[str, ...] = ()
    """What is written into Corosync's directory; nothing else there is touched."""

    @property
    def own(self) -> tuple[tuple[Place, str], ...]:
        """All that is put away, and taken back."""
        return (*_OWN, *(("corosync", name) for name in self.of_corosync))


def belongs_to_one_cluster(place: Place, name: str) -> bool:
    """Whether a file is of those that an `JoinFiles` puts away and takes back."""
    return (place, name.partition("/")[0]) in _OWN


def shared_files(directories: NodeDirectories) -> Iterator[File]:
    """What a new node needs besides ha.cf: keys, users of other machines, values that are not in the configuration.

    Raises Failure.
    """
    try:
        yield File("config", AUTHKEYS, (directories.config / AUTHKEYS).read_bytes(), 0o600)
        size = 0
        for place, name in _SHARED:
            root = directories.config if place == "config" else directories.state
            for path in sorted((root / name).rglob("*")):
                if path.is_file() and not path.is_symlink():
                    content = path.read_bytes()
                    size += len(content)
                    if size > FILES_BYTES_MAX // 2:
                        text = f"the files in {root / name} are more than a new node can be given: copy them by hand"
                        raise Failure(exit_codes.ERROR, text)
                    yield File(place, str(path.relative_to(root)), content, path.stat().st_mode & 0o777)
    except OSError as error:
        raise Failure(exit_codes.IO_ERROR, f"cannot read {error.filename}: {error.strerror}") from None


class JoinFiles:
    """What a join does to the files of this machine. The notes on disk say what has been begun."""

    def __init__(self, directories: NodeDirectories) -> None:
        self._directories = directories
        self._path = directories.state / _NOTES

    @property
    def is_open(self) -> bool:
        """Whether something was begun and neither kept nor taken back, as by a join that was killed."""
        return self._path.exists()

    @property
    def is_of_corosync(self) -> bool:
        """Whether Corosync's files are among what was begun. Raises Failure."""
        return self.is_open and bool(self._read().of_corosync)

    def put(self, files: Sequence[File]) -> None:
        """Put another cluster's files away, and these in their places. Raises Failure."""
        for place in ("state", "config"):
            make_directory(getattr(self._directories, place), 0o750 if place == "state" else 0o755)
        try:
            self._put_away(tuple({_inside(file.name).partition("/")[0] for file in files if file.place == "corosync"}))
            for file in files:
                path = self._directory(file.place) / _inside(file.name)
                make_directory(path.parent, 0o700 if file.place == "state" else 0o755)
                write_whole(path, file.content, file.mode & 0o777)
        except OSError as error:
            raise Failure(exit_codes.CANNOT_CREATE, f"cannot write {error.filename}: {error.strerror}") from None

    def _put_away(self, of_corosync: tuple[str, ...]) -> None:
        """A configuration that was made elsewhere must not be taken for the newer one of this cluster."""
        now = time.strftime("%Y-%m-%d-%H%M%S")
        notes = _Notes(voters=_known(self._directories.state).nodes, of_corosync=of_corosync)
        for place, name in notes.own:
            directory = self._directory(place)
            if (directory / name).exists():
                notes.moved[str(directory / name)] = str(directory / f"{PUT_AWAY}{now}" / name)
        write_whole(self._path, msgspec.json.encode(notes), 0o600)
        _change_voters(self._directories.state, ())
        for old, new in notes.moved.items():
            make_directory(Path(new).parent, 0o700)
            os.rename(old, new)

    def take_back(self) -> None:
        """Let everything be as it was before. Raises Failure."""
        if not self.is_open:
            return
        notes = self._read()
        try:
            for place, name in notes.own:
                path = self._directory(place) / name
                kept = notes.moved.get(str(path))
                if kept is None or Path(kept).exists():
                    _remove(path)  # it was made since
                if kept is not None and Path(kept).exists():
                    os.rename(kept, path)
                    with contextlib.suppress(OSError):
                        Path(kept).parent.rmdir()
            _change_voters(self._directories.state, notes.voters)
            self._path.unlink()
        except OSError as error:
            raise Failure(exit_codes.IO_ERROR, f"cannot remove {error.filename}: {error.strerror}") from None

    def keep(self) -> list[str]:
        """The node has joined. Returns the directories that hold what was there before. Raises Failure."""
        kept = sorted({str(Path(kept).parent) for kept in self._read().moved.values()})
        self._path.unlink()
        return kept

    def _read(self) -> _Notes:
        try:
            return msgspec.json.decode(self._path.read_bytes(), type=_Notes)
        except (OSError, msgspec.MsgspecError) as error:
            text = f"{self._path} can't be read ({error}): it says what an interrupted join has done; remove it"
            raise Failure(exit_codes.CONFIG, text) from None

    def _directory(self, place: Place) -> Path:
        if place == "corosync":
            return ring_files.DIRECTORY
        return self._directories.config if place == "config" else self._directories.state


def _remove(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def _change_voters(state: Path, nodes: tuple[str, ...]) -> None:
    """Have this node believe that these have a vote (none: those of ha.cf). Raises Failure, OSError.

    What it promised, its lives and votes, stays: it may come back to those whom it promised that.
    """
    known = _known(state)
    if known.nodes != nodes:
        write_state(state, msgspec.structs.replace(known, nodes=nodes))


def _known(state: Path) -> DurableState:
    try:
        return read_state(state, 0)
    except (StateUnreadable, OSError) as error:
        raise Failure(exit_codes.CONFIG, str(error)) from None


def _inside(name: str) -> str:
    """A name that leads nowhere else. Raises Failure."""
    path = PurePosixPath(name)
    if path.is_absolute() or ".." in path.parts or not path.parts or "\0" in name:
        raise Failure(exit_codes.PROTOCOL, f"the inviting node sent a file with the name {name!r}")
    return os.fspath(path)
