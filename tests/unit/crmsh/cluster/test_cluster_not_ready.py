"""Messages on a machine whose cluster has no quorum, is stopped or does not exist."""

from unittest.mock import Mock

import pytest

from manage.cib_backend import FileBackend, LiveBackend
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.mark.parametrize("quorate", [True, False])
def test_wait_for_startup_warns_without_quorum(tmp_path, monkeypatch, quorate):
    (cib := tmp_path / "cib.xml").write_text(TWO_NODES)
    monkeypatch.setattr(FileBackend, "client", lambda _: Mock(state=lambda: Mock(quorate=quorate)))
    ran = run(cib, "cluster wait_for_startup")
    assert not ran.failed
    assert ("no quorum" in ran.err) is not quorate


@pytest.mark.parametrize("line", ["sbd configure watchdog-timeout=15", "sbd status", "cluster run true"])
def test_commands_for_all_nodes_report_that_there_is_no_cluster(tmp_path, monkeypatch, line):
    for name in ("CONFIG", "STATE", "RUN", "LOG"):
        monkeypatch.setenv(f"PACEKEEPER_{name}_DIR", str(tmp_path))
    (unused := tmp_path / "unused.xml").touch()
    ran = run(unused, line, backend=LiveBackend())
    assert ran.failed
    assert "cannot reach the cluster on this node" in ran.err
    assert "crm cluster init" in ran.err
