"""In a partitioned two-node cluster, the arbiter or a ping address determines which node is fenced."""

import pytest

from tests.lab.conftest import KEYS, RESOURCES, ClusterMaker, TestCluster, ha_cf

pytestmark = pytest.mark.lab


@pytest.mark.long(seconds=55, watches=("heartbeat/arbiter", "heartbeat/quorum/votes.py"))
def test_arbiter_and_ping_address_choose_the_surviving_node(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, start=False)
    lab = cluster.lab
    third, router = lab.add_node("third"), lab.add_node("router")
    lab.boot()
    extra = f"arbiter third {third.address}\nping {router.address}\nwait_for_all on\n"
    lab.write_cluster_files(ha_cf(cluster.names, extra=extra), KEYS)
    arbiter = third.spawn(["heartbeat", "arbiter"])
    lab.start(cluster.names)
    cluster.wait_running(on="node1")
    for name in cluster.names:
        says(cluster, name, "arbiter third: answers")
        says(cluster, name, f"ping {router.address}: answers")

    lab.cut("node1", "node2")
    lab.wait_for("one of them is fenced", lambda: len(lab.fencings) == 1)
    loser = lab.fencings[0][2]
    (winner,) = {*cluster.names} - {loser}
    all_on(cluster, winner)
    says(cluster, winner, "has given its vote to this node")

    lab.cut("node1", "node2")  # its reset has undone a part
    lab[loser].start()
    says(cluster, loser, f"{winner} is still active and holds the vote of the arbiter third")
    assert len(lab.fencings) == 1, "who comes up alone leaves the winner alone"

    lab.heal()
    cluster.wait("both are members", lambda sight: sight.idle and len(sight.members) == 2, on=winner)
    lab.power_cut("third")
    arbiter.wait()
    for name in cluster.names:
        says(cluster, name, "arbiter third: no answer; both nodes are operating without the arbiter")
    lab.cut("node1", "router")
    lab.cut("node1", "node2")
    lab.wait_for("the other one is fenced", lambda: len(lab.fencings) == 2)
    assert lab.fencings[1][2] == "node1", "it reached nobody"
    all_on(cluster, "node2")

    lab.power_cut("node2")
    lab.heal()
    lab["node1"].start()
    says(cluster, "node1", "stonith_admin --confirm=node2")
    lab["node1"].run(["stonith_admin", "--confirm=node2"])
    all_on(cluster, "node1")


def says(cluster: TestCluster, name: str, text: str) -> None:
    """Wait until `heartbeat status` of a node says so."""
    node = cluster.lab[name]
    cluster.lab.wait_for(f"{name} says: {text}", lambda: text in node.run(["heartbeat", "status"], check=False).stdout)


def all_on(cluster: TestCluster, name: str) -> None:
    """Wait until everything runs on one node."""
    cluster.wait(
        f"everything runs on {name}", lambda seen: all(seen.placements.get(one) == name for one in RESOURCES), on=name
    )
