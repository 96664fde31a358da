"""Requests that need the other members wait for the end of an election."""

import pytest

from crmd.events import RunNodeTask
from crmd.messages import ChangeFiles, CheckFencing, FilesChanged, InspectNode, ReloadResource
from crmd.serving.requests import ELECTION_WAIT_MS
from heartbeat.file_changes import AddNode, ReloadResult
from ipc import exit_codes
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import STACK, cib

NODES = ("n1", "n2", "n3")


@pytest.fixture
def cluster():
    stage = Stage(*NODES, cib=cib(*STACK, nodes=NODES))
    stage.take_files = lambda _, take: ReloadResult(take.number, ok=True)
    stage.boot(*NODES)
    stage.run(20)
    stage.install(*NODES)
    stage.settle()
    yield stage
    assert stage.violations == []


def ask(cluster, node, request):
    cluster.answers.clear()
    cluster.ask(node, request)
    cluster.run_until(lambda: bool(cluster.answers))
    cluster.settle()
    ((_, _, reply),) = cluster.answers
    return reply


def begin_election(cluster, node):
    cluster.install(*NODES)
    cluster.run_until(lambda: not cluster.state(node).dc)


@pytest.mark.parametrize("node", ["n1", "n2"])
@pytest.mark.parametrize("wanted", [ChangeFiles(1, None), CheckFencing(1, "n3", last=True)])
def test_election_does_not_change_the_reply(cluster, node, wanted):
    expected = ask(cluster, node, wanted)
    begin_election(cluster, node)
    assert ask(cluster, node, wanted) == expected


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_reload_reaches_the_new_dc_during_its_first_transition(cluster, node):
    begin_election(cluster, node)
    assert ask(cluster, node, ReloadResource(1, "web", "n1", 5000)).rc == exit_codes.TRY_AGAIN


@pytest.mark.parametrize("node", NODES)
def test_deferred_file_change_is_applied_once(cluster, node):
    applied = []

    def take_files(name, take):
        applied.extend([] if take.trial else [name])
        return ReloadResult(take.number, ok=True)

    cluster.take_files = take_files
    begin_election(cluster, node)
    assert isinstance(ask(cluster, node, ChangeFiles(1, AddNode("n4"))), FilesChanged)
    cluster.run(2 * ELECTION_WAIT_MS)
    assert (sorted(applied), len(cluster.answers)) == (list(NODES), 1)


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_task_reaches_the_other_node_after_the_election(cluster, node, monkeypatch):
    received = []
    controller = cluster.controller("n3")
    handle = controller.handle

    def record_tasks(*arguments):
        effects = handle(*arguments)
        received.extend(effect for effect in effects if isinstance(effect, RunNodeTask))
        return effects

    monkeypatch.setattr(controller, "handle", record_tasks)
    begin_election(cluster, node)
    cluster.ask(node, InspectNode(1, "n3"))
    cluster.run(2 * ELECTION_WAIT_MS)
    assert (len(received), cluster.answers) == (1, [])


def test_request_that_timed_out_is_not_sent_later(cluster):
    cluster.take_files = lambda *_: pytest.fail("the change was sent")
    cluster.cut_messages = lambda sender, receiver: sender != receiver
    begin_election(cluster, "n2")
    cluster.ask("n2", ChangeFiles(1, None))
    assert cluster.run_until(lambda: bool(cluster.answers)) == pytest.approx(ELECTION_WAIT_MS, abs=100)
    cluster.cut_messages = lambda *_: False
    begin_election(cluster, "n2")
    cluster.settle()
    cluster.run(1000)
    ((_, _, reply),) = cluster.answers
    assert reply.rc == exit_codes.UNAVAILABLE
    assert "did not join a DC" in reply.text


def test_node_without_membership_refuses_at_once(cluster):
    cluster.lose_view("n2")
    cluster.run(10)
    cluster.ask("n2", ChangeFiles(1, None))
    cluster.run(10)
    assert [reply.rc for _, _, reply in cluster.answers] == [exit_codes.UNAVAILABLE]
