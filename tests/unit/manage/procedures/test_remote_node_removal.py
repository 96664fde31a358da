"""Removing a remote node, on fake nodes."""

import pytest

from manage.cib_backend import LiveBackend
from tests.unit.fake_nodes import FakeNodes, Killed

REMOVE = "cluster remove -y --if-needed far"


@pytest.fixture
def nodes(monkeypatch, tmp_path):
    lines = (
        "node far: far:remote",
        "primitive far ocf:pacemaker:remote op monitor interval=30s",
        "primitive web ocf:heartbeat:Dummy op monitor interval=60s",
        "location home web 100: far",
    )
    nodes = FakeNodes(monkeypatch, tmp_path, *lines, remotes=("far",))
    (nodes.directories.config / "ha.cf").write_text("node n1 n2\nbcast eth0\n")
    assert nodes.cluster.where("web") == ["far"]
    return nodes


def kill_removal(nodes, text):
    nodes.kill_when(lambda cib: cib.xpath(text))
    with pytest.raises(Killed):
        nodes.crm(REMOVE)
    nodes.cluster.run(5000)


@pytest.mark.parametrize(
    "killed_when",
    [
        "",
        "//*[@name='standby']",
        "//*[@value='Stopped']",
        "not(//primitive[@id='far'])",
        "count(//*[@uname='far']) < 2",
    ],
)
def test_a_removal_leaves_no_trace_even_if_it_is_killed_and_repeated(nodes, killed_when):
    if killed_when:
        kill_removal(nodes, killed_when)
    nodes.succeeds(REMOVE)
    assert not LiveBackend().parsed().root.xpath("//*[@id='far' or @uname='far']")
    assert nodes.cluster.where("web") in (["n1"], ["n2"])


def test_a_killed_removal_can_be_undone(nodes):
    kill_removal(nodes, "//*[@value='Stopped']")
    assert "unfinished 'crm cluster remove'" in nodes.on_saved_cib("cluster health")
    nodes.succeeds("resource clear far", "node online far")
    nodes.cluster.run(5000)
    assert nodes.cluster.where("web") == ["far"]


def test_a_failed_stop_keeps_the_node_connected(nodes):
    nodes.cluster.results["far", "web", "stop"] = (1, 10)
    assert "cannot move web" in nodes.fails(REMOVE)
    assert not LiveBackend().parsed().root.xpath("//nvpair[@name='standby' or @name='target-role']")
