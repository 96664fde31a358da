"""Helpers for commands that change the configuration immediately and atomically, without `commit`."""

from __future__ import annotations

from collections.abc import Callable

from crmsh.levels.framework.command_framework import ShellSession
from manage.configuration.change.edit_configuration import edit
from manage.configuration.editing.working_copy import WorkingCopy

FORCE_WORDS = ("force", "-f", "--force")


def edit_and_report(
    session: ShellSession, change: Callable[[WorkingCopy], list[str]], *, with_status: bool = True
) -> None:
    """Apply `change` to the configuration and print the messages that it returns."""
    for sentence in edit(session.backend, change, session.force, with_status=with_status):
        session.info(sentence)
