"""A rollback to classic Heartbeat is refused while another node runs resources."""

import pytest

from ipc.tool_error import Failure
from manage.importers.pacemaker_and_heartbeat import from_heartbeat, heartbeat_procedure
from tests.unit.crmsh.staged import crm
from tests.unit.fake_nodes import RecordingContext


@pytest.fixture
def rollbacks(monkeypatch):
    """Record whether each rollback expects this node to run the services."""
    calls = []
    monkeypatch.setattr(from_heartbeat, "will_fence", lambda _directories: False)
    monkeypatch.setattr(from_heartbeat, "roll_back", lambda _, runs_services, tell: calls.append(runs_services))
    return calls


@pytest.fixture
def nodes(make_nodes):
    return make_nodes("primitive web Dummy", "location home web 100: n1")


def test_the_active_node_is_rolled_back(nodes, rollbacks):
    heartbeat_procedure.roll_back(RecordingContext())
    assert rollbacks == [True]


def test_a_move_during_the_question_prevents_the_rollback(nodes, rollbacks):
    def approve_after_a_move(_question):
        assert not crm(nodes.cluster, "configure location away web inf: n2").failed
        nodes.cluster.settle()
        return True

    context = RecordingContext()
    context.approves = approve_after_a_move
    with pytest.raises(Failure, match=r"running on n2.*keeps running in maintenance mode"):
        heartbeat_procedure.roll_back(context)
    assert rollbacks == []
