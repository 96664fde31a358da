"""Tests for evaluating date rules with `crm_rule` and for date arithmetic with `iso8601`."""

from __future__ import annotations

from pathlib import Path

import pytest

from crmsh.tools import crm_rule, iso8601

Captured = pytest.CaptureFixture[str]
RULES = {
    "past": '<date_expression id="{0}-d" operation="lt" end="2021-01-01"/>',
    "future": '<date_expression id="{0}-d" operation="gt" start="2999-01-01"/>',
    "open": '<rule id="{0}-r"><date_expression id="{0}-d" start="2021-01-01"/></rule>',
    "year": '<date_expression id="{0}-d" operation="date_spec"><date_spec id="{0}-s" years="2020" months="3"/>'
    "</date_expression>",
    "wrong": '<date_expression id="{0}-d" operation="gt" start="soon"/>',
    "plain": '<expression id="{0}-e" attribute="a" operation="defined"/>',
}


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    places = (
        f'<rsc_location id="l-{name}" rsc="web"><rule id="{name}" score="1">{inside.format(name)}</rule></rsc_location>'
        for name, inside in RULES.items()
    )
    path.write_text(
        '<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>'
        '<nodes/><resources><primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>'
        '<primitive id="db" class="ocf" provider="heartbeat" type="Dummy"/></resources>'
        f"<constraints>{''.join(places)}</constraints></configuration><status/></cib>"
    )
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("TZ", "UTC")
    return path


@pytest.mark.parametrize(
    ("arguments", "status", "text"),
    [
        (["-r", "past"], 110, "Rule past is expired\n"),
        (["-r", "past", "-d", "2020-05-01"], 0, "Rule past is still in effect\n"),
        (["-r", "future"], 111, "Rule future has not yet taken effect\n"),
        (["-r", "open"], 0, "Rule open is still in effect\n"),
        (["-r", "year", "-d", "2020-03-09"], 0, "Rule year satisfies conditions\n"),
        (["-r", "year", "-d", "2020-02-09"], 111, "Rule year has not yet taken effect\n"),
        (["-r", "year", "-d", "2020-04-09"], 110, "Rule year is expired\n"),
        (["-r", "past", "-r", "open"], 0, "Rule past is expired\nRule open is still in effect\n"),
    ],
)
def test_crm_rule_evaluates_a_rule_at_a_date(
    cib: Path, capsys: Captured, arguments: list[str], status: int, text: str
) -> None:
    assert crm_rule.main(["-c", *arguments]) == status
    assert capsys.readouterr().out == text


@pytest.mark.parametrize(
    ("rule", "status", "reason"),
    [
        ("wrong", 112, "Error parsing rule"),
        ("plain", 3, "Rule does not have a date expression"),
        ("none", 105, "Rule not found"),
    ],
)
def test_crm_rule_reports_why_a_rule_cannot_be_evaluated(
    cib: Path, capsys: Captured, rule: str, status: int, reason: str
) -> None:
    assert crm_rule.main(["-c", "-r", rule]) == status
    assert capsys.readouterr().err == f"Could not determine whether rule {rule} is in effect: {reason}\n"
    assert crm_rule.main(["-c", "-r", rule, "--output-as=xml"]) == status
    assert f'<rule-check rule-id="{rule}" rc="{status}"/>' in capsys.readouterr().out


def test_iso8601_shows_when_a_duration_ends_and_compares_it(capsys: Captured) -> None:
    asked = ["-d", "2009-01-31 12:00 +02:00", "-D", "P1M"]
    assert iso8601.main(asked) == 0
    assert capsys.readouterr().out == (
        "Date: 2009-01-31 10:00:00Z\nDuration:  1 month \nDuration ends at: 2009-02-28 12:00:00 +02:00\n"
    )
    assert iso8601.main([*asked, "-E", "2009-02-28 10:00:00Z"]) == 0
    assert iso8601.main([*asked, "-E", "2009-02-28 12:00:00Z"]) == 1
    assert iso8601.main(["-p", "2009-02-30/P1M"]) == 2
    assert capsys.readouterr().err.startswith(
        "iso8601: Invalid interval specified: 2009-02-30/P1M\n'2009-02-30' is not"
    )


def test_iso8601_supports_xml_output(capsys: Captured) -> None:
    assert iso8601.main(["--output-as=xml", "-d", "2005-040", "-D", "P1D", "-p", "2005-040/P1M", "-O"]) == 0
    text = capsys.readouterr().out
    assert "<date>2005-040 00:00:00Z</date>" in text
    assert "<duration> 1 day </duration>" in text
    assert "<duration_ends>2005-041 00:00:00Z</duration_ends>" in text
    assert "<period> <start>2005-040 00:00:00Z</start> <end>2005-068 00:00:00Z</end> </period>" in " ".join(
        text.split()
    )
