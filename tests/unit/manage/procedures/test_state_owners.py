"""Health and explain leave a standby, ban or maintenance mode to the procedure that owns it."""

import pytest

from crmd import running_drill_record
from manage.cib_backend import LiveBackend
from manage.procedures import rolling_restart_record as record
from tests.unit.fake_nodes import FakeNodes


@pytest.fixture
def nodes(monkeypatch, tmp_path):
    lines = "primitive web ocf:heartbeat:Dummy op monitor interval=60s", "location only web -inf: n1"
    return FakeNodes(monkeypatch, tmp_path, *lines)


def advice(nodes):
    """Return the output of health and of explain for the current CIB."""
    nodes.cluster.run(1000)
    return [nodes.on_saved_cib(line) for line in ("cluster health", "explain web")]


def begin_update(node, is_stopped=False):
    backend = LiveBackend()
    backend.apply([record.create(backend.parsed(), record.RollingRecord("k", "n1", node, "update", is_stopped))])
    backend.apply(running_drill_record.begin_standby(backend.parsed(), node, "own"))


@pytest.mark.parametrize(("is_stopped", "option"), [(False, "--follow"), (True, "--resume")])
def test_the_standby_of_a_rolling_restart(nodes, is_stopped, option):
    begin_update("n2", is_stopped)
    for text in advice(nodes):
        assert f"rolling-restart {option}' on n1" in text
        assert "crm node online" not in text
    assert "may be partly updated" in nodes.crm("node online n2").err


def test_the_standby_of_another_node_belongs_to_the_user(nodes):
    begin_update("n1")
    nodes.crm("node standby n2", force=True)
    assert all("crm node online n2" in text for text in advice(nodes))


def test_the_standby_of_a_drill(nodes):
    backend, mark = LiveBackend(), running_drill_record.DrillMark("k", "move", "n2", "root", "n1", 0)
    for requests in (running_drill_record.write, running_drill_record.hold):
        backend.apply(requests(backend.parsed(), mark))
    assert all("Wait for the live drill" in text and "crm node online" not in text for text in advice(nodes))


def test_the_ban_of_an_aborted_rolling_restart(nodes):
    LiveBackend().apply([record.ban_promotion("k", "web", "n2")])
    assert "When all replicas are in sync" in advice(nodes)[0]


@pytest.mark.parametrize(
    ("mark", "command"),
    [("yes", "adopt' on n2"), ("#life=1", "adopt --back"), ("#engine=corosync #life=1", "engine corosync")],
)
def test_the_maintenance_mode_of_a_migration(nodes, mark, command):
    nodes.stop("n2")
    nodes.crm("maintenance on", f"node attribute n2 set runs-other-manager '{mark}'")
    for text in advice(nodes):
        assert f"crm cluster {command}" in text
        assert "crm maintenance off" not in text
    assert "crm cluster start" not in advice(nodes)[0]
