"""Stores the lease in the run directory, so that it survives a daemon restart but not a reboot."""

from __future__ import annotations

import os
from functools import partial
from pathlib import Path

import msgspec

from ipc.files.directory_writer import DirectoryWriter
from ipc.transport.safe_decoding import from_json
from lrmd.saved_state_files import boot_identity
from remoted.lease import NO_LEASE, REVOKED_LEASE, Lease

NAME = "remoted.lease"
_SIZE = 256
_WRITE_S = 0.5
"""The wait for a stalled write. It is well below the time after which a member considers this node silent."""


class _Record(msgspec.Struct, frozen=True):
    boot: str
    lease: Lease


class LeaseFile:
    """The file that stores a remote node's lease across daemon restarts.

    It holds one fixed-size record that is overwritten in place, which still works when the file system is full.
    """

    def __init__(self, run: Path) -> None:
        self._path = run / NAME
        self._writer = DirectoryWriter(run, _WRITE_S)
        self._boot = boot_identity()

    def load(self) -> Lease:
        """Return the lease that was saved since the last boot. A damaged record counts as a revoked lease."""
        try:
            content = self._path.read_bytes()
            record = from_json(content, _Record) if content else None
        except FileNotFoundError:
            return NO_LEASE
        except OSError, ValueError, msgspec.DecodeError:
            return REVOKED_LEASE
        return record.lease if record is not None and record.boot == self._boot else NO_LEASE

    def save(self, lease: Lease) -> None:
        """Replace the record. Raises OSError."""
        self._writer.write(NAME, partial(self._overwrite, lease))

    def _overwrite(self, lease: Lease) -> None:
        with open(os.open(self._path, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
            file.write(msgspec.json.encode(_Record(self._boot, lease)).ljust(_SIZE))
            file.truncate()
