"""Locates the logs and scheduler inputs of the local node, a report archive or a report directory.

A report has one directory per node, containing `ha-log.txt` and `pengine/`. Reports from crmsh have the same layout and
can also be read.
"""

from __future__ import annotations

import lzma
import os
import shlex
import shutil
import tarfile
import time
import zipfile
import zlib
from collections.abc import Iterator
from datetime import tzinfo
from pathlib import Path, PurePosixPath
from typing import IO

from msgspec import Struct

from heartbeat.config.ha_cf import read_ha_cf
from ipc import exit_codes
from ipc.files.atomic_write import read_whole
from ipc.files.node_directories import NodeDirectories
from ipc.size_limits import SMALL_FILE_BYTES_MAX
from ipc.system.node_name import local_node_name
from ipc.tool_error import Failure
from manage.common.compression import open_unpacked
from manage.common.temporary_directory import WorkingDirectory, remove_abandoned
from pengine.local_timezone import local_zone, process_zone

LIVE = "live"
LOG_NAMES = ("ha-log.txt", "ha-log", "pacemaker.log", "journal.log", "messages")
"""The possible names of a node's log in a report, in order of preference."""
INPUTS = "pengine"
VERSIONS = "cib"
"""The subdirectory that holds a node's archived configuration versions."""
INCIDENTS = "incidents.json"
"""The file that holds a node's incident records."""
ZONE_FILE = "timezone.txt"
"""The file that names the time zone of a node's logs."""
NESTING_MAX = 4
"""How many directory levels are searched for the node directories."""
UNPACKED_BYTES_MAX = 4 << 30
"""The maximum unpacked size of a report. Larger reports are rejected so that they cannot fill the disk."""
_UNREADABLE = (
    OSError, EOFError, tarfile.TarError, zipfile.BadZipFile, zlib.error, lzma.LZMAError,
    RuntimeError,  # A zip file needs a password, or a compression that Python lacks.
    ValueError, OverflowError,  # A member has an invalid name or time.
)  # fmt: skip
_ZIP, _ZSTD = b"PK\3\4", b"\x28\xb5\x2f\xfd"
_COMPRESSED = {b"BZh": ".bz2", b"\x1f\x8b": ".gz", b"\xfd7zXZ": ".xz", b"\x5d\0\0\x80": ".xz"}
"""The magic bytes of the archive and compression formats."""


class NodeLogs(Struct, frozen=True):
    """The paths of one node's log, scheduler inputs and CIB."""

    name: str
    log: Path | None
    inputs: Path
    zone: tzinfo
    cib: Path | None = None


class HistorySource(Struct, frozen=True):
    """The logs and other files that `crm history` reads. `name` is `live` or the path of a cluster report."""

    name: str
    nodes: tuple[NodeLogs, ...]
    unpacked: WorkingDirectory | None = None
    """The temporary directory that holds an unpacked report."""

    @property
    def live(self) -> bool:
        """Whether history is read from the local node rather than from a cluster report."""
        return self.name == LIVE

    def close(self) -> None:
        """Remove the files that were extracted from a cluster report.

        Call this explicitly, because the process may exit without running finalisers.
        """
        if self.unpacked is not None:
            self.unpacked.remove()


def open_source(name: str) -> HistorySource:
    """Open a history source, which is `live`, a report directory or a report archive. Raises Failure."""
    if name == LIVE:
        return live_source(NodeDirectories.from_environment())
    path = Path(name).expanduser()
    if path.is_dir():
        return HistorySource(str(path), _nodes_below(path, name))
    if not path.exists():
        raise Failure(
            exit_codes.NO_SUCH, f"report {name} does not exist. To create it, run 'crm report {shlex.quote(name)}'"
        )
    remove_abandoned(None, "crm-history-")
    directory = WorkingDirectory(None, "crm-history-")
    try:
        unpack(path, directory.path)
        return HistorySource(str(path), _nodes_below(directory.path, name), directory)
    except BaseException:
        directory.remove()
        raise


def live_source(directories: NodeDirectories) -> HistorySource:
    """Return the history source for the local node's log and scheduler inputs."""
    node = local_node_name()
    cib = directories.cib / "cib.xml"
    return HistorySource(
        LIVE, (NodeLogs(node, log_of(directories), directories.state / INPUTS, process_zone(), cib),)
    )  # fmt: skip


def log_of(directories: NodeDirectories) -> Path:
    """Return the path of the local log: the logfile in ha.cf, or else the default for a member or remote node."""
    config = read_ha_cf(directories.config / "ha.cf", local_node_name()).config
    if config is None and (of_machine := directories.log / "remoted.log").exists():
        return of_machine
    own = directories.log / "ha-log"
    wanted = Path(config.logfile) if config is not None and config.logfile else own
    return own if not os.path.isfile(wanted) and os.path.isfile(own) else wanted


def zone_name(given: str) -> str:
    """Return the name of the local time zone in the form that `local_zone` accepts. `given` is the value of TZ."""
    if given:
        return given.removeprefix(":")
    target = os.path.realpath("/etc/localtime")
    return target.partition("/zoneinfo/")[2] or "UTC"


def _nodes_below(directory: Path, name: str) -> tuple[NodeLogs, ...]:
    """Find the node directories of a report, which may be nested in other directories. Raises Failure."""
    places = [directory]
    for _ in range(NESTING_MAX):
        for place in places:
            if found := tuple(_node_files(each) for each in _directories(place) if _is_node(each)):
                return found
        if _has_files_of_node(directory) and not any(map(_has_files_of_node, _directories(directory))):
            return (_node_files(directory),)
        places = [each for place in places for each in _directories(place)]
    raise Failure(
        exit_codes.DATA_ERROR,
        f"{name} is not a cluster report: none of its directories contains {LOG_NAMES[0]} or {INPUTS}/",
    )


def _directories(directory: Path) -> Iterator[Path]:
    yield from sorted(each for each in directory.iterdir() if each.is_dir() and not each.is_symlink())


def _is_node(directory: Path) -> bool:
    """Return whether a directory in a cluster report holds one node's files.

    A log file alone is not proof, since crmsh also puts one at the top level of a report.
    """
    if (directory / INPUTS).is_dir():
        return True
    return _log_in(directory) is not None and not any(_has_files_of_node(each) for each in _directories(directory))


def _has_files_of_node(directory: Path) -> bool:
    return (directory / INPUTS).is_dir() or _log_in(directory) is not None


def _log_in(directory: Path) -> Path | None:
    return next((path for name in LOG_NAMES if (path := directory / name).is_file()), None)


def _node_files(directory: Path) -> NodeLogs:
    try:
        zone = local_zone(read_whole(directory / ZONE_FILE, SMALL_FILE_BYTES_MAX).decode("ascii", "replace").strip())
    except OSError:
        zone = process_zone()
    cib = directory / "cib.xml"
    inputs = directory / INPUTS
    return NodeLogs(directory.name, _log_in(directory), inputs, zone, cib if cib.is_file() else None)


def unpack(path: Path, into: Path) -> None:
    """Unpack a report archive. Raises Failure if it is invalid, too large or contains paths outside `into`."""
    size, head = 0, b""
    try:
        with path.open("rb") as file:
            head = file.read(6)
        if head.startswith(_ZSTD):
            raise Failure(
                exit_codes.DATA_ERROR,
                f"{path} is compressed with zstd, which is not supported. Run 'tar xf "
                f"{shlex.quote(str(path))}' and specify "
                "the resulting directory",
            )
        for name, length, changed_at, content in _zipped(path) if head.startswith(_ZIP) else _tarred(path, head):
            size += length
            if size > UNPACKED_BYTES_MAX:
                raise Failure(
                    exit_codes.DATA_ERROR, f"cannot unpack {path}: its contents exceed {UNPACKED_BYTES_MAX >> 30} GiB"
                )
            _write(into, name, changed_at, content)
    except _UNREADABLE as error:
        what = "is not a report archive (tar or zip)"
        if head.startswith((_ZIP, *_COMPRESSED)):
            what += ", or is truncated or damaged"
        raise Failure(exit_codes.DATA_ERROR, f"{path} {what}: {error}") from None


def _tarred(path: Path, head: bytes) -> Iterator[tuple[str, int, float, IO[bytes]]]:
    """Yield the name, size, modification time and content of each file in a tar archive."""
    # tarfile's own decompression does not limit its memory, and fails on the header field that bgzip writes.
    suffix = next((suffix for magic, suffix in _COMPRESSED.items() if head.startswith(magic)), "")
    with open_unpacked(path, suffix) as file, tarfile.open(fileobj=file, mode="r|") as archive:
        for member in archive:
            if member.isfile() and (content := archive.extractfile(member)) is not None:
                yield member.name, member.size, member.mtime, content


def _zipped(path: Path) -> Iterator[tuple[str, int, float, IO[bytes]]]:
    with zipfile.ZipFile(path) as archive:
        for member in archive.infolist():
            if not member.filename.endswith("/") and not member.filename.startswith("__MACOSX/"):
                with archive.open(member) as content:
                    yield member.filename, member.file_size, time.mktime((*member.date_time, 0, 0, -1)), content


def _write(into: Path, name: str, changed_at: float, content: IO[bytes]) -> None:
    """Extract one regular file. Raises Failure if its path leads outside the directory `into`."""
    parts = PurePosixPath(name).parts
    if ".." in parts or name.startswith("/"):
        raise Failure(exit_codes.DATA_ERROR, f"the archive contains a path outside its own directory: {name}")
    target = into.joinpath(*parts)
    target.parent.mkdir(parents=True, exist_ok=True)
    with target.open("xb") as file:
        shutil.copyfileobj(content, file)
    os.utime(target, (changed_at, changed_at))
