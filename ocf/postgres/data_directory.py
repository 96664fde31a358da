"""Inspects a data directory, and prepares it for a start as a standby."""

import glob
import hashlib
import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from zlib import crc32

from ipc.files.atomic_write import replace_file
from ocf.agent import Exit, fail
from ocf.postgres.installation import Installation
from ocf.postgres.records import Position, format_lsn, parse_lsn
from ocf.postgres.repair_rules import Wal, parse_history, segment_before, segment_start

_CONTROL_LABELS = {
    "max_connections": "max_connections",
    "max_worker_processes": "max_worker_processes",
    "max_wal_senders": "max_wal_senders",
    "max_prepared_transactions": "max_prepared_xacts",
    "max_locks_per_transaction": "max_locks_per_xact",
}
"""The settings that must not be lower on a standby than on the primary, with their labels in `pg_controldata`."""
_SHUT_DOWN, _SHUTTING_DOWN, _IN_CRASH_RECOVERY, _IN_PRODUCTION = 1, 3, 4, 6
"""The states in pg_control that a standby does not stay in."""
DIGEST_LENGTH = 16


class DataDirectory:
    """The data directory of an instance."""

    def __init__(self, installation: Installation) -> None:
        self._installation = installation
        self.path = installation.pgdata
        self._lineage_file = self.path / "pacekeeper_lineage"
        self._mark_file = self.path / "pacekeeper_unsupervised"

    def is_empty(self) -> bool:
        """Return whether the directory is missing or has no files."""
        return not self.path.exists() or (self.path.is_dir() and not any(self.path.iterdir()))

    def system_id(self) -> str:
        """Return the database's system identifier, or "" if there is no database."""
        control = self._control()
        return str(int.from_bytes(control[:8], sys.byteorder)) if control else ""

    def is_in_production(self) -> bool:
        """Return whether the server has left recovery and has not shut down since."""
        return self._state() == _IN_PRODUCTION

    def has_left_recovery(self) -> bool:
        """Return whether the server last ran as a primary."""
        return self._state() in (_SHUT_DOWN, _SHUTTING_DOWN, _IN_CRASH_RECOVERY, _IN_PRODUCTION)

    def has_written_shutdown_checkpoint(self) -> bool:
        """Return whether a primary has written its last WAL record."""
        return self._state() == _SHUT_DOWN

    def filled_unlogged_tables(self) -> list[str]:
        """Return the files of unlogged tables with rows. Only a table has an empty initialisation fork."""
        forks = (*self.path.glob("base/*/*_init"), *self.path.glob("pg_tblspc/*/*/*/*_init"))
        tables = (each.with_name(each.name.removesuffix("_init")) for each in forks if not each.stat().st_size)
        return sorted(str(each.relative_to(self.path)) for each in tables if each.exists() and each.stat().st_size)

    def last_checkpoint(self) -> Position:
        """Return a position that the WAL has reached, without reading the WAL. Raises OSError."""
        return Position(self.timeline(), int.from_bytes(self._control()[32:40], sys.byteorder))

    def _state(self) -> int:
        return int.from_bytes(self._control()[16:20], sys.byteorder)

    def has_unfinished_restore(self) -> bool:
        """Return whether another tool has prepared a recovery from the WAL archive."""
        return os.path.exists(self.path / "recovery.signal")

    def is_marked(self) -> bool:
        """Return whether the data is marked as unsupervised, because it may have changed without the agent."""
        return self._mark_file.exists()

    def mark(self) -> None:
        """Mark the data as unsupervised."""
        self._installation.write(self._mark_file, "")

    def unmark(self) -> None:
        """Remove the mark, because the data is known to be part of the cluster's history."""
        self._installation.remove(self._mark_file)

    def abandoned_copies(self) -> list[Path]:
        """Return the replaced data directories that contain changes which were made without the agent."""
        found = self.path.parent.glob(f"{glob.escape(self.path.name)}.old-*/{self._mark_file.name}")
        return sorted(each.parent for each in found)

    def is_standby(self) -> bool:
        """Return whether the server runs or would start as a standby."""
        return os.path.exists(self.path / "standby.signal")

    def fingerprint(self) -> int:
        """Return a value that changes if a stopped database is started or replaced."""
        with suppress(OSError):
            return crc32(self._control()) ^ (self.path / "global/pg_control").stat().st_ctime_ns
        return 0

    def _control(self) -> bytes:
        """Return pg_control. Its first fields are the same in all versions, so monitors need not run a program."""
        path = self.path / "global/pg_control"
        with self._installation.as_owner():
            return path.read_bytes() if path.is_file() else b""

    def primary_limits(self) -> dict[str, int]:
        """Return the primary's values of the settings that must not be lower on a standby. Raises AgentError."""
        done = self._installation.run("pg_controldata", str(self.path))
        values = dict(re.findall(r"^(\w+) setting: +(\d+)$", done.output, re.MULTILINE))
        if not values.keys() >= set(_CONTROL_LABELS.values()):
            fail(Exit.GENERIC, f"cannot read the control file of {self.path}: {done.errors.strip()}")
        return {name: int(values[label]) for name, label in _CONTROL_LABELS.items()}

    def lineage(self) -> int | None:
        """Return the data's lineage, or None if the agent has never replicated it."""
        text = self._installation.read(self._lineage_file).strip()
        return int(text) if text.isdecimal() else None

    def set_lineage(self, lineage: int) -> None:
        """Store the data's lineage."""
        self._installation.write(self._lineage_file, f"{lineage}\n")

    def wal(self, replayed: int) -> Wal:
        """Return the WAL's path through the timelines, up to the given LSN."""
        timeline = self.timeline()
        return Wal(parse_history(self._installation.read(self._history_file(timeline))), Position(timeline, replayed))

    def segment_bytes(self) -> int:
        """Return the size of a WAL file, or 0 if there is none."""
        return max(
            (each.stat().st_size for _, each in zip(range(3), self._segments("?" * 16), strict=False)), default=0
        )

    def digest(self, lsn: int) -> str:
        """Return a hash of the WAL file that ends at an LSN, up to that LSN. Return "" if the file is missing.

        The first file of a timeline begins with a copy of the previous timeline, so the latest file is always right.
        """
        with suppress(OSError, ValueError, ZeroDivisionError):
            name, length = segment_before(lsn, self.segment_bytes())
            with self._installation.as_owner(), max(self._segments(name)).open("rb") as file:
                return hashlib.sha256(file.read(length)).hexdigest()[:DIGEST_LENGTH]
        return ""

    def segments_between(self, start: Position, end: Position) -> list[str]:
        """Return the WAL files that hold the records between two positions on one timeline."""
        first, last = (segment_before(lsn, self.segment_bytes())[0] for lsn in (start.lsn + 1, end.lsn))
        names = (each.name for each in self._segments("?" * 16))
        return sorted(name for name in names if int(name[:8], 16) == end.timeline and first <= name[8:] <= last)

    def has_bytes_after(self, end: Position) -> bool:
        """Return whether the WAL file that contains a position has anything after it."""
        path, offset = self._place_of(end)
        with self._installation.as_owner():
            return path.is_file() and bool(path.read_bytes()[offset:].strip(b"\0"))

    def erase_bytes_after(self, end: Position) -> None:
        """Replace the rest of the WAL file that contains a position with zeros. The server must be stopped."""
        path, offset = self._place_of(end)
        with self._installation.as_owner():
            content = path.read_bytes()
            replace_file(path, content[:offset].ljust(len(content), b"\0"))

    def _place_of(self, position: Position) -> tuple[Path, int]:
        name, length = segment_before(position.lsn + 1, self.segment_bytes())
        return self.path / f"pg_wal/{position.timeline:08X}{name}", length - 1

    def _segments(self, name: str) -> Iterator[Path]:
        return (self.path / "pg_wal").glob("[0-9A-F]" * 8 + name)

    def read_end_of_wal(self, recovering_segment: str) -> int | None:
        """Find the end of the WAL in its files, given the file that recovery has reached. Return None on failure."""
        run, directory, wal = self._installation.run, self.path / "pg_wal", self.wal(0)
        control = dict(re.findall(r"^(.+?): +(\S+)$", run("pg_controldata", str(self.path)).output, re.MULTILINE))
        if not (size := int(control.get("Bytes per WAL segment", 0))):
            return None
        checkpoint = parse_lsn(control["Latest checkpoint location"])
        start = max(checkpoint, segment_start(recovering_segment, size) - 2 * size, *(each.lsn for each in wal.history))
        files = {segment_start(each.name, size) for each in directory.glob(f"{wal.end.timeline:08X}{'[0-9A-F]' * 16}")}
        end = start - start % size
        while end in files:  # pg_waldump prints no result if it reaches a missing file.
            end += size
        limits = (f"--timeline={wal.end.timeline}", f"--start={format_lsn(start)}", f"--end={format_lsn(end)}")
        match = re.search(
            r"between \S+ and (\S+):", run("pg_waldump", "--stats", f"--path={directory}", *limits).output
        )
        return parse_lsn(match[1]) if match else None

    def external_directories(self) -> list[str]:
        """Return the tablespaces and the WAL directory that are stored outside the data directory."""
        return [
            os.readlink(each) for each in (self.path / "pg_wal", *self.path.glob("pg_tblspc/*")) if each.is_symlink()
        ]

    def mark_as_standby(self) -> None:
        """Make a stopped server start as a standby that replays its own WAL before it follows a later timeline."""
        self._installation.write(self.path / "standby.signal", "")
        self._installation.remove(self.path / "promote")
        current = self._history_file(self.timeline())
        for path in current.parent.glob("????????.history"):
            if path.name > current.name:
                self._installation.remove(path)

    def reserve_timelines(self, last: int) -> None:
        """Make the next promotion skip the timelines up to `last`. Recovery must have begun.

        PostgreSQL chooses the first number without a history file. The empty files stay, because standbys request them.
        """
        for timeline in range(self.timeline() + 1, last + 1):
            self._installation.write(self._history_file(timeline), "")

    def timeline(self) -> int:
        """Return the latest timeline with local WAL. The control file shows it only after a checkpoint."""
        names = os.listdir(self.path / "pg_wal")
        timelines = {int(name[:8], 16) for name in names if re.fullmatch(r"[0-9A-F]{24}", name)}
        complete = (each for each in timelines if self._history_file(each).name in names)
        return max(complete, default=min(timelines, default=1))

    def _history_file(self, timeline: int) -> Path:
        return self.path / f"pg_wal/{timeline:08X}.history"
