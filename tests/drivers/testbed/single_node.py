"""A single-node lab cluster that boots a real systemd."""

import subprocess
from collections.abc import Mapping
from pathlib import Path

from lab.namespaces.lab import Lab
from lab.namespaces.waiting import wait_for
from tests.drivers.testbed.systemd_node import BARE, SystemdNode

_NAME = "node1"
_HA_CF = f"""\
logfile /lab/ha-log
keepalive 200ms
warntime 500ms
deadtime 1
initdead 2
ucast lo 127.0.0.1
node {_NAME}
"""


class Machine:
    """A single systemd node. Its directory, mounted at /lab, receives the logs and the journal of agent actions."""

    def __init__(self, directory: Path, units: Mapping[str, str], *, is_bare: bool = False) -> None:
        """Prepare the node.

        `units` maps paths under /etc/systemd/system to their contents. With `is_bare`, Pacekeeper is not installed.
        """
        self.directory = directory
        self._lab = Lab(directory, [_NAME], kind=SystemdNode)
        self._lab.write_cluster_files(_HA_CF, "auth 1\n1 sha256 a-secret-of-the-lab\n")
        node = self._lab[_NAME]
        assert isinstance(node, SystemdNode)
        node.install_units({**units, **(BARE if is_bare else {})})
        if is_bare:
            node.commands = Path("/usr/sbin")
        self._is_bare = is_bare
        self._node = node

    def boot(self) -> None:
        """Boot the node and, if Pacekeeper is installed, wait until heartbeat is active."""
        self._node.boot()
        if self._is_bare:
            wait_for("the node has booted", lambda: self.run("systemctl", "is-active", "basic.target").returncode == 0)
            return
        wait_for("heartbeat runs", lambda: self.run("systemctl", "is-active", "heartbeat").returncode == 0)

    def run(self, *command: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run a command on the node without checking its exit code."""
        return self._node.run(command, check=False, stdin=stdin)

    def configure(self, configuration: str) -> None:
        """Load a configuration in crm syntax, retrying until the cluster accepts it."""
        wait_for(
            "the configuration is accepted",
            lambda: self.run("crm", "configure", "load", "update", "-", stdin=configuration).returncode == 0,
        )

    def journal(self) -> list[str]:
        """Return the recorded starts and stops in order, without timestamps."""
        lines = self._lab.journal.read_text(encoding="utf-8").splitlines()
        return [" ".join(line.split()[-2:]) for line in lines]

    def power_off(self) -> None:
        """Run `systemctl poweroff` and wait until the node is off."""
        self.run("systemctl", "poweroff")
        self._node.wait_off()

    def close(self) -> None:
        """Kill the node and remove its directory."""
        self._lab.close()
