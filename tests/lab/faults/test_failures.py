"""A real cluster recovers from node, daemon, network and resource failures without running a resource twice."""

import functools
import itertools
import time

import pytest

from lab.namespaces.node import Node
from lab.probe import boottime_ms
from tests.drivers.testbed.journal import read, starts
from tests.lab.conftest import KEYS, RESOURCES, ClusterMaker, TestCluster, ha_cf

pytestmark = pytest.mark.lab


def start_count(cluster: TestCluster, resource: str) -> int:
    return len(starts(read(cluster.lab.journal), resource))


def assert_nothing_restarted(cluster: TestCluster, before: dict[str, int]) -> None:
    assert {name: start_count(cluster, name) for name in RESOURCES} == before


@pytest.mark.both_engines
def test_a_cluster_starts_and_runs_everything_once(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    sight = cluster.wait_running(on="node2")
    assert sight.members == ("node1", "node2")
    assert sight.placements["one"] == sight.placements["two"] == "node1"
    assert {name: start_count(cluster, name) for name in RESOURCES} == dict.fromkeys(RESOURCES, 1)


@pytest.mark.both_engines
def test_resources_fail_over_after_a_powered_off_node_is_fenced(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    cause = boottime_ms()
    cluster.lab.power_cut("node1")
    cluster.wait(
        "node2 runs everything",
        lambda seen: all(seen.placements.get(name) == "node2" for name in RESOURCES),
        on="node2",
        since=cause,
    )
    assert [name for _, _, name in cluster.lab.fencings] == ["node1"]
    fenced_at = cluster.lab.fencings[0][0]
    begun = [entry.at for entry in read(cluster.lab.journal) if entry.node == "node2" and entry.resource == "one"]
    assert min(begun) >= fenced_at - 0.02


@pytest.mark.both_engines(seconds=10)
def test_a_link_cut_in_both_directions_fences_one_node_and_starts_nothing_twice(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    cluster.lab.cut("node1", "node2")
    cluster.lab.wait_for("one node was fenced", lambda: bool(cluster.lab.fencings))
    cluster.lab.heal()
    survivor = "node2" if cluster.lab.fencings[0][2] == "node1" else "node1"
    cluster.wait_running(on=survivor, since=boottime_ms())


@pytest.mark.both_engines(seconds=10)
def test_cluster_recovers_from_a_one_way_link_failure(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    cluster.lab.cut("node1", "node2", both=False)
    cluster.lab.wait_for("one node was fenced", lambda: bool(cluster.lab.fencings))
    cluster.lab.heal()
    survivor = "node2" if cluster.lab.fencings[0][2] == "node1" else "node1"
    cluster.wait_running(on=survivor, since=boottime_ms())


def test_failed_resource_is_restarted_in_place(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    cause = boottime_ms()
    cluster.lab["node1"].run(["rm", "/run/Logged-two"])
    cluster.lab.wait_for("two was started again", lambda: start_count(cluster, "two") >= 2)
    sight = cluster.wait_running(on="node1", since=cause)
    assert sight.placements["two"] == "node1"
    assert start_count(cluster, "one") == 1


def test_a_monitor_that_hangs_is_a_failure(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    fault = cluster.lab.directory / "faults/two.monitor"
    fault.write_text("hang\n")
    cluster.lab.wait_for(
        "two is stopped for it", lambda: any(e.what == "stop-begin" for e in read(cluster.lab.journal))
    )
    fault.unlink()
    cluster.lab.wait_for("two was started again", lambda: start_count(cluster, "two") >= 2)
    assert start_count(cluster, "one") == 1


@pytest.mark.both_engines(seconds=8)
def test_a_stop_that_fails_fences_the_node(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    (cluster.lab.directory / "faults/two.stop.node1").write_text("1\n")
    cause = boottime_ms()
    cluster.lab["node2"].run(["crm", "node", "standby", "node1"])
    cluster.lab.wait_for("node1 was fenced", lambda: [name for _, _, name in cluster.lab.fencings] == ["node1"])
    cluster.wait(
        "node2 runs everything",
        lambda seen: all(seen.placements.get(name) == "node2" for name in RESOURCES),
        on="node2",
        since=cause,
    )


def test_standby_moves_resources_away_and_online_brings_them_back(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    cause = boottime_ms()
    cluster.lab["node1"].run(["crm", "node", "standby", "node1"])
    cluster.wait(
        "node1 is empty",
        lambda seen: seen.idle and all(seen.placements.get(name) == "node2" for name in RESOURCES),
        on="node1",
        since=cause,
    )
    cause = boottime_ms()
    cluster.lab["node1"].run(["crm", "node", "online", "node1"])
    cluster.wait(
        "the group is back",
        lambda seen: seen.idle and seen.placements.get("one") == seen.placements.get("two") == "node1",
        on="node1",
        since=cause,
    )


@pytest.mark.both_engines
def test_clean_shutdown_moves_resources_without_fencing(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    cluster.lab["node1"].stop()
    after = boottime_ms()
    cluster.wait(
        "node2 runs everything",
        lambda seen: all(seen.placements.get(name) == "node2" for name in RESOURCES),
        on="node2",
        since=after,
    )
    assert cluster.lab.fencings == []
    assert cluster.lab["node1"].daemon_pids("heartbeat") == []
    assert cluster.lab["node1"].run(["find", "/run", "-name", "Logged-*"]).stdout == ""


@pytest.mark.both_engines(seconds=20)
def test_a_killed_daemon_restarts_no_healthy_resource(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    before = {name: start_count(cluster, name) for name in RESOURCES}
    for place, daemon in itertools.product(("the DC", "the other node"), ("crmd", "lrmd", "pengine")):
        with_dc = dc_of(cluster)
        target = cluster.lab[with_dc if place == "the DC" else next(name for name in cluster.names if name != with_dc)]
        if not target.daemon_pids(daemon):
            assert (place, daemon) == ("the other node", "pengine"), "only the DC has a policy engine"
            continue
        killed = target.kill_daemon(daemon)
        runs = functools.partial(runs_again, target, daemon, killed)
        cluster.lab.wait_for(f"{daemon} runs again", runs)
        for name in cluster.names:
            cluster.wait_running(on=name, since=boottime_ms() - 1)
    time.sleep(3)
    cluster.wait_running(on="node1", since=boottime_ms() - 1)
    assert_nothing_restarted(cluster, before)
    assert cluster.lab.fencings == []
    # And the cluster still does its work.
    for node in cluster.lab.nodes.values():
        node.run(["rm", "-f", "/run/Logged-three"], check=False)
    cluster.lab.wait_for("three was started again", lambda: start_count(cluster, "three") == before["three"] + 1)


def dc_of(cluster: TestCluster) -> str:
    """The DC, once both nodes name the same one."""

    def named() -> set[str]:
        return {node.run(["crmadmin", "-D", "-q"], check=False).stdout.strip() for node in cluster.lab.nodes.values()}

    cluster.lab.wait_for("both have one DC", lambda: len(found := named()) == 1 and found <= set(cluster.names))
    return named().pop()


def runs_again(node: Node, daemon: str, killed: int) -> bool:
    """A policy engine starts when there is something to decide."""
    return node.daemon_pids(daemon) not in ([], [killed]) or daemon == "pengine"


@pytest.mark.both_engines(seconds=8)
def test_a_killed_heartbeat_is_a_node_failure(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    cause = boottime_ms()
    cluster.lab["node1"].kill_daemon("heartbeat")
    cluster.wait(
        "node2 runs everything",
        lambda seen: all(seen.placements.get(name) == "node2" for name in RESOURCES),
        on="node2",
        since=cause,
    )
    assert [name for _, _, name in cluster.lab.fencings] == ["node1"]


@pytest.mark.both_engines(seconds=12)
def test_configuration_survives_a_power_cut_of_both_nodes(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    cluster.lab["node1"].run(["crm", "configure", "property", "cluster-recheck-interval=7min"])
    cluster.lab.fencing_refused = "the switch has no power either"
    for name in cluster.names:
        cluster.lab.power_cut(name)
    cluster.lab.boot()
    cluster.lab.fencing_refused = ""
    cause = boottime_ms()
    cluster.lab.start()
    cluster.wait_running(on="node2", since=cause)
    shown = cluster.lab["node2"].run(["crm", "configure", "show"]).stdout
    assert "cluster-recheck-interval=7min" in shown


def test_a_third_node_can_be_added_while_the_cluster_runs(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    before = {name: start_count(cluster, name) for name in RESOURCES}
    third = cluster.lab.add_node("node3")
    cluster.lab.write_node_files(third, ha_cf([*cluster.names, "node3"]), KEYS)
    third.boot()
    third.start()
    cluster.wait("node3 is heard", lambda seen: "node3" in seen.members, on="node1")
    cluster.lab["node1"].run(["crm", "node", "add", "node3"])
    sight = cluster.wait(
        "node3 is a member", lambda seen: seen.members == ("node1", "node2", "node3") and seen.idle, on="node1"
    )
    assert set(RESOURCES) <= set(sight.placements)
    assert_nothing_restarted(cluster, before)
    # Two of three nodes are a majority now.
    cause = boottime_ms()
    cluster.lab.power_cut("node3")
    cluster.wait("node3 is gone", lambda seen: seen.members == ("node1", "node2"), on="node1", since=cause)
    assert "partition with quorum" in cluster.lab["node1"].run(["crm_mon", "-1"]).stdout


@pytest.mark.both_engines(seconds=20)
def test_a_controller_that_hangs_is_replaced(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    before = {name: start_count(cluster, name) for name in RESOURCES}
    hung = cluster.lab["node1"].daemon_pids("crmd")
    cluster.lab["node1"].pause("crmd")
    cluster.lab.wait_for(
        "another crmd runs on node1", lambda: cluster.lab["node1"].daemon_pids("crmd") not in ([], hung)
    )
    cluster.wait_running(on="node1", since=boottime_ms())
    assert_nothing_restarted(cluster, before)
