"""A lab cluster that Debian's `fence_ipmilan` fences through simulated BMCs."""

import sys

from lxml import etree

from lab.namespaces.node import LabError
from tests.drivers.testbed import bmcs
from tests.drivers.testbed.journal import double_starts, read
from tests.lab.conftest import KEYS

ACTIVE = "node1"
PASSIVE = "node2"
UNFINISHED = "//nodes/node[@unclean='true' or @pending='true'] | //fence_event[@status='pending']"


class Cluster:
    """A cluster with IPMI fencing. The resource `db` runs on `ACTIVE`."""

    def __init__(self, lab, devices, deadtime_s, parameters):
        self.lab = lab
        self.bmcs = devices
        links = "".join(f"ucast eth0 {node.address}\n" for node in lab.nodes.values())
        timing = f"keepalive 500ms\ndeadtime {deadtime_s}\ninitdead 60\n"
        lab.write_cluster_files(f"logfile /var/log/ha-log\n{timing}{links}node {' '.join(lab.nodes)}\n", KEYS)
        lab.boot()
        lab.start()
        lab.wait_for("all nodes are online", lambda: self._agrees(ACTIVE, set(lab.nodes)))
        self.configure(
            *(
                f"primitive fence-{name} stonith:fence_ipmilan ip={bmc.address} {bmcs.LOGIN} pcmk_host_list={name}"
                f" {parameters}"
                for name, bmc in devices.items()
            ),
            f"primitive db ocf:lab:Logged lab={lab.directory} op monitor interval=10s",
            f"location prefer db 100: {ACTIVE}",
        )
        assert self.db_nodes() == [ACTIVE]

    def configure(self, *lines):
        self.lab[ACTIVE].run(["crm", "-F", "-w", "configure", "load", "update", "-"], stdin="\n".join([*lines, ""]))

    def running(self):
        return {name for name, node in self.lab.nodes.items() if node.is_on and node.daemon_pids("crmd")}

    def db_nodes(self):
        return [name for name in self.running() if (self.lab[name].directories().run.parent / "Logged-db").exists()]

    def db_starts(self):
        return sum(line.split()[2:4] == ["db", "start-begin"] for line in self.lab.journal.read_text().splitlines())

    def power_commands(self):
        return {name: bmc.actions() for name, bmc in self.bmcs.items() if bmc.commands}

    def wait_until_peer_is_lost(self):
        self.lab.wait_for("a node is unclean", lambda: "UNCLEAN" in self.lab[ACTIVE].run(["crm_mon", "-1"]).stdout)

    def wait_for_outcome(self):
        """Wait until all nodes are down, or the fencing has ended with a power-on and `db` runs."""
        self.lab.wait_for("the cluster has finished its reaction", self._has_finished, 180)

    def _has_finished(self):
        try:
            running = self.running()
            return (
                all(self._agrees(name, running) and not self._runs_fence_agent(name) for name in running)
                and not any(bmc.is_switching for bmc in self.bmcs.values())
                and (not running or (bool(self.db_nodes()) and self._has_power_again()))
                and self.running() == running
            )
        except LabError:  # A node has just lost power.
            return False

    def _has_power_again(self):
        return all(bmc.has_power for bmc in self.bmcs.values() if bmc.commands)

    def _agrees(self, name, online):
        """Return whether a node reports exactly the given nodes as online, and no unfinished fencing."""
        result = self.lab[name].run(["crm_mon", "-1", "--output-as=xml"], check=False)
        if result.returncode:
            return False
        status = etree.fromstring(result.stdout.encode())
        return set(status.xpath("nodes/node[@online='true']/@name")) == online and not status.xpath(UNFINISHED)

    def _runs_fence_agent(self, name):
        return any("sbin/fence_" in word for _, command in self.lab[name].processes() for word in command)


def check_journal(lab):
    """Assert that `db` never ran twice. Print the logs, which pytest shows if the test has failed."""
    for name, node in lab.nodes.items():
        sys.stdout.write(f"--- log of {name}\n{node.file('/var/log/ha-log').read_text()[-12_000:]}")
    assert double_starts(read(lab.journal)) == []
