"""Messages on a machine whose cluster has no quorum, is stopped or does not exist."""

from unittest.mock import Mock

import pytest

from manage.cib_backend import FileBackend
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.mark.parametrize("quorate", [True, False])
def test_wait_for_startup_warns_without_quorum(tmp_path, monkeypatch, quorate):
    (cib := tmp_path / "cib.xml").write_text(TWO_NODES)
    monkeypatch.setattr(FileBackend, "client", lambda _: Mock(state=lambda: Mock(quorate=quorate)))
    ran = run(cib, "cluster wait_for_startup")
    assert not ran.failed
    assert ("no quorum" in ran.err) is not quorate
