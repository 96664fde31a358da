"""A node whose state directory is read-only or stalled keeps serving, takes over, and acknowledges no change."""

import pytest

from cib.requests import Request
from crmd.messages import ApplyCib, CibApplied
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.scenario import Scenario
from lab.simulator.world import World

pytestmark = pytest.mark.simulation

REPAIR_MS = 200_000
"""Late enough for a restarted peer on Corosync, which has no lease, to fence the node."""


def change(name):
    request = Request("create", section="crm_config", xml=b'<cluster_property_set id="%s"/>' % name)
    return lambda number: ApplyCib(number, (request,))


def started_with_bad_disk(stack, count, condition):
    """Return a running cluster whose node n1 has a bad disk."""
    numbers = tuple(range(1, count + 1))
    conf = CorosyncConf(numbers, two_node=count == 2, wait_for_all=count == 2) if stack == "corosync" else None
    scenario = Scenario(0, tuple(f"n{number}" for number in numbers), fencing=True, faults=(), corosync=conf)
    world = World(0)
    cluster = (CorosyncCluster if conf else SimulatedCluster)(world, scenario)
    cluster.start()
    world.run(15_000)
    assert cluster.unsettled() == ""
    disk = cluster.machines["n1"].disk
    if condition == "stalled":
        disk.hangs_until = REPAIR_MS
    else:
        disk.full = disk.state_file_fails = True
    return world, cluster


def assert_each_service_runs_once(cluster):
    for name in cluster.clients.expected_resources():
        assert sum(name in machine.resources.active for machine in cluster.machines.values()) == 1, name


@pytest.mark.parametrize("condition", ["read-only", "stalled"])
@pytest.mark.parametrize("count", [2, 3])
@pytest.mark.parametrize("stack", ["native", "corosync"])
def test_node_takes_over_and_recovers_after_the_repair(stack, count, condition):
    world, cluster = started_with_bad_disk(stack, count, condition)
    node, peer = cluster.machines["n1"], cluster.machines["n2"]
    daemon, replies = node.messaging, []
    cluster.boots_after_reset = False
    peer.power_off("power cut")
    world.run(30_000)
    assert node.messaging is daemon
    assert node.resources.active
    assert_each_service_runs_once(cluster)

    cluster.clients.ask(change(b"unstored"), replies.append, node)
    world.run(62_000)
    (reply,) = replies
    assert not isinstance(reply, CibApplied)

    peer.power_on()  # The restarted peer needs a view number that the node has not reserved.
    world.run(REPAIR_MS - 1000)
    assert_each_service_runs_once(cluster)
    assert daemon.core.view is None or daemon.core.view.number <= node.disk.heartbeat.voted

    node.disk.full = node.disk.state_file_fails = False
    cluster.heal()
    world.run(REPAIR_MS + 20_000)
    assert cluster.unsettled() == ""
    assert stack == "corosync" or node.messaging is daemon
    cluster.clients.ask(change(b"stored"), replies.append, node)
    world.run(REPAIR_MS + 23_000)
    assert isinstance(replies[1], CibApplied)


def test_fence_race_is_safe_without_the_record_of_running_alone():
    world, cluster = started_with_bad_disk("native", 2, "read-only")
    cluster.boots_after_reset = False
    cluster.machines["n2"].disk.state_file_fails = True
    cluster.network.cut("n1", "n2")
    cluster.network.cut("n2", "n1")
    world.run(35_000)
    (loser,) = (machine for machine in cluster.machines.values() if not machine.powered)
    assert not loser.disk.heartbeat.contested
    assert_each_service_runs_once(cluster)
    loser.disk.full = loser.disk.state_file_fails = False
    loser.power_on()
    world.run(65_000)
    assert_each_service_runs_once(cluster)
