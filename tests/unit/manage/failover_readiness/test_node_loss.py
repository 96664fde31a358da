"""The fencing test and the console predict the loss of a node with the drill's rules."""

from datetime import UTC

import pytest

from crmsh.levels.fencing import cluster_fence_test, fencing_wizard
from manage.drill import fencing_reset
from manage.drill.forecast_inputs import Evidence
from manage.drill.quorum import Votes
from manage.fencing.devices.fence_device_checks import FencingTest
from manage.frontend.cib_source import LoadedCib
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.what_if.injected_events import LOST, Supposition
from manage.frontend.what_if.scenario_simulation import simulate_scenario
from manage.health import assessment, checks_on_nodes
from manage.health.failover_readiness.node_facts import NodeFacts
from manage.health.node_checks.node_inspection import Inspection
from manage.procedures.procedure import ProcedureError
from stonith.messages import DeviceAnswer
from tests.unit.fake_nodes import FakeNodes
from tests.unit.manage.failover_readiness.test_readiness import NOW, REPLICA, SITE, document_of

TIE_BREAKER = Evidence(votes=Votes(two_node=False, tie_breakers=("n2",)))
DEVICE = Votes(two_node=False, device=1)


@pytest.mark.parametrize(
    ("text", "evidence", "lost", "problem"),
    [
        (SITE, Evidence(), "n1", ""),
        (SITE, TIE_BREAKER, "n1", ""),
        (SITE, TIE_BREAKER, "n2", "no quorum"),
        (SITE, Evidence(votes=DEVICE), "n1", ""),
        (SITE, Evidence(votes=DEVICE, is_arbiter_silent=True), "n1", "site would"),
        (f"{REPLICA}attribute n2 master-db=1 db-data-status=DISCONNECT", Evidence(), "n1", "not in sync"),
    ],
    ids=range(6),
)
def test_both_predictions_agree(text, evidence, lost, problem):
    snapshot = Snapshot(LoadedCib(document := document_of(text), "cib.xml", NOW, UTC), assessment)
    snapshot.evidence = evidence
    in_console = simulate_scenario(snapshot, [Supposition("node", LOST, lost)]).against
    for objections in (in_console, fencing_reset.predict_reset(document, evidence, lost, NOW).objections):
        assert problem in " ".join(objections) if problem else not objections


@pytest.mark.parametrize(("evidence", "error", "resets"), [(TIE_BREAKER, "not safe", 0), (Evidence(), "recovered", 1)])
def test_a_reset_fails_if_it_is_unsafe_or_loses_a_service(monkeypatch, tmp_path, evidence, error, resets):
    device = "primitive power stonith:fence_sim outlet=fence pcmk_host_list=n1,n2"
    nodes = FakeNodes(
        monkeypatch, tmp_path, device, "property stonith-enabled=true", "primitive job ocf:heartbeat:Dummy"
    )
    fenced = []
    monkeypatch.setattr(fencing_reset, "RECOVERY_S", 2)
    monkeypatch.setattr(fencing_reset, "gather", lambda _: evidence)
    monkeypatch.setattr(fencing_reset, "fence_now", lambda *_: fenced.append(nodes.crm("resource stop job")))
    test = FencingTest({"n1": (DeviceAnswer("power", "n2", True, "on", 1),)}, {}, [], [], [])
    with pytest.raises(ProcedureError, match=error):
        fencing_reset.reset_node(nodes.context(), "n2", test)
    assert len(fenced) == resets


def test_fence_setup_rejects_swapped_bmc_addresses(monkeypatch, tmp_path):
    nodes = FakeNodes(monkeypatch, tmp_path)
    facts = {"n1": NodeFacts(bmc_address="192.0.2.2")}
    answers = [DeviceAnswer(f"fence-n{n}", f"n{n}", True, "on", 1) for n in (1, 2)]
    monkeypatch.setattr(checks_on_nodes, "inspect_nodes", lambda *_: Inspection([], facts, set(), {}))
    monkeypatch.setattr(fencing_wizard, "check_devices_locally", lambda *_: answers)
    monkeypatch.setattr(fencing_wizard, "quorum_evidence", lambda _: Evidence())
    addresses = " ".join(f"n{n}:ip=192.0.2.{n}" for n in (1, 2))
    result = nodes.crm(f"cluster fence-setup fence_ipmilan username=admin password=x {addresses}", agree=True)
    assert result.failed
    assert "fence-n2 would reset n1 instead of n2" in result.err


def test_a_reset_is_refused_if_the_device_addresses_the_bmc_of_another_node(monkeypatch, tmp_path):
    devices = (f"primitive f{n} stonith:fence_ipmilan ip=192.0.2.{n} pcmk_host_list=n{n}" for n in (1, 2))
    nodes = FakeNodes(monkeypatch, tmp_path, *devices, "property stonith-enabled=true")
    test = FencingTest({"n1": (DeviceAnswer("f2", "n2", True, "on", 1),)}, {}, [], [], [])
    facts = {"n1": NodeFacts(bmc_address="192.0.2.2")}
    monkeypatch.setattr(checks_on_nodes, "inspect_nodes", lambda *_: Inspection([], facts, set(), {}))
    monkeypatch.setattr(fencing_reset, "gather", lambda _: Evidence())
    monkeypatch.setattr(cluster_fence_test, "check_all_devices", lambda *_: test)
    result = nodes.crm("cluster fence-test --reset n2", agree=True)
    assert result.failed
    assert "f2 would reset n1 instead of n2" in result.err
