"""Sources from which the console reads a CIB: a file, a shadow CIB or a report."""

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

from cib.access.user_permission_summary import Part
from cib.document import Document
from crmd.incidents.records import Incident
from crmd.messages import ClusterState
from heartbeat.messages import Status
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.cib_backend import Backend, FileBackend
from manage.common.compression import read_file
from manage.common.error_conversion import file_errors_as_failure
from manage.health.findings.background_health_results import A_FILE
from manage.health.findings.health_finding import Finding
from manage.state.history.log_locations import HistorySource, NodeLogs, open_source
from manage.state.history.scheduler_inputs import saved_input, saved_inputs
from manage.state.status.cib_patch_events import News
from manage.state.status.controller_status import ControllerStatus
from manage.state.status.failover_readiness import ServiceFailover
from manage.state.status.replication_status import ReplicaStatus
from pengine.document.cluster_state import ClusterState as EngineState
from pengine.explain.availability_types import Service
from pengine.local_timezone import process_zone
from pengine.working_set.cluster_model import Cluster


class Outlined(Struct, frozen=True):
    """The controller's summary of service states.

    For a large cluster, the console shows it instead of loading the operation histories.
    """

    services: list[Service]
    state: str
    """The CIB version on which the summary is based."""


class LoadedCib(Struct, frozen=True):
    """A CIB as read at one time, with information about its source."""

    document: Document
    name: str
    """The display name of the source."""
    at: int
    """The time of the data in seconds since the epoch."""
    zone: tzinfo
    """The time zone of the source node."""
    masked: bool = False
    """Whether secrets were masked, so that parameters differ from those that the resources were started with."""
    live: ControllerStatus | None = None
    """State of a running cluster that is not stored in the CIB."""
    read_only: str = ""
    """The reason why changes are not possible, if any."""
    state: Callable[[], EngineState] | None = None
    """Returns the incrementally maintained scheduler input, if the source has one. Raises CibError."""
    decide: Callable[[int], Cluster] | None = None
    """Runs the incremental scheduler for a given time. Raises CibError."""
    source: HistorySource | None = None
    """The report that contains the CIB, if any."""
    part: Part | None = None
    """The user's write permissions if an ACL may hide part of the CIB, otherwise None."""
    outlined: Outlined | None = None
    """The service summary if the CIB was loaded without operation histories, otherwise None."""
    cluster: ClusterState | None = None
    """The membership and quorum state reported by the controller."""
    checked: tuple[Finding, ...] = (A_FILE,)
    """The results of the health checks that query the nodes."""
    failover: tuple[ServiceFailover, ...] = ()
    """The failover readiness that those checks found."""
    checked_configuration: tuple[int, ...] = ()
    """The admin_epoch and epoch of the configuration on which those checks ran, if they are known."""
    replication: tuple[ReplicaStatus, ...] = ()
    size: int = 0
    """The size in bytes that a running cluster's CIB had when it was last sent in full."""


class ConnectionStatus(Struct, frozen=True):
    """The status of the console's connection to a running cluster."""

    node: str
    """The node whose controller the console is connected to."""
    seen: int
    """The time of the controller's last response in seconds since the epoch, or 0."""
    is_lost: bool
    """Whether the controller has stopped responding, so that the data is stale."""
    trouble: str = ""
    """The reason why the connection was lost, if known."""
    state: str = ""
    """An identifier that changes with each update. It serves as the ID of stream events."""
    news: tuple[News, ...] = ()
    """The events of the last few minutes, newest first."""
    messaging: Status | None = None
    """The node's quorum votes and link states, if it has reported them."""
    incidents: tuple[Incident, ...] = ()
    """The most recent incidents, newest first."""


@contextmanager
def open_origin(path: Path, name: str) -> Iterator[ClusterOrigin]:
    """Open a report archive, report directory or CIB file as a source. Raises Failure."""
    if not path.is_dir() and not (path.is_file() and tarfile.is_tarfile(path)):
        yield FileOrigin(path, name)
        return
    source = open_source(str(path))
    try:
        yield ReportOrigin(source)
    finally:
        source.close()


class ClusterOrigin(Protocol):
    """A source from which the current CIB can be read repeatedly."""

    @property
    def contact(self) -> ConnectionStatus | None:
        """Return the connection status, or None if the source is not a running cluster."""

    @property
    def backend(self) -> Backend | None:
        """Return the backend through which the console writes to this CIB source on behalf of all users.

        Return None if there is no such shared backend.
        """

    def read(self, known: LoadedCib | None) -> LoadedCib:
        """Return the current CIB.

        `known` is the result of the previous call, and is returned again if nothing has changed. Raises Failure.
        """


class FileOrigin:
    """A CIB file that is reloaded when it changes on disk."""

    contact = None

    def __init__(self, path: Path, name: str) -> None:
        self._path, self._name = path, name
        self.backend = FileBackend(str(path), name)
        self._stamp: tuple[int, int, int] | None = None

    def read(self, known: LoadedCib | None) -> LoadedCib:
        with file_errors_as_failure(exit_codes.NO_INPUT, "cannot read", self._path):
            found = self._path.stat()
        stamp = (found.st_ino, found.st_mtime_ns, found.st_size)
        if known is None or stamp != self._stamp:
            known = _reading(self._path, self._name, process_zone())
            self._stamp = stamp
        return known


class ReportOrigin:
    """Provides the newest CIB that any node contributed to a `crm report` archive."""

    contact = None
    backend = None

    def __init__(self, source: HistorySource) -> None:
        self._source = source

    def read(self, known: LoadedCib | None) -> LoadedCib:
        """Return the newest CIB in the `crm report` archive.

        It is loaded only once, because the archive never changes.
        """
        if known is not None:
            return known
        found = [reading for node in self._source.nodes if (reading := self._of_node(node)) is not None]
        if not found:
            raise Failure(exit_codes.NO_SUCH, f"{self._source.name} contains no configuration from any node")
        return replace(max(found, key=lambda reading: (reading.document.version, reading.at)), source=self._source)

    def _of_node(self, node: NodeLogs) -> LoadedCib | None:
        """Return a node's CIB, falling back to its latest scheduler input."""
        path = node.cib
        if path is None:
            kept = max(saved_inputs(node.inputs, node.name, 0, float("inf")), key=lambda one: one.at, default=None)
            if kept is None:
                return None
            path = kept.path
        return _reading(path, f"{self._source.name}, as {node.name} saw it", node.zone, masked=True)


def _reading(path: Path, name: str, zone: tzinfo, *, masked: bool = False) -> LoadedCib:
    data = read_file(str(path))
    try:
        document = Document.from_bytes(data, str(path))
        at = saved_input(path, "").at
    except OSError as error:
        raise Failure(exit_codes.IO_ERROR, f"cannot read {path}: {error.strerror}") from None
    read_only = "reports are read-only" if masked else ""
    if not masked and not os.access(path, os.W_OK):
        read_only = f"{path} is not writable"
    return LoadedCib(document, name, at, zone, masked, read_only=read_only)
