"""Errors when systemd starts corosync.service, but Corosync does not run afterwards."""

import pytest

from heartbeat import systemd_unit
from heartbeat.corosync import service_control
from heartbeat.corosync.library_bindings import CorosyncError
from heartbeat.systemd_unit import Unit
from ipc.system.programs import ProgramResult


@pytest.mark.parametrize(
    ("unit", "advice"), [(Unit("active", "exited"), "pacekeeper place"), (Unit("failed", "failed"), "systemctl status")]
)
def test_compatibility_unit_is_distinguished_from_a_crash(monkeypatch, unit, advice):
    monkeypatch.setattr(systemd_unit, "has_unit", lambda _: True)
    monkeypatch.setattr(service_control, "systemctl", lambda *_, **__: ProgramResult(0))
    monkeypatch.setattr(systemd_unit, "query_unit", lambda _: unit)
    monkeypatch.setattr(service_control, "is_running", lambda: False)
    with pytest.raises(CorosyncError, match=advice):
        service_control.start()
