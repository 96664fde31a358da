"""Runs a confirmed action and checks whether it had the predicted result."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from cib.document import Document
from cib.errors import CibError
from cib.requests import Request
from cib.tree.xml import parse_xml
from crmd.client import Client, ClientError
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.actions.resource_move import MoveUndone
from manage.actions.wait_idle import PendingActions
from manage.cib_backend import Backend
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.commit import touched_names
from manage.configuration.working_copy import WorkingCopy
from manage.effects.goals import Goal, Wanted
from manage.effects.service_states import ServiceStates
from manage.effects.watching import ChangeWatch
from manage.frontend.actions.definitions import ActionDefinition, Order, simulate_action
from manage.frontend.actions.dry_run import MemoryBackend
from manage.frontend.actions.job_records import DONE, FAILED, Change, Job
from manage.frontend.actions.memory_check import require_memory
from manage.frontend.actions.move_destinations import MOVES, SWITCHOVER, promoted_nodes
from manage.status.acl_filtered import with_membership
from manage.status.queries import active_nodes
from manage.status.reader import read_status
from manage.status.resource_location import find_views

UNDO_JOB = "change.take-back"
"""The action that undoes a job. Its `name` is the job ID."""
MISHAPS_MAX = 20
_WANTED = {
    "resource.start": Wanted.STARTED,
    "resource.restart": Wanted.RESTARTED,
    "resource.stop": Wanted.STOPPED,
    "resource.promote": Wanted.PROMOTED,
    "resource.demote": Wanted.DEMOTED,
}
_CONNECTION_LOST = (exit_codes.DISCONNECT, exit_codes.TIMEOUT)
"""Exit codes that mean the connection was lost, so that the result of the action is unknown."""


class _NotifyingBackend(Backend):
    """A backend wrapper that invokes a callback after each write."""

    def __init__(self, backend: Backend, tell: Callable[[], None]) -> None:
        self._backend, self._tell = backend, tell
        self.name, self.live = backend.name, backend.live

    def read(self) -> bytes:
        return self._backend.read()

    def apply(self, requests: Sequence[Request], force: bool = False) -> tuple[bytes, ...]:
        results = self._backend.apply(requests, force)
        if any(request.op != "query" for request in requests):
            self._tell()
        return results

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


def run_job(backend: Backend, job: Job, kind: ActionDefinition, keep: Callable[[Change], None]) -> None:
    """Run a console user's action and wait until the cluster has settled.

    The callback `keep` receives the resulting configuration change, so that the user can undo it later. Errors are
    recorded in `job`, and unexpected internal errors are also raised. The job is marked as finished last, so other
    threads never see a finished job with incomplete results.
    """
    state = FAILED
    try:
        if backend.live:
            with backend.client():
                backend = (_PartialViewBackend if job.sees_a_part else _NotifyingBackend)(backend, lambda: None)
                watch = ChangeWatch(backend)
                require_memory(len(watch.data), job.command)
                _work(backend, job, kind, keep, watch.data)
                if not kind.leads_nowhere:
                    _await_verdict(watch, job)
                state = FAILED if job.mishaps else DONE
        else:
            _work(backend, job, kind, keep, backend.read())
            state = DONE
    except (Failure, LanguageError, CibError, ClientError) as error:
        for detail in error.details if isinstance(error, Failure | ClientError) else ():
            job.add_message(detail)
        job.add_message(str(error))
        if isinstance(error, MoveUndone):
            job.written = None  # No part of the request remains in effect.
        job.is_known = job.written is None or getattr(error, "rc", 0) not in _CONNECTION_LOST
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
    job.mishaps, job.holds = [*verdict.mishaps[:MISHAPS_MAX], *verdict.problems[:MISHAPS_MAX]], bool(verdict.unmet)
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


def _work(backend: Backend, job: Job, kind: ActionDefinition, keep: Callable[[Change], None], before: bytes) -> None:
    def written() -> None:
        job.written = job.written or int(time.time())

    kind.work(_NotifyingBackend(backend, written), job.order, job.add_message)
    if not kind.leads_nowhere:
        written()
    _record_undo(job, kind, before, keep, is_live=backend.live)


def _origins(order: Order, before: bytes) -> list[str]:
    """Return the nodes that had the resource before a move, or its promoted role before a switchover."""
    if order.action != SWITCHOVER:
        return active_nodes(parse_xml(before), order.name)
    views = find_views(read_status(Document.from_bytes(before)).resources, order.name)
    return [node for view in views for node in promoted_nodes(view)]


def _record_undo(
    job: Job, kind: ActionDefinition, before: bytes, keep: Callable[[Change], None], *, is_live: bool
) -> None:
    """Record how to undo a job.

    Its action is replayed on a copy of the CIB, so that the recorded change does not include concurrent changes by
    other users.
    """
    if kind.back:
        job.back = Order(kind.back, job.order.name)
    if kind.ends_itself or kind.is_live or kind.back:
        return
    if is_live and job.order.action in MOVES:
        # The move's constraint has been removed by now, so the undo is another move.
        here = _origins(job.order, before)
        job.back = Order(job.order.action, job.order.name, here[0]) if len(here) == 1 else None
        return
    trial = MemoryBackend(Document.from_bytes(before))
    change_before = trial.parsed().to_bytes_without_status()
    simulate_action(kind, trial, job.order, lambda sentence: None)
    change = Change(change_before, trial.parsed().to_bytes_without_status())
    if touched_names(WorkingCopy.between(parse_xml(change.before), parse_xml(change.after))):
        keep(change)
        job.back = Order(UNDO_JOB, job.id)
