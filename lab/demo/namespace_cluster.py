"""Builds the demo's two nodes and client in network namespaces from the example's files."""

import shutil
import sys
from pathlib import Path

from ipc.files.node_directories import NodeDirectories
from lab.namespaces.lab import Lab
from lab.namespaces.node import LabError
from lab.outage import Recording

NODES = ("node1.example.com", "node2.example.com")
SERVICE = "172.16.20.100"
CLOSED_PORT = 9
PAGE = "<h1>served from the shared disk</h1>\n"


class NamespaceDemo:
    """A demo cluster whose nodes have their own namespaces and share a disk on a loop device."""

    nodes = NODES

    def __init__(self, example: Path) -> None:
        """Prepare the nodes without starting them. Raises LabError if namespaces are not permitted."""
        self.left_out: tuple[str, ...] = ()
        self.lab = Lab.create(NODES)
        try:
            self._install_example(example)
        except BaseException:
            self.close()
            raise

    def _install_example(self, example: Path) -> None:
        haresources = (example / "haresources").read_text()
        try:
            haresources = haresources.replace("DEVICE", self.lab.shared_disk(content=PAGE))
        except LabError as error:
            self.left_out = (f"no shared disk ({error}): Filesystem mounts a directory of this machine instead",)
            directory = self.lab.shared_directory(PAGE)
            haresources = haresources.replace("DEVICE", str(directory)).replace("::ext4", "::none::bind")
        self.lab.write_cluster_files((example / "ha.cf").read_text(), (example / "authkeys").read_text(), haresources)
        for script in sorted((example / "init.d").iterdir()):
            self.lab.install_script(script, f"/etc/init.d/{script.name}")

    @property
    def place(self) -> str:
        """A description of where the cluster runs, for display."""
        return f"network namespaces, {self.lab.directory}"

    def boot(self) -> None:
        """Power on the nodes and the client."""
        self.lab.boot()
        self.lab.client.boot()

    def start(self, node: str | None = None) -> None:
        """Run `heartbeat start` on one node, booting it if necessary, or on all nodes."""
        if node is not None and not self.lab[node].is_on:
            self.lab[node].boot()
        self.lab.start([node] if node else None)

    def kill(self, node: str) -> None:
        """Cut a node's power."""
        self.lab.power_cut(node)

    def directories(self, node: str) -> NodeDirectories:
        """Return the directories through which the client API reaches a node."""
        return self.lab[node].directories()

    def command(self, node: str, *argv: str) -> str:
        """Run a command on a node and return its output."""
        return self.lab[node].run(argv).stdout

    def probe(self) -> Recording:
        """Start requesting the web page continuously from the client."""
        isolated = ["-I"] if sys.flags.isolated else []
        return Recording(
            self.lab.client.spawn([sys.executable, *isolated, "-m", "lab.probe", SERVICE, "80", str(CLOSED_PORT)])
        )

    def double_mounts(self) -> list[str]:
        """Describe each occasion on which both nodes had the shared disk mounted."""
        return list(self.lab.double_mounts)

    def keep(self) -> str:
        """Leave the cluster running and return instructions for using and stopping it."""
        self.lab.write_kept()
        return (
            f"The cluster is still running. You can use these commands:\n"
            "  ./run lab enter node1     # open a shell on node1, with crm and the other tools\n"
            f"  ./run lab enter client    # open a shell on the client, which can reach http://{SERVICE}/\n"
            "  ./run lab kill node1      # cut the power of node1\n"
            "  ./run lab start node1     # start node1 again\n"
            "  ./run lab stop            # stop and remove the cluster\n"
        )

    def console(self, node: str) -> str:
        """Return a login URL for a node's web console."""
        return self.lab.console(node)

    def log(self, node: str) -> str:
        """Return the contents of a node's log."""
        return self.lab[node].file("/var/log/ha-log").read_text(errors="replace")

    def close(self) -> None:
        """Stop the cluster and remove its files."""
        self.lab.close()
        shutil.rmtree(self.lab.directory, ignore_errors=True)
