"""A restart is checked first, and ends when the nodes have rejoined."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from manage.nodes.restarting.cluster_services import ClusterServices
from manage.nodes.restarting.node_restart import restart_and_wait
from manage.stack.corosync import service_control

THREE = ("n1", "n2", "n3")


def test_crm_stops_nothing_unless_forced(make_nodes):
    nodes = make_nodes(names=THREE)
    nodes.stop("n3")
    nodes.on("^heartbeat restart --force$")
    assert "nothing was stopped" in nodes.crm("cluster restart n2").err
    assert not nodes.crm("cluster restart -F n2").failed
    assert nodes.ran("restart") == ["n2"]


def test_session_continues_after_a_local_restart(make_nodes):
    nodes = make_nodes(names=THREE)
    nodes.on("restart --force", lambda _: nodes.stop("n1") or nodes.start("n1"))
    assert "members: n1, n2, n3" in nodes.crm("cluster restart", "cluster status").out


def test_restart_fails_if_the_node_does_not_rejoin(make_nodes):
    nodes = make_nodes(names=THREE)
    nodes.on("heartbeat restart", lambda _: nodes.stop("n2"))
    assert "n2 did not rejoin" in nodes.crm("cluster restart n2").err


def test_node_that_has_not_stopped_yet_does_not_count_as_rejoined(make_nodes):
    def restart_later():
        cluster.at(5000, lambda: cluster.stop_node("n2"))
        cluster.at(8000, lambda: cluster.boot("n2"))
        cluster.at(9000, lambda: cluster.install(*THREE))

    nodes = make_nodes(names=THREE)
    cluster = nodes.cluster
    restart_and_wait(nodes.context().backend, ["n2"], restart_later)
    assert cluster.now > 9000


def test_corosync_stop_does_not_open_the_connection_of_the_session(make_nodes, monkeypatch):
    nodes, steps = make_nodes(engine="corosync"), []
    nodes.on(" stop$", "heartbeat")
    monkeypatch.setattr(service_control, "stop", lambda: steps.append("corosync"))
    ClusterServices(SimpleNamespace(force=False, backend=None), print, steps.append, Path("crm")).start_or_stop(
        "stop", []
    )
    assert steps == ["heartbeat", "corosync"]


SERVICE = ("property stonith-enabled=false", "primitive web ocf:pacekeeper:Dummy")


def test_the_node_that_holds_the_quorum_is_stopped_only_by_force(make_nodes):
    nodes = make_nodes(*SERVICE, names=THREE)
    nodes.on("heartbeat stop$")
    assert "n1 would lose quorum" in nodes.fails("cluster stop n2 n3")
    nodes.succeeds("cluster stop n3")
    nodes.stop("n3")
    assert "n1 would lose quorum: start n3 first" in nodes.fails("cluster stop n2")
    assert "n2 would lose quorum: start n3 first" in nodes.fails("cluster stop")
    assert nodes.ran("heartbeat stop") == ["n3"]
    nodes.succeeds("cluster stop -F n2")
    assert nodes.ran("heartbeat stop") == ["n3", "n2"]


@pytest.mark.parametrize(
    "lines",
    [
        ("cluster stop n1 n2",),
        ("maintenance on", "cluster stop n2"),
        ("resource stop web", "cluster stop n2"),
        ("configure property no-quorum-policy=ignore", "cluster stop n2"),
    ],
)
def test_a_stop_that_surprises_no_service_needs_no_force(make_nodes, lines):
    nodes = make_nodes(*SERVICE, names=THREE)
    nodes.on("heartbeat stop$")
    nodes.stop("n3")
    for line in lines:
        nodes.succeeds(line)
        nodes.cluster.run(1000)
    assert "n2" in nodes.ran("heartbeat stop")
