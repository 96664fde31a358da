"""The state and timeouts of the node's systemd unit."""

import re
from pathlib import Path

import pytest

import heartbeat
from heartbeat.systemd_unit import UNIT, Unit, read_unit

FORCED_AFTER_S = 30 * 60
"""JobTimeoutSec of poweroff.target, reboot.target and soft-reboot.target."""


def test_a_unit_is_read_with_its_job():
    shown = "TimeoutStopUSec=28min\nMainPID=41\nControlPID=97\nActiveState=deactivating\nSubState=stop\n"
    unit = read_unit("112 heartbeat.service restart running\n", shown)
    assert unit == Unit("deactivating", "stop", "restart", False, 41, 97, 1680)
    assert unit.is_stopping
    assert read_unit("7 heartbeat.service start waiting\n", "").job_waits
    assert read_unit("", "") == Unit()


@pytest.mark.parametrize(("text", "seconds"), [("1h 30min", 5400), ("1min 1.500000s", 61.5), ("infinity", 0)])
def test_systemd_time_spans_are_parsed(text, seconds):
    assert read_unit("", f"TimeoutStopUSec={text}\n").stop_s_max == seconds


def test_unit_stops_before_system_shutdown_is_forced():
    text = Path(heartbeat.__file__).with_name(UNIT).read_text()
    (granted,) = re.findall(r"^TimeoutStopSec=(.*)", text, re.MULTILINE)
    assert 0 < read_unit("", f"TimeoutStopUSec={granted}").stop_s_max < FORCED_AFTER_S - 90
