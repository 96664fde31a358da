"""People see equal findings once. Programs still get one finding for each node and resource."""

from __future__ import annotations

import json
from pathlib import Path

from lxml import etree

from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import RISK, WRONG, Finding
from manage.health.findings.merged_findings import merge_equal
from manage.health.findings_for_clients import finding_for_clients
from tests.transcripts.pengine.clusters import read
from tests.unit.crmsh.shell import run

TWO_UNMANAGED = """
option stonith-enabled=false
cib dc-uuid=id-n1
node n1
primitive vip ocf:heartbeat:Dummy meta is-managed=false
primitive web ocf:heartbeat:Dummy meta is-managed=false
history n1 vip start 0
history n1 web start 0
"""


def file_problem(node: str, line: str = "auto_failback is not set", level: str = RISK) -> Finding:
    summary, advice = f"a configuration file on {node} has a problem", advise("Check", "heartbeat check", on=node)
    return Finding.of(level, "machines.file-problem", summary, line, remedy=advice, node=node)


def test_the_same_warning_from_each_node_is_one_line() -> None:
    (merged,) = merge_equal(map(file_problem, ("n1", "n2", "n3")))
    assert merged.line(0) == (
        "WARNING      a configuration file on n1, n2 and n3 has a problem: auto_failback is not set. "
        "Check: run 'heartbeat check' on n1, n2, n3"
    )


def test_findings_with_another_cause_or_level_stay_separate() -> None:
    found = [file_problem("n1"), file_problem("n2", "bad udpport"), file_problem("n3", level=WRONG)]
    assert merge_equal(found) == found


def test_separate_decisions_of_an_administrator_stay_separate() -> None:
    found = [Finding.of(RISK, "nodes.standby", f"node {node} is in standby", node=node) for node in ("n1", "n2")]
    assert merge_equal(found) == found


def test_a_background_result_names_the_command_that_shows_its_details() -> None:
    (merged,) = merge_equal(finding_for_clients(file_problem(node, f"password of {node}"), 5) for node in ("n1", "n2"))
    assert merged.text == (
        "a configuration file on n1 and n2 has a problem: for the details, run 'crm cluster health' in a root shell"
    )


def test_text_merges_findings_and_json_keeps_one_for_each_resource(tmp_path: Path) -> None:
    cib = tmp_path / "cib.xml"
    cib.write_bytes(etree.tostring(read(TWO_UNMANAGED).root))
    assert "WARNING      vip and web are unmanaged" in run(cib, "cluster health").out
    found = json.loads(run(cib, "cluster health --json").out)["findings"]
    assert [each["resources"] for each in found if each["code"] == "resources.unmanaged"] == [["vip"], ["web"]]
