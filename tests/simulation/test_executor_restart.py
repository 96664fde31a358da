"""The DC learns the state of a restarted executor before it schedules again."""

import pytest

from lab.simulator.scenario import primitive
from tests.simulation.remote_stage import cluster, constrain, location
from tests.simulation.test_remote_nodes import MEMBERS, fenced

pytestmark = pytest.mark.simulation


def with_unreported_start(node):
    """Return a cluster in which `web` is starting on `node`, but already prefers b."""
    stage = cluster(location("web", "b", 50), resources=primitive("web"))
    stage.results[node, "web", "start"] = (-1, 100)
    constrain(stage, location("web", node, 100))
    stage.run_until(lambda: stage.where("web") == [node])
    constrain(stage, location("web", "b", 200))
    stage.run(20)
    return stage


def restart_executor(stage, node):
    stage.machines[node].executor.die("SIGKILL")
    stage.run(150)
    stage.return_executor(node)


def assert_moved_safely(stage):
    stage.run(10_000)
    assert (stage.where("web"), stage.violations, fenced(stage)) == (["b"], [], [])


def test_restart_between_the_join_request_and_its_acknowledgement():
    stage = with_unreported_start("c")
    stage.kill_controller("a", restart_ms=500)
    stage.run(20)

    restart_executor(stage, "c")

    assert_moved_safely(stage)


@pytest.mark.parametrize("node", ["a", "c"], ids=["dc", "member"])
def test_monitors_are_restored_after_a_restart_during_an_election_that_keeps_the_dc(node):
    stage = cluster(location("web", node, 50), resources=primitive("web"))
    stage.stall_controller("a" if node == "c" else "b")
    stage.install(*MEMBERS)
    stage.run(5)

    stage.replace_executor(node)
    stage.run(20)
    for member in MEMBERS:
        stage.resume_controller(member)
    stage.run(3000)
    stage.process_dies(node, "web")
    stage.run(5000)

    assert stage.where("web") == [node]


def test_restart_with_a_delay_after_the_first_message_to_the_dc(monkeypatch):
    stage = with_unreported_start("c")
    transmit, sent = stage.transmit, []

    def delayed(sender, to, message):
        stage.at(300 if sender == "c" and sender in sent else 0, lambda: transmit(sender, to, message))
        sent.append(sender)

    monkeypatch.setattr(stage, "transmit", delayed)
    restart_executor(stage, "c")

    assert_moved_safely(stage)
