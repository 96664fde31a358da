"""Nodes that are processes of this machine on loopback addresses, for measurements that need no root.

Nothing is started on them: the resources are known not to run, and the cluster is in maintenance.
"""

import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path

from bench.ahead import put_ahead
from bench.generated import cluster
from cib.document import Document
from cib.requests import Request
from crmd.client import Client, ClientError
from crmd.messages import ClusterState
from ipc.directories import NodeDirectories

START_S = 120.0
_OPTIONS = (
    '<nvpair id="opt-maintenance" name="maintenance-mode" value="true"/>'
    '<nvpair id="opt-probes" name="enable-startup-probes" value="false"/>'
)


class Node:
    """A node whose directories are all below one."""

    def __init__(self, name: str, directory: Path, port: int, addresses: Mapping[str, str]) -> None:
        """`addresses`: the loopback address of each node of the cluster, by its name."""
        self.name = name
        self._address = addresses[name]
        self.directories = NodeDirectories(*(directory / name / part for part in ("etc", "state", "run", "log")))
        self.directories.config.mkdir(parents=True)
        self.directories.log.mkdir()
        self.log = self.directories.log / "ha-log"
        lines = ["keepalive 200ms", "deadtime 10", "warntime 5", "debug 1", "initdead 10", f"logfile {self.log}"]
        lines += [f"udpport {port}", *(f"ucast lo {address}" for address in addresses.values())]
        lines += [f"node {one}" for one in addresses]
        (self.directories.config / "ha.cf").write_text("\n".join(lines) + "\n")
        keys = self.directories.config / "authkeys"
        keys.touch(0o600)
        keys.write_text("auth 1\n1 sha256 for-a-measurement\n")
        self._process: subprocess.Popen[bytes] | None = None

    def lay(self, cib: bytes) -> None:
        """Put a cib.xml there, before the first start."""
        self.directories.cib.mkdir(parents=True)
        (self.directories.cib / "cib.xml").write_bytes(cib)

    def start(self) -> None:
        """Start the daemons."""
        command = [sys.executable, "-m", "heartbeat.command", "start", "--foreground"]
        self._process = subprocess.Popen(
            [*command, f"--node={self.name}", f"--bind={self._address}"],
            env={**os.environ, **self.directories.environment()},
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )

    def put_ahead(self) -> None:
        """Let the daemons go ahead of everything else on this machine; see `bench.ahead`."""
        assert self._process is not None
        put_ahead(self._process.pid, computes=True)

    def stop(self) -> None:
        """End the daemons, in good order or not."""
        if self._process is None:
            return
        self._process.terminate()
        try:
            self._process.wait(10)
        except subprocess.TimeoutExpired:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
        self._process = None

    def state(self) -> ClusterState | None:
        """What the controller says of itself."""
        try:
            with Client.connect(self.directories) as client:
                return client.state()
        except ClientError:
            return None

    def wait(self, members: int) -> None:
        """Until there is nothing left to do in a cluster of so many nodes. Raises TimeoutError."""
        end = time.monotonic() + START_S
        while (state := self.state()) is None or not state.idle or not state.dc or len(state.members) != members:
            if time.monotonic() > end:
                raise TimeoutError(f"{self.name} is not idle with {members} members: {state}")
            time.sleep(0.05)


def quiet_configuration(primitives: int, nodes: int) -> bytes:
    """A configuration in which nothing is to be done."""
    document = Document.from_bytes(cluster(primitives, nodes).encode())
    options = next(document.root.iter("cluster_property_set"))
    for pair in Document.from_bytes(f"<cib>{_OPTIONS}</cib>".encode()).root:
        options.append(pair)
    status = document.root.find("status")
    assert status is not None
    document.root.remove(status)
    # The cluster writes its nodes in by itself, under names of its own.
    names = next(document.root.iter("nodes"))
    for node in list(names):
        names.remove(node)
    return document.to_bytes()


def write_history(node: Node, primitives: int) -> None:
    """Give all nodes the history that a probed cluster has: each resource was looked for and not found."""
    with Client.connect(node.directories) as client:
        states = Document.from_bytes(client.query()).root.iterfind("status/node_state")
        identities = [(state.get("id", ""), state.get("uname", "")) for state in states]
        for identity, name in identities:
            histories = "".join(_probed(number, name) for number in range(primitives))
            xml = (
                f'<node_state id="{identity}"><lrm id="{identity}"><lrm_resources>{histories}</lrm_resources></lrm>'
                "</node_state>"
            )
            client.apply([Request("modify", section="status", xml=xml.encode())])


def _probed(number: int, node: str) -> str:
    key = f"{number}:1:7:00000000-0000-4000-8000-000000000000"
    return (
        f'<lrm_resource id="r{number}" class="ocf" provider="pacemaker" type="Dummy"><lrm_rsc_op id="r{number}_last_0" '
        f'operation_key="r{number}_monitor_0" operation="monitor" crm-debug-origin="bench" crm_feature_set="3.16.1" '
        f'transition-key="{key}" transition-magic="0:7;{key}" exit-reason="" on_node="{node}" call-id="{number + 1}" '
        'rc-code="7" op-status="0" interval="0" last-rc-change="1690000000" exec-time="10" queue-time="0"/>'
        "</lrm_resource>"
    )


def free_port(address: str) -> int:
    """A port for the heartbeats, free on this address."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.bind((address, 0))
        return int(sock.getsockname()[1])
