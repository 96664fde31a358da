"""The lab recognises internal errors in logs by their event names."""

import pytest

from ipc.log.record import Note, render
from tests.drivers.testbed.recovery_checks import ALARMS

CHILD = {"process": "crmd", "pid": 7}


@pytest.mark.parametrize(
    ("note", "is_alarm"),
    [
        (Note("critical", "defect", "any text"), True),
        (Note("critical", "client.defect", "two\nlines"), True),
        (Note("critical", "shell.mistake", "any text"), True),
        (Note("critical", "node.reset", "not a defect or mistake"), False),
        (Note("error", "process.died", "exit code 70", CHILD), True),
        (Note("error", "process.died", "exit code 0", CHILD), False),
        (Note("error", "process.died", "signal KILL", CHILD), False),
        (Note("warning", "operation.failed", "exit code 1"), False),
    ],
)
def test_only_internal_errors_and_daemon_crashes_are_alarms(note, is_alarm):
    assert any(map(ALARMS.search, render(note).splitlines())) == is_alarm
