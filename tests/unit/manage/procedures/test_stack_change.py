"""`crm cluster engine` restarts no node unless the change is safe."""

import pytest

from crmsh.levels.stack import cluster_engine

CHANGE = "cluster engine corosync -y"


@pytest.fixture
def nodes(make_nodes, monkeypatch):
    made = make_nodes("property maintenance-mode=true")
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr(cluster_engine, "ask_heartbeat", lambda _: made.status())
    made.on("--step look", lambda call: f"10.0.0.{call.node[1]}")
    made.on("--step prepare", (1, "disk full"))
    return made


@pytest.mark.parametrize(
    ("setting", "reason"),
    [
        ("fencing-watchdog-timeout=-1", "isolated during the change would fence itself"),
        ("no-quorum-policy=fence stonith-enabled=true", "loses quorum during the change would fence itself"),
        ("maintenance-mode=false", "not in maintenance mode"),
    ],
)
def test_unsafe_setting_prevents_the_change(nodes, setting, reason):
    nodes.crm(f"configure property {setting}", force=True)
    assert reason in nodes.crm(CHANGE).err
    assert not nodes.ran("--step")


def test_all_nodes_must_be_prepared(nodes):
    assert "n2: disk full" in nodes.crm(CHANGE).err
    assert not nodes.ran("--step begin")


def test_change_is_cancelled_if_a_node_leaves_meanwhile(nodes):
    nodes.on("--step prepare", lambda call: call.node == "n2" and nodes.stop("n2"))
    assert "cancelled because the membership changed" in nodes.crm(CHANGE).err
    assert not nodes.ran("--step begin")
