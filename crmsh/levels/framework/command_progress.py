"""Wait for the cluster to respond to a command, and report its progress and outcome."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.configuration.change.review import Review
from manage.procedures import wait_idle
from manage.procedures.wait_idle import WAIT_LIMIT_MS, OperationFailed, plans_of
from manage.resources.operations.resource_restart import Recovered, RestartProgress
from manage.state.command_outcomes.verdict import Verdict
from manage.state.command_outcomes.watching import ChangeWatch

REPORTED_BYTES_MAX = 500_000
"""The largest CIB for which the outcome is reported without -w. The scheduler run would take too long above it."""
BRIEF_WAIT_MS = 2000
"""How long a command on a terminal waits for the outcome without -w."""
_ACTING = ("resource", "node", "maintenance")
"""The levels whose commands request an action. They report on a terminal, and with -w any failure counts."""
_EDITING = ("configure", "script", "template", "assist")
"""The levels whose commands edit the configuration. With -w, a failure counts if the cluster does not recover."""


@contextmanager
def reporting_outcome(session: ShellSession, level: str) -> Iterator[None]:
    """Print how the cluster reacts to the command of a shell level that runs in the `with` block.

    With -w, wait for the verdict on `session.goals`, and raise CommandError if it is negative. Without -w, the exit
    code must not depend on timing or on a terminal, so problems are only warnings.
    """
    is_seen = level in _ACTING and (session.interactive or session.err_stream.isatty())
    session.goals, watch = [], None
    if session.backend.live and (session.wait or is_seen):
        with suppress(Failure):  # the command itself will report the error
            watch = ChangeWatch(session.backend)
    yield
    if session.wait and session.backend.live:
        _await_outcome(session, watch, level)
    elif watch is not None and len(watch.data) <= REPORTED_BYTES_MAX:
        with suppress(Failure):  # the command has succeeded, and this report is optional
            _report_briefly(session, watch)


def names_interruptions(session: ShellSession, backend: Backend) -> bool:
    """Return whether a change without a review lists its interruptions. Some scripts treat any output as a failure."""
    return backend.live and not (session.dry_run or session.silent) and session.err_stream.isatty()


def name_interruptions(session: ShellSession, review: Review, backend: Backend | None = None) -> None:
    """On a terminal, print the services that a committed change interrupts. `backend` defaults to the session's."""
    if names_interruptions(session, backend or session.backend) and review.effects is not None:
        for sentence in review.effects.warnings:
            session.warning(sentence)


def _await_outcome(session: ShellSession, watch: ChangeWatch | None, level: str) -> None:
    if watch is None:
        wait_until_idle(session)
        return
    verdict = watch.wait(session.goals, partial(print_progress, session))
    _print_outcome(session, verdict)
    if not verdict.is_reached and level in (*_ACTING, *_EDITING):
        raise CommandError(f"the change was applied, but {verdict.problems[0]}", verdict.problems[1:])
    if verdict.mishaps and level in _ACTING:
        raise CommandError("the change was applied, but failures occurred: run 'crm status' for details")


def _report_briefly(session: ShellSession, watch: ChangeWatch) -> None:
    plans = plans_of(session.backend.parsed())
    for sentence in plans:
        session.info(f"the cluster will {sentence}")
    try:
        session.backend.client().wait_idle(BRIEF_WAIT_MS)
    except Failure:
        if plans:
            session.info("the cluster is still working: run 'crm status' to see the progress, or use -w to wait for it")
        return
    verdict = watch.verdict(session.goals)
    _print_outcome(session, verdict)
    for sentence in verdict.problems:
        session.warning(sentence)


def _print_outcome(session: ShellSession, verdict: Verdict) -> None:
    for sentence in (*verdict.mishaps, *verdict.failed_monitors, *verdict.unserved):
        session.warning(sentence)
    for sentence in verdict.others:
        session.info(sentence)


def wait_until_idle(session: ShellSession, limit_ms: int = WAIT_LIMIT_MS) -> None:
    """Wait until the cluster is idle, printing progress and failures. Raise ActionError on timeout."""
    wait_idle.wait_until_idle(session.backend, partial(print_progress, session), limit_ms)


def print_progress(session: ShellSession, told: RestartProgress | OperationFailed) -> None:
    """Print a progress message about the cluster's actions, as a warning if an operation failed."""
    (session.warning if isinstance(told, OperationFailed | Recovered) else session.info)(told.text)
