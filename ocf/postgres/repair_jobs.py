"""Runs `initdb`, `pg_basebackup` and `pg_rewind` in the background.

A job records its progress in names beside the data directory, so it can be interrupted at any point:

- `PGDATA.partial`: an incomplete new directory, which the next job discards.
- `TABLESPACE/pacekeeper.partial`: the same for a tablespace.
- `PGDATA.complete`: a finished new directory that has not yet replaced the old one.
- `PGDATA.rewinding`: marks the data directory as unusable.
- `PGDATA.rewound`: marks a rewound directory whose server has not yet reached a consistent state.
- `PGDATA.wal-TIME`: the WAL files that a rewind has removed.
- `PGDATA.settings`: the node's own configuration files during a rewind, which would replace them with the primary's.
"""

import os
import re
import shutil
import signal
import time
from collections.abc import Sequence
from pathlib import Path

from ipc.files.descriptors import sync_directory
from ocf import processes
from ocf.agent import Exit, fail
from ocf.lib import process_table
from ocf.lib.process_table import ProcessInfo
from ocf.postgres.data_directory import DataDirectory
from ocf.postgres.installation import Installation
from ocf.postgres.records import State
from ocf.postgres.repair_rules import space_shortage

_PARTIAL_TABLESPACE = "pacekeeper.partial"
_FINISH = 'mv -T "$1.partial" "$1.complete"'
_SCRIPTS = {
    State.INITIALIZING: f"""
        rm -rf "$1.partial"
        initdb -D "$1.partial" --data-checksums --encoding=UTF8 --locale=C.UTF-8 \
            --auth-local=peer --auth-host=scram-sha-256 --no-instructions
        {_FINISH}""",
    State.CLONING: f"""
        rm -rf "$1.partial"
        (
            data=$1 source=$2 slot=$3
            shift 4
            for space; do
                rm -rf "$space/{_PARTIAL_TABLESPACE}"
                escaped=$(printf %s "$space" | sed 's/=/\\\\=/g')
                shift
                set -- "$@" "--tablespace-mapping=$escaped=$escaped/{_PARTIAL_TABLESPACE}"
            done
            exec pg_basebackup -D "$data.partial" -d "$source" --slot="$slot" --checkpoint=fast --progress \
                --no-password --no-manifest "$@"
        )
        {_FINISH}""",
    # Most failures already occur in the dry run, which leaves the directory usable. The unarchived WAL is copied,
    # because pg_rewind may overwrite the files to which it is linked.
    State.REWINDING: """
        pg_rewind -D "$1" --source-server="$2" --no-ensure-shutdown --progress --dry-run
        kept="$1.wal-$(date +%Y%m%d-%H%M%S)"
        rm -rf "$1.settings"
        mkdir "$kept" "$1.settings"
        for name in $4; do cp "$1/pg_wal/$name" "$kept"; sync "$kept/$name"; done
        for file in "$1.unarchived"/0*; do cp "$file" "$kept/.copy" && sync "$kept/.copy" && mv "$kept/.copy" "$file" ||
            [ ! -e "$file" ]; done
        (cd "$1"; find . -maxdepth 2 -name '*.conf' -exec cp -a --parents -t "$1.settings" {} +)
        touch "$1.rewinding"
        sync "$kept" "$1.rewinding" "$1/.."
        pg_rewind -D "$1" --source-server="$2" --no-ensure-shutdown --progress
        rm -f "$1"/pg_wal/archive_status/*.ready "$1/pacekeeper_unsupervised"
        cp -a --remove-destination "$1.settings/." "$1"
        find "$1" -maxdepth 2 -type f -name '*.conf' -exec sync {} +
        rm -r "$1.settings"
        mv "$1.rewinding" "$1.rewound"
        sync "$1/.." """,
}
_DIRECTORY_VARIABLE, _KIND_VARIABLE = "PACEKEEPER_REPAIR_DIRECTORY", "PACEKEEPER_REPAIR"
_KILL_S = 10.0


class RepairJobs:
    """The background job of one data directory. Its processes are recognised by their environment."""

    def __init__(self, installation: Installation, data: DataDirectory) -> None:
        self._installation = installation
        self._data = data
        self._log, self._partial, self._complete, self._rewinding, self._rewound = map(
            installation.sibling, ("repair.log", "partial", "complete", "rewinding", "rewound")
        )

    def running(self) -> State | None:
        """Return the kind of the running job. A job ends with its shell, although other processes may survive."""
        variables = {line for each in self._processes() if "-ec" in each.arguments() for line in each.environment()}
        return next((kind for kind in _SCRIPTS if f"{_KIND_VARIABLE}={kind}" in variables), None)

    def _processes(self) -> list[ProcessInfo]:
        mark = f"{_DIRECTORY_VARIABLE}={self._data.path}"
        return [each for each in process_table.scan() if mark in each.environment()]

    def obstacle(self, kind: State, copied_bytes: int, tablespaces: Sequence[str] = ()) -> str:
        """Return the reason why a job that copies this much cannot run, or ""."""
        path = self._data.path
        with self._installation.as_owner():
            if not os.access(path.parent, os.W_OK, effective_ids=True):
                return f"user {self._installation.owner.pw_name} needs write access to {path.parent}"
            if kind is State.REWINDING:
                return space_shortage(copied_bytes, shutil.disk_usage(path / "pg_wal").free)
            if path.is_mount():
                return f"{path} is a mount point. Use a subdirectory as pgdata"
            if external := self._data.external_directories():
                return (
                    f"the old data also uses {', '.join(external)}. Put this node in standby, and move {path} "
                    "and the content of these directories away"
                )
            for each in map(Path, tablespaces):
                if each.is_dir() and set(os.listdir(each)) - {_PARTIAL_TABLESPACE}:
                    return f"the tablespace directory {each} is not empty. Move its content away"
            discarded = (self._partial, *(Path(each, _PARTIAL_TABLESPACE) for each in tablespaces))
            reclaimed = sum(each.lstat().st_size for directory in discarded for each in directory.rglob("*"))
        shortage = space_shortage(copied_bytes, shutil.disk_usage(path.parent).free + reclaimed)
        return shortage and f"{shortage} in {path.parent}"

    def start(
        self,
        kind: State,
        source: str = "",
        slot: str = "",
        kept_wal: Sequence[str] = (),
        tablespaces: Sequence[str] = (),
    ) -> None:
        """Start a job. `source` is the primary's connection string. The server must be stopped."""
        variables = {
            _DIRECTORY_VARIABLE: str(self._data.path),
            _KIND_VARIABLE: kind.value,
            "PGPASSWORD": self._installation.call.text("replication_password"),
        }
        self._installation.remove(self._log)
        command = ["sh", "-ec", _SCRIPTS[kind], "sh", str(self._data.path), source, slot, " ".join(kept_wal)]
        self._installation.spawn([*command, *tablespaces], self._log, variables)

    def stop(self) -> None:
        """End the running job, or the processes that a job has left. Raise AgentError if a process survives."""
        while found := [processes.identity(each) for each in self._processes()]:
            if left := processes.end(found, [(signal.SIGKILL, _KILL_S)]):
                fail(Exit.GENERIC, f"process {left[0].pid}, which repairs {self._data.path}, survived SIGKILL")

    def progress(self) -> str:
        """Describe how much the running job has copied."""
        found = re.findall(r"/(\d+) kB \((\d+)%\)", "\n".join(self._installation.last_lines(self._log)))
        return f"{found[-1][1]}% of {int(found[-1][0]) >> 10} MB" if found else "preparing"

    def error(self) -> str:
        """Return the error of the last job, or the place of its log."""
        lines = self._installation.last_lines(self._log)
        return next((line for line in lines if ": error: " in line), f"see {self._log}" if lines else "")

    def install_new_directory(self) -> None:
        """Put a finished directory in place, if there is one. A data directory with content is renamed and kept."""
        if not self._complete.exists():
            return
        with self._installation.as_owner():
            self._install_tablespaces()
            if not self._data.is_empty():
                # An overlay file system cannot rename a directory of its lower layer.
                shutil.move(self._data.path, self._installation.sibling(time.strftime("old-%Y%m%d-%H%M%S")))
            self._rewinding.unlink(missing_ok=True)
            self._rewound.unlink(missing_ok=True)
            self._complete.rename(self._data.path)
        # Writing a file syncs its directory, and so the renames.
        self._installation.write(self._log, f"{self._installation.read(self._log)}Installed as {self._data.path}.\n")

    def _install_tablespaces(self) -> None:
        """Move a finished clone's tablespaces to their real places. This can be repeated after an interruption."""
        for link in filter(Path.is_symlink, list(self._complete.glob("pg_tblspc/[0-9]*"))):
            if (partial := link.readlink()).name != _PARTIAL_TABLESPACE:
                continue
            if partial.exists():
                for each in list(partial.iterdir()):
                    each.rename(partial.parent / each.name)
                partial.rmdir()
            sync_directory(partial.parent)
            new = link.with_name("new")
            new.unlink(missing_ok=True)
            new.symlink_to(partial.parent)
            new.replace(link)
            sync_directory(link.parent)

    def is_damaged(self) -> bool:
        """Return whether a rewind has left the data directory unusable."""
        return self._rewinding.exists()

    def is_rewind_unconfirmed(self) -> bool:
        """Return whether the server has yet to reach a consistent state after a rewind."""
        return self._rewound.exists()

    def conclude_rewind(self, *, succeeded: bool) -> None:
        """Record whether the server could recover after a rewind."""
        if not succeeded:
            self._installation.write(self._rewinding, "")
        self._installation.remove(self._rewound)
