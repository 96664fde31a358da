"""Connects the real client and shell to the real controller cores of a scripted cluster."""

from __future__ import annotations

import io
from dataclasses import dataclass
from functools import partial
from unittest.mock import patch

import msgspec

from cib.access.acls import Subject
from cib.errors import CibError
from cib.operations import read
from cib.replica import Replica
from cib.requests import Request
from cib.schema import validate
from crmd.client import Client
from crmd.events import ClientAsked
from crmd.messages import (
    AskClusterState,
    AskMessaging,
    CibContent,
    Failed,
    InspectNode,
    QueryCib,
    ReadIncidents,
    ReadMetadata,
    TryWrites,
)
from crmd.serving import dry_runs
from crmd.wire import decode_request, encode
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.levels.root import LEVEL
from ipc import exit_codes
from manage.cib_backend import LiveBackend
from manage.configuration.editing.working_copy import WorkingCopy
from tests.drivers.simulator.scripted_cluster import Stage
from tests.drivers.sweep.administrator import RootBackend
from tests.unit.crmd.stack import cib

NODES = ("n1", "n2", "n3")


def cluster_with(*lines: str, take_files=None) -> Stage:
    """Return three idle nodes with this configuration. They validate writes as the daemon does."""
    copy = WorkingCopy.from_bytes(cib(nodes=NODES).encode())
    for line in lines:
        copy.enter(line)
    with patch("lab.simulator.disk.Replica", partial(Replica, validator=validate)):
        cluster = Stage(*NODES, cib=copy.text)
        cluster.take_files = take_files
        cluster.boot(*NODES)
        cluster.run(20)
    cluster.install(*NODES)
    cluster.settle()
    return cluster


def isolate(cluster: Stage, node: str) -> None:
    """Leave one node running, without quorum."""
    others = tuple(name for name in NODES if name != node)
    for name in others:
        cluster.power_cut(name)
    cluster.install(node, lost=others)
    cluster.run(5000)


class Connection:
    """Stands in for the controller's socket. `unavailable` lists requests that the controller cannot serve now."""

    def __init__(self, cluster: Stage, node: str, user: str, unavailable: tuple[type, ...]) -> None:
        self._cluster, self._node, self._user, self._unavailable = cluster, node, user, unavailable

    def set_timeout(self, _seconds: float) -> None:
        """Time is simulated."""

    def close(self) -> None:
        """There is nothing to release."""

    def send(self, payload: bytes) -> None:
        self._reply = self._answer(decode_request(payload))

    def receive(self) -> bytes:
        return encode(self._reply)

    def _answer(self, request):
        cluster, controller = self._cluster, self._cluster.controller(self._node)
        match request:
            case _ if isinstance(request, self._unavailable):
                return Failed(request.id, exit_codes.UNAVAILABLE, "the controller is not ready")
            case QueryCib():
                query = Request("query", request.section, request.xpath)
                try:
                    return CibContent(request.id, read(controller.document, query, Subject.of(self._user)))
                except CibError as error:
                    return Failed(request.id, error.rc, error.text, error.details)
            case TryWrites():
                return dry_runs.answer(dry_runs.DryRun(request, self._user, controller.write_conditions()))
            case AskClusterState():
                return msgspec.structs.replace(controller.cluster_state(), id=request.id)
            case AskMessaging() | ReadMetadata() | ReadIncidents() | InspectNode():
                return Failed(request.id, exit_codes.UNAVAILABLE, "not simulated")
        cluster.answers.clear()
        cluster.give(self._node, ClientAsked(1, request, self._user))
        cluster.run_until(lambda: bool(cluster.answers))
        return cluster.answers[0][2]


def backend_of(cluster: Stage, node: str = "n1", user: str = "", *, tell=print, unavailable=()) -> LiveBackend:
    return RootBackend(tell=tell, client=Client(lambda: Connection(cluster, node, user, unavailable)))


@dataclass
class Result:
    failed: bool
    out: str
    err: str
    cib: bytes
    """The CIB that the session sees at its end."""

    @property
    def verdict(self) -> tuple[bool, list[str]]:
        """The exit status, with all errors and warnings."""
        return self.failed, [line for line in self.err.splitlines() if not line.startswith("INFO")]


def crm(cluster: Stage, *lines: str, node: str = "n1", user: str = "", unavailable=(), **options: bool) -> Result:
    """Run a script of the shell on a node."""
    out, err = io.StringIO(), io.StringIO()
    backend = backend_of(cluster, node, user, tell=partial(print, file=err), unavailable=unavailable)
    session = ShellSession(backend, display="plain", out_stream=out, err_stream=err, path=[LEVEL], **options)
    with patch("crmsh.invocation.cib_selection.live_backend", lambda *_: backend):
        for line in lines:
            run_line(session, line)
        leave_all(session)
    return Result(session.failed, out.getvalue(), err.getvalue(), session.dry_runs.get("live", backend).read())
