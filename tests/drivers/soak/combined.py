"""A soak cluster that also has a remote node, a promotable bundle and a guest that migrates live."""

from pathlib import Path

from lab.namespaces.lab import AGENTS, boottime
from lab.namespaces.node import Node
from tests.drivers.soak import ledger
from tests.drivers.soak.client import PATIENCE_S, read_acknowledged
from tests.drivers.soak.cluster import MARKERS, SERVICE, Site
from tests.drivers.soak.report import Writes
from tests.drivers.testbed import containers
from tests.drivers.testbed.remote_nodes import DAEMON, add_machine

REMOTE = "remote1"
GUEST = "guest"
BUNDLE = "store"
PORTS = {GUEST: 7001, BUNDLE: 7002}
AGENT = "/usr/lib/ocf/resource.d/lab/Ledger"


class CombinedSite(Site):
    """A soak cluster with a guest and a bundle that can run on every node.

    Each has a client that records its acknowledged writes.
    """

    def _write_files(self) -> None:
        super()._write_files()
        self._remote = add_machine(self.lab, REMOTE)
        self._prepared: dict[str, int] = {}
        """Each node's process 1 when it was last prepared. Another number means that the node has rebooted."""
        self.lab.install_script(AGENTS / "Ledger", AGENT)
        self._storage = self.lab.directory / "ledgers"
        self._storage.mkdir()
        for service in PORTS:
            (self._storage / service).touch()
            self._record(service).touch()

    def _start(self) -> None:
        image = containers.busybox({AGENT[1:]: (AGENTS / "Ledger").read_text()})
        for node in self.lab.nodes.values():
            self._prepare(node)
            containers.add_image(node, containers.IMAGE, image)
        self._remote.start()
        super()._start()
        hosts = [node.address for node in self.lab.nodes.values()]
        for service, port in PORTS.items():
            command = [*self.python, "-m", ledger.__name__, str(self._record(service)), str(port), *hosts]
            self._clients.append(self.lab.client.spawn(command))

    def _configuration(self) -> str:
        return f"""{super()._configuration()}{self._remote.lines()}
location members-only {SERVICE} resource-discovery=never -inf: {REMOTE}
location prefer-remote {MARKERS[-1]} 100: {REMOTE}
primitive {GUEST} ocf:lab:Ledger params file={self._storage}/{GUEST} port={PORTS[GUEST]} \\
    meta allow-migrate=true op monitor interval=5s
primitive replica ocf:lab:Ledger params file=/data/{BUNDLE} \\
    op monitor interval=5s role=Promoted op monitor interval=6s role=Unpromoted
bundle {BUNDLE} podman image={containers.IMAGE} replicas=3 promoted-max=1 network=host options=--init \\
    run-command="{AGENT} listen /data/{BUNDLE} {PORTS[BUNDLE]}" \\
    storage storage-mapping id=ledgers source-dir={self._storage} target-dir=/data primitive replica
location replica-on-remote {BUNDLE} 100: {REMOTE}
"""

    def _prepare(self, node: Node) -> None:
        """Set up podman and start the guest's hypervisor, once after each boot."""
        if self._prepared.get(node.name) != (pid := node.pid):
            containers.set_up(node)
            node.run(["sh", "-c", f"setsid -f {AGENT} listen {self._storage}/{GUEST} {PORTS[GUEST]} >/dev/null 2>&1"])
            self._prepared[node.name] = pid

    def _software_runs(self, node: Node) -> bool:
        return bool(node.daemon_pids(DAEMON)) if node.name == REMOTE else super()._software_runs(node)

    def _start_software(self, node: Node) -> None:
        self._prepare(node)
        if node.name == REMOTE:
            self._remote.launch()
        else:
            super()._start_software(node)

    def _record(self, service: str) -> Path:
        return self.lab.directory / f"acknowledged-{service}"

    def host(self, service: str) -> Node:
        """Return the node on which the guest, or the bundle's primary, last acknowledged a write."""
        address = ledger.last_host(self._record(service))
        return next(node for node in self.lab.nodes.values() if node.address == address)

    def writes(self) -> dict[str, Writes]:
        return {
            name: Writes(
                len(read_acknowledged(self._record(name))), ledger.lost_writes(self._record(name), self._storage / name)
            )
            for name in PORTS
        }

    def trouble(self) -> str:
        for service in PORTS:
            writes = read_acknowledged(self._record(service))
            if not writes or boottime() - writes[-1][1] > PATIENCE_S:
                return f"{service} acknowledges no writes"
        if not Path(f"/proc/{self._remote.node.pid}/root/run/Logged-{MARKERS[-1]}").exists():
            return f"{MARKERS[-1]} has not returned to {REMOTE}"
        return super().trouble()
