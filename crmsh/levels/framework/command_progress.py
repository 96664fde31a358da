"""Wait for the cluster to respond to a command, and report its progress and outcome."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial

from cib.errors import CibError
from crmd.client import ClientError
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from manage.actions import wait_idle
from manage.actions.change_result_summary import StateBeforeChange, outcome
from manage.actions.resource_restart import RestartProgress
from manage.actions.wait_idle import WAIT_LIMIT_MS, OperationFailed, plans_of
from manage.common.tool_error import Failure

REPORTED_BYTES_MAX = 500_000
"""The largest CIB for which the outcome is reported without -w. The scheduler run would take too long above it."""
BRIEF_WAIT_MS = 2000
"""How long a command on a terminal waits for the outcome without -w."""


@contextmanager
def reporting_outcome(session: ShellSession, *, acts: bool) -> Iterator[None]:
    """Print how the cluster reacts to the command that runs in the `with` block.

    With -w, wait until the cluster is idle and print the full outcome. Set `acts` if the command requests an action
    rather than just editing the configuration. A failed operation during the wait then raises CommandError, and a
    terminal user gets a brief report even without -w.
    """
    is_seen = acts and (session.interactive or session.err_stream.isatty())
    before = None
    if session.backend.live and (session.wait or is_seen):
        with suppress(Failure):  # the command itself will report the error
            before = StateBeforeChange.now(session.backend)
    yield
    if session.wait and session.backend.live:
        wait_idle.wait_until_idle(session.backend, partial(print_unless_failure, session))
        if before is not None and report_outcome(session, before) and acts:
            raise CommandError("the change was applied, but failures occurred: run 'crm status' for details")
    elif before is not None and len(before.data) <= REPORTED_BYTES_MAX:
        with suppress(Failure, CibError):  # the command has succeeded, and this report is optional
            _report_briefly(session, before)


def _report_briefly(session: ShellSession, before: StateBeforeChange) -> None:
    plans = plans_of(session.backend.parsed())
    for sentence in plans:
        session.info(f"the cluster will {sentence}")
    try:
        session.backend.client().wait_idle(BRIEF_WAIT_MS)
    except (ClientError, Failure):
        if plans:
            session.info("the cluster is still working: run 'crm status' to see the progress, or use -w to wait for it")
        return
    report_outcome(session, before)


def report_outcome(session: ShellSession, before: StateBeforeChange) -> bool:
    """Print what the cluster has done since the state `before` was captured, and return whether anything failed."""
    came = outcome(session.backend, before)
    for sentence in (*came.mishaps, *came.unserved):
        session.warning(sentence)
    for sentence in came.others:
        session.info(sentence)
    return bool(came.mishaps)


def print_unless_failure(session: ShellSession, told: RestartProgress) -> None:
    """Print a progress message about the cluster's actions, unless it reports a failure.

    Failures are printed in the final summary instead.
    """
    if not isinstance(told, OperationFailed):
        session.info(told.text)


def wait_until_idle(session: ShellSession, limit_ms: int = WAIT_LIMIT_MS) -> None:
    """Wait until the cluster is idle, printing progress and failures. Raise ActionError on timeout."""
    wait_idle.wait_until_idle(session.backend, partial(print_progress, session), limit_ms)


def print_progress(session: ShellSession, told: RestartProgress) -> None:
    """Print a progress message about the cluster's actions, as a warning if an operation failed."""
    (session.warning if isinstance(told, OperationFailed) else session.info)(told.text)
