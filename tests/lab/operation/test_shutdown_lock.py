"""With shutdown-lock, resources stay locked to a stopped node until it returns or the lock is cleared."""

import pytest

from lab.probe import boottime_ms
from tests.drivers.testbed.journal import read, starts
from tests.lab.conftest import ClusterMaker, logged
from tests.lab.operation.test_maintenance import running_on

pytestmark = pytest.mark.lab


@pytest.mark.long(seconds=25, watches=("crmd/recorded/shutdown_locks.py", "crmd/dc/node_states.py"))
def test_resources_wait_for_their_node_unless_the_lock_is_cleared(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    lab, other = cluster.lab, cluster.lab["node2"]
    other.run(["crm", "configure", "property", "shutdown-lock=true"])
    other.run(["crm", "configure", "location", "five-1", "/five/", "100:", "node1"])
    other.run(["cibadmin", "-C", "-o", "resources", "-X", logged("five", lab)])
    other.run(["crm_resource", "--wait"])
    kept = running_on(cluster, "node1")
    assert {"one", "two", "five"} <= kept

    lab["node1"].stop()
    other.run(["crm", "resource", "cleanup"])
    other.run(["crm_resource", "--wait"])
    assert not kept & (running_on(cluster, "node1") | running_on(cluster, "node2"))
    assert "Stopped node1 (LOCKED)" in other.run(["crm_mon", "-1r"]).stdout
    assert 'locked_to="node1"' in other.run(["crm_mon", "-r", "--output-as=xml"]).stdout
    explained = other.run(["crm", "explain", "five"]).stdout
    assert "locked to node1" in explained
    assert "crm resource refresh five node1" in explained

    other.run(["crm_resource", "--refresh", "--resource", "five", "--node", "node1"])
    other.run(["crm_resource", "--wait"])
    assert kept & running_on(cluster, "node2") == {"five"}

    cause = boottime_ms()
    lab["node1"].start()
    cluster.wait("node1 has its services", lambda seen: seen.placements.get("two") == "node1", on="node2", since=cause)
    assert len(starts(read(lab.journal), "one")) == 2
    assert "LOCKED" not in other.run(["crm_mon", "-1r"]).stdout
    assert lab.fencings == []
