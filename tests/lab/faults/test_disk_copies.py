"""Restored and cloned disks on real daemons."""

import pytest
from msgspec.structs import replace

from heartbeat.daemon.state_file import read_state, write_state
from lab.namespaces.lab import Lab, available
from lab.namespaces.network import hardware_address
from tests.drivers.testbed.disk_copies import boot_clone, restore, snapshot
from tests.drivers.testbed.recovery_checks import LOG
from tests.lab.conftest import KEYS, TestCluster, cib

pytestmark = [pytest.mark.lab, pytest.mark.long(seconds=25, watches=("heartbeat/identity", "heartbeat/crypto"))]

NAMES = ["node1", "node2"]


@pytest.fixture
def pair(request):
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(NAMES) as lab:
        links = getattr(request, "param", "") or "\n".join(f"ucast eth0 {lab[name].address}" for name in NAMES)
        lab.write_cluster_files(f"keepalive 500ms\ndeadtime 5\n{links}\nnode node1 node2\nlogfile {LOG}\n", KEYS)
        lab.write_cib(cib(lab, fencing=True, first="node1"))
        cluster = TestCluster(lab, NAMES)
        lab.boot()
        lab.start()
        cluster.wait_running(on="node1")
        yield lab
        cluster.close()


def output(node, *command):
    return node.run(command, check=False).stdout


def wait_for_both(lab):
    lab.wait_for("both nodes are online", lambda: "Online: [ node1 node2 ]" in output(lab["node1"], "crm_mon", "-1"))


@pytest.mark.both_engines
@pytest.mark.parametrize("clock_was_ahead_s", [0, 86_400])
def test_restored_node_rejoins_and_receives_the_configuration(pair, clock_was_ahead_s):
    node = pair["node2"]
    saved = snapshot(pair, "node2")
    node.stop()
    state = read_state(node.directories().state)
    write_state(node.directories().state, replace(state, generation=state.generation + clock_was_ahead_s))
    node.start()
    wait_for_both(pair)
    pair["node1"].run(["crm", "-w", "configure", "property", "batch-limit=17"])
    node.stop()
    node.kill()
    restore(node, saved)
    node.boot()
    node.start()
    wait_for_both(pair)
    assert "batch-limit=17" in output(node, "crm", "configure", "show")
    assert ("node.restored" in output(node, "cat", LOG)) == bool(clock_was_ahead_s)
    assert not pair.fencings


@pytest.mark.parametrize("pair", ["", "bcast eth0", "mcast eth0 239.0.0.43 694 1 0"], indirect=True)
def test_clone_is_refused_and_health_names_both_machines(pair):
    operations = pair.journal.read_text().count("start-end")
    clone = boot_clone(pair, "node1", snapshot(pair, "node1"))
    pair.wait_for("the clone is refused", lambda: "two machines run as node1" in output(clone, "heartbeat", "status"))
    pair.wait_for("node2 knows", lambda: "two machines run as node1" in output(pair["node2"], "heartbeat", "status"))
    health = pair["node2"].run(["crm", "cluster", "health"], check=False)
    assert health.returncode == 1
    for address in (pair["node1"].address, clone.address):
        assert f"{address} (MAC {hardware_address(address)})" in " ".join(health.stdout.split())
    assert "authkeys" not in health.stdout
    assert pair.journal.read_text().count("start-end") == operations

    for name in NAMES:
        pair[name].stop()
        pair[name].start()
        wait_for_both(pair)
    assert "view: none" in output(clone, "heartbeat", "status")
    assert not pair.fencings
