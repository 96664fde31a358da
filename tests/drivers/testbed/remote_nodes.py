"""Adds remote nodes to a lab.

    machine = add_machine(lab, "db7")      # after write_cluster_files and write_cib, which apply to members
    machine.boot()
    machine.start()
    lab["node1"].run(["crm", "configure", "load", "update", "-"], stdin=machine.lines())

Remote nodes are listed in `lab.nodes` so that they can be fenced. Pass the members' names to `lab.start` explicitly.
"""

from __future__ import annotations

import select
import shlex
import signal
from dataclasses import dataclass
from pathlib import Path

from crmd.remote_access.remote_node_certificates import CERTIFICATE_ATTRIBUTE, DIRECTORY
from ipc.files.descriptors import closing_descriptor
from ipc.system import syscalls
from lab.namespaces.lab import Lab
from lab.namespaces.node import HANGS_S, LabError, Node
from manage.access.remote_node_certificates import issue_for, provide_authority

DAEMON = "remoted"
LOG = "/var/log/pacekeeper/remoted.log"
_CONFIG = "/etc/ha.d"


@dataclass(frozen=True, slots=True)
class Machine:
    """A lab node that is set up as a remote node."""

    lab: Lab
    node: Node
    fingerprint: str

    def lines(self, more: str = "") -> str:
        """Return the node entry and connection resource in crm syntax. `more` follows the resource's parameters."""
        name = self.node.name
        return (
            f"{self.entry()}\n"
            f"primitive {name} ocf:pacemaker:remote params server={self.node.address} {more} op monitor interval=10s\n"
        )

    def entry(self) -> str:
        """Return only the node entry in crm syntax, as needed for a guest node."""
        return f"node {self.node.name}:remote attributes {CERTIFICATE_ATTRIBUTE}={self.fingerprint}"

    def boot(self) -> None:
        """Power on the node if it is off."""
        if not self.node.is_on:
            self.node.boot()

    def launch(self) -> None:
        """Start the daemon without waiting for it. Raises LabError."""
        python = shlex.quote(str(self.node.commands / "python"))
        self.node.run(["sh", "-c", f"mkdir -p {Path(LOG).parent}; setsid -f {python} -I -m {DAEMON} >>{LOG} 2>&1"])

    def start(self) -> None:
        """Start the daemon, and wait until it listens. Raises LabError."""
        before = self.log().count(" [started]")
        self.launch()
        self.lab.wait_for(f"{DAEMON} listens on {self.node.name}", lambda: self.log().count(" [started]") > before)

    def stop(self, timeout: float = HANGS_S) -> None:
        """Stop the daemon cleanly and wait until it exits. Raises LabError."""
        with closing_descriptor(syscalls.pidfd_open(self.node.daemon_pids(DAEMON)[0])) as process:
            syscalls.pidfd_send_signal(process, signal.SIGTERM)
            if not select.select([process], [], [], timeout)[0]:
                raise LabError(f"{DAEMON} on {self.node.name} did not exit:\n{self.log()[-4000:]}")

    def log(self) -> str:
        """Return the log of `remoted` and its executor."""
        file = self.node.file(LOG)
        return file.read_text(errors="replace") if file.exists() else ""


def add_machine(lab: Lab, name: str, kind: type[Node] | None = None) -> Machine:
    """Add a powered-off remote node with a certificate, and install the certificate authority on the members."""
    config = lab.directory / "authority"
    provide_authority(config)
    authority = {path.name: path.read_bytes() for path in (config / DIRECTORY).iterdir()}
    for member in lab.nodes.values():
        if member.file(f"{_CONFIG}/ha.cf").exists() and not member.file(f"{_CONFIG}/{DIRECTORY}").exists():
            _install_keys(member, authority)
    files, fingerprint = issue_for(config, name)
    node = lab.add_node(name, kind)
    _install_keys(node, files)
    return Machine(lab, node, fingerprint)


def _install_keys(node: Node, files: dict[str, bytes]) -> None:
    directory = (node.directories().config if node.is_on else node.file(_CONFIG)) / DIRECTORY
    directory.mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        (directory / name).touch(mode=0o600)
        (directory / name).write_bytes(content)
