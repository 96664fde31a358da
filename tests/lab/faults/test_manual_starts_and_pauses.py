"""Test resources that were started outside cluster control, and a node that pauses briefly."""

import time

import pytest

from lab.namespaces.lab import Lab, available
from lab.probe import boottime_ms
from tests.drivers.testbed.journal import read, starts
from tests.drivers.testbed.recovery_checks import LOG
from tests.lab.conftest import KEYS, RESOURCES, TestCluster, cib, ha_cf

pytestmark = pytest.mark.lab

ADDRESS = "172.16.20.77"
PLACE = "/var/lib/data"


@pytest.fixture
def patient():
    """Two nodes with a deadtime of 30 s, which are not started yet."""
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    names = ["node1", "node2"]
    with Lab.create(names) as lab:
        times = ha_cf(names, initdead=60).replace("deadtime 1\n", "deadtime 30\n").replace("500ms", "10")
        lab.write_cluster_files(times, KEYS)
        lab.write_cib(cib(lab, fencing=True, first="node1"))
        cluster = TestCluster(lab, names)
        yield cluster
        cluster.close()


@pytest.mark.long(
    seconds=20, watches=("lrmd/resource_registry.py", "crmd/dc/node_states.py", "crmd/member/dc_follower.py")
)
def test_rejoining_node_detects_a_manually_mounted_disk_and_added_address(patient):
    lab = patient.lab
    for node in lab.nodes.values():
        node.extra_directories = (*node.extra_directories, PLACE)
    device = lab.shared_disk(16)
    lab.boot()
    lab.start()
    patient.wait_running(on="node1")
    first, second = lab["node1"], lab["node2"]
    first.run(
        ["crm", "-F", "-w", "configure", "load", "update", "-"],
        stdin=f"primitive fs Filesystem device={device} directory={PLACE} fstype=ext4\n"
        f"primitive ip IPaddr2 ip={ADDRESS} cidr_netmask=16 nic=eth0\n"
        "group data fs ip\nlocation home data 100: node1\n",
    )

    def holders():
        return lab.at_once(lambda node: node.mounted(device)), lab.at_once(lambda node: node.has_address(ADDRESS))

    lab.wait_for("node1 has both", lambda: holders() == (["node1"], ["node1"]))
    first.run(["crm", "maintenance", "on"])
    second.run(["heartbeat", "stop"])
    second.run(["mount", device, PLACE])
    second.run(["ip", "address", "add", f"{ADDRESS}/16", "dev", "eth0"])
    cause = boottime_ms()
    second.start()
    patient.wait("node2 is back", lambda seen: seen.idle and len(seen.members) == 2, on="node1", since=cause)
    health = first.run(["crm", "cluster", "health"], check=False)
    assert health.returncode == 1
    assert "fs runs on node1, node2: it must be active on only one node" in health.stdout

    first.run(["crm", "maintenance", "off"])
    lab.wait_for("node1 alone has both", lambda: holders() == (["node1"], ["node1"]))
    assert "fs is considered active on node1, node2" in "".join(node.file(LOG).read_text() for node in (first, second))
    assert lab.fencings == []


@pytest.mark.long(
    seconds=50,
    watches=("heartbeat/supervision/", "ipc/pause_aware_timeout.py", "lrmd/agent_timeouts.py", "crmd/dc_term.py"),
)
def test_pause_shorter_than_deadtime_restarts_nothing(patient):
    lab = patient.lab
    lab.boot()
    lab.start()
    patient.wait_running(on="node1")
    node = lab["node1"]

    def what_lives():
        daemons = [node.daemon_pids(name)[:1] for name in ("heartbeat", "crmd", "lrmd")]
        return daemons, {name: starts(read(lab.journal), name) for name in RESOURCES}

    before = what_lives()
    held = lab.directory / "faults/one.monitor"
    for _ in range(3):
        held.write_text("held\n")  # a monitor with 10 s is in flight
        lab.wait_for("it waits", lambda: any(words[:1] == ["sleep"] for _, words in node.processes()))
        node.pause()
        time.sleep(12)
        held.unlink()
        node.resume()
        cause = boottime_ms()
        node.run(["crm_attribute", "-n", "woken", "-l", "reboot", "-v", str(cause)])
        patient.wait_running(on="node1", since=cause)
    assert what_lives() == before
    assert lab.fencings == []
