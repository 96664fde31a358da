"""Inspects a data directory, and prepares it for a start as a standby."""

import os
import re
import sys
from contextlib import suppress
from pathlib import Path
from zlib import crc32

from ocf.agent import Exit, fail
from ocf.postgres.installation import Installation
from ocf.postgres.records import Position, format_lsn, parse_lsn
from ocf.postgres.repair_rules import Wal, parse_history, segment_start

_CONTROL_LABELS = {
    "max_connections": "max_connections",
    "max_worker_processes": "max_worker_processes",
    "max_wal_senders": "max_wal_senders",
    "max_prepared_transactions": "max_prepared_xacts",
    "max_locks_per_transaction": "max_locks_per_xact",
}
"""The settings that must not be lower on a standby than on the primary, with their labels in `pg_controldata`."""
_IN_PRODUCTION = 6


class DataDirectory:
    """The data directory of an instance."""

    def __init__(self, installation: Installation) -> None:
        self._installation = installation
        self.path = installation.pgdata
        self._lineage_file = self.path / "pacekeeper_lineage"

    def is_empty(self) -> bool:
        """Return whether the directory is missing or has no files."""
        return not self.path.exists() or (self.path.is_dir() and not any(self.path.iterdir()))

    def system_id(self) -> str:
        """Return the database's system identifier, or "" if there is no database."""
        control = self._control()
        return str(int.from_bytes(control[:8], sys.byteorder)) if control else ""

    def is_in_production(self) -> bool:
        """Return whether the server has left recovery and has not shut down since."""
        return int.from_bytes(self._control()[16:20], sys.byteorder) == _IN_PRODUCTION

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
        values = dict(re.findall(r"^(\w+) setting: +(\d+)$", done.stdout, re.MULTILINE))
        if not values.keys() >= set(_CONTROL_LABELS.values()):
            fail(Exit.GENERIC, f"cannot read the control file of {self.path}: {done.stderr.strip()}")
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
        timeline = self._timeline()
        return Wal(parse_history(self._installation.read(self._history_file(timeline))), Position(timeline, replayed))

    def read_end_of_wal(self, recovering_segment: str) -> int | None:
        """Find the end of the WAL in its files, given the file that recovery has reached. Return None on failure."""
        run, directory, wal = self._installation.run, self.path / "pg_wal", self.wal(0)
        control = dict(re.findall(r"^(.+?): +(\S+)$", run("pg_controldata", str(self.path)).stdout, re.MULTILINE))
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
            r"between \S+ and (\S+):", run("pg_waldump", "--stats", f"--path={directory}", *limits).stdout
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
        current = self._history_file(self._timeline())
        for path in current.parent.glob("????????.history"):
            if path.name > current.name:
                self._installation.remove(path)

    def _timeline(self) -> int:
        """Return the latest timeline with local WAL. The control file shows it only after a checkpoint."""
        names = os.listdir(self.path / "pg_wal")
        timelines = {int(name[:8], 16) for name in names if re.fullmatch(r"[0-9A-F]{24}", name)}
        complete = (each for each in timelines if self._history_file(each).name in names)
        return max(complete, default=min(timelines, default=1))

    def _history_file(self, timeline: int) -> Path:
        return self.path / f"pg_wal/{timeline:08X}.history"
