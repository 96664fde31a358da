"""Running commands on nodes: here directly, on members over the cluster's own connections, else over ssh.

The connections are for root, where ha.cf lets them carry commands. ssh must let us in without asking.
"""

from __future__ import annotations

import io
import os
import shlex
import subprocess
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import BinaryIO

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import voters
from cib.document import Document
from crmd.client import Client, ClientError, names_server
from crmd.client_errors import NotConnected
from heartbeat.messages import why_no_commands
from ipc import exit_codes
from ipc.directories import NodeDirectories
from manage.backend import Backend, BackendError, FileBackend

_CONNECT_S_MAX = 10
_REFUSED = 255
"""What ssh itself ends with where it could not run anything."""
AT_ONCE = 16
GIVEN_BYTES_MAX = 4 << 20
"""More input goes over ssh: the cluster's own messages would wait for it."""
_NOT_RUN = (exit_codes.UNAVAILABLE, exit_codes.NO_HOST, exit_codes.INSUFFICIENT_PRIVILEGES, exit_codes.PROTOCOL)


class NoWay(Exception):
    """A command was not run over the cluster's connections; the text says why, unless the cluster does not run here."""


class NodeResult(Struct, frozen=True):
    """What a command did on a node. `reached`: whether it was run at all."""

    node: str
    code: int
    out: str
    err: str
    reached: bool = True


def why(ran: NodeResult) -> str:
    """What a command that failed said, in one line."""
    return " ".join(ran.err.split()) or f"exit code {ran.code}"


def is_here(node: str) -> bool:
    """Say whether a node's name is that of this machine."""
    return node in (os.uname().nodename, os.uname().nodename.partition(".")[0], "localhost")


def over_ssh(node: str, command: Sequence[str], user: str = "", options: Sequence[str] = ()) -> list[str]:
    """The words that run a command on another node as this or another user; nobody is asked for a password."""
    login = ("-l", user) if user else ()
    settings = ("-o", "BatchMode=yes", "-o", f"ConnectTimeout={_CONNECT_S_MAX}")
    return ["ssh", *settings, *login, *options, "--", node, shlex.join(command)]


def known_nodes(backend: Backend) -> list[str]:
    """The names of the cluster's members; where it does not run here, those of the last configuration that was kept.

    Remote nodes are not among them: they are to have neither keys nor secrets on their disks. Raises BackendError.
    """
    try:
        data = backend.read()
    except BackendError:
        if not backend.live:
            raise
        data = FileBackend(str(NodeDirectories.from_environment().cib / "cib.xml")).read()
    return list(voters(Document.from_bytes(data, "the CIB")))


def run_on(
    nodes: Sequence[str], command: Sequence[str], timeout_s: float, given: bytes = b"", *, by_ssh: bool = False
) -> list[NodeResult]:
    """Run a command on several nodes at once; the results are in the order of the nodes.

    `given`: its input. `by_ssh`: it stops the cluster software, or is to outlive it.
    """
    with ThreadPoolExecutor(AT_ONCE) as pool:
        return list(pool.map(lambda node: _run_anyhow(node, command, timeout_s, given, by_ssh=by_ssh), nodes))


def through_cluster(node: str, command: Sequence[str], timeout_s: float, given: bytes, out: BinaryIO) -> NodeResult:
    """Have a member run a command, whose output is written to `out`. Raises NoWay."""
    if names_server() or len(given) > GIVEN_BYTES_MAX:
        raise NoWay("this machine is no node" if names_server() else f"it is more than {GIVEN_BYTES_MAX >> 20} MiB")
    is_sent = False
    try:
        with Client.connect() as client:
            if refusal := why_no_commands(client.messaging()):
                raise NoWay(refusal)
            is_sent = True
            done = client.run(node, command, given, round(timeout_s * 1000), out)
    except ClientError as error:
        if not is_sent or error.rc in _NOT_RUN:
            raise NoWay("" if isinstance(error, NotConnected) else error.text) from error
        return NodeResult(node, _REFUSED, "", f"it may have run or not: {error.text}")
    return NodeResult(node, done.code, "", done.err.decode(errors="replace"))


def _run_anyhow(node: str, command: Sequence[str], timeout_s: float, given: bytes, *, by_ssh: bool) -> NodeResult:
    if by_ssh or is_here(node):
        return _run(node, command, timeout_s, given)
    out = io.BytesIO()
    try:
        ran = through_cluster(node, command, timeout_s, given, out)
    except NoWay as refusal:
        ran = _run(node, command, timeout_s, given)
        return (
            ran
            if ran.reached or not str(refusal)
            else replace(ran, err=f"{ran.err.strip()} (nor through the cluster: {refusal})")
        )
    return replace(ran, out=out.getvalue().decode(errors="replace"))


def put_file(nodes: Sequence[str], path: str, content: bytes, mode: int, timeout_s: float) -> list[NodeResult]:
    """Put a file in its place on several nodes, and make its directory where there is none."""
    # Written beside and renamed, so that nobody ever reads half of it.
    script = 'umask 022 && mkdir -p "${1%/*}" && umask 077 && cat >"$1.new" && chmod "$2" "$1.new" && mv "$1.new" "$1"'
    return run_on(nodes, ["sh", "-c", script, "sh", path, f"{mode:o}"], timeout_s, content)


def _run(node: str, command: Sequence[str], timeout_s: float, given: bytes) -> NodeResult:
    here = is_here(node)
    whole = list(command) if here else over_ssh(node, command)
    try:
        done = subprocess.run(whole, input=given, capture_output=True, timeout=timeout_s, check=False)
    except FileNotFoundError as error:
        return NodeResult(node, _REFUSED, "", f"{error.filename} is not installed here", reached=False)
    except subprocess.TimeoutExpired:
        return NodeResult(node, _REFUSED, "", f"no answer within {timeout_s:.0f} s", reached=False)
    out, err = (text.decode(errors="replace") for text in (done.stdout, done.stderr))
    return NodeResult(node, done.returncode, out, err, reached=here or done.returncode != _REFUSED)
