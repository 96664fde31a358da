"""Opening the gate for a new node, and closing gates that are open."""

from __future__ import annotations

import contextlib
import os
import shlex
import signal
import subprocess

from heartbeat.addresses import with_port
from host.joining.connection import PORT_DEFAULT
from host.joining.invitation import Kind
from host.joining.listener import open_gates
from host.joining.service import own_command
from ipc import exit_codes
from ipc.directories import NodeDirectories
from manage.ground.failure import Failure

VALID_MIN = 15
VALID_MIN_MAX = 24 * 60


def invite(address: str, minutes: int, name: str = "", kind: Kind = "member") -> str:
    """Let one node in for so long, or the one that is named; returns what is to be typed there. Raises Failure."""
    gate = subprocess.Popen(
        [*own_command("crmsh.tools.join_gate"), str(minutes * 60), *([name, kind] if name else [])],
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
            raise Failure(exit_codes.ERROR, "nobody can be let in", tuple(gate.stderr.read().splitlines()))
    gate.returncode = 0  # it goes on without us: nobody is to wait for it
    port, token = said
    place = address if int(port) == PORT_DEFAULT else with_port(address, int(port))
    return f"crm cluster join {shlex.quote(place)} {token}"


def withdraw(directories: NodeDirectories) -> int:
    """End all invitations of this node; returns how many there were."""
    gates = open_gates(directories)
    for pid in gates:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
    return len(gates)
