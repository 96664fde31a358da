"""Lists the stops and fencing that follow the end of maintenance, and asks for confirmation at the shell's prompt."""

from __future__ import annotations

from collections.abc import Callable

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import can_prompt
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.change.operation import reject_fencing
from manage.configuration.change.review import Review
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.maintenance_end import interruptions_after_maintenance


def confirm_resuming(session: ShellSession, change: Callable[[WorkingCopy], object]) -> None:
    """Try `change` on a copy of the live CIB, and pass the copy to `confirm_maintenance_end`."""
    if session.backend.live:
        change(copy := read_copy(session.backend))
        review = Review(copy, session.backend)
        if not session.force:
            reject_fencing(review)  # A question would suggest that the user can agree.
        confirm_maintenance_end(session, review)


def confirm_maintenance_end(session: ShellSession, review: Review) -> None:
    """Raise CommandError if a change ends maintenance, and the user declines its interruptions.

    A single command never waits for an answer, because it may be part of a script that runs on a terminal.
    """
    steps = interruptions_after_maintenance(review) if session.backend.live else []
    for step in steps:
        session.warning(f"when maintenance ends, the cluster will {step.text}")
    has_answer = session.interactive or (session.decline and can_prompt(session))
    if steps and not session.dry_run and has_answer and not session.confirm("End maintenance?", default=True):
        raise CommandError("maintenance was not ended")
