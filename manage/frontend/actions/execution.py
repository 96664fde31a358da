"""Runs a confirmed action and checks whether it had the predicted result."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from cib.document import Document
from cib.errors import CibError
from cib.requests import Request, Write
from cib.tree.xml import parse_xml
from crmd.client import Client
from crmd.messages import WritesTried
from ipc import exit_codes
from ipc.change_intent import Intent, current_intent, intending
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.changed_objects import touched_names
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.versions.recorded_changes import RecordedChange, leading_intent
from manage.frontend.actions.definitions import ActionDefinition, Order, needs_cluster, simulate_action
from manage.frontend.actions.dry_run import MemoryBackend
from manage.frontend.actions.job_records import DONE, FAILED, Job
from manage.frontend.actions.memory_check import require_memory
from manage.procedures.wait_idle import PendingActions
from manage.resources.operations.resource_move import MoveUndone
from manage.state.command_outcomes.goals import Goal, Wanted
from manage.state.command_outcomes.service_states import ServiceStates
from manage.state.command_outcomes.watching import ChangeWatch
from manage.state.status.acl_filtered import with_membership

UNDO_JOB = "change.take-back"
"""The action that undoes a job. Its `name` is the job ID."""
KeepChange = Callable[[RecordedChange], None]
_WANTED = {
    "resource.start": Wanted.STARTED,
    "resource.restart": Wanted.RESTARTED,
    "resource.stop": Wanted.STOPPED,
    "resource.promote": Wanted.PROMOTED,
    "resource.demote": Wanted.DEMOTED,
}
_CONNECTION_LOST = (exit_codes.DISCONNECT, exit_codes.TIMEOUT)
"""Exit codes that mean the connection was lost, so that the result of the action is unknown."""


class _Commit(NamedTuple):
    requests: Sequence[Request]
    intent: Intent


class _NotifyingBackend(Backend):
    """A backend wrapper that passes the requests of each successful write to a callback."""

    def __init__(self, backend: Backend, tell: Callable[[Sequence[Request]], None]) -> None:
        self._backend, self._tell = backend, tell
        self.name, self.live = backend.name, backend.live

    def read(self) -> bytes:
        return self._backend.read()

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        results = self._backend.apply(requests, force)
        if writes := [request for request in requests if request.op != "query"]:
            self._tell(writes)
        return results

    def try_writes(self, writes: Sequence[Write]) -> WritesTried:
        return self._backend.try_writes(writes)

    def is_filtered(self) -> bool:
        return isinstance(self._backend, _PartialViewBackend)

    def client(self) -> Client:
        return self._backend.client()


class _PartialViewBackend(_NotifyingBackend):
    """A backend wrapper that adds the cluster membership, which every user may see, to an ACL-filtered CIB."""

    def read(self) -> bytes:
        return with_membership(super().read(), self.client().state())

    def is_filtered(self) -> bool:
        return True


def run_job(backend: Backend, job: Job, kind: ActionDefinition, keep: KeepChange) -> None:
    """Run a console user's action and wait until the cluster has settled.

    The callback `keep` receives the resulting configuration change, so that the user can undo it later. Errors are
    recorded in `job`, and unexpected internal errors are also raised. The job is marked as finished last, so other
    threads never see a finished job with incomplete results.
    """
    state = FAILED
    try:
        if backend.live:
            with backend.client():
                backend = (_PartialViewBackend if job.sees_a_part else _NotifyingBackend)(backend, lambda _: None)
                watch = ChangeWatch(backend)
                require_memory(len(watch.data), job.command)
                _work(backend, job, kind, keep, watch.data)
                if not kind.leads_nowhere:
                    _await_verdict(watch, job)
                state = FAILED if job.mishaps else DONE
        else:
            _work(backend, job, kind, keep, backend.read())
            state = DONE
    except Failure as error:
        for detail in () if isinstance(error, CibError | LanguageError) else error.details:
            job.add_message(detail)
        job.add_message(str(error))
        if isinstance(error, MoveUndone):
            job.written = None  # No part of the request remains in effect.
        job.is_known = job.written is None or error.rc not in _CONNECTION_LOST
    except Exception as error:
        job.add_message(f"internal error in the console: {error!r}")
        raise
    finally:
        job.ended = int(time.time())
        job.state = state


def _await_verdict(watch: ChangeWatch, job: Job) -> None:
    """Record in the job every difference between the requested or predicted result and the actual result."""

    def report(progress: PendingActions) -> None:
        job.add_message(f"Pending after {progress.after_s:.0f} s: {', '.join(progress.plans)}")

    promised = [Goal(Wanted.SERVED, name) for name in job.promised]
    verdict = watch.wait([*_goals(job.order, watch.before), *promised], report)
    job.mishaps = [*verdict.mishaps, *verdict.problems]
    job.holds = bool(verdict.unmet)
    for sentence in () if job.sees_a_part else (*verdict.others, *verdict.failed_monitors, *verdict.unserved):
        job.add_message(sentence)
    job.told += job.mishaps


def _goals(order: Order, before: ServiceStates) -> list[Goal]:
    if order.action == "node.standby":
        return [Goal(Wanted.EVACUATED, node=order.name)]
    if order.action == "resource.ban":
        nodes = [order.node] if order.node else before.active_on(order.name)
        return [Goal(Wanted.BANNED, order.name, node) for node in nodes]
    if order.action in _WANTED:
        return [Goal(_WANTED[order.action], name) for name in order.names]
    return [Goal(Wanted.CONFIRMED)]


def _work(backend: Backend, job: Job, kind: ActionDefinition, keep: KeepChange, before: bytes) -> None:
    commits: list[_Commit] = []

    def written(requests: Sequence[Request]) -> None:
        job.written = job.written or int(time.time())
        commits.append(_Commit(requests, current_intent() or Intent()))

    with intending():
        kind.work(_NotifyingBackend(backend, written), job.order, job.add_message)
    if not kind.leads_nowhere:
        job.written = job.written or int(time.time())
    if kind.back:
        job.back = Order(kind.back, job.order.name)
    elif not needs_cluster(kind) and (change := _replayed(kind, job.order, before, commits)) is not None:
        keep(change)
        job.back = Order(UNDO_JOB, job.id)


def _replayed(kind: ActionDefinition, order: Order, before: bytes, commits: list[_Commit]) -> RecordedChange | None:
    """Return the change that a job made, or None if it left nothing to undo.

    The job is repeated on the CIB from before it, which excludes other users' concurrent changes.
    """
    trial = MemoryBackend(Document.from_bytes(before))
    old = trial.parsed().to_bytes_without_status()
    intent = leading_intent([each.intent for each in commits])
    try:
        if intent.moved:  # Only the real move shows whether its constraint remains.
            trial.apply([request for each in commits for request in each.requests])
        else:
            simulate_action(kind, trial, order, lambda sentence: None)
    except Failure:  # The job built on another user's concurrent change.
        return None
    change = RecordedChange(old, trial.parsed().to_bytes_without_status(), intent)
    has_effect = intent.moved_from or touched_names(WorkingCopy.between(parse_xml(old), parse_xml(change.after)))
    return change if has_effect else None
