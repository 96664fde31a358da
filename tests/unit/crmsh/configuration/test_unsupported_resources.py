"""Tests for unsupported resource classes in configuration checks, status output and simulation."""

from __future__ import annotations

from pathlib import Path

import pytest
from lxml import etree

from crmsh.tools.crm_resource import main as crm_resource
from crmsh.tools.crm_simulate import main as crm_simulate
from manage.common.xml_result import XmlTag
from manage.configuration.checks.verify import verify_cib
from manage.health.findings.health import findings
from manage.state.command_outcomes.predicted_actions import placement_of, plan_of
from manage.state.status.display_options import ShowOptions
from manage.state.status.reader import read_status
from manage.state.status.text import render_text
from manage.state.status.xml_output import add_status
from tests.unit.crmsh.shell import run

OURS = '<nvpair id="o2" name="cluster-infrastructure" value="pacekeeper"/>'
CIB = f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1" dc-uuid="n1">
<configuration><crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/>{OURS}
</cluster_property_set></crm_config><nodes><node id="n1" uname="n1"/></nodes><resources>
<primitive id="job" class="upstart" type="cron"/>
<primitive id="vm" class="ocf" provider="pacemaker" type="Dummy"/>
<primitive id="unit" class="nagios" type="check_tcp"/></resources><constraints/></configuration>
<status><node_state id="n1" uname="n1" in_ccm="1" crmd="1" join="member" expected="member"/></status></cib>"""
JOB = "job is not run: Pacekeeper does not support the resource class upstart"
NOTES = [JOB, "unit is not run: Pacekeeper does not support the resource class nagios"]


def test_checks_warn_about_each_unsupported_resource() -> None:
    told = [report for report in verify_cib(CIB.encode()) if report.code == "resource.not-run"]
    assert {report.severity for report in told} == {"warning"}
    assert sorted(report.text for report in told) == sorted(
        f"{note}. Resources that depend on it will not start" for note in NOTES
    )


def test_status_marks_unsupported_resources() -> None:
    status = read_status(CIB.encode())
    text = render_text(status, ShowOptions(inactive=True))
    assert "* job\t(upstart:cron):\t Stopped (not run)\n" in text
    assert "* unit\t(nagios:check_tcp):\t Stopped (not run)\n" in text
    assert "* vm\t(ocf:pacemaker:Dummy):\t Stopped\n" in text
    assert status.advice == NOTES


def test_xml_status_shows_unsupported_resources_as_unmanaged() -> None:
    answer = XmlTag("answer")
    add_status(answer, read_status(CIB.encode()), ShowOptions(sections={"resources"}, inactive=True))
    resources = etree.fromstring("\n".join(answer.lines()))[0]
    assert [(each.tag, each.get("id"), each.get("managed")) for each in resources] == [
        ("resource", "job", "false"), ("resource", "vm", "true"), ("resource", "unit", "false"),
    ]  # fmt: skip


def test_health_reports_each_unsupported_resource_once_as_a_risk() -> None:
    found = findings(read_status(CIB.encode()), verify_cib(CIB.encode()), [])
    about = [finding for finding in found if JOB in finding.text or "job is not running" in finding.text]
    assert [finding.level for finding in about] == ["risk"]


def test_plans_and_explanations_match_cluster_behaviour() -> None:
    assert plan_of(CIB.encode()) == ["will start vm on n1", *(f"note: {note}" for note in NOTES)]
    why = placement_of(CIB.encode(), "job").lines[0]
    assert why == "job is stopped because Pacekeeper does not support the resource class upstart."


@pytest.mark.parametrize(("options", "is_kept"), [([], False), (["--as-pacekeeper"], True)])
def test_a_file_is_simulated_as_pacemaker_does_unless_asked_otherwise(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], options: list[str], is_kept: bool
) -> None:
    path = tmp_path / "cib.xml"
    path.write_text(CIB)
    assert crm_simulate(["-R", "-x", str(path), *options]) == 0
    assert ("Stopped (not run)" in capsys.readouterr().out) is is_kept


def test_live_simulation_matches_cluster_behaviour(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "cib.xml"
    monkeypatch.setenv("CIB_file", str(path))
    for text, is_kept in ((CIB, True), (CIB.replace(OURS, ""), False)):
        path.write_text(text)
        assert crm_simulate(["-R"]) == 0
        assert ("Stopped (not run)" in capsys.readouterr().out) is is_kept


def test_reason_is_the_unsupported_class_and_not_is_managed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "cib.xml"
    path.write_text(CIB)
    monkeypatch.setenv("CIB_file", str(path))
    assert crm_resource(["--why", "-r", "job"]) == 0
    assert capsys.readouterr().out == f"Resource job is not running\n  * {JOB}\n"


def test_bundle_is_deleted_with_its_primitive(tmp_path: Path) -> None:
    path = tmp_path / "cib.xml"
    inside = '<primitive id="inside" class="ocf" provider="heartbeat" type="apache"/>'
    box = f'<bundle id="box"><podman image="web:1" replicas="2"/>{inside}</bundle></resources>'
    tied = '<constraints><rsc_location id="l" rsc="inside" node="n1" score="5"/></constraints>'
    path.write_text(CIB.replace("</resources>", box).replace("<constraints/>", tied))
    ran = run(path, "configure delete box")
    assert not ran.failed, ran.err
    assert "primitive inside removed" in ran.err
    assert "inside" not in ran.cib
    assert 'id="vm"' in ran.cib
