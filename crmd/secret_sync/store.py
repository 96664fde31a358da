"""Reads and changes the secrets directory of this node."""

from __future__ import annotations

import os
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from msgspec.structs import replace

from crmd.secret_sync.records import (
    TEMPORARY_SUFFIX,
    UNVERSIONED,
    Records,
    SecretKey,
    SecretRecord,
    parse_files,
    supersedes,
    version_file,
)
from ipc.access.secret_files import BYTES_MAX, RECEIVED_SECRETS_DIRECTORY, relative_secret_path, secrets_directory
from ipc.files.descriptors import exclusive_lock, sync_directory
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import confine, make_directory, private


class LocalSecrets:
    """The secrets of this member. All methods block, and raise OSError or NoSecret."""

    def __init__(self, directories: NodeDirectories) -> None:
        self._durable = secrets_directory(directories)
        self._volatile = directories.run / RECEIVED_SECRETS_DIRECTORY
        """Holds the values that the state directory could not store. The executor prefers these values."""

    def load(self) -> Records:
        """Return the records that are stored on disk."""
        try:
            with exclusive_lock(self._durable):
                return _read(self._durable)
        except FileNotFoundError, NotADirectoryError:
            return {}

    def usable(self) -> Records:
        """Return the records that the executor uses."""
        return self.load() | _read(self._volatile)

    def change(self, key: SecretKey, value: bytes | None) -> None:
        """Store a new version of a secret. The value None deletes the secret."""
        with _writing(self._durable):
            known = (_read(self._durable) | _read(self._volatile)).get(key)
            self._store(SecretRecord(*key, max(time.time_ns(), known.version + 1 if known else 0), value))

    def prefer_unversioned(self) -> None:
        """Make this node's unversioned values replace the unversioned values of other nodes.

        Their new version counts seconds instead of nanoseconds, so every real change still wins.
        """
        unversioned = (each for each in self.load().values() if each.version == UNVERSIONED)
        self.merge([replace(each, version=int(time.time())) for each in unversioned])

    def merge(self, offered: list[SecretRecord]) -> list[SecretRecord]:
        """Store and return the records that are newer than the local ones.

        If the disk fails, put them into the run directory before raising the error, so that resources can still run.
        """
        if not offered:
            return []
        try:
            with _writing(self._durable):
                newer = _newer(offered, _read(self._durable))
                for record in newer:
                    self._store(record)
                return newer
        except OSError:
            with suppress(OSError), _writing(self._volatile):
                for record in _newer(offered, self.usable()):
                    _write(self._volatile, record)
            raise

    def _store(self, record: SecretRecord) -> None:
        _write(self._durable, record)
        interim = _read(self._volatile).get(record.key)
        if interim is not None and not supersedes(interim, record):
            (self._volatile / relative_secret_path(*record.key)).unlink(missing_ok=True)
            (self._volatile / version_file(record)[0]).unlink(missing_ok=True)


def _newer(offered: Iterable[SecretRecord], own: Records) -> list[SecretRecord]:
    return [record for record in offered if supersedes(record, own.get(record.key))]


@contextmanager
def _writing(top: Path) -> Iterator[None]:
    make_directory(top.parent, 0o750)
    _make_private(top)
    with exclusive_lock(top):
        yield


def _make_private(directory: Path) -> None:
    if not directory.is_dir():
        make_directory(directory, 0o700)
        sync_directory(directory.parent)
    confine(directory, 0o700)


def _read(top: Path) -> Records:
    files = {}
    for entry in top.iterdir() if os.path.isdir(top) else ():
        for path in filter(Path.is_file, entry.iterdir() if entry.is_dir() else (entry,)):
            with suppress(FileNotFoundError), path.open("rb") as file:
                files[str(path.relative_to(top))] = (file.read(BYTES_MAX + 1), os.fstat(file.fileno()).st_mtime_ns)
    return parse_files(files)


def _write(top: Path, record: SecretRecord) -> None:
    """Write a value and then its version. After a crash between the two, the modification time has the version."""
    path = top / relative_secret_path(*record.key)
    if record.value is not None:
        _make_private(path.parent)
        _replace(path, record.value, record.version)
    elif os.path.lexists(path):
        path.unlink()
        sync_directory(path.parent)
    if record.version != UNVERSIONED:
        name, content = version_file(record)
        _replace(top / name, content, record.version)


def _replace(path: Path, content: bytes, modified_ns: int) -> None:
    temporary = path.with_name(f".{os.getpid()}{TEMPORARY_SUFFIX}")
    try:
        with open(temporary, "wb", opener=private) as file:
            os.fchmod(file.fileno(), 0o600)
            file.write(content)
            file.flush()
            os.utime(file.fileno(), ns=(modified_ns, modified_ns))
            os.fsync(file.fileno())
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)
    sync_directory(path.parent)
