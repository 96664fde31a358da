"""Test recovery from daemons that crash or stall, and the handling of conflicting CIB changes."""

import time
from collections.abc import Iterator

import pytest

from lab.namespaces.lab import Lab, available
from lab.probe import boottime_ms
from tests.drivers.testbed.journal import double_starts, read, starts
from tests.lab.conftest import KEYS, RESOURCES, ClusterMaker, TestCluster, cib, ha_cf

pytestmark = pytest.mark.lab
CIB_XML = "/var/lib/pacekeeper/cib/cib.xml"


@pytest.fixture
def unfenced() -> Iterator[TestCluster]:
    """Two nodes without fencing, both running: what a split does to the resources is not asked here."""
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    names = ["node1", "node2"]
    with Lab.create(names) as lab:
        lab.write_cluster_files(ha_cf(names), KEYS)
        lab.write_cib(cib(lab, fencing=False, first="node1"))
        lab.boot()
        lab.start()
        cluster = TestCluster(lab, names)
        cluster.wait_running(on="node1")
        yield cluster
        cluster.close()


def counts(cluster: TestCluster) -> dict[str, int]:
    return {name: len(starts(read(cluster.lab.journal), name)) for name in RESOURCES}


def said(cluster: TestCluster, node: str, command: str) -> str:
    result = cluster.lab[node].run(["sh", "-c", command], check=False)
    return result.stdout + result.stderr


def log(cluster: TestCluster, node: str) -> str:
    return cluster.lab[node].file("/var/log/ha-log").read_text(errors="replace")


def test_start_is_recovered_after_the_executor_is_killed(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    node = cluster.wait_running(on="node1").placements["four"]
    cluster.lab["node1"].run(["crm", "resource", "stop", "four"])
    cluster.wait("four is stopped", lambda seen: seen.idle and "four" not in seen.placements, on="node1")
    fault = cluster.lab.directory / "faults/four.start"
    fault.write_text("hang\n")
    cause = boottime_ms()
    cluster.lab["node1"].run(["crm", "resource", "start", "four"])
    cluster.lab.wait_for("the start hangs", lambda: any(e.what == "start-hang" for e in read(cluster.lab.journal)))
    fault.unlink()
    cluster.lab[node].kill_daemon("lrmd")
    cluster.wait_running(on="node1", since=cause)
    assert "start of four has no result: the executor died while the operation was running" in log(cluster, node)
    assert "Logged start" not in said(cluster, node, "ps ax")
    assert {name: counts(cluster)[name] for name in ("one", "two", "three")} == {"one": 1, "two": 1, "three": 1}


def test_executor_killed_during_a_stop_does_not_cause_fencing(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    node = cluster.wait_running(on="node1").placements["four"]
    fault = cluster.lab.directory / "faults/four.stop"
    fault.write_text("hang\n")
    cluster.lab["node1"].run(["crm", "resource", "stop", "four"])
    cluster.lab.wait_for("the stop hangs", lambda: any(e.what == "stop-hang" for e in read(cluster.lab.journal)))
    fault.unlink()
    cluster.lab[node].kill_daemon("lrmd")
    cluster.wait("four is stopped", lambda seen: seen.idle and "four" not in seen.placements, on="node1")
    assert "stop of four has no result: the executor died while the operation was running" in log(cluster, node)
    assert cluster.lab.fencings == []
    assert {name: counts(cluster)[name] for name in ("one", "two", "three")} == {"one": 1, "two": 1, "three": 1}


def test_a_controller_that_dies_three_times_in_a_minute_gets_its_node_fenced(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    node, killed = cluster.lab["node2"], 0
    for _ in range(3):
        cluster.lab.wait_for("there is another crmd", lambda: node.daemon_pids("crmd") not in ([], [killed]))  # noqa: B023
        assert cluster.lab.fencings == []
        killed = node.kill_daemon("crmd")
    cluster.lab.wait_for("node2 is fenced", lambda: [name for *_, name in cluster.lab.fencings] == ["node2"])
    cluster.wait_running(on="node1", since=boottime_ms())


@pytest.mark.both_engines(seconds=12)
def test_without_fencing_repeated_controller_crashes_drain_the_node_before_failover(
    unfenced: TestCluster,
) -> None:
    lab, killed = unfenced.lab, [0]
    for _ in range(3):
        killed[0] = lab["node1"].kill_daemon("crmd")
        lab.wait_for("there is another crmd", lambda: lab["node1"].daemon_pids("crmd") not in ([], killed))
    lab.wait_for("the group was started by the other node", lambda: "node2" in starts(read(lab.journal), "one"))
    unfenced.wait_running(on="node1", since=boottime_ms())
    assert double_starts(read(lab.journal)) == []
    assert "Stopping all resources on this node: crmd " in log(unfenced, "node1")


@pytest.mark.long(seconds=20, watches=("crmd/member/membership.py", "crmd/dc/coordinator.py"))
def test_stop_grace_does_not_delay_stops_after_quorum_loss(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(3, fencing=False, start=False)
    lab = cluster.lab
    lab.write_cluster_files(ha_cf(cluster.names, extra="stop-grace 3600\n"), KEYS)
    lab.start()
    cluster.wait_running(on="node1")
    lab.power_cut("node3")
    cluster.wait("node3 is missed", lambda seen: len(seen.members) == 2, on="node1", since=boottime_ms())
    lab.power_cut("node2")
    cluster.wait(
        "node1 runs nothing", lambda seen: "node1" not in seen.placements.values(), on="node1", since=boottime_ms()
    )


@pytest.mark.both_engines(seconds=12)
def test_paused_node_that_cannot_be_fenced_rejoins_without_restarting_resources(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    cluster.lab.fencing_refused = "no power today"
    cluster.lab["node2"].pause()
    time.sleep(3)
    assert "node2: UNCLEAN" in said(cluster, "node1", "crm_mon -1")
    cluster.lab["node2"].resume()
    cause = boottime_ms()
    cluster.wait(
        "all is as before",
        lambda seen: seen.idle and len(seen.members) == 2 and set(RESOURCES) <= set(seen.placements),
        on="node1",
        since=cause,
    )
    assert counts(cluster) == dict.fromkeys(RESOURCES, 1)


@pytest.mark.both_engines(seconds=8)
def test_clean_shutdown_logs_no_warnings(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    begun = log(cluster, "node1")
    cluster.lab["node1"].stop()
    lines = log(cluster, "node1")[len(begun) :].splitlines()
    assert [line for line in lines if any(level in line for level in (" warning: ", " error: ", " critical: "))] == []


@pytest.mark.both_engines(seconds=15)
def test_changes_from_the_losing_partition_are_listed_and_can_be_restored(unfenced: TestCluster) -> None:
    unfenced.lab.cut("node1", "node2")
    for node in ("node1", "node2"):
        unfenced.wait("the half is alone", lambda seen: len(seen.members) == 1, on=node)
    said(unfenced, "node1", "crm configure property cluster-recheck-interval=7min")
    said(unfenced, "node2", "crm configure property batch-limit=7; crm configure property batch-limit=8")
    unfenced.lab.heal()
    unfenced.wait(
        "both are together", lambda seen: len(seen.members) == 2 and seen.idle, on="node1", since=boottime_ms()
    )
    assert "batch-limit=8" in said(unfenced, "node1", "crm configure show")
    listed = said(unfenced, "node1", "crm cib divergences")
    assert "which does not contain this node's changes" in listed
    file = listed.partition(":")[0]
    text = said(unfenced, "node1", f"printf 'cib import {file} lost\ncib diff\ncib commit lost\n' | crm")
    assert "+\tcluster-recheck-interval=7min" in text
    assert "cluster-recheck-interval=7min" in said(unfenced, "node2", "crm configure show")


@pytest.mark.both_engines(seconds=15)
def test_edit_of_cib_xml_is_applied_only_if_the_cluster_is_stopped(unfenced: TestCluster) -> None:
    lab = unfenced.lab
    said(unfenced, "node1", "crm configure property migration-limit=5")
    lab.wait_for("the file has it", lambda: "migration-limit" in said(unfenced, "node1", f"cat {CIB_XML}"))
    said(
        unfenced, "node1", f"sed -i s/migration-limit/migration-limits/ {CIB_XML}; crm configure property batch-limit=3"
    )
    lab.wait_for(
        "the edit is kept aside", lambda: "cib.xml was changed while" in said(unfenced, "node1", "crm cib divergences")
    )
    assert "migration-limits" not in said(unfenced, "node2", "crm configure show")
    for name in ("node2", "node1"):
        lab[name].stop()
    said(unfenced, "node1", f'sed -i \'/migration-limit/s/value="5"/value="9"/\' {CIB_XML}')
    said(unfenced, "node2", f'sed -i \'s/<constraints>/<constraints><rsc_location id="a" foo="1"\\/>/\' {CIB_XML}')
    cause = boottime_ms()
    lab.start()
    unfenced.wait_running(on="node2", since=cause)
    assert "migration-limit=9" in said(unfenced, "node2", "crm configure show")
    assert "rsc_location 'a': attribute 'foo' is not allowed here" in said(unfenced, "node2", "crm cib divergences")
