"""What the cluster does on account of a command, and what comes of it: told, or waited for."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial

from cib.errors import CibError
from crmd.client import ClientError
from crmsh.levels.framework import CommandError, ShellSession
from manage.actions import waiting
from manage.actions.outcome import Before, outcome
from manage.actions.restarting import Told
from manage.actions.waiting import WAIT_LIMIT_MS, OperationFailed, plans_of
from manage.ground.failure import Failure

TOLD_BYTES_MAX = 500_000
"""For a larger cluster deciding takes longer than a person wants to wait for a remark."""
GLANCE_MS = 2000
"""So long a person waits to hear what came of a command, without having asked to wait."""


@contextmanager
def followed(session: ShellSession, *, acts: bool) -> Iterator[None]:
    """Around a command that changes something. With -w the cluster is waited for; a person is told in any case.

    `acts`: it is an order to the cluster, which has failed where something fails on its account (CommandError). A
    change of the configuration has been made whatever comes of it.
    """
    is_seen = acts and (session.interactive or session.err_stream.isatty())
    before = None
    if session.backend.live and (session.wait or is_seen):
        with suppress(Failure):  # the command will say so itself
            before = Before.now(session.backend)
    yield
    if session.wait and session.backend.live:
        waiting.wait_until_idle(session.backend, partial(_tell_progress, session))
        if before is not None and _tell_outcome(session, before) and acts:
            raise CommandError("it did not go as foretold")
    elif before is not None and len(before.data) <= TOLD_BYTES_MAX:
        with suppress(Failure, CibError):  # what was asked for is done; this was to be a remark
            _glance(session, before)


def _glance(session: ShellSession, before: Before) -> None:
    plans = plans_of(session.backend.parsed())
    for sentence in plans:
        session.info(f"the cluster will {sentence}")
    try:
        session.backend.client().wait_idle(GLANCE_MS)
    except (ClientError, Failure):
        if plans:
            session.info("it is still at work: 'crm status' says how far it is; with -w a command waits for the end")
        return
    _tell_outcome(session, before)


def _tell_outcome(session: ShellSession, before: Before) -> bool:
    """Whether something has failed."""
    came = outcome(session.backend, before)
    for sentence in (*came.mishaps, *came.unserved):
        session.warning(sentence)
    for sentence in came.others:
        session.info(sentence)
    return bool(came.mishaps)


def _tell_progress(session: ShellSession, told: Told) -> None:
    """Failures are told with the outcome."""
    if not isinstance(told, OperationFailed):
        session.info(told.text)


def wait_until_idle(session: ShellSession, limit_ms: int = WAIT_LIMIT_MS) -> None:
    """Return when the cluster is idle; failures since then are told. Raises ActionError when that takes too long."""
    waiting.wait_until_idle(session.backend, partial(tell, session), limit_ms)


def tell(session: ShellSession, told: Told) -> None:
    """Say what goes on while the library is at work."""
    (session.warning if isinstance(told, OperationFailed) else session.info)(told.text)
