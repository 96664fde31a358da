"""Fake nodes for testing procedures without a lab.

The controllers, the scheduler and the CIB are real, and run on simulated time. Programs are fake: a test registers a
handler for each command, and any other command fails the test. The procedure runs on the first node.
"""

from __future__ import annotations

import io
import re
import subprocess
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from crmd.client import Client
from crmd.client_errors import NotConnected
from crmd.messages import AskMessaging, Messaging
from crmsh.levels.framework import internal_errors
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.levels.root import LEVEL
from heartbeat.file_changes import ReloadResult
from heartbeat.messages import Status
from ipc.files.node_directories import NodeDirectories
from ipc.system import node_name
from manage.cib_backend import LiveBackend
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.remote_execution import run_on_nodes
from manage.nodes.remote_execution.run_on_nodes import NodeResult
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib
from tests.unit.crmsh import shell
from tests.unit.crmsh.staged import Connection, Result


class Killed(BaseException):
    """The procedure's process was killed. Its cleanup code can reach neither the nodes nor the controller."""


@dataclass
class Call:
    """A command that ran on a node."""

    node: str
    words: list[str]
    given: bytes

    @property
    def line(self):
        """The command as text. A script of `run_on_nodes.script` appears as its name and arguments."""
        is_named = self.words[0] == "sh" and self.words[1] == "-ec" and self.words[3:4] not in ([], ["sh"])
        return " ".join(self.words[3:] if is_named else self.words)


@dataclass
class RecordingContext:
    """A `ProcedureContext` that records what the user would see."""

    backend: LiveBackend = field(default_factory=LiveBackend)
    force: bool = False
    dry_run: bool = False
    answer: bool = True
    infos: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    questions: list[str] = field(default_factory=list)

    def info(self, text):
        self.infos.append(text)

    def warning(self, text):
        self.warnings.append(text)

    def approves(self, question):
        self.questions.append(question)
        return self.answer


class FakeNodes:
    """An idle cluster whose configuration is `lines`, in crm syntax."""

    def __init__(self, monkeypatch, root: Path, *lines: str, names=("n1", "n2"), remotes=()):
        self.names, self.local, self.root = list(names), names[0], root
        self.calls: list[Call] = []
        self.unreachable: set[str] = set()
        self.engine = "heartbeat"
        self.replies = {AskMessaging: lambda request: Messaging(request.id, self.status())}
        """Functions that answer in place of the controller, by request type."""
        self.is_killed = False
        self.kill_condition = None
        self.lock = threading.RLock()
        self._handlers = []
        copy = WorkingCopy.from_bytes(cib(nodes=tuple(names)).encode())
        for line in lines:
            copy.enter(line)
        self.cluster = Stage(*names, cib=copy.text, remotes=remotes)
        self.cluster.take_files = lambda _node, request: ReloadResult(request.number, ok=True)
        self.start(*remotes, *names)
        self.directories = NodeDirectories(*(root / name for name in ("config", "state", "run", "log")))
        for variable, directory in self.directories.environment().items():
            Path(directory).mkdir(exist_ok=True)
            monkeypatch.setenv(variable, directory)
        monkeypatch.setattr(node_name, "_chosen", [self.local])
        monkeypatch.setattr(run_on_nodes, "PARALLEL_NODES_MAX", 1)
        monkeypatch.setattr(run_on_nodes, "_run_with_fallback", self._run)
        monkeypatch.setattr(subprocess, "run", self._run_locally)
        monkeypatch.setattr(Client, "connect", lambda *_, **__: Client(lambda: _Connection(self)))
        monkeypatch.setattr(LiveBackend, "is_filtered", lambda _: False)  # as for root, whoever runs the tests
        monkeypatch.setattr(time, "sleep", self._sleep)
        monkeypatch.setattr(time, "monotonic", lambda: self.cluster.now / 1000)
        monkeypatch.setattr(internal_errors, "report_unexpected", _raise_unexpected)
        self.on("^true$|^systemctl ")
        self.on("^write-file ", lambda call: self.write(call.node, call.words[4], call.given))
        self.on("^cat ", self._cat)

    def context(self, **options):
        """Return the context for a new run of a procedure."""
        self.is_killed = False
        return RecordingContext(**options)

    def crm(self, *lines, **options):
        """Run lines of the shell."""
        self.is_killed = False
        out, err = io.StringIO(), io.StringIO()
        session = ShellSession(LiveBackend(), display="plain", out_stream=out, err_stream=err, path=[LEVEL], **options)
        for line in lines:
            run_line(session, line)
        leave_all(session)
        return Result(session.failed, out.getvalue(), err.getvalue(), b"")

    def succeeds(self, *lines, **options):
        """Run lines of the shell that must succeed."""
        result = self.crm(*lines, **options)
        assert not result.failed, result.err
        return result

    def fails(self, line, **options):
        """Run a line of the shell that must fail, and return its error output."""
        result = self.crm(line, **options)
        assert result.failed, (line, result.err)
        return result.err

    def on_saved_cib(self, line):
        """Return the output of a line of the shell for a copy of the CIB, so that no node is queried."""
        (path := self.root / "cib.xml").write_bytes(self.context().backend.read())
        return shell.run(path, line).out

    def on(self, pattern, reply="", *, node=None, once=False):
        """Answer the commands whose `Call.line` matches a regular expression. Later handlers take precedence.

        `reply` is the output, a pair of exit code and error output, or a function of the `Call` that returns either.
        """
        self._handlers.insert(0, (pattern, node, reply, once))

    def kill_at(self, pattern):
        """Kill the procedure when it next tries to run a matching command."""

        def kill(_call):
            self.is_killed = True
            raise Killed

        self.on(pattern, kill, once=True)

    def kill_when(self, condition):
        """Kill the procedure at its first request after `condition` holds for the root element of the CIB."""
        self.kill_condition = condition

    def ran(self, pattern):
        """Return the node of each matching command so far."""
        return [call.node for call in self.calls if re.search(pattern, call.line)]

    def path(self, node, name):
        """Return where a node's file is stored. The local node's files below `root` are at their own path."""
        is_direct = node == self.local and Path(name).is_relative_to(self.root)
        return Path(name) if is_direct else self.root / node / str(name).lstrip("/")

    def write(self, node, name, content):
        path = self.path(node, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)

    def start(self, *names):
        """Start nodes, and wait until they have joined."""
        self.cluster.boot(*names)
        self.cluster.run(20)
        self.cluster.install(*(machine.name for machine in self.cluster.live() if machine.name in self.names))
        self.cluster.run(20)
        self.cluster.settle()

    def stop(self, name):
        """Shut a node down cleanly."""
        self.cluster.stop_node(name)
        self.cluster.run_until(lambda: not self.cluster.machines[name].powered)
        self.cluster.run(100)

    def status(self):
        """Return the status of the local cluster stack, or None if the node is stopped."""
        if not self.cluster.machines[self.local].powered:
            return None
        stack = self.cluster.messaging(self.local)
        quorum = self.cluster.quorum_of(stack.view.names if stack.view else ())
        return Status(self.local, 1, stack.generation, "member", stack.view, quorum, (), (), engine=self.engine)

    def _sleep(self, seconds):
        with self.lock:
            self.cluster.run(max(1, round(seconds * 1000)))

    def _cat(self, call):
        path = self.path(call.node, call.words[-1])
        return path.read_text() if path.exists() else (1, f"cat: {call.words[-1]}: No such file or directory")

    def _run(self, node, command, _timeout_s, given, **_):
        if self.is_killed:
            raise Killed
        if node in self.unreachable:
            return NodeResult(node, 255, "", "No route to host", reached=False)
        call = Call(self.local if node == "localhost" else node, list(map(str, command)), given)
        self.calls.append(call)
        for handler in self._handlers:
            pattern, only, reply, once = handler
            if only in (None, call.node) and re.search(pattern, call.line):
                if once:
                    self._handlers.remove(handler)
                with self.lock:
                    result = (reply(call) if callable(reply) else reply) or ""
                code, out, err = (0, result, "") if isinstance(result, str) else (result[0], "", result[1])
                return NodeResult(node, code, out, err)
        pytest.fail(f"unexpected command on {node}: {call.line}")

    def _run_locally(self, command, *, text=False, check=False, **options):
        given = options.get("input") or b""
        ran = self._run(self.local, command, 0, given.encode() if isinstance(given, str) else given)
        is_text = text or "encoding" in options or "errors" in options
        streams = (each if is_text else each.encode() for each in (ran.out, ran.err))
        done = subprocess.CompletedProcess(command, ran.code, *streams)
        if check:
            done.check_returncode()
        return done


def _raise_unexpected(_session, _line, error):
    """Keep a crash or a failed assertion in a handler from passing as a refused command."""
    raise error


class _Connection(Connection):
    """A connection to the local controller, which breaks when that controller stops."""

    def __init__(self, nodes):
        super().__init__(nodes.cluster, nodes.local, "", ())
        self._nodes, self._process = nodes, nodes.cluster.machines[nodes.local].controller
        self._require_open()

    def _require_open(self):
        if self._nodes.is_killed:
            raise Killed
        if self._process is None or self._process is not self._cluster.machines[self._node].controller:
            raise NotConnected("the controller is not running")

    def _answer(self, request):
        with self._nodes.lock:
            self._require_open()
            if (condition := self._nodes.kill_condition) and condition(
                self._cluster.controller(self._node).document.root
            ):
                self._nodes.is_killed, self._nodes.kill_condition = True, None
                raise Killed
            return self._nodes.replies.get(type(request), super()._answer)(request)
