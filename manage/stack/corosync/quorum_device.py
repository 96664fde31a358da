"""Sets up a quorum device: corosync-qnetd on a third machine, which votes for one side of a network partition.

Sources: corosync-qdevice(8), corosync-qdevice-net-certutil(8).
"""

from __future__ import annotations

import shutil
import socket
import tempfile
from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct

from heartbeat.config.corosync_conf import parse, with_value, without_section
from heartbeat.corosync.config_files import DIRECTORY
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import command_error_text, is_local_node, put_file
from manage.stack.corosync import local_corosync, node_list
from manage.stack.corosync.qnetd_server import PORT_DEFAULT, QnetdServer

DATABASE = DIRECTORY / "qdevice/net/nssdb"
"""The NSS database with the cluster's client certificate, which all nodes share."""
_IMPORTED = "qdevice-net-node.p12"
"""A file that exists once the signed certificate has been imported."""
_CERTUTIL = "corosync-qdevice-net-certutil"
_STEP_S, _CONNECT_S = 120.0, 5.0


class Device(Struct, frozen=True):
    """The settings of a quorum device in corosync.conf."""

    host: str
    port: int = PORT_DEFAULT
    algorithm: str = "ffsplit"
    tie_breaker: str = "lowest"
    tls: str = "on"
    heuristics: tuple[str, ...] = ()
    heuristics_mode: str = "sync"


def with_device(text: str, device: Device) -> str:
    """Return corosync.conf with the quorum device configured and `two_node` disabled. Raises BadConf."""
    values = {"model": "net"} | ({"votes": "1"} if device.algorithm == "ffsplit" else {})
    values |= {"net.host": device.host, "net.port": str(device.port), "net.algorithm": device.algorithm}
    values |= {"net.tie_breaker": device.tie_breaker, "net.tls": device.tls}
    if device.heuristics:
        values["heuristics.mode"] = device.heuristics_mode
        values |= {f"heuristics.exec_{number}": command for number, command in enumerate(device.heuristics, 1)}
    if not parse(text).below("quorum.device"):  # A repeated setup must leave an existing file unchanged.
        text = with_value(text, "quorum.two_node", "0")
    text = _without_sections(text)
    for path, value in values.items():
        text = with_value(text, f"quorum.device.{path}", value)
    return node_list.with_two_node(text)


def without_device(text: str) -> str:
    """Return corosync.conf without a quorum device. Raises BadConf."""
    return node_list.with_two_node(_without_sections(text))


def _without_sections(text: str) -> str:
    for section in reversed(parse(text).below("quorum.device")):
        text = without_section(text, section)
    return text


def why_unreachable(device: Device) -> str:
    """Connect to the quorum device's port. Return the error message, or an empty string on success."""
    try:
        socket.create_connection((device.host, device.port), _CONNECT_S).close()
    except (OSError, UnicodeError) as error:
        return getattr(error, "strerror", "") or str(error)
    return ""


def has_certificate() -> bool:
    """Return whether this node has a signed client certificate for the quorum device."""
    return (DATABASE / _IMPORTED).exists()


def fetch_certificate(server: QnetdServer, cluster: str) -> None:
    """Obtain a signed client certificate from the qnetd server. Raises Failure."""
    authority = server.authority()
    shutil.rmtree(DATABASE, ignore_errors=True)  # Clean up after an interrupted attempt.
    with tempfile.TemporaryDirectory() as directory:
        given = Path(directory, "given.crt")
        given.write_text(authority, encoding="ascii")
        _certutil("-i", "-c", str(given))
        _certutil("-r", "-n", cluster)
        given.write_bytes(server.sign(cluster, (DATABASE / "qdevice-net-node.crq").read_bytes()))
        _certutil("-M", "-c", str(given))


def share_certificate(members: Sequence[str]) -> None:
    """Copy this node's certificate database to the other members. Raises Failure."""
    others = [node for node in members if not is_local_node(node)]
    for path in sorted(DATABASE.iterdir()):
        for ran in put_file(others, str(path), path.read_bytes(), 0o600, _STEP_S):
            if ran.code:
                raise Failure(exit_codes.ERROR, f"cannot copy {path} to {ran.node}: {command_error_text(ran)}")


def _certutil(*arguments: str) -> None:
    done = local_corosync.run_tool(_CERTUTIL, arguments)
    if done.code:
        said = tuple((done.output + done.errors).splitlines())
        raise Failure(exit_codes.ERROR, f"'{_CERTUTIL} {' '.join(arguments)}' failed", said)
