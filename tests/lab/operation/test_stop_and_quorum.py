"""`crm cluster stop` keeps the quorum of the other nodes, and never blocks the shutdown of a machine."""

import pytest

pytestmark = pytest.mark.lab


@pytest.mark.both_engines(seconds=15)
def test_only_crm_refuses_to_stop_the_node_that_holds_the_quorum(make_cluster):
    cluster = make_cluster(3)
    second, third = cluster.lab["node2"], cluster.lab["node3"]
    third.run(["crm", "cluster", "stop"])
    cluster.lab.wait_for("node3 has left", lambda: "node3" not in second.run(["crm_node", "-p"]).stdout)

    refused = second.run(["sh", "-c", "! crm cluster stop 2>&1"]).stdout
    assert "node1 would lose quorum: start node3 first" in refused
    assert second.run(["crm_node", "-q"]).stdout.strip() == "1"
    assert "is stopped" in second.run(["heartbeat", "stop"]).stdout
