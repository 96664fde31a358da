"""Delay the start of Corosync until the host names and the local address in corosync.conf are available.

Corosync exits if a name does not resolve, and systemd then cancels the start of the node permanently. This module
therefore runs as `ExecStartPre` of corosync.service, and in `heartbeat start` on machines without that drop-in.
"""

import contextlib
import fcntl
import os
import signal
import socket
import struct
from functools import partial
from pathlib import Path

from heartbeat import systemd_unit
from heartbeat.corosync.config_files import listed_nodes
from heartbeat.network.interfaces import is_local, look_up
from heartbeat.network.links import LinkError, resolve
from heartbeat.network.name_lookup import FULL_WAIT_S, RETRY_S, NameLookup, wait_for_all
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.files.start_problem import clear_start_problem, record_start_problem
from ipc.system.node_name import host_name, local_node_name
from ipc.system.waiting import FOREVER, wait_for

_LOCK = "network-wait.lock"
_FLOCK = struct.Struct("@hhqqi4x")
"""The `struct flock` of fcntl(2): type, whence, start, length and PID."""
_EXTENSION_S = 180.0
"""The time requested from systemd in each round. It covers the lookups and the rest of the start."""


def missing_prerequisite(node: str) -> str:
    """Return the name or address that Corosync has to wait for, as a sentence, or an empty string.

    Errors in corosync.conf are left to the other checks. One local address is enough, because knet uses the other links
    when their addresses appear. Without any, the node could gain quorum alone while it cannot hear its peers.
    """
    nodes = listed_nodes()
    own = next((list(each.addresses.values()) for each in nodes if each.name == node), [])
    if not own:
        return ""
    lookups = [NameLookup(name, partial(resolve, name)) for each in nodes for name in each.addresses.values()]
    wait_for_all(lookups, FULL_WAIT_S)
    try:
        for lookup in lookups:
            lookup.address()
    except LinkError as error:
        return str(error)
    if node.partition(".")[0] != host_name().partition(".")[0]:
        own = own[:1]  # Corosync then identifies the local node by its first address
    return "" if any(map(_is_configured, own)) else f"this machine does not have the address {' or '.join(own)}"


def _is_configured(name: str) -> bool:
    try:
        return any(is_local(address, device) for address in look_up(name) for _, device in socket.if_nameindex())
    except OSError:
        return False


def waiting_message(reason: str) -> str:
    """Return the text that explains a delayed start."""
    return f"Corosync is waiting for the network, and the start will continue automatically: {reason}"


def wait_for_network(run: Path, node: str) -> None:
    """Wait until Corosync can start. There is no timeout."""
    reported = ""

    def is_ready() -> bool:
        nonlocal reported
        if reason := missing_prerequisite(node):
            systemd_unit.extend_timeout(_EXTENSION_S)
            if reason != reported:
                reported, text = reason, waiting_message(reason)
                record_start_problem(run, text)
                with contextlib.suppress(OSError):
                    os.write(1, f"{text}\n".encode())  # corosync.service discards standard error
        return not reason

    with contextlib.ExitStack() as cleanup:
        with contextlib.suppress(OSError):
            make_directory(run, 0o755)
            fcntl.lockf(cleanup.enter_context((run / _LOCK).open("a+b")), fcntl.LOCK_SH)
        cleanup.callback(clear_start_problem, run)
        cleanup.callback(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, partial(_terminate, run)))
        wait_for(is_ready, FOREVER, RETRY_S)


def _terminate(run: Path, number: int, _frame: object) -> None:
    clear_start_problem(run)
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)


def waiting_process(run: Path) -> int:
    """Return the PID of a process that is in `wait_for_network`, or 0."""
    try:
        with (run / _LOCK).open("rb") as file:
            kind, *_, pid = _FLOCK.unpack(fcntl.fcntl(file, fcntl.F_GETLK, _FLOCK.pack(fcntl.F_WRLCK, 0, 0, 0, 0)))
    except OSError:
        return 0
    return 0 if kind == fcntl.F_UNLCK else max(0, int(pid))


if __name__ == "__main__":
    wait_for_network(NodeDirectories.from_environment().run, local_node_name())
