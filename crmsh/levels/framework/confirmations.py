"""Helpers for commands that need confirmation: terminal detection, -y and -F, and the live CIB check."""

from __future__ import annotations

from functools import wraps

from crmsh.levels.framework.command_framework import YES, CommandError, Run, ShellSession

FORCE = ("-F", "--force")


def can_prompt(session: ShellSession) -> bool:
    """Return whether the session can prompt the user.

    A session that runs a single command on a terminal is switched to interactive mode for this purpose.
    """
    session.enable_prompts()
    return session.ask is not None


def is_attended(session: ShellSession) -> bool:
    """Return whether the session is the prompt or a single command on a terminal. A script file never is."""
    return session.interactive or (session.is_single and not session.json and can_prompt(session))


def with_confirmation_flags(run: Run) -> Run:
    """Wrap a command so that -y and -F are accepted at any position and apply only to that command."""

    @wraps(run)
    def answered(session: ShellSession, arguments: list[str]) -> None:
        before = session.agree, session.force
        session.agree = session.agree or any(word in YES for word in arguments)
        session.force = session.force or any(word in FORCE for word in arguments)
        try:
            run(session, [word for word in arguments if word not in (*YES, *FORCE)])
        finally:
            session.agree, session.force = before

    return answered


def require_live_cib(session: ShellSession) -> None:
    """Raise CommandError if the session uses a CIB file. Commands that change this machine need the live CIB."""
    backend = session.backend
    if not backend.live:
        raise CommandError(
            f"this command acts on the machine itself, so it cannot be used with the CIB file {backend.name}"
        )
