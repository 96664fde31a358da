"""Where the document of a cluster comes from: a file, a shadow copy, or a report."""

from __future__ import annotations

import os
import tarfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import tzinfo
from pathlib import Path
from typing import Protocol

from msgspec import Struct
from msgspec.structs import replace

from cib.access.own_rights import Part
from cib.document import Document
from cib.errors import CibError
from crmd.incidents.records import Incident
from crmd.messages import ClusterState
from heartbeat.messages import Status
from host.health.assessment import A_FILE
from ipc import exit_codes
from manage.backend import Backend, FileBackend
from manage.ground.failure import Failure
from manage.ground.packing import read_file
from manage.history.kept_inputs import kept_input, kept_inputs
from manage.history.source import HistorySource, NodeLogs, open_source
from manage.status.finding import Finding
from manage.status.live_parts import LiveParts
from manage.status.news import News
from pengine.document.state import ClusterState as EngineState
from pengine.explain.service_values import Service
from pengine.local_zone import zone_here
from pengine.run.working import Cluster


class Outlined(Struct, frozen=True):
    """What a controller knows of the services, in the place of the resources that they are made of."""

    services: list[Service]
    state: str
    """The number of the state that they are of."""


class Reading(Struct, frozen=True):
    """A document as it was at a time."""

    document: Document
    name: str
    """What it was read from, for people."""
    at: int
    """The time that it is about, in seconds since the epoch."""
    zone: tzinfo
    """By which people there read their clocks."""
    masked: bool = False
    """Its secrets were taken out, so that they differ from those that resources were started with."""
    live: LiveParts | None = None
    """What a cluster that runs knows beside its document."""
    read_only: str = ""
    """Why nothing can be changed; empty: it can."""
    state: Callable[[], EngineState] | None = None
    """What the policy engine reads in it, where that is kept up to date. Raises CibError."""
    decide: Callable[[int], Cluster] | None = None
    """What the cluster would do at a time, where little has changed since the last time. Raises CibError."""
    source: HistorySource | None = None
    """The report that it is out of; None: it is out of none."""
    part: Part | None = None
    """Access lists may hide something of it; None: they do not."""
    outlined: Outlined | None = None
    """It is no more than an outline, without resources; None: it has them."""
    cluster: ClusterState | None = None
    """What a controller says of itself."""
    checked: tuple[Finding, ...] = (A_FILE,)
    """The results of the health checks that query the nodes."""


class Contact(Struct, frozen=True):
    """Whether a cluster that runs still tells what it does."""

    node: str
    """By which it is followed."""
    seen: int
    """When its controller answered last, in seconds since the epoch; 0: never."""
    is_lost: bool
    """It does not answer: what is known is as old as that."""
    trouble: str = ""
    """Why, as far as that is known."""
    state: str = ""
    """Another one after each change; events name it."""
    news: tuple[News, ...] = ()
    """Of the last minutes, the newest first."""
    messaging: Status | None = None
    """Votes and links of that node; None: it has not told them."""
    incidents: tuple[Incident, ...] = ()
    """The last ones, the newest first."""


@contextmanager
def opened(path: Path, name: str) -> Iterator[ClusterOrigin]:
    """What a path leads to: a report, packed or as a directory, or a document. Raises Failure."""
    if not path.is_dir() and not (path.is_file() and tarfile.is_tarfile(path)):
        yield FileOrigin(path, name)
        return
    source = open_source(str(path))
    try:
        yield ReportOrigin(source)
    finally:
        source.give_up()


class ClusterOrigin(Protocol):
    """What can be read again."""

    @property
    def contact(self) -> Contact | None:
        """With a cluster that runs; None: there is none behind it."""

    @property
    def backend(self) -> Backend | None:
        """What changes it for everybody who sees it; None: nothing does."""

    def read(self, known: Reading | None) -> Reading:
        """The document as it is now; `known` itself where nothing has changed since. Raises Failure."""


class FileOrigin:
    """A file that others may change meanwhile."""

    contact = None

    def __init__(self, path: Path, name: str) -> None:
        self._path, self._name = path, name
        self.backend = FileBackend(str(path), name)
        self._stamp: tuple[int, int, int] | None = None

    def read(self, known: Reading | None) -> Reading:
        """See `ClusterOrigin`."""
        try:
            found = self._path.stat()
        except OSError as error:
            raise Failure(exit_codes.NO_INPUT, f"cannot read {self._path}: {error.strerror}") from None
        stamp = (found.st_ino, found.st_mtime_ns, found.st_size)
        if known is None or stamp != self._stamp:
            known = _reading(self._path, self._name, zone_here())
            self._stamp = stamp
        return known


class ReportOrigin:
    """The last that a report knows of its cluster: the newest document that any of its nodes had."""

    contact = None
    backend = None

    def __init__(self, source: HistorySource) -> None:
        self._source = source

    def read(self, known: Reading | None) -> Reading:
        """See `ClusterOrigin`. A report does not change."""
        if known is not None:
            return known
        found = [reading for node in self._source.nodes if (reading := self._of_node(node)) is not None]
        if not found:
            raise Failure(exit_codes.NO_SUCH, f"{self._source.name} has no configuration of any node")
        return replace(max(found, key=lambda reading: (reading.document.version, reading.at)), source=self._source)

    def _of_node(self, node: NodeLogs) -> Reading | None:
        """The document that was in force on a node, else the last that was decided about there."""
        path = node.cib
        if path is None:
            kept = max(kept_inputs(node.inputs, node.name, 0, float("inf")), key=lambda one: one.at, default=None)
            if kept is None:
                return None
            path = kept.path
        return _reading(path, f"{self._source.name}, as {node.name} saw it", node.zone, masked=True)


def _reading(path: Path, name: str, zone: tzinfo, *, masked: bool = False) -> Reading:
    data = read_file(str(path))
    try:
        document = Document.from_bytes(data, str(path))
        at = kept_input(path, "").at
    except CibError as error:
        raise Failure(error.rc, error.text, error.details) from None
    except OSError as error:
        raise Failure(exit_codes.IO_ERROR, f"cannot read {path}: {error.strerror}") from None
    read_only = "a report tells what was" if masked else ""
    if not masked and not os.access(path, os.W_OK):
        read_only = f"{path} may not be written"
    return Reading(document, name, at, zone, masked, read_only=read_only)
