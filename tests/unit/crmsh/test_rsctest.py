"""`crm configure rsctest` never has a resource active on two nodes."""

from types import SimpleNamespace

import pytest

from crmsh.levels import agent_commands
from crmsh.levels.command_framework import CommandError
from manage.actions.run_on_nodes import NodeResult

SESSION = SimpleNamespace(copy=SimpleNamespace(names=lambda *_: ["db"], base=None), report=lambda *_, append: None)


@pytest.fixture
def nodes(monkeypatch):
    state = SimpleNamespace(active=set(), started=[], failing=set())

    def run_action(node, action):
        if action == "--force-start":
            assert not state.active, f"db is started on {node} while it is active"
            state.active.add(node)
            state.started.append(node)
        if (node, action) in state.failing:
            return 1
        if action == "--force-stop":
            state.active.discard(node)
        return 7 if action == "--force-check" and node not in state.active else 0

    def run_on(names, command, _timeout):
        return [NodeResult(name, run_action(name, command[1]), "", "") for name in names]

    monkeypatch.setattr(agent_commands, "run_on", run_on)
    monkeypatch.setattr(agent_commands, "active_nodes", lambda *_: [])
    return state


def rsctest():
    agent_commands.try_resources(SESSION, ["db", "n1", "n2"])


def test_nodes_are_tested_one_at_a_time(nodes):
    rsctest()
    assert (nodes.started, nodes.active) == (["n1", "n2"], set())


def test_nothing_is_started_if_a_probe_finds_the_resource(nodes):
    nodes.active.add("n2")
    with pytest.raises(CommandError, match="stopped on n2"):
        rsctest()
    assert (nodes.started, nodes.active) == ([], {"n2"})


def test_a_failed_start_is_followed_by_a_stop(nodes):
    nodes.failing.add(("n1", "--force-start"))
    with pytest.raises(CommandError, match="test failed"):
        rsctest()
    assert (nodes.started, nodes.active) == (["n1", "n2"], set())


def test_a_failed_stop_ends_the_test(nodes):
    nodes.failing.add(("n1", "--force-stop"))
    with pytest.raises(CommandError, match="failed to stop on n1"):
        rsctest()
    assert nodes.started == ["n1"]
