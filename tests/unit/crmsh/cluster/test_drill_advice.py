"""The commands that `crm cluster drill` prints work as printed."""

import re

import pytest
from msgspec.structs import replace

from crmsh.levels.operation import cluster_drill_live
from tests.simulation.test_drill import document_of, dummy, prefers, staged, values
from tests.unit.crmsh.shell import run
from tests.unit.manage.test_drill_verdict import plan


@pytest.fixture(scope="module")
def overloaded():
    """`a` may only run on n1, which has no room for `b`."""
    sized = [
        dummy(name).replace("</primitive>", f"{values('utilization', name, memory=3)}</primitive>") for name in "ab"
    ]
    rules = prefers("a", "n2", "-INFINITY") + prefers("b", "n2")
    stage = staged(*sized, nodes=("n1", "n2"), rules=rules, of_node=lambda name: values("utilization", name, memory=4))
    return document_of(stage).to_bytes()


@pytest.fixture
def cib(tmp_path, overloaded):
    (tmp_path / "cib.xml").write_bytes(overloaded)
    return tmp_path / "cib.xml"


@pytest.mark.parametrize(("node", "problem"), [("n1", "a down"), ("n2", "too little memory")])
def test_the_advice_of_a_forecast_removes_the_problem(cib, node, problem):
    forecast = run(cib, f"cluster drill {node}").out
    assert problem in forecast
    done = run(cib, re.findall(r"crm (configure [^'\n]+)", forecast)[0])
    assert not done.failed, done.err
    assert problem not in run(cib, f"cluster drill {node}").out


def test_the_report_begins_with_the_verdict_and_the_failover(tmp_path):
    stage = staged(dummy("a"), nodes=("n1", "n2", "n3"), rules=prefers("a", "n2"))
    (tmp_path / "cib.xml").write_bytes(document_of(stage).to_bytes())
    verdict, _, _, *lines = run(tmp_path / "cib.xml", "cluster drill").out.splitlines()
    assert verdict.startswith("Every service should survive any single failure")
    titles = [line.partition("  ")[0] for line in lines[: lines.index("")] if not line.startswith(" ")]
    assert titles[0] == "n2"
    assert sorted(titles[-3:]) == ["n1 + n2", "n1 + n3", "n2 + n3"]


def test_the_verdict_promises_no_failover_in_maintenance_mode(tmp_path):
    stage = staged(dummy("a"), nodes=("n1", "n2", "n3"), rules=prefers("a", "n2"))
    (tmp_path / "cib.xml").write_bytes(document_of(stage).to_bytes())
    verdict = run(tmp_path / "cib.xml", "maintenance on", "cluster drill").out.splitlines()[0]
    assert verdict == "Down or not monitored, and so not protected by failover: a."


def test_an_accepted_loss_is_shown_but_does_not_fail_the_command(cib):
    (command,) = re.findall(r"run: crm (.*)", run(cib, "cluster drill").err)
    accepted = run(cib, command)
    assert (bool(accepted.failed), "a down" in accepted.out) == (False, True)
    other = run(cib, "cluster drill --accept n2 --accept='link eth9'")
    assert (bool(other.failed), "'link eth9' has no effect" in other.err) == (True, True)
    assert "Missing argument for --accept" in run(cib, "cluster drill --accept").err


def test_a_drill_without_evidence_needs_the_printed_force_option(cib, monkeypatch):
    doubtful, begun = replace(plan(), readiness=replace(plan().readiness, unverified=("no evidence",))), []
    monkeypatch.setenv("PACEKEEPER_STATE_DIR", str(cib.parent))
    monkeypatch.setattr(cluster_drill_live, "require_live_cib", lambda _: None)
    monkeypatch.setattr(cluster_drill_live.runner, "prepare", lambda *_: doubtful)
    monkeypatch.setattr(cluster_drill_live, "_run_drill", lambda _, agreed, **__: begun.append(agreed))
    refusal = run(cib, "cluster drill --move n1 -y").err
    assert ("loses data" in refusal, begun) == (True, [])
    run(cib, re.findall(r"run 'crm (.*)'", refusal)[0])
    assert begun == [doubtful]
