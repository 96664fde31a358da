"""The messaging layer's durable state file, which holds the generation, the highest vote and the list of voters.

A write goes to a spare file, which is fsynced and swapped with the state file. The directory is then fsynced. After a
crash, either the old or the new state is intact. The old file becomes the spare and its blocks are reused, so a full
disk cannot stop a node from voting during a failover.

A corrupt file is an error. Treating it as empty would let the node vote twice for one view number.
"""

import contextlib
import ctypes
import os
import zlib
from pathlib import Path

import msgspec

from heartbeat.events import DurableState
from ipc.files.descriptors import sync_directory
from ipc.transport.safe_decoding import from_json

FILE_NAME = "heartbeat.state"
SPARE_NAME = "heartbeat.state.spare"
FILE_BYTES_MAX = 1024 * 1024

_AT_FDCWD, _RENAME_EXCHANGE = -100, 2


class StateUnreadable(ValueError):
    """The state file is corrupt. The message explains how to recover."""

    def __init__(self, path: Path, reason: str) -> None:
        super().__init__(
            f"{path}: the state file is corrupt ({reason}). Restore the file from a backup, or remove it "
            "when no other node of the cluster is running"
        )
        self.path = path
        self.reason = reason


class _Record(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The JSON content of the heartbeat daemon's state file."""

    version: int
    state: DurableState
    checksum: int


def read_state(directory: Path) -> DurableState:
    """Read the state file, or return an empty state if there is none. Raises StateUnreadable or OSError."""
    path = directory / FILE_NAME
    try:
        with path.open("rb") as file:
            data = file.read(FILE_BYTES_MAX)
    except FileNotFoundError:
        return DurableState()
    try:
        record = from_json(data, _Record)
    except msgspec.MsgspecError as error:
        raise StateUnreadable(path, str(error)) from error
    state = record.state
    if record.version != 1 or record.checksum != _checksum(state) or state.generation < 0 or state.voted < 0:
        raise StateUnreadable(path, "wrong version or checksum")
    return state


def write_state(directory: Path, state: DurableState) -> None:
    """Write the state durably. If this raises OSError, the caller must not rely on the new state."""
    path, spare = directory / FILE_NAME, directory / SPARE_NAME
    data = msgspec.json.encode(_Record(1, state, _checksum(state)))
    _overwrite(spare, data)
    if not _exchange(spare, path):
        spare.replace(path)
    sync_directory(directory)
    if not spare.exists():
        with contextlib.suppress(OSError):  # reserve disk space for the next write
            _overwrite(spare, data)


def _overwrite(path: Path, data: bytes) -> None:
    """Overwrite a file in place, so that no new blocks are needed. Raises OSError."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600), "wb") as file:
        file.write(data)
        file.truncate()
        file.flush()
        os.fsync(file.fileno())


def _exchange(first: Path, second: Path) -> bool:
    """Swap two files atomically. Return False if one is missing or the system does not support this."""
    libc = ctypes.CDLL(None)
    if not hasattr(libc, "renameat2"):
        return False
    return bool(libc.renameat2(_AT_FDCWD, bytes(first), _AT_FDCWD, bytes(second), _RENAME_EXCHANGE) == 0)


class _Checked(msgspec.Struct, frozen=True):
    """The state file's fields that its checksum covers.

    Do not add a field, because the checksums of stored files would no longer match.
    """

    generation: int
    voted: int
    nodes: tuple[str, ...]


def _checksum(state: DurableState) -> int:
    return zlib.crc32(msgspec.json.encode(_Checked(state.generation, state.voted, state.nodes)))
