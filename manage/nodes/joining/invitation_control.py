"""Starts and stops the background processes that wait for invited nodes."""

from __future__ import annotations

import contextlib
import os
import shlex
import signal
import subprocess

from heartbeat.ip_addresses import with_port
from ipc import entry_points, exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.nodes.joining.connection import PORT_DEFAULT
from manage.nodes.joining.invitation import Kind
from manage.nodes.joining.listener import listener_pids
from manage.nodes.joining.node_service_control import own_command

VALID_MIN = 15
VALID_MIN_OVER_SSH = 5
"""The validity of an invitation that is used at once."""
VALID_MIN_MAX = 24 * 60


def invite(address: str, minutes: int, name: str = "", kind: Kind = "member") -> str:
    """Create an invitation that is valid for `minutes`, and return the command for the new node. Raises Failure."""
    gate = subprocess.Popen(
        [*own_command(entry_points.JOIN_LISTENER), str(minutes * 60), *([name, kind] if name else [])],
        cwd="/",
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )
    assert gate.stdout is not None
    assert gate.stderr is not None
    with gate.stdout, gate.stderr:
        said = gate.stdout.readline().split()
        if len(said) != 2:
            raise Failure(exit_codes.ERROR, "cannot create the invitation", tuple(gate.stderr.read().splitlines()))
    gate.returncode = 0  # The process is detached, so Popen must not wait for it.
    port, token = said
    place = address if int(port) == PORT_DEFAULT else with_port(address, int(port))
    return f"crm cluster join {shlex.quote(place)} {token}"


def withdraw(directories: NodeDirectories) -> int:
    """Withdraw all open invitations of this node, and return their number."""
    gates = listener_pids(directories)
    for pid in gates:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
    return len(gates)
