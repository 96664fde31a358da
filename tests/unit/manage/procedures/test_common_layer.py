"""The functions that all procedures use to reach the nodes and the user."""

import pytest

from ipc.tool_error import Failure
from manage.nodes.remote_execution.run_on_nodes import systemctl
from manage.procedures.procedure import require_approval, settle
from tests.unit.fake_nodes import FakeNodes


@pytest.fixture
def nodes(monkeypatch, tmp_path):
    return FakeNodes(monkeypatch, tmp_path)


def test_failure_names_each_node_with_its_error(nodes):
    nodes.on("^systemctl", (1, "no such\nunit"))
    nodes.unreachable.add("n2")
    with pytest.raises(Failure, match="'systemctl start x' failed") as caught:
        systemctl(nodes.names, "start", "x")
    assert caught.value.details == ("  n1: no such unit", "  n2: No route to host")


def test_declined_question_ends_the_procedure(nodes):
    with pytest.raises(Failure, match="use -y"):
        require_approval(nodes.context(answer=False), "Continue?")


def test_backend_reconnects_after_a_restart(nodes):
    context = nodes.context()
    settle(context)
    nodes.stop("n1")
    nodes.start("n1")
    with pytest.raises(Failure):
        settle(context)
    context.backend.disconnect()
    assert context.backend.client().messaging().view.names == ("n1", "n2")
    assert len(context.backend.client().change_files(None, trial=True).members) == 2
