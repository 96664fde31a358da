"""A pause stops a resource temporarily and expires automatically."""

from __future__ import annotations

import datetime

from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.restart_with_ban import PAUSE, end_pause, pause
from manage.state.command_outcomes.predicted_actions import actions_of
from tests.unit.console.clusters import WELL


def test_a_pause_stops_a_resource_everywhere_and_ends_by_itself() -> None:
    copy, now = WorkingCopy.from_bytes(WELL.encode()), datetime.datetime.now(datetime.UTC)
    constraint = pause(copy, "web", now)
    assert "stop web on n1" in actions_of(copy.text.encode())
    assert not [action for action in actions_of(copy.text.encode()) if action.startswith("start")]
    pause(copy, "web", now - 2 * PAUSE)
    assert "stop web on n1" not in actions_of(copy.text.encode())
    end_pause(copy, constraint)
    assert not copy.changed
