"""The demo cluster on loopback addresses, which needs no privileges."""

import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack
from pathlib import Path

from ipc.files.node_directories import NodeDirectories
from ipc.module_command import child_command
from lab import console
from lab.console import Call
from lab.demo.cluster import (
    SETTINGS,
    DemoCluster,
    new_authkeys,
    write_fence_agent,
    write_init_script,
    write_ssh_refusal,
)
from lab.loopback import PREFIX, LoopbackCluster, drop_heartbeats, free_port
from lab.namespaces.fencing import PowerSwitch
from lab.namespaces.node import LabError
from lab.outage import Recording
from lab.probe import boottime_ms
from lrmd.classes.lsb import LSB_VARIABLE
from lrmd.classes.stonith import FENCE_VARIABLE

SERVICE = "127.0.0.100"
_FIRST_HOST = 11


class LoopbackDemo(DemoCluster):
    """A demo cluster of ordinary processes. A power cut kills all of a node's processes."""

    place = "loopback addresses"
    cib_file = "~/cib/cib.xml"
    limitations = ("There is no virtual IP or shared disk, and the nodes are not isolated from this machine.",)

    def __init__(self, nodes: Sequence[str], example: Path) -> None:
        """Prepare the nodes without starting them. Raises LabError if the loopback addresses are unusable."""
        addresses = {node: f"127.0.0.{number}" for number, node in enumerate(nodes, _FIRST_HOST)}
        # The web port is also that of the console on each node's address.
        self._port = self._web_port = free_port((SERVICE, *addresses.values()))
        while self._web_port == self._port:
            self._web_port = free_port((SERVICE, *addresses.values()))
        self.url = f"http://{SERVICE}:{self._web_port}/"
        super().__init__(Path(tempfile.mkdtemp(prefix=PREFIX)), nodes)
        self._off: set[str] = set()
        self._cuts: dict[str, ExitStack] = {}
        self._fenced_at_ms: dict[str, int] = {}
        self._power_lock = threading.RLock()
        self._cluster = LoopbackCluster(self.directory, addresses)
        self._cluster.write_files(SETTINGS, new_authkeys(), self._port)
        for program in ("ssh", "scp"):  # The names of the nodes may resolve to other hosts.
            write_ssh_refusal(self.directory / "bin" / program)
        (self.directory / "remote").mkdir(0o700)
        for node in nodes:
            self._write_files(node, example)
        self._power = PowerSwitch(self.directory / "power", self._fence)

    def _write_files(self, node: str, example: Path) -> None:
        base, directories = self.directory / node, self.directories(node)
        (base / "www").mkdir()
        (base / "www/index.html").write_text(f"<h1>served by {node}</h1>\n")
        (base / "home/cib").symlink_to(directories.cib)
        # Commands that copy a file use the same path on every node, so the nodes share their users and certificates.
        directories.remote.symlink_to(self.directory / "remote")
        write_fence_agent(base / "agents/fence_lab")
        write_init_script(
            base / "init.d/httpd", example,
            listen=f"{SERVICE}:{self._web_port}", document_root=base / "www", pidfile=directories.run / "httpd.pid",
        )  # fmt: skip
        self._cluster.variables[node] = {
            "PATH": f"{self.directory / 'bin'}:{self._cluster.environment(node)['PATH']}",
            FENCE_VARIABLE: str(base / "agents"),
            LSB_VARIABLE: str(base / "init.d"),
        }

    def _primitives(self) -> dict[str, str]:
        return {}

    def _fence(self, action: str, node: str, _is_sender_gone: Callable[[], bool]) -> str:
        if action == "list":
            return "ok " + " ".join(self.nodes)
        if node not in self.nodes:
            raise ValueError(f"no outlet {node}")
        if action == "status":
            return "ok off" if node in self._off else "ok on"
        if action != "on":
            try:
                self.kill(node)
            except LabError as error:
                raise ValueError(str(error)) from error
            self._fenced_at_ms[node] = boottime_ms()
        if action != "off":
            self.power_on(node)
        return "ok"

    def power_on(self, node: str) -> None:
        with self._power_lock:
            self._off.discard(node)

    def start(self, nodes: Iterable[str]) -> None:
        nodes = list(nodes)
        for node in nodes:
            self.power_on(node)
            self._cuts.pop(node, ExitStack()).close()
        self._cluster.start(*nodes)

    def kill(self, node: str) -> None:
        with self._power_lock:
            self._cluster.kill(node)
            self._off.add(node)

    def disconnect(self, node: str) -> None:
        if node not in self._cuts:
            peers = [address for name, address in self._cluster.addresses.items() if name != node]
            self._cuts[node] = drop_heartbeats(self._cluster.addresses[node], peers, self._port)

    def fenced_at_ms(self, node: str) -> int | None:
        return self._fenced_at_ms.get(node)

    def directories(self, node: str) -> NodeDirectories:
        return self._cluster.directories(node)

    def call(self, node: str, argv: Sequence[str]) -> Call:
        if node in self._off:
            raise LabError(f"{node} is off")
        environment = self._cluster.environment(node)
        return self._cluster.marked(node, ["sh", "-c", 'cd && exec "$@"', "sh", *argv]), environment

    def probe(self) -> Recording:
        command = [*child_command("lab.probe"), SERVICE, str(self._web_port)]
        return Recording(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True))

    def double_mounts(self) -> list[str]:
        return []

    def console(self, node: str) -> str:
        for other in self.nodes:
            if other not in self._off:
                self._console_of(other)
        return self._console_of(node).replace("//localhost:", f"//{self._cluster.addresses[node]}:")

    def _console_of(self, node: str) -> str:
        addresses = self._cluster.addresses
        options = [f"--address={addresses[node]}", f"--port={self._web_port}"]
        options += [f"--peer={name}={address}" for name, address in addresses.items()]
        serving = self.call(node, ["pacekeeper", "console", *options])
        return console.address(self.call(node, console.OPENING), lambda: serving)

    def log(self, node: str) -> str:
        return self._cluster.log(node)

    def _remove(self) -> None:
        self._power.close()
        for cut in self._cuts.values():
            cut.close()
        self._cluster.close()
