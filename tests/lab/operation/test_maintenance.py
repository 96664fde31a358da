"""Unmanaged resources keep running when the cluster software stops, and are not started a second time."""

import pytest

from lab.probe import boottime_ms
from tests.drivers.testbed.journal import read, starts
from tests.lab.conftest import RESOURCES, ClusterMaker, TestCluster

SHOWN = ["crm_mon", "-1", "--include=advice"]
pytestmark = pytest.mark.lab


def running_on(cluster: TestCluster, name: str) -> set[str]:
    """What runs on a node in truth."""
    found = cluster.lab[name].run(["find", "/run", "-maxdepth", "1", "-name", "Logged-*"]).stdout
    return {line.rpartition("Logged-")[2] for line in found.splitlines()}


def set_maintenance(cluster: TestCluster, value: str, *, on: str) -> None:
    cluster.lab[on].run(["crm", "configure", "property", f"maintenance-mode={value}"])


@pytest.mark.both_engines(seconds=12)
def test_resources_in_maintenance_survive_a_cluster_restart(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    node = cluster.lab["node1"]
    before = {name: starts(read(cluster.lab.journal), name) for name in RESOURCES}
    set_maintenance(cluster, "true", on="node1")
    said = node.run(["heartbeat", "stop"]).stdout
    assert "left running" in said
    assert "one" in said
    assert running_on(cluster, "node1") >= {"one", "two"}
    other = cluster.lab["node2"]
    cluster.lab.wait_for("the saved claims", lambda: "pacekeeper-claim-" in other.run(["cibadmin", "-Q"]).stdout)
    assert "pacekeeper-claim" not in other.run(["crm", "configure", "show"]).stdout
    assert "resource=one" in other.run(["crm", "configure", "show", "pacekeeper-claims"]).stdout
    cause = boottime_ms()
    node.start()
    cluster.wait("node1 is back", lambda seen: seen.idle and len(seen.members) == 2, on="node1", since=cause)
    cause = boottime_ms()
    set_maintenance(cluster, "false", on="node1")
    cluster.wait_running(on="node1", since=cause)
    assert {name: starts(read(cluster.lab.journal), name) for name in RESOURCES} == before
    assert cluster.lab.fencings == []
    assert "attributes" not in node.run(["crm", "configure", "show", "type:node"]).stdout


@pytest.mark.both_engines(seconds=12)
def test_without_fencing_resources_left_running_are_not_started_elsewhere(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, fencing=False)
    here = running_on(cluster, "node1")
    assert {"one", "two"} <= here
    begun = starts(read(cluster.lab.journal), "one")
    set_maintenance(cluster, "true", on="node1")
    cluster.lab["node1"].stop()
    assert running_on(cluster, "node1") == here

    set_maintenance(cluster, "false", on="node2")
    cluster.lab.wait_for(
        "the notice appears", lambda: "node1 may still be active" in cluster.lab["node2"].run(SHOWN).stdout
    )
    assert running_on(cluster, "node2") == set(RESOURCES) - here

    cause = boottime_ms()
    cluster.lab["node1"].start()
    sight = cluster.wait_running(on="node2", since=cause)
    assert sight.placements["one"] == "node1"
    assert starts(read(cluster.lab.journal), "one") == begun
    assert "left-running" not in cluster.lab["node2"].run(["crm", "configure", "show"]).stdout


def test_manual_confirmation_releases_resources_left_running(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, fencing=False)
    cluster.lab["node2"].run(["crm", "resource", "unmanage", "service"])
    cluster.lab["node1"].stop()
    assert {"one", "two"} <= running_on(cluster, "node1")
    cluster.lab.power_cut("node1")
    cluster.lab["node2"].run(["crm", "resource", "manage", "service"])
    cluster.lab.wait_for(
        "the notice appears", lambda: "node1 may still be active" in cluster.lab["node2"].run(SHOWN).stdout
    )
    cause = boottime_ms()
    cluster.lab["node2"].run(["stonith_admin", "--confirm=node1"])
    cluster.wait_running(on="node2", since=cause)


@pytest.mark.both_engines(seconds=10)
def test_with_fencing_the_node_is_reset_before_its_services_start_elsewhere(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    set_maintenance(cluster, "true", on="node1")
    cluster.lab["node1"].stop()
    refused = cluster.lab["node2"].run(["crm", "maintenance", "off"], check=False)
    assert refused.returncode
    assert "would fence node1" in refused.stdout + (refused.stderr or "")
    assert cluster.lab.fencings == []
    cause = boottime_ms()
    cluster.lab["node2"].run(["crm", "-F", "maintenance", "off"])
    cluster.wait_running(on="node2", since=cause)
    assert len(cluster.lab.fencings) == 1
