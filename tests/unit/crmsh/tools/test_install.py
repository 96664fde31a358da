"""`pacekeeper install` after an upgrade with pip."""

import pytest

from crmsh.tools import installation_commands
from ipc.system.programs import ProgramResult


@pytest.mark.parametrize("running", [[], ["pacekeeper-console.service"], ["heartbeat-arbiter.service"]])
def test_a_running_console_or_arbiter_is_restarted(monkeypatch, tmp_path, running):
    restarted = []

    def systemctl(verb, unit, **_):
        if verb == "try-restart":
            restarted.append(unit)
        return ProgramResult(0 if unit in running else 3)

    monkeypatch.setattr(installation_commands.system_setup, "install", list)
    monkeypatch.setattr(installation_commands, "SYSTEMD", tmp_path)
    monkeypatch.setattr(installation_commands, "systemctl", systemctl)
    assert (installation_commands.main_install([]), restarted) == (0, running)
