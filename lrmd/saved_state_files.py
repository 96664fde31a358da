"""Saves the resource state, start order and in-flight operations in files, for recovery after an executor crash.

The files are in `lrmd/` under the run directory, and are replaced atomically by renaming. The file `life` identifies
the boot and PID namespace. If either has changed, the files are discarded, because their processes are gone and their
pids are meaningless. For the same reason, nothing is fsynced.

If a write fails or stalls, the executor continues from memory and retries it. Meanwhile `life` is renamed,
which needs no free space. An executor that finds it renamed has all resources probed again.
"""

import contextlib
import os
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from urllib.parse import quote

import msgspec

from ipc.files.directory_writer import DirectoryWriter
from ipc.files.node_directories import NodeDirectories
from ipc.files.optional_files import text_or_empty
from ipc.files.permissions import make_directory
from ipc.log.record import Note
from ipc.supervision import OUTDATED_STATE, SELF_STOP_FINISHED
from ipc.time_units import Milliseconds
from ipc.transport.safe_decoding import from_msgpack
from lrmd.events import NoteOperation, Recovered, SavedHead, SavedResource, UnfinishedOperation
from lrmd.messages import Operation
from ocf.lib import process_table

_LIFE = "life"


class InFlightRecord(msgspec.Struct, frozen=True):
    """The record of an operation in flight, which is saved before its agent runs."""

    run_id: int
    call_id: int
    operation: Operation
    started: int
    """CLOCK_BOOTTIME milliseconds."""
    pid: int = 0
    """The agent's pid, which is also its process group and session id. 0 until it is forked."""
    start_time: int = 0
    """The process's start time in clock ticks since boot, used to detect pid reuse."""


class SecretValues(msgspec.Struct, frozen=True):
    """The values that a resource's secret parameters had when it was started."""

    resource: str
    call_id: int
    values: dict[str, str]


class RunDirectory:
    """The executor's state files, which are read at startup and written on every change."""

    def __init__(self, directories: NodeDirectories, on_problem: Callable[[Note], None]) -> None:
        self._root = directories.run / "lrmd"
        self._writer = DirectoryWriter(directories.run)
        self._unsaved: dict[str, bytes | None] = {}
        """The content that each outdated file should have, or None if it should not exist."""
        self._last_attempt = ""
        self.is_outdated = False
        """Whether the files lack some of the executor's state."""
        self._on_problem = on_problem
        self._notes: dict[int, InFlightRecord] = {}

    def load(self) -> tuple[Recovered, dict[int, int]]:
        """Return the previous executor's state, and the pids of its surviving agents by run id."""
        make_directory(self._root, 0o700)
        self.is_outdated = text_or_empty(self._root / OUTDATED_STATE) == boot_identity()
        if not self.is_outdated and text_or_empty(self._root / _LIFE) != boot_identity():
            self._wipe()
            self._replace(self._root / _LIFE, boot_identity().encode())
        with contextlib.suppress(OSError):
            (self._root / SELF_STOP_FINISHED).unlink()
        records = self._read_all("resource-", SavedResource)
        notes = self._read_all("run-", InFlightRecord)
        self._notes = {note.run_id: note for note in notes}
        leftovers = [_leftover(note) for note in sorted(notes, key=lambda note: note.run_id)]
        order = self._read(self._root / "order", tuple[str, ...])
        if self.is_outdated:
            records = [_as_unknown(record) for record in records]
            order = tuple(dict.fromkeys((*(order or ()), *(record.resource for record in records))))
            for record in records:
                self.save_resource(record)
            self.save_order(order)
        recovered = Recovered(
            head=self._read(self._root / "head", SavedHead),
            resources=tuple(records),
            active_order=order or (),
            leftovers=tuple(leftovers),
            at=int(time.time()),
        )
        return recovered, {each.run_id: each.pid for each in leftovers if each.alive}

    def catch_up(self) -> None:
        """Retry the writes that failed. Call this periodically."""
        if not self.is_outdated:
            return
        for path, content in list(self._unsaved.items()):
            if self._writer.is_stalled:
                return
            with contextlib.suppress(OSError):
                self._write(path, content)
                del self._unsaved[path]
        if not self._unsaved and self._rename(OUTDATED_STATE, _LIFE):
            self.is_outdated = False
            self._on_problem(Note("notice", "run-directory.works", f"{self._root} can be written again"))
        else:
            self._rename(_LIFE, OUTDATED_STATE)

    def mark_finished(self) -> None:
        """Record that this executor has finished its emergency stop of all resources, and so need not be restarted."""
        self._replace(self._root / SELF_STOP_FINISHED, b"")

    def save_resource(self, record: SavedResource) -> None:
        """Write one resource's state file, replacing the previous version."""
        self._replace(self._resource_path(record.resource), msgspec.msgpack.encode(record))

    def drop_resource(self, resource: str) -> None:
        """Delete one resource's state file."""
        self._replace(self._resource_path(resource), None)

    def load_values(self) -> list[SecretValues]:
        """Return the saved secret values of all active resources."""
        return self._read_all("values-", SecretValues)

    def save_values(self, kept: SecretValues) -> None:
        """Save the secret values of one resource."""
        self._replace(self._values_path(kept.resource), msgspec.msgpack.encode(kept))

    def drop_values(self, resource: str) -> None:
        """Delete the saved secret values of one resource."""
        self._replace(self._values_path(resource), None)

    def save_head(self, head: SavedHead) -> None:
        """Save the executor's global state."""
        self._replace(self._root / "head", msgspec.msgpack.encode(head))

    def save_order(self, order: tuple[str, ...]) -> None:
        """Save the list of active resources in start order."""
        self._replace(self._root / "order", msgspec.msgpack.encode(order))

    def record_operation(self, effect: NoteOperation) -> None:
        """Record on disk that an operation is starting, so that a restarted executor can recover it.

        For a recurring operation, the write is postponed until the agent's pid is known, because there is nothing to
        recover before then.
        """
        note = InFlightRecord(effect.run_id, effect.call_id, effect.operation, effect.started)
        if effect.operation.interval_ms:
            self._notes[note.run_id] = note
        else:
            self._write_note(note)

    def record_pid(self, run_id: int, pid: int) -> None:
        """Add the agent's pid to its record, before the agent is allowed to run."""
        note = self._notes.get(run_id)
        if note is not None:
            self._write_note(msgspec.structs.replace(note, pid=pid, start_time=process_start_time(pid) or 0))

    def clear_operation(self, run_id: int) -> None:
        """Delete the record of a finished operation."""
        self._notes.pop(run_id, None)
        self._replace(self._note_path(run_id), None)

    def is_leader_alive(self, run_id: int, pid: int) -> bool:
        """Return whether the agent process recorded for `run_id` is still running, and `pid` has not been reused by
        another process.
        """
        note = self._notes.get(run_id)
        return note is not None and note.pid == pid and process_start_time(pid) == note.start_time

    def _write_note(self, note: InFlightRecord) -> None:
        self._notes[note.run_id] = note
        self._replace(self._note_path(note.run_id), msgspec.msgpack.encode(note))

    def _note_path(self, run_id: int) -> str:
        return f"{self._root}/run-{run_id}"

    def _resource_path(self, resource: str) -> Path:
        return self._root / f"resource-{quote(resource, safe='')}"

    def _values_path(self, resource: str) -> Path:
        return self._root / f"values-{quote(resource, safe='')}"

    def _replace(self, path: Path | str, content: bytes | None) -> None:
        """Replace a file, or delete it if `content` is None. After an error, leave the change to `catch_up`."""
        path = os.fspath(path)
        if self.is_outdated:
            self._unsaved[path] = content
            if content is None and path != self._last_attempt and not os.path.lexists(path):
                del self._unsaved[path]
            return
        try:
            self._write(path, content)
        except OSError as error:
            self._unsaved[path], self.is_outdated = content, True
            self._rename(_LIFE, OUTDATED_STATE)
            text = (
                f"{path} cannot be written: {error.strerror}. The executor holds its resource state only in memory "
                "until the file system is repaired"
            )
            self._on_problem(Note("critical", "run-directory.write", text, {"path": path}))

    def _write(self, path: str, content: bytes | None) -> None:
        self._last_attempt = path
        self._writer.write(path, partial(_replace_file, path, content))

    def _rename(self, old: str, new: str) -> bool:
        """Rename a file, and return whether its old name is gone."""
        try:
            self._writer.write(_LIFE, partial(os.rename, self._root / old, self._root / new))
        except OSError as error:
            return isinstance(error, FileNotFoundError)
        return True

    def _read_all[T](self, prefix: str, kind: type[T]) -> list[T]:
        paths = sorted(path for path in self._root.iterdir() if path.name.startswith(prefix))
        values = [self._read(path, kind) for path in paths]
        return [value for value in values if value is not None]

    def _read[T](self, path: Path, kind: type[T]) -> T | None:
        try:
            return from_msgpack(path.read_bytes(), kind)
        except FileNotFoundError:
            return None
        except (OSError, msgspec.DecodeError) as error:
            text = (
                f"{path} cannot be read: {error}. The resource state in it is lost. Run 'crm resource "
                "refresh' to probe the resources again"
            )
            self._on_problem(Note("critical", "run-directory.damaged", text, {"path": str(path)}))
            return None

    def _wipe(self) -> None:
        for path in list(self._root.iterdir()):
            if path.is_file():
                path.unlink()


def _replace_file(path: str, content: bytes | None) -> None:
    """Replace a file atomically, or delete it. `Path` objects would double the cost of this frequent call."""
    if content is None:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)
        return
    directory, _, name = path.rpartition("/")
    temporary = f"{directory}/.{name}.new"
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    try:
        while content:  # On a nearly full file system, a write stores only a part and raises no error.
            content = content[os.write(descriptor, content) :]
    except OSError:
        os.unlink(temporary)
        raise
    finally:
        os.close(descriptor)
    os.replace(temporary, path)


def _as_unknown(record: SavedResource) -> SavedResource:
    return msgspec.structs.replace(record, unknown=True, history=(), unacknowledged=(), recurring=(), pending=())


def process_start_time(pid: int) -> int | None:
    """Return a process's start time in clock ticks since boot, or None if it is not running."""
    found = process_table.find(pid)
    return None if found is None else found.started


def _leftover(note: InFlightRecord) -> UnfinishedOperation:
    alive = note.pid > 0 and process_start_time(note.pid) == note.start_time
    return UnfinishedOperation(note.run_id, note.call_id, note.operation, note.pid, Milliseconds(note.started), alive)


def boot_identity() -> str:
    """Return a string that identifies the current boot and PID namespace.

    If it changes, previously saved pids are no longer valid.
    """
    boot = text_or_empty("/proc/sys/kernel/random/boot_id").strip()
    namespace = 0
    with contextlib.suppress(OSError):
        namespace = os.stat("/proc/self/ns/pid").st_ino
    return f"{boot} {namespace} {process_start_time(1)}\n"
