"""Run commands on cluster nodes: locally, over the cluster connections, or over ssh as a fallback.

Only root can use the cluster connections, and only if ha.cf allows commands. ssh must work without a password prompt.
"""

from __future__ import annotations

import io
import os
import shlex
from collections.abc import Callable, Collection, Iterable, Sequence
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
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from ipc.system.programs import ProgramNotFound, ProgramTimeout, run_program
from ipc.tool_error import Failure
from manage.cib_backend import Backend, BackendError, FileBackend
from manage.common.ssh_policy import ssh_refusal

CONNECT_S_MAX = 10
STEP_S = 120.0
"""The default timeout for one command of a procedure."""
_REFUSED = 255
"""The exit status of ssh when it could not run the command."""
PARALLEL_NODES_MAX = 16
STDIN_BYTES_MAX = 4 << 20
"""Larger input is sent over ssh, because it would delay the cluster's own messages."""
_NOT_RUN = (exit_codes.UNAVAILABLE, exit_codes.NO_HOST, exit_codes.INSUFFICIENT_PRIVILEGES, exit_codes.PROTOCOL)
CHECK_LINKS = """\
fail() { echo "$1" >&2; exit 1; }
check_links() {
  link=$1
  while [ -L "$link" ]; do
    [ ! -L "$2" ] || fail "$1 is a loop of symbolic links"
    case $(stat -c %u -- "$link") in 0 | "$(id -u)" | "$(stat -c %u "$2" 2>&1)") ;;
      *) fail "the symbolic link $link was not followed, because its owner does not own $2" ;; esac
    cd -P -- "$(dirname -- "$link")"; link=$(readlink -- "${link##*/}")
  done
}"""
"""Defines `check_links PATH TARGET`, which fails if a service's user could have redirected a write by root."""
# The script reaches the new file by its descriptor, because the directory may belong to a service's user.
_WRITE = f"""\
{CHECK_LINKS}
file=$(readlink -m -- "$1"); new=${{file%/*}}/.pacekeeper-$4-$$
[ -f "$file" ] || {{ [ ! -e "$file" ] && [ ! -L "$file" ]; }} || fail "$1 is not a regular file"
check_links "$1" "$file"
umask 022; mkdir -p "${{file%/*}}/"; umask 077
set -C; exec 3>"$new"; trap 'rm -f "$new"' EXIT; open=/proc/self/fd/3
[ -f $open ]
[ ! -e "$file" ] || cp --attributes-only --preserve=all "$file" $open
[ -z "$2" ] || chmod "$2" $open
cat >&3; touch $open
[ "$(stat -Lc %s $open)" = "$3" ] || fail "the transfer of $1 was interrupted"
sync $open; mv -fT "$new" "$file"; sync "${{file%/*}}/"
"""


class ClusterTransportUnavailable(Exception):
    """A command could not be sent to another node over the cluster's own connections.

    The message gives the reason, or is empty if the cluster is simply not running on this node.
    """


class NodeResult(Struct, frozen=True):
    """The exit status and output of a command on one node. `reached` is false if the node did not respond."""

    node: str
    code: int
    out: str
    err: str
    reached: bool = True


def command_error_text(ran: NodeResult) -> str:
    """Return a failed command's error output as one line, or its exit code if there was none."""
    return " ".join(ran.err.split()) or f"exit code {ran.code}"


def require_success(text: str, results: Iterable[NodeResult], advice: str = "") -> None:
    """Raise Failure with `text`, each node's error and `advice` if a command failed on any node."""
    if failed := tuple(f"  {ran.node}: {command_error_text(ran)}" for ran in results if ran.code):
        raise Failure(exit_codes.ERROR, text, (*failed, f"  {advice}") if advice else failed)


def is_local_node(node: str) -> bool:
    """Return whether a node name refers to this machine."""
    own = local_node_name()
    return node in (own, own.partition(".")[0], "localhost")


def over_ssh(node: str, command: Sequence[str], user: str = "", options: Sequence[str] = ()) -> list[str]:
    """Return the ssh argument list that runs a command on another node without a password prompt."""
    login = ("-l", user) if user else ()
    settings = ("-o", "BatchMode=yes", "-o", f"ConnectTimeout={CONNECT_S_MAX}")
    return ["ssh", *settings, *login, *options, "--", node, shlex.join(command)]


def known_nodes(backend: Backend) -> list[str]:
    """Return the names of the full cluster nodes.

    If the cluster is not running on this node, read them from the CIB on disk. Remote nodes are left out, because
    callers copy keys and secrets to the returned nodes. Raises BackendError.
    """
    try:
        data = backend.read()
    except BackendError as unreachable:
        if not backend.live:
            raise
        try:
            data = FileBackend(str(NodeDirectories.from_environment().cib / "cib.xml")).read()
        except BackendError as unreadable:
            advice = "  If this machine is not in a cluster yet, run 'crm cluster init' or 'crm cluster join' first."
            raise BackendError(unreadable.rc, unreachable.text, (f"  {unreadable.text}", advice)) from None
    return list(voters(Document.from_bytes(data, "the CIB")))


def map_nodes[T](function: Callable[[str], T], nodes: Collection[str]) -> dict[str, T]:
    """Call a function for several nodes in parallel, and return each node's result in node order."""
    with ThreadPoolExecutor(PARALLEL_NODES_MAX) as pool:
        return dict(zip(nodes, pool.map(function, nodes), strict=True))


def run_on(
    nodes: Sequence[str], command: Sequence[str], timeout_s: float, given: bytes = b"", *, by_ssh: bool = False
) -> list[NodeResult]:
    """Run a command on several nodes in parallel, and return the results in node order.

    `given` is the standard input. Set `by_ssh` if the command stops the cluster services or must outlive them.
    """
    if by_ssh and (refusal := ssh_refusal()) and not all(map(is_local_node, nodes)):
        # Stopping only the local node would cause a failover instead of a cluster shutdown.
        text = f"nothing was done, because {refusal}: run the command locally on each node"
        return [NodeResult(node, _REFUSED, "", text, reached=is_local_node(node)) for node in nodes]
    with ThreadPoolExecutor(PARALLEL_NODES_MAX) as pool:
        return list(pool.map(lambda node: _run_with_fallback(node, command, timeout_s, given, by_ssh=by_ssh), nodes))


def run_everywhere(
    nodes: Sequence[str],
    command: Sequence[str],
    failure: str,
    timeout_s: float = STEP_S,
    *,
    given: bytes = b"",
    advice: str = "",
) -> dict[str, str]:
    """Run a command and return its output by node. Raise Failure with the text `failure` if it fails on any node."""
    results = run_on(nodes, command, timeout_s, given)
    require_success(failure, results, advice)
    return {ran.node: ran.out for ran in results}


def systemctl(nodes: Sequence[str], *words: str, check: bool = True, timeout_s: float = STEP_S) -> list[NodeResult]:
    """Run systemctl on nodes. With `check`, raise Failure if it fails on any node."""
    results = run_on(nodes, ["systemctl", *words], timeout_s)
    if check:
        require_success(f"'systemctl {' '.join(words)}' failed", results)
    return results


def script(name: str, text: str, *arguments: str) -> list[str]:
    """Return the command that runs a shell script until its first error. The shell's errors begin with `name`."""
    return ["sh", "-ec", text, name, *arguments]


def through_cluster(node: str, command: Sequence[str], timeout_s: float, given: bytes, out: BinaryIO) -> NodeResult:
    """Run a command on a member over the cluster connections, writing its output to `out`. Raises
    `ClusterTransportUnavailable`.
    """
    if names_server() or len(given) > STDIN_BYTES_MAX:
        raise ClusterTransportUnavailable(
            "this machine is not a cluster node" if names_server() else f"the input exceeds {STDIN_BYTES_MAX >> 20} MiB"
        )
    is_sent = False
    try:
        with Client.connect() as client:
            if refusal := why_no_commands(client.messaging()):
                raise ClusterTransportUnavailable(refusal)
            is_sent = True
            done = client.run(node, command, given, round(timeout_s * 1000), out)
    except ClientError as error:
        if not is_sent or error.rc in _NOT_RUN:
            raise ClusterTransportUnavailable("" if isinstance(error, NotConnected) else error.text) from error
        return NodeResult(node, _REFUSED, "", f"it is unknown whether the command ran: {error.text}")
    return NodeResult(node, done.code, "", done.err.decode(errors="replace"))


def _run_with_fallback(
    node: str, command: Sequence[str], timeout_s: float, given: bytes, *, by_ssh: bool
) -> NodeResult:
    if by_ssh or is_local_node(node):
        return _run(node, command, timeout_s, given)
    out = io.BytesIO()
    try:
        ran = through_cluster(node, command, timeout_s, given, out)
    except ClusterTransportUnavailable as refusal:
        ran = _run(node, command, timeout_s, given)
        return (
            ran
            if ran.reached or not str(refusal)
            else replace(ran, err=f"{ran.err.strip()} (the cluster connection could not be used either: {refusal})")
        )
    return replace(ran, out=out.getvalue().decode(errors="replace"))


def put_file(
    nodes: Sequence[str], path: str, content: bytes, mode: int | None = None, timeout_s: float = STEP_S
) -> list[NodeResult]:
    """Replace a file on nodes atomically and durably, following symbolic links and creating missing directories.

    The file keeps its owner, mode and extended attributes, unless `mode` is given. A new file is private by default.
    This is for content that the cluster generates. To copy an existing file, use `copy_to_nodes`.
    """
    arguments = (path, "" if mode is None else f"{mode:o}", str(len(content)), os.urandom(6).hex())
    return run_on(nodes, script("write-file", _WRITE, *arguments), timeout_s, content)


def _run(node: str, command: Sequence[str], timeout_s: float, given: bytes) -> NodeResult:
    here = is_local_node(node)
    return run_process(node, command if here else over_ssh(node, command), timeout_s, given, is_ssh=not here)


def run_process(node: str, command: Sequence[str], timeout_s: float, given: bytes, *, is_ssh: bool) -> NodeResult:
    """Run a local process, which may be ssh, and return its outcome as the result for `node`."""
    if is_ssh and (refusal := ssh_refusal()):
        return NodeResult(node, _REFUSED, "", refusal, reached=False)
    try:
        done = run_program(command, check=False, timeout_s=timeout_s, stdin=given)
    except ProgramTimeout:  # Its message would quote the whole script.
        return NodeResult(node, _REFUSED, "", f"no answer within {timeout_s:.0f} s", reached=False)
    except ProgramNotFound:
        return NodeResult(node, _REFUSED, "", f"{command[0]} is not installed here", reached=False)
    return NodeResult(node, done.code, done.output, done.errors, reached=not is_ssh or done.code != _REFUSED)
