"""Whether there is somebody to ask, what he has answered beforehand, and whether he means this machine."""

from __future__ import annotations

import sys
from functools import wraps

from crmsh.levels.framework import YES, CommandError, Run, ShellSession

FORCE = ("-F", "--force")


def has_person(session: ShellSession) -> bool:
    """Whether somebody can answer; a single command on a terminal becomes a dialog then."""
    if session.ask is None and sys.stdin.isatty() and sys.stdout.isatty() and not session.line_number:
        session.ask, session.interactive = input, True
    return session.ask is not None


def with_answers(run: Run) -> Run:
    """Let -y and -F, wherever they stand, hold for this one command, which does not see them."""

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


def refuse_file(session: ShellSession) -> None:
    """What changes this machine has no meaning for who works on a file. Raises CommandError."""
    backend = session.backend
    if not backend.live:
        raise CommandError(f"this is about the machine, but the commands work on the file {backend.name}")
