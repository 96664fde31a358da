"""Azure's event agents wait for as long as a line of `crm_resource --list-operations` ends with `pending`."""

from types import SimpleNamespace

import pytest

from crmd.client_errors import ClientError
from crmsh.tools import crm_resource
from ipc import exit_codes
from manage.cib_backend import FileBackend
from tests.unit.crmsh.samples import TWO_NODES


@pytest.mark.parametrize(
    ("agent", "error", "waits"),
    [
        ("azure-events-az", exit_codes.TIMEOUT, True),
        ("azure-events", exit_codes.TIMEOUT, True),
        ("azure-events-az", exit_codes.UNAVAILABLE, True),
        ("azure-events-az", None, False),
        ("Dummy", exit_codes.TIMEOUT, False),
    ],
)
def test_the_agents_wait_until_the_dc_is_idle(tmp_path, monkeypatch, capsys, agent, error, waits):
    def wait_idle(_timeout_ms):
        if error is not None:
            raise ClientError(error, "the DC is not idle")

    (tmp_path / "cib.xml").write_text(TWO_NODES)
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    monkeypatch.setenv("OCF_RESOURCE_TYPE", agent)
    monkeypatch.setattr(FileBackend, "live", True)
    monkeypatch.setattr(FileBackend, "client", lambda _: SimpleNamespace(wait_idle=wait_idle))

    assert crm_resource.main(["--list-operations", "-N", "alpha"]) == 0

    last_words = [line.split()[-1] for line in capsys.readouterr().out.splitlines()]
    assert "Done" in last_words
    assert ("pending" in last_words) == waits
