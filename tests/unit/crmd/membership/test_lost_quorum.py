"""With no-quorum-policy=fence, only nodes that are partitioned from the quorum reset themselves."""

import pytest

from heartbeat.messages import Quorum
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import STACK, cib, option, running_cluster, three, two

FENCE = option("no-quorum-policy", "fence")


def reset(cluster: Stage) -> list[str]:
    cluster.run(5000)
    return sorted(line.split()[1] for line in cluster.trace if " reset: " in line)


def test_all_members_of_a_minority_partition_reset_themselves() -> None:
    cluster = running_cluster("n1", "n2", "n3", "n4", "n5", cib=cib(*STACK, stonith=True, options=FENCE))
    cluster.fence_ok = False
    cluster.install("n1", "n2", lost=("n3", "n4", "n5"))
    cluster.install("n3", "n4", "n5", lost=("n1", "n2"))
    assert reset(cluster) == ["n1", "n2"]


@pytest.mark.parametrize(("stonith", "more"), [(False, ""), (True, option("maintenance-mode", "true"))])
def test_no_reset_without_fencing_or_in_maintenance_mode(stonith: bool, more: str) -> None:
    cluster = three(stonith=stonith, options=FENCE + more)
    cluster.install("n1", lost=("n2", "n3"))
    assert reset(cluster) == []


def test_a_node_that_never_had_quorum_waits() -> None:
    cluster = Stage("n1", "n2", "n3", cib=cib(*STACK, stonith=True, options=FENCE))
    cluster.boot("n1")
    cluster.run(20)
    cluster.install("n1", lost=("n2", "n3"))
    assert reset(cluster) == []


def test_the_last_node_stops_its_services_when_the_others_were_shut_down() -> None:
    cluster = three(stonith=True, options=FENCE)
    for name in ("n3", "n2"):
        cluster.stop_node(name)
        cluster.run(3000)
    assert reset(cluster) == []
    assert ([machine.name for machine in cluster.live()], cluster.where("a")) == (["n1"], [])


def test_node_in_a_two_node_cluster_may_wait_for_the_arbiter() -> None:
    cluster = two(stonith=True, options=FENCE)
    cluster.quorum_of = lambda _: Quorum(False, "none", 1, 2, config_writes=False)
    cluster.install("n1", lost=("n2",))
    assert reset(cluster) == []
