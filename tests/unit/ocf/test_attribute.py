"""The attribute agent when it cannot read its attribute."""

import pytest

from ipc import exit_codes
from ocf import attribute
from ocf.agent import Exit
from tests.unit.ocf.call import call


@pytest.mark.parametrize(
    ("tool_code", "expected"),
    [(exit_codes.DISCONNECT, Exit.OK), (exit_codes.TIMEOUT, Exit.OK), (exit_codes.CONFIG, Exit.GENERIC)],
)
def test_monitor_distinguishes_an_absent_controller_from_a_lost_attribute(tmp_path, monkeypatch, tool_code, expected):
    tool, given = tmp_path / "attrd_updater", {"state": str(tmp_path / "state")}
    tool.write_text(f'#!/bin/sh\n[ "$3" != --query ] || exit {tool_code}\n')
    tool.chmod(0o755)
    monkeypatch.setenv("HA_SBIN_DIR", str(tmp_path))
    codes = [call(attribute.AGENT, action, given).code for action in ("monitor", "start", "monitor")]
    assert codes == [Exit.NOT_RUNNING, Exit.OK, expected]
