"""`crm cluster health` counts the checks that need no attention, and `--all` lists them."""

import json

import pytest

from crmsh.levels.operation import cluster_health
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import BMC_ONLY, NEVER_RESET, PARTLY_CHECKED, RISK, UNSEEN, WELL, Finding
from tests.unit.crmsh.shell import run

CIB = "<cib><configuration><crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"
HEALTHY = [
    Finding.of(RISK, BMC_ONLY, "fencing needs mains power"),
    Finding.of(UNSEEN, NEVER_RESET, "n1 was never reset"),
    *(Finding.of(UNSEEN, PARTLY_CHECKED, f"db{number} may be able to fail over") for number in range(5)),
    *(Finding.of(WELL, "failover.ok", f"web{number} passed the failover checks") for number in range(10)),
    Finding.of(WELL, "configuration.no-recovery-policy", "a policy is not enabled", remedy=advise("Enable it")),
]


@pytest.fixture
def cib(tmp_path, monkeypatch):
    examine = cluster_health.examine
    monkeypatch.setattr(cluster_health, "examine", lambda backend: (examine(backend)[0], HEALTHY))
    (tmp_path / "cib.xml").write_text(CIB)
    return tmp_path / "cib.xml"


def test_the_report_of_a_healthy_cluster_is_short(cib):
    assert run(cib, "cluster health").out.splitlines() == [
        "WARNING      fencing needs mains power",
        "NOT CHECKED  6 checks can be completed only by a real failover or a fencing test",
        "OK           a policy is not enabled. Enable it",
        "OK           10 checks passed. List all results: run 'crm cluster health --all'",
    ]


def test_all_results_remain_available(cib):
    assert len(run(cib, "cluster health --all").out.splitlines()) == len(HEALTHY)
    assert len(json.loads(run(cib, "cluster health --json").out)["findings"]) == len(HEALTHY)
    assert run(cib, "cluster health --quiet").out == ""
