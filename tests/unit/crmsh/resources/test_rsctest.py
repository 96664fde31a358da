"""`crm configure rsctest` never has a resource active on two nodes."""

from types import SimpleNamespace

import pytest
from lxml import etree

from manage.cib_backend import FileBackend
from manage.nodes.remote_execution.run_on_nodes import NodeResult
from manage.resources.operations import resource_test
from manage.state.simulation.cluster_plan import ClusterPlan
from tests.transcripts.pengine.clusters import read
from tests.unit.crmsh.shell import run

CLUSTER = """\
option stonith-enabled=false
cib dc-uuid=id-n1
node n1
node n2
primitive fs ocf:heartbeat:Dummy
primitive db ocf:heartbeat:Dummy
primitive disk ocf:heartbeat:Stateful
group site fs db
clone disks disk meta promotable=true
history n1 db stop 0
history n2 db stop 0
"""
DOWN = "state n2 in_ccm=false crmd=offline join=down"
BAN = "cli-ban-rsctest-db"


@pytest.fixture
def nodes(tmp_path, monkeypatch):
    path = tmp_path / "cib.xml"
    backend = FileBackend(str(path))
    backend.live = True
    state = SimpleNamespace(active={}, changes=[], results={}, on_start=lambda: None, path=path)
    state.write = lambda more: path.write_bytes(etree.tostring(read(CLUSTER + more).root))
    state.test = lambda words: run(path, f"configure rsctest {words}", backend=backend)

    def run_on(names, command, _timeout):
        (node,), action, name = names, command[1].removeprefix("--force-"), command[-1]
        step = f"{action} {name} {node}"
        state.changes += [] if action == "check" else [step]
        if action == "start":
            assert name not in state.active
            assert not [
                each for each in ClusterPlan(backend.parsed().root).steps if each.subject == name and each.brings_up
            ]
            state.active[name] = node
            state.on_start()
        if action == "stop" and step not in state.results:
            del state.active[name]
        code = state.results.get(step, 7 if action == "check" and state.active.get(name) != node else 0)
        return [NodeResult(node, code, "", "", reached=code != 255)]

    state.write("")
    monkeypatch.setattr(resource_test, "run_on", run_on)
    monkeypatch.setattr(resource_test, "wait_until_idle", lambda *_: None)
    return state


@pytest.mark.parametrize("words", ["fs db n1 n2", "--all site"])
def test_a_stack_is_tested_on_one_node_at_a_time(nodes, words):
    ran = nodes.test(words)
    assert ran.err == ""
    steps = ("start fs", "start db", "stop db", "stop fs")
    assert nodes.changes == [f"{step} {node}" for node in ("n1", "n2") for step in steps]
    assert BAN not in ran.cib


def test_promotion_must_be_requested(nodes):
    assert not nodes.test("disks n1").failed
    assert not nodes.test("--promote disks n1").failed
    assert [each.split()[0] for each in nodes.changes] == ["start", "stop", "start", "promote", "demote", "stop"]


@pytest.mark.parametrize("words", ["db n1 n2", "db n1"])
def test_nothing_is_started_if_a_probe_finds_the_resource(nodes, words):
    nodes.active["db"] = "n2"
    ran = nodes.test(words)
    assert "stopped on n2" in ran.err
    assert (nodes.changes, BAN in ran.cib) == ([], False)


@pytest.mark.parametrize(
    ("change", "is_safe"),
    [("", False), (DOWN, False), (f"{DOWN} expected=down", True)],
)
def test_an_unreachable_node_must_have_left_cleanly(nodes, change, is_safe):
    nodes.write(change)
    nodes.results["check db n2"] = 255
    assert (not nodes.test("db n1").failed, bool(nodes.changes)) == (is_safe, is_safe)


def test_a_failed_start_is_followed_by_a_stop(nodes):
    nodes.results["start fs n1"] = 1
    assert "test failed" in nodes.test("--all site").err
    assert nodes.changes[:3] == ["start fs n1", "stop fs n1", "start fs n2"]
    assert not nodes.active


@pytest.mark.parametrize(("step", "code"), [("stop", 1), ("stop", 0), ("start", 255), ("start", 137)])
def test_a_resource_that_may_be_active_ends_the_test_and_stays_banned(nodes, step, code):
    nodes.results[f"{step} db n1"] = code
    ran = nodes.test("--all site")
    assert "'db' may still be active on n1" in ran.err
    assert nodes.changes[-1] == f"{step} db n1"
    assert BAN in ran.cib
    assert "another test" in nodes.test("db n2").err


def test_an_interrupt_stops_the_resource_and_keeps_the_ban(nodes):
    def interrupt():
        raise KeyboardInterrupt

    nodes.on_start = interrupt
    with pytest.raises(KeyboardInterrupt):
        nodes.test("--all db")
    assert nodes.changes == ["start db n1", "stop db n1"]
    assert BAN in nodes.path.read_text()


def test_deleting_the_ban_cancels_the_test(nodes):
    nodes.on_start = lambda: run(nodes.path, f"configure delete {BAN}")
    assert "was cancelled" in nodes.test("--all db").err
    assert nodes.changes == ["start db n1", "stop db n1"]


@pytest.mark.parametrize(("words", "error"), [("bd n1", "no resource or node 'bd'"), ("n1", "at least one resource")])
def test_wrong_arguments_are_rejected(nodes, words, error):
    assert error in nodes.test(words).err
