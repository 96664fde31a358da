"""Tests for the Pacemaker-compatible wrappers `cibsecret`, `crm_report` and `pacemakerd`."""

from __future__ import annotations

from pathlib import Path

import pytest

from crmsh.shell import cibsecret, crm_report
from crmsh.tools import pacemakerd
from ipc import exit_codes
from tests.unit.crmsh.samples import TWO_NODES

Captured = pytest.CaptureFixture[str]


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("PACEKEEPER_STATE_DIR", str(tmp_path / "state"))
    return path


def test_cibsecret_moves_a_value_with_compatible_exit_codes(cib: Path, capsys: Captured) -> None:
    assert cibsecret.main(["get", "vip", "ip"]) == exit_codes.CONFIG
    assert cibsecret.main(["set", "vip", "ip", "other"]) == exit_codes.CONFIG, "the CIB's value would be lost"
    assert cibsecret.main(["stash", "vip", "ip"]) == exit_codes.OK
    assert 'name="ip" value="lrm://"' in cib.read_text()
    assert cibsecret.main(["stash", "vip", "ip"]) == exit_codes.EXISTS
    assert cibsecret.main(["stash", "vip", "none"]) == exit_codes.NO_SUCH
    capsys.readouterr()
    assert cibsecret.main(["check", "vip", "ip"]) == exit_codes.OK
    assert cibsecret.main(["sync"]) == exit_codes.OK
    assert cibsecret.main(["get", "vip", "ip"]) == exit_codes.OK
    assert capsys.readouterr().out == "192.0.2.10\n"
    assert cibsecret.main(["unstash", "vip", "ip"]) == exit_codes.OK
    assert 'name="ip" value="192.0.2.10"' in cib.read_text()
    assert cibsecret.main(["unstash", "vip", "ip"]) == exit_codes.NO_SUCH
    assert cibsecret.main(["burn", "vip", "ip"]) == exit_codes.USAGE


def test_cibsecret_leaves_the_cib_unchanged_on_request(cib: Path, capsys: Captured) -> None:
    before = cib.read_text()
    assert cibsecret.main(["-C", "set", "db", "passwd", "geheim"]) == exit_codes.OK
    assert cibsecret.main(["-C", "get", "db", "passwd"]) == exit_codes.OK
    assert capsys.readouterr().out == "geheim\n"
    assert cibsecret.main(["-C", "delete", "db", "passwd"]) == exit_codes.OK
    assert cibsecret.main(["-C", "get", "db", "passwd"]) == exit_codes.NO_SUCH
    assert cib.read_text() == before


def test_crm_report_makes_the_report_that_sosreport_asks_for(
    cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Captured
) -> None:
    said: list[list[str]] = []
    monkeypatch.setattr("crmsh.shell.crm.main", lambda words: said.append(words) or 0)
    asked = ["--sos-mode", "-p", "passw.*", "-S", "-d", "--dest", f"{tmp_path}/r", "--from", "2026-03-01 10:00:00"]
    assert crm_report.main(asked) == 0
    assert said == [["report", "-f", "2026-03-01 10:00:00", "-p", "passw.*", "-S", "-d", f"{tmp_path}/r"]]
    assert crm_report.main(["-e", "rsh"]) == exit_codes.UNIMPLEMENTED
    assert crm_report.main(["one", "two"]) == exit_codes.USAGE


def test_pacemakerd_answers_agent_queries_and_starts_nothing(capsys: Captured) -> None:
    assert pacemakerd.main(["-$"]) == exit_codes.OK
    assert capsys.readouterr().out.startswith("Pacemaker 3.")
    assert pacemakerd.main(["--features"]) == exit_codes.OK
    assert " Supporting v3." in capsys.readouterr().out
    assert pacemakerd.main([]) == exit_codes.USAGE
    assert "does not start the cluster: run 'heartbeat start'" in capsys.readouterr().err
