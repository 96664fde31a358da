"""Opens root-only logs and CIB archives for users who may read the whole CIB.

Only regular files with an expected name in a known directory are opened, and symbolic links are not followed. The
console's own log comes from the systemd journal.
"""

from __future__ import annotations

import os
import re
import stat
import time
from collections.abc import Iterator
from pathlib import Path

import msgspec

from cib.disk.archived_versions import ARCHIVE
from console.privileged.cluster_list_file import FILE as CLUSTERS
from console.privileged.cluster_list_file import other_clusters
from ipc.files.descriptors import closing_descriptor
from ipc.files.node_directories import NodeDirectories
from ipc.system import syscalls
from ipc.system.programs import ProgramError, run_program
from manage.state.history.log_locations import INPUTS, log_of

LIST = "list"
"""The pseudo-kind that lists the files of another kind."""
CONSOLE, JOURNAL = "console", "journal"
"""The kind and name that select the console's journal."""
JOURNAL_HOLDS_S = 5.0
_ROTATED = r"(?:[.-]\d[\d-]*)?(?:\.(?:gz|bz2|xz))?"
_INPUT = re.compile(r"pe-(?:input|warn|error)-\d+(?:\.(?:bz2|gz|xz))?")


class ListedFile(msgspec.Struct, frozen=True):
    """One entry in a file listing."""

    name: str
    size: int
    changed_at: int
    """The modification time in seconds since the epoch."""


class NoSuchFile(Exception):
    """Raised when the requested file is unknown or unreadable."""


class RootFiles:
    """Provides read access to this node's root-only history files."""

    def __init__(self, directories: NodeDirectories) -> None:
        self._directories = directories
        self._said = float("-inf"), b""
        """The time and content of the last journal read."""

    def open(self, kind: str, name: str) -> int:
        """Open a file that only root can read, and return a read-only descriptor. Raises NoSuchFile.

        If `kind` is "log", "input" or "archive", open the log file, scheduler input or archived CIB called `name`. The
        archive includes the version history. If `kind` is "console", return the console's systemd journal entries.

        Two more values of `kind` return a JSON array. "list" returns a `ListedFile` for each file of the kind `name`
        (for example "log"), newest first. "clusters" returns an `OtherCluster` for each other cluster that the console
        can connect to.
        """
        if kind == LIST:
            return in_memory(msgspec.json.encode(sorted(self._all(name), key=lambda each: -each.changed_at)))
        if (kind, name) == (CONSOLE, JOURNAL):
            return self._journal()
        if kind == CLUSTERS:
            try:
                return in_memory(msgspec.json.encode(other_clusters(self._directories.remote / CLUSTERS)))
            except ValueError as error:
                raise NoSuchFile(str(error)) from None
        directory, names = self._place(kind)
        if names.fullmatch(name) is None:
            raise NoSuchFile(f"'{name}' is not a valid {kind} file name")
        descriptor = _open(directory, name)
        if descriptor is None:
            raise NoSuchFile(f"the {kind} file '{name}' no longer exists on this node")
        return descriptor

    def _journal(self) -> int:
        """Return a file descriptor for the console's systemd journal entries.

        They are cached briefly to limit journalctl runs. Raises NoSuchFile.
        """
        read_at, said = self._said
        if time.monotonic() - read_at > JOURNAL_HOLDS_S:
            try:
                said = run_program(_JOURNAL_COMMAND, timeout_s=JOURNAL_ANSWER_S_MAX).raw_output
            except ProgramError as error:
                raise NoSuchFile(f"cannot read the journal: {next(iter(error.details), error.text)}") from None
            self._said = time.monotonic(), said
        return in_memory(said)

    def _place(self, kind: str) -> tuple[Path, re.Pattern[str]]:
        """Return the directory and file name pattern for a kind of file. Raises NoSuchFile."""
        places = self._directories
        match kind:
            case "log":
                log = log_of(places)
                return log.parent, re.compile(re.escape(log.name) + _ROTATED)
            case "input":
                return places.state / INPUTS, _INPUT
            case "archive":
                return places.cib, re.compile(rf"{ARCHIVE.pattern}|cib\.history")
            case _:
                raise NoSuchFile(f"unknown file kind '{kind}': expected log, input, archive, {CONSOLE} or {LIST}")

    def _all(self, kind: str) -> Iterator[ListedFile]:
        directory, names = self._place(kind)
        try:
            with os.scandir(directory) as entries:
                for entry in entries:
                    if names.fullmatch(entry.name) is not None and entry.is_file(follow_symlinks=False):
                        status = entry.stat(follow_symlinks=False)
                        yield ListedFile(entry.name, status.st_size, int(status.st_mtime))
        except FileNotFoundError:
            return  # Nothing has been saved yet, or the file has just been removed.
        except OSError as error:
            raise NoSuchFile(f"cannot read {directory}: {error.strerror}") from None


def _open(directory: Path, name: str) -> int | None:
    """Open a regular file without blocking or following symbolic links. Return None for anything else."""
    try:
        descriptor = os.open(directory / name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError:
        return None
    if stat.S_ISREG(os.fstat(descriptor).st_mode):
        return descriptor
    os.close(descriptor)
    return None


def in_memory(content: bytes) -> int:
    """Return a read-only descriptor for an anonymous file that holds `content`."""
    with closing_descriptor(syscalls.memfd_create("list")) as written:
        with open(written, "wb", closefd=False) as file:
            file.write(content)
        return os.open(f"/proc/self/fd/{written}", os.O_RDONLY | os.O_CLOEXEC)


# The console's systemd journal, which records logins and actions.


_UNIT = "pacekeeper-console.service"
JOURNAL_LINES_MAX = 20_000
"""The number of most recent journal lines to read."""
JOURNAL_ANSWER_S_MAX = 5.0
_JOURNAL_COMMAND = f"journalctl --quiet --no-pager -o short-iso-precise -n {JOURNAL_LINES_MAX} -u {_UNIT}".split()
