"""The preview may report behaviour as unchanged only if the comparison with real keepalived covers it."""

import ast
import inspect
import sys
from pathlib import Path

import pytest

from manage.importers import active_nodes, keepalived
from manage.importers.proposal import Verdict
from tests.lab.keepalived_scenarios import FAULTS, NODES, OUTAGES, SCENARIOS, Step, sequence
from tests.unit.manage.test_import_keepalived import imported, instance, said

SOURCES = [*map(str, Path(keepalived.__file__).parent.glob("*.py")), active_nodes.__file__]


@pytest.mark.slow
def test_every_claim_of_unchanged_behaviour_is_made_for_a_compared_configuration(monkeypatch):
    made = set()

    class RecordingVerdict:
        def __getattr__(self, name):
            caller = inspect.currentframe().f_back
            if name == "SAME":
                made.add((caller.f_code.co_filename, caller.f_lineno))
            return Verdict[name]

    for name, module in list(sys.modules.items()):
        if name.startswith("manage.importers.") and module.__file__ in SOURCES:
            monkeypatch.setattr(module, "Verdict", RecordingVerdict(), raising=False)
    for scenario in SCENARIOS.values():
        proposal, _ = imported(scenario.text, scenario.text)
        active_nodes.plan_start(proposal.services, {}, {"db": active_nodes.Evidence(["n2"], ["n2"], list(NODES))})
    claims = {
        (path, node.lineno)
        for path in SOURCES
        for node in ast.walk(ast.parse(Path(path).read_text(encoding="utf-8")))
        if isinstance(node, ast.Attribute) and node.attr == "SAME"
    }
    assert claims
    assert claims == made, "add the setting to tests/lab/keepalived_scenarios.py, or use another verdict"


def test_features_that_the_lab_cannot_compare_are_not_reported_as_unchanged():
    text = "vrrp_track_process app { process app }\n" + instance("track_process { app }")
    same = said(imported(text + "virtual_server 192.0.2.10 80 {\n}\n")[0], Verdict.SAME)
    assert ("process" in same, "virtual servers" in same) == (False, False)


@pytest.mark.parametrize("seed", range(3))
def test_each_seed_injects_and_repairs_every_fault_on_both_nodes(seed):
    steps = {step for scenario in SCENARIOS.values() for step in sequence(scenario, seed)}
    faults = (*FAULTS, *OUTAGES)
    assert steps == {Step(node, fault, begins) for node in NODES for fault in faults for begins in (True, False)}
