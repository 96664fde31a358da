"""Archives the WAL that a former primary has left unarchived.

A standby runs no archiver, and would recycle these files. The agent therefore links them into `PGDATA.unarchived`, and
runs `archive_command` for them in the background. The directory has the layout of pg_wal, which pgBackRest expects.

A former primary that is absent cannot do this. Its successor then offers its own copies of the recent WAL as spares.
Most spares are already in the archive, and some commands reject an existing file. A spare is therefore given up if it
is rejected repeatedly while all other WAL has been archived.
"""

import os
import re
import shlex
import shutil
from contextlib import suppress
from pathlib import Path

from ocf.postgres.installation import Installation

_SPARE_REJECTIONS = 3


class ArchiveBacklog:
    """The unarchived WAL of one data directory."""

    def __init__(self, installation: Installation) -> None:
        self._installation = installation
        self._wal = installation.pgdata / "pg_wal"
        self.directory = installation.sibling("unarchived")
        self.log = self.directory / "archive.log"

    def left_in_pg_wal(self) -> list[str]:
        """Return the files that wait for the server's archiver."""
        return [name for name in _ready_in(self._wal) if (self._wal / name).exists()]

    def received(self, timeline: int) -> list[str]:
        """Return a standby's complete files of its current timeline. An older timeline ends in a partial file."""
        marks = self._wal.glob(f"archive_status/{timeline:08X}{'?' * 16}.done")
        return sorted(each.stem for each in marks if (self._wal / each.stem).exists())

    def archived_timeline(self) -> int:
        """Return the highest timeline whose history file is in the archive or is queued for it."""
        return max((int(each.name[:8], 16) for each in self._wal.glob("archive_status/????????.history.*")), default=0)

    def create_directory(self) -> None:
        """Create the directory. The server must then be configured not to recycle WAL files."""
        with self._installation.as_owner():
            self.directory.mkdir(0o700, exist_ok=True)
            (self.directory / "archive_status").mkdir(exist_ok=True)

    def take_over(self, names: list[str]) -> None:
        """Move the responsibility for some files from the server's archiver to `run`."""
        self._queue(names)
        with self._installation.as_owner():
            for name in names:
                self._rejections(name).unlink(missing_ok=True)
                (self._wal / f"archive_status/{name}.ready").replace(self._wal / f"archive_status/{name}.done")

    def add_spares(self, names: list[str]) -> None:
        """Queue files that another server may or may not have archived."""
        names = sorted(set(names).difference(_ready_in(self.directory)))
        with self._installation.as_owner():
            for name in names:
                self._rejections(name).write_bytes(b"")
        self._queue(names)

    def own_files(self) -> list[str]:
        """Return the queued files that are known to be missing from the archive."""
        return [name for name in _ready_in(self.directory) if not self._rejections(name).exists()]

    def _rejections(self, name: str) -> Path:
        """Return the file that marks a spare. It has one byte for each rejection."""
        return self.directory / f"archive_status/{name}.spare"

    def _queue(self, names: list[str]) -> None:
        with self._installation.as_owner():
            for name in names:
                (self.directory / name).unlink(missing_ok=True)
                try:
                    os.link(self._wal / name, self.directory / name)
                except OSError:
                    shutil.copyfile(self._wal / name, self.directory / name)
                    with (self.directory / name).open("rb") as copy:
                        os.fsync(copy.fileno())
                (self.directory / f"archive_status/{name}.ready").touch()
        for directory in (self.directory, self.directory / "archive_status"):
            self._installation.write(directory / "synced", "".join(names[-1:]))  # Writing a file syncs its directory.

    def remove_if_done(self) -> bool:
        """Delete the directory if all its files are archived, and return whether no work is left."""
        if any((self.directory / name).exists() for name in _ready_in(self.directory)):
            return False
        with self._installation.as_owner():
            shutil.rmtree(self.directory, ignore_errors=True)
        return True

    def run(self, archive_command: str) -> None:
        """Try once to archive each file in the background, unless an earlier attempt is still running."""
        lines = [f"cd {shlex.quote(str(self._installation.pgdata))} || exit", f": >{shlex.quote(str(self.log))}"]
        is_archive_working = not (self.own_files() or self.left_in_pg_wal())
        for name in _ready_in(self.directory):
            path, status = self.directory / name, self.directory / f"archive_status/{name}.ready"
            command = _substitute(archive_command, {"p": str(path), "f": name, "%": "%"})
            files = shlex.join((str(status), str(path)))
            attempt = f"sh -c {shlex.quote(command)}"
            if is_archive_working:
                count = shlex.quote(str(self._rejections(name)))
                attempt = f"{{ {attempt} || {{ echo >>{count}; [ $(wc -c <{count}) -ge {_SPARE_REJECTIONS} ]; }}; }}"
            lines.append(f"[ -e {shlex.quote(str(path))} ] && {attempt} && rm {files}")
        script = self.directory / "archive.sh"
        self._installation.write(script, "".join(f"{line}\n" for line in lines))
        job = ["flock", "-n", "-o", str(self.directory), "sh", str(script)]
        self._installation.spawn(job, self.log, self._installation.server_variables())


def _substitute(command: str, values: dict[str, str]) -> str:
    return re.sub(r"%([pf%])", lambda match: values[match[1]], command)


def _ready_in(directory: Path) -> list[str]:
    """Return the files to archive, with the history files first as in PostgreSQL."""
    with suppress(OSError):
        names = [
            each.removesuffix(".ready") for each in os.listdir(directory / "archive_status") if each.endswith(".ready")
        ]
        return sorted(names, key=lambda name: (not name.endswith(".history"), name))
    return []
