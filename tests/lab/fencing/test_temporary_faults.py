"""Fence races and faults that end during fencing, with Debian's agents and devices that act after a delay."""

import shutil
import sys
import time
from contextlib import ExitStack

import pytest
from lxml import etree

from lab.namespaces import corosync
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import LabError
from lab.testbed import bmcs
from lab.testbed.journal import double_starts, read
from tests.lab import power_devices
from tests.lab.conftest import KEYS

WATCHED = ("stonith/", "crmd/dc/fencing_", "crmd/dc/node_", "lab/testbed/bmcs.py")
pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=35, watches=WATCHED)]

ACTIVE = "node1"
PASSIVE = "node2"
PDUS = {"pdu-a": "172.16.20.201", "pdu-b": "172.16.20.202"}
UNFINISHED = "//nodes/node[@unclean='true' or @pending='true'] | //fence_event[@status='pending']"


class Cluster:
    """A cluster with a deadtime of 3 s and IPMI fencing. The resource `db` runs on `ACTIVE`."""

    def __init__(self, lab, devices):
        self.lab = lab
        self.bmcs = devices
        links = "".join(f"ucast eth0 {node.address}\n" for node in lab.nodes.values())
        timing = "keepalive 500ms\ndeadtime 3\ninitdead 60\n"
        lab.write_cluster_files(f"logfile /var/log/ha-log\n{timing}{links}node {' '.join(lab.nodes)}\n", KEYS)
        lab.boot()
        lab.start()
        lab.wait_for("all nodes are online", lambda: self._agrees(ACTIVE, set(lab.nodes)))
        self.configure(
            *(
                f"primitive fence-{name} stonith:fence_ipmilan ip={bmc.address} {bmcs.LOGIN} pcmk_host_list={name}"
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
        """Wait until no fencing is in progress, and either `db` runs or all nodes are down."""
        self.lab.wait_for("the cluster has finished its reaction", self._has_finished, 180)

    def _has_finished(self):
        try:
            running = self.running()
            return (
                all(self._agrees(name, running) and not self._runs_fence_agent(name) for name in running)
                and not any(bmc.is_switching for bmc in self.bmcs.values())
                and bool(self.db_nodes() or not running)
                and self.running() == running
            )
        except LabError:  # A node has just lost power.
            return False

    def _agrees(self, name, online):
        """Return whether a node reports exactly the given nodes as online, and no unfinished fencing."""
        result = self.lab[name].run(["crm_mon", "-1", "--output-as=xml"], check=False)
        if result.returncode:
            return False
        status = etree.fromstring(result.stdout.encode())
        return set(status.xpath("nodes/node[@online='true']/@name")) == online and not status.xpath(UNFINISHED)

    def _runs_fence_agent(self, name):
        return any("sbin/fence_" in word for _, command in self.lab[name].processes() for word in command)


@pytest.fixture
def ipmi_cluster(lab_engine):
    if reason := available() or bmcs.missing() or (lab_engine == "corosync" and corosync.missing()):
        pytest.skip(reason)
    if not all(shutil.which(tool, path="/usr/sbin:/usr/bin") for tool in ("fence_ipmilan", "ipmitool", "snmpset")):
        pytest.skip("needs Debian's fence-agents, ipmitool and snmp")
    with ExitStack() as stack:

        def make(count=2):
            lab = stack.enter_context(Lab.create([f"node{number + 1}" for number in range(count)]))
            stack.callback(check_journal, lab)
            return Cluster(lab, stack.enter_context(bmcs.simulated_bmcs(lab, boot_nodes=False)))

        yield make


def check_journal(lab):
    """Assert that `db` never ran twice. Print the logs, which pytest shows if the test has failed."""
    for name, node in lab.nodes.items():
        sys.stdout.write(f"--- log of {name}\n{node.file('/var/log/ha-log').read_text()[-12_000:]}")
    assert double_starts(read(lab.journal)) == []


@pytest.mark.both_engines
@pytest.mark.parametrize("seconds_after_detection", [1, 4, 12])
def test_switch_outage_that_hides_the_bmcs_resets_no_node_of_a_pair(ipmi_cluster, seconds_after_detection):
    """The outage ends early in the race delay, just before its end, or while both nodes' agents retransmit."""
    cluster = ipmi_cluster()
    with cluster.lab.switch_outage():
        cluster.wait_until_peer_is_lost()
        time.sleep(seconds_after_detection)
    cluster.wait_for_outcome()
    assert cluster.power_commands() == {}
    assert (cluster.db_nodes(), cluster.db_starts()) == ([ACTIVE], 1)


@pytest.mark.both_engines
def test_switch_outage_resets_none_of_three_nodes(ipmi_cluster):
    cluster = ipmi_cluster(3)
    with cluster.lab.switch_outage():
        cluster.lab.wait_for("db has stopped without quorum", lambda: not cluster.db_nodes())
        cluster.lab["node3"].unplug()
    time.sleep(1)  # The ports of a switch do not return at the same moment.
    cluster.lab["node3"].plug()
    cluster.wait_for_outcome()
    assert cluster.power_commands() == {}
    assert len(cluster.db_nodes()) == 1


@pytest.mark.both_engines
def test_partition_that_ends_while_the_bmc_acts_leaves_no_node_off(ipmi_cluster):
    cluster = ipmi_cluster()
    cluster.bmcs[PASSIVE].latency_s = 3
    with cluster.lab.switch_outage(hides_fence_devices=False):
        cluster.lab.wait_for("a BMC has received a command", cluster.power_commands)
    cluster.wait_for_outcome()
    assert cluster.power_commands() == {PASSIVE: ["off", "on"]}
    assert (cluster.db_nodes(), cluster.db_starts()) == ([ACTIVE], 1)


@pytest.mark.parametrize("seconds_after_detection", [4, 10])
def test_active_node_wins_the_race_if_the_bmcs_return_before_the_cluster_link(ipmi_cluster, seconds_after_detection):
    cluster = ipmi_cluster()
    with cluster.lab.switch_outage():
        cluster.lab.cut(ACTIVE, PASSIVE)
        cluster.wait_until_peer_is_lost()
        time.sleep(seconds_after_detection)
    cluster.wait_for_outcome()
    assert cluster.power_commands() == {PASSIVE: ["off", "on"]}
    assert (cluster.db_nodes(), cluster.db_starts()) == ([ACTIVE], 1)


@pytest.mark.both_engines
@pytest.mark.parametrize("parameter", ["pcmk_delay_base", "delay"])
def test_delay_on_one_device_lets_its_node_win_the_race(ipmi_cluster, parameter):
    cluster = ipmi_cluster()
    cluster.lab[ACTIVE].run(["crm", "-w", "resource", "param", f"fence-{PASSIVE}", "set", parameter, "5"])
    with cluster.lab.switch_outage(hides_fence_devices=False):
        cluster.lab.wait_for("a BMC has received a command", cluster.power_commands)
        cluster.wait_for_outcome()
    assert cluster.power_commands() == {ACTIVE: ["off", "on"]}
    assert cluster.db_nodes() == [PASSIVE]


@pytest.mark.both_engines
@pytest.mark.parametrize("count", [2, 3])
def test_node_that_resumes_while_its_bmc_acts_is_reset_once(ipmi_cluster, count):
    cluster = ipmi_cluster(count)
    cluster.bmcs[ACTIVE].latency_s = 1.5
    with cluster.lab[ACTIVE].stalled():
        cluster.lab.wait_for("a BMC has received a command", cluster.power_commands)
    cluster.wait_for_outcome()
    assert cluster.power_commands() == {ACTIVE: ["off", "on"]}
    assert len(cluster.db_nodes()) == 1


def test_active_node_wins_the_race_while_one_power_feed_is_off(ipmi_cluster):
    cluster = ipmi_cluster()
    lab = cluster.lab
    for address in PDUS.values():
        lab.device_host.run(["ip", "address", "add", f"{address}/16", "dev", "eth0"])
    server = [sys.executable, "-IS", power_devices.__file__, "strips", *PDUS.values()]
    environment = {"POWER_SWITCH": f"{lab.directory}/power"}
    lab.device_host.run(["sh", "-c", '"$@" >/dev/null 2>&1 &', "sh", *server], env=environment)
    lab[ACTIVE].run(["fence_apc_snmp"], stdin=f"ip={PDUS['pdu-a']}\ncommunity=private\nplug=1,2\naction=off\n")
    cluster.configure(
        *(
            f'primitive {name} stonith:fence_apc_snmp ip={address} community=private pcmk_host_map="node1:1;node2:2"'
            for name, address in PDUS.items()
        ),
        "fencing_topology node1: pdu-a,pdu-b node2: pdu-a,pdu-b",
    )
    with lab.switch_outage(hides_fence_devices=False):
        lab.wait_for("a node has lost power", lambda: lab.fencings)
        cluster.wait_for_outcome()
    assert [(action, name) for _, action, name in lab.fencings] == [("off", PASSIVE), ("on", PASSIVE)]
    assert (cluster.db_nodes(), cluster.db_starts()) == ([ACTIVE], 1)
