"""A change that would get a node fenced needs force, whichever command makes it."""

import pytest

from crmsh.tools import crm_attribute
from tests.unit.fake_nodes import FakeNodes

SERVICE = (
    "property stonith-enabled=true",
    'primitive power stonith:fence_sim params pcmk_host_list="n1 n2 n3 far" outlet=power',
    "primitive web ocf:pacekeeper:Dummy op monitor interval=10s",
)


def stopped_in_maintenance(make_nodes, begin):
    nodes = make_nodes(*SERVICE, "location home web 100: n2", names=("n1", "n2", "n3"))
    nodes.succeeds(begin)
    nodes.cluster.run(1000)
    assert nodes.cluster.where("web") == ["n2"]
    nodes.stop("n2")
    return nodes


def is_fenced(nodes):
    nodes.cluster.run(20_000)
    return bool(nodes.cluster.fence_log)


@pytest.mark.parametrize(
    ("begin", "end"),
    [
        ("maintenance on", "maintenance off"),
        ("maintenance on", "configure property maintenance-mode=false"),
        ("node maintenance n2", "node ready n2"),
        ("node maintenance n2", "node attribute n2 delete maintenance"),
        ("resource unmanage web", "resource manage web"),
        ("resource maintenance web on", "resource meta web delete maintenance"),
    ],
)
def test_maintenance_ends_only_by_force_while_a_stopped_node_runs_a_service(make_nodes, begin, end):
    nodes = stopped_in_maintenance(make_nodes, begin)
    assert "the cluster would fence n2" in nodes.fails(end)
    assert not is_fenced(nodes)
    nodes.succeeds(end, force=True)
    assert is_fenced(nodes)


def test_crm_attribute_has_the_same_rule(make_nodes, capsys):
    nodes = stopped_in_maintenance(make_nodes, "maintenance on")
    assert crm_attribute.main(["--name", "maintenance-mode", "--update", "false"])
    assert "the cluster would fence n2" in capsys.readouterr().err
    assert not is_fenced(nodes)


def test_maintenance_ends_without_force_when_the_node_is_back(make_nodes):
    nodes = stopped_in_maintenance(make_nodes, "maintenance on")
    nodes.start("n2")
    nodes.succeeds("maintenance off")
    assert not is_fenced(nodes)


@pytest.fixture
def remote(monkeypatch, tmp_path):
    lines = ("primitive far ocf:pacemaker:remote op monitor interval=10s", "location home web 100: far")
    nodes = FakeNodes(monkeypatch, tmp_path, *SERVICE, *lines, "location near far -inf: n2", remotes=("far",))
    nodes.cluster.run_until(lambda: nodes.cluster.where("web") == ["far"])
    nodes.cluster.run(2000)
    return nodes


def test_a_connected_remote_node_is_drained_when_its_connection_stops(remote):
    remote.succeeds("resource stop far")
    assert not is_fenced(remote)
    assert remote.cluster.where("web") in (["n1"], ["n2"])


@pytest.mark.parametrize(
    ("begin", "end"), [("maintenance on", "maintenance off"), ("node maintenance far", "node ready far")]
)
def test_maintenance_of_a_remote_node_ends_only_when_it_is_reachable(remote, begin, end):
    remote.succeeds(begin)
    remote.cluster.run(1000)
    remote.cluster.cut_links("far")
    remote.cluster.run(70_000)
    assert "the cluster would fence far" in remote.fails(end)
    remote.cluster.network.heal()
    remote.cluster.run(20_000)
    remote.succeeds(end)
    assert (is_fenced(remote), remote.cluster.where("web")) == (False, ["far"])


@pytest.mark.parametrize("line", ["resource stop far", "configure location never far -inf: n1"])
def test_maintenance_does_not_end_if_a_remote_node_may_not_be_reconnected(remote, line):
    remote.succeeds("maintenance on")
    remote.cluster.run(1000)
    remote.cluster.kill_controller("n1")
    remote.cluster.run(20_000)
    remote.succeeds("maintenance off", dry_run=True)
    remote.succeeds(line)
    assert "the cluster would fence far" in remote.fails("maintenance off")


@pytest.mark.parametrize("line", ["resource stop far", "configure delete --force far"])
def test_a_connection_that_is_being_restored_is_not_stopped(remote, line):
    remote.succeeds("maintenance on")
    remote.cluster.run(1000)
    remote.cluster.kill_controller("n1")
    remote.cluster.run(20_000)
    remote.cluster.cut_links("far")
    remote.succeeds("maintenance off")
    assert "the cluster would fence far" in remote.fails(line)
