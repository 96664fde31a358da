"""Tests for `crm_resource --fail`."""

from __future__ import annotations

from pathlib import Path

import pytest

from crmsh.tools import crm_attribute, crm_resource, crm_simulate
from ipc import exit_codes
from tests.unit.crmsh.samples import TWO_NODES


def test_injected_failure_is_counted_and_recovered(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(path))
    for expected in ("1", "2"):
        assert crm_resource.main(["--fail", "-r", "web"]) == 0
        capsys.readouterr()
        assert crm_attribute.main_failcount(["-r", "web", "-N", "alpha", "-G", "-q"]) == 0
        assert capsys.readouterr().out == f"{expected}\n"
    assert 'id="web_last_0" operation_key="web_start_0"' in path.read_text(), "it may say that web is promoted"
    assert crm_simulate.main(["-S", "-x", str(path)]) == 0
    assert "* Recover    web     ( alpha )" in capsys.readouterr().out
    assert crm_resource.main(["--fail", "-r", "web", "-N", "beta"]) == exit_codes.NOT_RUNNING
    assert crm_resource.main(["--fail", "-r", "db"]) == exit_codes.USAGE
