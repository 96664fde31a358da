"""A restart is checked first, and ends when the nodes have rejoined."""

from pathlib import Path
from types import SimpleNamespace

from host.corosync import service_control
from host.restarting.cluster_services import ClusterServices
from host.restarting.node_restart import restart_and_wait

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
