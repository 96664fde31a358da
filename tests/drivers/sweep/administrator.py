"""Connects the real `crm` command code to a simulated controller."""

from __future__ import annotations

import io
import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from typing import Any, cast

from msgspec.structs import replace

from cib.editing.query import query
from cib.errors import CibError
from cib.requests import Request
from crmd import messages
from crmd.client import Client
from crmd.messages import ClientReply, ClientRequest, Failed
from crmsh.invocation.json_output import JsonOutput
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.levels.root import LEVEL
from ipc import exit_codes
from ipc.transport.blocking_client import FramedSocket
from lab.simulator.nodes.controller import ControllerProcess
from lab.simulator.observer import Observer
from lab.simulator.world import BOOT_OFFSET_MS
from manage.cib_backend import LiveBackend
from tests.drivers.sweep.site import Site

_PATIENCE_MS = 60_000
"""The time after which the administrator gives up on a request."""


class RootBackend(LiveBackend):
    """The simulated administrator is root, whichever user runs the simulation."""

    def is_filtered(self) -> bool:
        return False


class Administrator(Observer):
    """Runs commands on a reachable member. The cluster keeps running while a command waits."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._replies: dict[int, ClientReply] = {}
        self._numbers = count(1)
        self.output = ""
        """The output of the latest `crm` command."""
        site.cluster.observers.append(self)

    def crm(
        self,
        *lines: str,
        force: bool = False,
        wait: bool = False,
        dry_run: bool = False,
        output: JsonOutput | None = None,
    ) -> bool:
        """Run lines in one shell session, and return whether they succeeded."""
        client = Client(lambda: cast(FramedSocket, None))  # Every request is intercepted.
        client.intercept = self.answer
        out = io.StringIO()
        shell = ShellSession(RootBackend(client=client), force=force, display="plain", out_stream=out, err_stream=out)
        shell.path, shell.debug, shell.wait, shell.json = [LEVEL], True, wait, output
        shell.dry_run = dry_run
        shell.ask = lambda _question: ""  # Never read the terminal on which the sweep runs.
        shell.preferences["check-frequency"] = "never"  # The agents are not installed on this machine.
        self._site.log(f"# crm {'-F ' * force}{'-w ' * wait}{'--dry-run ' * dry_run}{'; '.join(lines)}")
        with _virtual_time(self._site):
            for line in lines:
                if not shell.failed:
                    run_line(shell, line)
            if not shell.failed:
                leave_all(shell)
        self.output = out.getvalue()
        for line in self.output.splitlines():
            self._site.log(f"  > {line}")
        if "Traceback (most recent call last)" in self.output:
            # The shell also catches the exceptions of daemons that run while it waits.
            raise RuntimeError(self.output.splitlines()[-1])
        return not shell.failed

    def preview(self, line: str, option: str) -> dict[str, Any]:
        """Run a line with --json and with --dry-run or --check, and return its document."""
        output = JsonOutput()
        is_global = option == "--dry-run"
        succeeded = self.crm(line if is_global else f"{line} {option}", dry_run=is_global, output=output)
        return dict(json.loads(output.text(ok=succeeded)))

    def cibadmin(self, request: Request) -> bool:
        """Send a CIB request without any of the shell's checks, and return whether it succeeded."""
        return self._send(
            f"cibadmin --{request.op} {request.xpath or request.section}", messages.ApplyCib(0, (request,))
        )

    def confirm_down(self, node: str) -> bool:
        return self._send(f"stonith_admin --confirm {node}", messages.ConfirmFenced(0, node))

    def on_reply(self, node: str, client: int, reply: ClientReply) -> None:
        self._replies[reply.id] = reply

    def _send(self, command: str, request: ClientRequest) -> bool:
        self._site.log(f"# {command}")
        reply = self.answer(request)
        if isinstance(reply, Failed):
            self._site.log(f"  > {reply.text}")
        return not isinstance(reply, Failed)

    def answer(self, request: ClientRequest) -> ClientReply:
        """Answer the requests that the daemon serves itself, and pass the others to the controller's core."""
        console = self._site.console()
        if console is None or console.state is None:
            return Failed(request.id, exit_codes.UNAVAILABLE, "no member is running")
        match request:
            case messages.QueryCib(section=section, xpath=xpath, no_children=no_children, node_path=node_path):
                asked = Request("query", section, xpath, no_children=no_children, node_path=node_path)
                try:
                    return messages.CibContent(request.id, query(console.core.document, asked))
                except CibError as error:
                    return Failed(request.id, error.rc, error.text)
            case messages.AskClusterState():
                return console.state
            case (
                messages.TryWrites()
                | messages.AskMessaging()
                | messages.InspectNode()
                | messages.RunCommand()
                | messages.ReadIncidents()
            ):
                return Failed(request.id, exit_codes.UNAVAILABLE, "the request is not simulated")
            case messages.WaitIdle():
                # One long wait avoids the scheduler run with which a command reports its progress every second.
                return self.forward(console, replace(request, timeout_ms=2 * _PATIENCE_MS))
        return self.forward(console, request)

    def forward(self, console: ControllerProcess, request: ClientRequest) -> ClientReply:
        number = next(self._numbers)
        console.client_asks(replace(request, id=number))
        self._site.run_until(lambda: number in self._replies or not console.alive, _PATIENCE_MS, poll_ms=20)
        return self._replies.pop(number, Failed(request.id, exit_codes.ERROR, "the controller did not reply"))


@contextmanager
def _virtual_time(site: Site) -> Iterator[None]:
    """Replace the process's clocks for the duration of one command. Commands call the `time` module directly."""
    virtual = {
        "time": lambda: (site.world.now + BOOT_OFFSET_MS) / 1000,
        "monotonic": lambda: site.world.now / 1000,
        "sleep": lambda seconds: site.run(int(seconds * 1000)),
    }
    real = {name: getattr(time, name) for name in virtual}
    vars(time).update(virtual)
    try:
        yield
    finally:
        vars(time).update(real)
