"""Helpers for commands that change the configuration immediately and atomically, without `commit`."""

from __future__ import annotations

from collections.abc import Callable

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from manage.actions.edit_configuration import ActionError, edit
from manage.configuration.working_copy import WorkingCopy

FORCE_WORDS = ("force", "-f", "--force")


def edit_and_report(
    session: ShellSession, change: Callable[[WorkingCopy], list[str]], *, with_status: bool = True
) -> None:
    """Apply `change` to the configuration and print the messages that it returns."""
    for sentence in edited(session, change, with_status=with_status):
        session.info(sentence)


def edited(session: ShellSession, change: Callable[[WorkingCopy], list[str]], *, with_status: bool = True) -> list[str]:
    """Apply `change` to the configuration and return its messages."""
    try:
        return edit(session.backend, change, session.force, with_status=with_status)
    except ActionError as error:
        raise CommandError(error.text, error.details, error.rc) from None
