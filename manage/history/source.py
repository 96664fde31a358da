"""Where the history is read from: this node's own files, or a report, packed or as a directory.

A report has a directory for each node with `ha-log.txt` and `pengine/`. Reports of crmsh have the same form, so what
of them is in those places is read too.
"""

from __future__ import annotations

import gzip
import os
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
from ipc.directories import NodeDirectories
from manage.ground.failure import Failure
from manage.ground.working_directory import WorkingDirectory, clear_up
from pengine.local_zone import local_zone, zone_here

LIVE = "live"
LOG_NAMES = ("ha-log.txt", "ha-log", "pacemaker.log", "journal.log", "messages")
"""The log of a node in a report: the first of these that is there."""
INPUTS = "pengine"
VERSIONS = "cib"
"""In a node's directory: earlier versions of the configuration, as the node keeps them."""
INCIDENTS = "incidents.json"
"""In a node's directory: its account of incidents."""
ZONE_FILE = "timezone.txt"
"""In a node's directory: the zone in which its logs mean their times."""
NESTING_MAX = 4
"""So many directories may stand above those of the nodes."""
UNPACKED_BYTES_MAX = 4 << 30
"""A packed report that holds more is refused: it would fill the disk."""
_ZIP, _ZSTD, _COMPRESSED = b"PK\3\4", b"\x28\xb5\x2f\xfd", (b"BZh", b"\x1f\x8b", b"\xfd7zXZ")
"""How such files begin."""


class NodeLogs(Struct, frozen=True):
    """What there is of one node."""

    name: str
    log: Path | None
    inputs: Path
    zone: tzinfo
    cib: Path | None = None


class HistorySource(Struct, frozen=True):
    """Nodes with their files. `name`: live, or the report's path."""

    name: str
    nodes: tuple[NodeLogs, ...]
    unpacked: WorkingDirectory | None = None
    """Removed when the source is given up."""

    @property
    def live(self) -> bool:
        """Whether it grows."""
        return self.name == LIVE

    def give_up(self) -> None:
        """Remove what was unpacked: a process that ends at once does not do so by itself."""
        if self.unpacked is not None:
            self.unpacked.remove()


def open_source(name: str) -> HistorySource:
    """The source that people name: `live`, a directory or a packed report. Raises Failure."""
    if name == LIVE:
        return live_source(NodeDirectories.from_environment())
    path = Path(name).expanduser()
    if path.is_dir():
        return HistorySource(str(path), _nodes_below(path, name))
    if not path.exists():
        raise Failure(exit_codes.NO_SUCH, f"there is no report {name}: 'crm report {name}' makes one")
    clear_up(None, "crm-history-")
    directory = WorkingDirectory(None, "crm-history-")
    try:
        unpack(path, directory.path)
        return HistorySource(str(path), _nodes_below(directory.path, name), directory)
    except BaseException:
        directory.remove()
        raise


def live_source(directories: NodeDirectories) -> HistorySource:
    """This node's own log and inputs."""
    node = os.uname().nodename
    cib = directories.cib / "cib.xml"
    return HistorySource(
        LIVE, (NodeLogs(node, log_of(directories), directories.state / INPUTS, zone_here(), cib),)
    )  # fmt: skip


def log_of(directories: NodeDirectories) -> Path:
    """The log of this node: that of ha.cf, else that in its own directory, where a remote node has its too."""
    config = read_ha_cf(directories.config / "ha.cf", os.uname().nodename).config
    if config is None and (of_machine := directories.log / "remoted.log").exists():
        return of_machine
    own = directories.log / "ha-log"
    wanted = Path(config.logfile) if config is not None and config.logfile else own
    return own if not os.path.isfile(wanted) and os.path.isfile(own) else wanted


def zone_name(given: str) -> str:
    """The name of this machine's time zone, as `local_zone` takes it. `given`: the environment's TZ, if any."""
    if given:
        return given.removeprefix(":")
    target = os.path.realpath("/etc/localtime")
    return target.partition("/zoneinfo/")[2] or "UTC"


def _nodes_below(directory: Path, name: str) -> tuple[NodeLogs, ...]:
    """The nodes of a report, which may have directories of its own in what was packed. Raises Failure."""
    places = [directory]
    for _ in range(NESTING_MAX):
        for place in places:
            if found := tuple(_node_files(each) for each in _directories(place) if _is_node(each)):
                return found
        if _has_files_of_node(directory) and not any(map(_has_files_of_node, _directories(directory))):
            return (_node_files(directory),)
        places = [each for place in places for each in _directories(place)]
    raise Failure(
        exit_codes.DATA_ERROR, f"{name} is no report: no directory in it has {LOG_NAMES[0]} or {INPUTS}/ of a node"
    )


def _directories(directory: Path) -> Iterator[Path]:
    yield from sorted(each for each in directory.iterdir() if each.is_dir() and not each.is_symlink())


def _is_node(directory: Path) -> bool:
    """crmsh puts the joined logs beside the nodes' directories, which makes no node of the report itself."""
    if (directory / INPUTS).is_dir():
        return True
    return _log_in(directory) is not None and not any(_has_files_of_node(each) for each in _directories(directory))


def _has_files_of_node(directory: Path) -> bool:
    return (directory / INPUTS).is_dir() or _log_in(directory) is not None


def _log_in(directory: Path) -> Path | None:
    return next((path for name in LOG_NAMES if (path := directory / name).is_file()), None)


def _node_files(directory: Path) -> NodeLogs:
    try:
        zone = local_zone((directory / ZONE_FILE).read_text(encoding="ascii", errors="replace").strip())
    except OSError:
        zone = zone_here()
    cib = directory / "cib.xml"
    inputs = directory / INPUTS
    return NodeLogs(directory.name, _log_in(directory), inputs, zone, cib if cib.is_file() else None)


def unpack(path: Path, into: Path) -> None:
    """Unpack a report; nothing leaves the directory, and what would fill the disk is refused. Raises Failure."""
    size, head = 0, b""
    try:
        with path.open("rb") as file:
            head = file.read(6)
        if head.startswith(_ZSTD):
            raise Failure(exit_codes.DATA_ERROR, f"{path} is packed by zstd: 'tar xf' it, and name the directory")
        for name, length, changed_at, content in _zipped(path) if head.startswith(_ZIP) else _tarred(path, head):
            size += length
            if size > UNPACKED_BYTES_MAX:
                raise Failure(exit_codes.DATA_ERROR, f"{path} holds more than {UNPACKED_BYTES_MAX >> 30} GiB")
            _write(into, name, changed_at, content)
    except (OSError, EOFError, tarfile.TarError, zipfile.BadZipFile, zlib.error, RuntimeError) as error:
        # RuntimeError: a zip file that needs a password, or a compression that Python lacks.
        what = "is no packed report (tar or zip)"
        if head.startswith((_ZIP, *_COMPRESSED)):
            what += ", or one that is cut short or damaged"
        raise Failure(exit_codes.DATA_ERROR, f"{path} {what}: {error}") from None


def _tarred(path: Path, head: bytes) -> Iterator[tuple[str, int, float, IO[bytes]]]:
    """Name, size, time and content of each file."""
    # tarfile's own reader of gzip fails at a header with an extra field, as bgzip and dictzip write it.
    with (
        gzip.open(path) if head.startswith(b"\x1f\x8b") else path.open("rb") as file,
        tarfile.open(fileobj=file, mode="r|" if isinstance(file, gzip.GzipFile) else "r|*") as archive,
    ):
        for member in archive:
            if member.isfile() and (content := archive.extractfile(member)) is not None:
                yield member.name, member.size, member.mtime, content


def _zipped(path: Path) -> Iterator[tuple[str, int, float, IO[bytes]]]:
    with zipfile.ZipFile(path) as archive:
        for member in archive.infolist():
            if not member.is_dir() and not member.filename.startswith("__MACOSX/"):
                with archive.open(member) as content:
                    yield member.filename, member.file_size, time.mktime((*member.date_time, 0, 0, -1)), content


def _write(into: Path, name: str, changed_at: float, content: IO[bytes]) -> None:
    """Write one file of an archive; links are never made, and a name that leads out of the directory is refused."""
    parts = PurePosixPath(name).parts
    if ".." in parts or name.startswith("/"):
        raise Failure(exit_codes.DATA_ERROR, f"it holds a file outside of itself: {name}")
    target = into.joinpath(*parts)
    target.parent.mkdir(parents=True, exist_ok=True)
    with target.open("xb") as file:
        shutil.copyfileobj(content, file)
    os.utime(target, (changed_at, changed_at))
