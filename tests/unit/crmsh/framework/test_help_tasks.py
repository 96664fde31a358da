"""The help groups commands by task, names only existing commands, and omits none."""

import pytest

from crmsh.help.tasks import TASKS
from crmsh.levels.framework.command_framework import level_below
from crmsh.levels.framework.help import level_help, named_page
from crmsh.levels.root import LEVEL


@pytest.mark.parametrize("name", TASKS)
def test_every_command_has_a_task(name):
    level = level_below(LEVEL, name) if name else LEVEL
    listed = [each for jobs in TASKS[name].values() for job in jobs for each in (job.command, *job.others)]
    assert [each for each in listed if not named_page(level, each.split())] == []
    assert set(level.commands) - set(listed) == set(), "add the command to crmsh/help/tasks.py"
    lines = level_help(level).splitlines()
    assert lines[2] == "Check the cluster:"
    assert [line for line in lines if len(line) > 80] == []
