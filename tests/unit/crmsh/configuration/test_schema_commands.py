"""Tests for `configure schema` and `configure upgrade`."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

OLD = TWO_NODES.replace("pacemaker-3.9", "pacemaker-2.10").replace(
    'name="stonith-enabled"', 'name="expected-quorum-votes" value="2"/><nvpair id="old" name="stonith_enabled"'
)


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(OLD)
    return path


def test_forced_upgrade_reports_dropped_settings_and_is_stored(cib: Path) -> None:
    ran = run(cib, "configure upgrade force")
    assert not ran.failed, ran.err
    assert "WARNING: 1: nvpair" in ran.err
    assert "expected-quorum-votes=2 is dropped" in ran.err
    assert "INFO: the configuration was upgraded from pacemaker-2.10 to pacemaker-4.0" in ran.err
    assert 'validate-with="pacemaker-4.0"' in ran.cib
    assert 'name="stonith-enabled"' in ran.cib


def test_unconfirmed_upgrade_changes_nothing(cib: Path) -> None:
    ran = run(cib, "configure upgrade")
    assert ran.failed
    assert "not upgraded from pacemaker-2.10 to pacemaker-4.0: use 'upgrade force'" in ran.err
    assert ran.cib == OLD


def test_the_newest_schema_is_not_upgraded(cib: Path) -> None:
    ran = run(cib, "configure upgrade force", "configure upgrade", "configure schema")
    assert not ran.failed, ran.err
    assert "the schema stays pacemaker-4.0" in ran.err
    assert ran.out == "pacemaker-4.0\n"


def test_upgrade_does_not_discard_pending_changes(cib: Path) -> None:
    ran = run(cib, "configure", "property batch-limit=5", "upgrade force", "commit")
    assert "changes are pending" in ran.err
    assert 'name="batch-limit"' in ran.cib
    assert 'validate-with="pacemaker-2.10"' in ran.cib


def test_unknown_schema_is_rejected(cib: Path) -> None:
    assert "unknown schema 'pacemaker-9'" in run(cib, "configure schema pacemaker-9").err
