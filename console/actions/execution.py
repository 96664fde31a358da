"""Runs a confirmed action and checks whether it had the predicted result."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from cib.document import Document
from cib.errors import CibError
from cib.requests import Request
from cib.tree.xml import parse_xml
from console.actions.definitions import ActionDefinition, Order, simulate_action
from console.actions.dry_run import MemoryBackend
from console.actions.job_records import DONE, FAILED, Change, Job
from crmd.client import Client, ClientError
from ipc import exit_codes
from manage.actions.change_result_summary import StateBeforeChange, outcome
from manage.actions.wait_idle import PendingActions, wait_until_idle
from manage.cib_backend import Backend
from manage.common.crm_syntax_errors import LanguageError
from manage.common.tool_error import Failure
from manage.configuration.commit import touched_names
from manage.configuration.predicted_actions import explanation_of
from manage.configuration.working_copy import WorkingCopy
from manage.status.acl_filtered import with_membership
from manage.status.model import ClusterStatus, ResourceView
from manage.status.queries import active_nodes
from manage.status.reader import read_status
from manage.status.resource_location import find_views

UNDO_JOB = "change.take-back"
"""The action that undoes a job. Its `name` is the job ID."""
MISHAPS_MAX = 20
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

    def client(self) -> Client:
        return self._backend.client()


class _PartialViewBackend(_NotifyingBackend):
    """A backend wrapper that adds the cluster membership, which every user may see, to an ACL-filtered CIB."""

    def read(self) -> bytes:
        return with_membership(super().read(), self.client().state())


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
                backend = _PartialViewBackend(backend, lambda: None) if job.sees_a_part else backend
                before = StateBeforeChange.now(backend)
                _work(backend, job, kind, keep, before.data)
                if not kind.leads_nowhere:
                    wait_until_idle(backend, lambda progress: _report_pending(job, progress))
                    _compare(backend, job, before)
                state = FAILED if job.mishaps else DONE
        else:
            _work(backend, job, kind, keep, backend.read())
            state = DONE
    except (Failure, LanguageError, CibError, ClientError) as error:
        for detail in error.details if isinstance(error, Failure | ClientError) else ():
            job.add_message(detail)
        job.add_message(str(error))
        job.is_known = job.written is None or getattr(error, "rc", 0) not in _CONNECTION_LOST
    except Exception as error:
        job.add_message(f"internal error in the console: {error!r}")
        raise
    finally:
        job.ended = int(time.time())
        job.state = state


def _report_pending(job: Job, progress: object) -> None:
    if isinstance(progress, PendingActions):
        job.add_message(f"Pending after {progress.after_s:.0f} s: {', '.join(progress.plans)}")


def _compare(backend: Backend, job: Job, before: StateBeforeChange) -> None:
    """Record in the job every difference between the predicted and the actual result."""
    unmet = unmet_goals(backend.read(), job.order, with_reasons=not job.sees_a_part)
    # Explaining why a service is stopped requires read access to the whole CIB.
    came = outcome(backend, before, () if unmet or job.sees_a_part else job.promised)
    job.mishaps, job.holds = [*came.mishaps[:MISHAPS_MAX], *unmet[:MISHAPS_MAX]], bool(unmet)
    for sentence in () if job.sees_a_part else (*came.others, *came.unserved):
        job.add_message(sentence)
    job.told += job.mishaps


def _work(backend: Backend, job: Job, kind: ActionDefinition, keep: Callable[[Change], None], before: bytes) -> None:
    def written() -> None:
        job.written = job.written or int(time.time())

    kind.work(_NotifyingBackend(backend, written), job.order, job.add_message)
    if not kind.leads_nowhere:
        written()
    _record_undo(job, kind, before, keep, is_live=backend.live)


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
    if is_live and job.order.action == "resource.move":
        # The move's constraint has been removed by now, so the undo is another move.
        here = active_nodes(parse_xml(before), job.order.name)
        job.back = Order(job.order.action, job.order.name, here[0]) if len(here) == 1 else None
        return
    trial = MemoryBackend(Document.from_bytes(before))
    change_before = trial.document.to_bytes_without_status()
    simulate_action(kind, trial, job.order, lambda sentence: None)
    change = Change(change_before, trial.document.to_bytes_without_status())
    if touched_names(WorkingCopy.between(parse_xml(change.before), parse_xml(change.after))):
        keep(change)
        job.back = Order(UNDO_JOB, job.id)


# Checks of the requested state, made when the cluster is idle.


_RUNS = ("resource.start", "resource.restart")
_RESTS = ("resource.stop",)
_PROMOTED = "Promoted"


def unmet_goals(data: bytes, order: Order, *, with_reasons: bool) -> list[str]:
    """Return a message for each resource that did not reach the requested state in the CIB `data`."""
    if order.action == "node.standby":
        return _still_there(data, order.name)
    if order.action not in (*_RUNS, *_RESTS, "resource.promote", "resource.ban"):
        return []
    status, found = read_status(data), []
    for name in order.names:
        is_so, words = _check_goal(status, order, name)
        if not is_so:
            found.append(f"{name} {words}" + (f": {explanation_of(data, name)[0]}" if with_reasons else ""))
    return found


def _check_goal(status: ClusterStatus, order: Order, name: str) -> tuple[bool, str]:
    """Return whether a resource is in the requested state, and the message to show if it is not."""
    views = find_views(status.resources, name)
    nodes = [node.name for view in views for node in view.running_on()]
    if order.action in _RUNS:
        return bool(nodes), "is not running"
    if order.action in _RESTS:
        return not nodes, f"still runs on {', '.join(nodes)}"
    if order.action == "resource.promote":
        return any(_is_promoted(view) for view in views), "is not promoted on any node"
    return order.node not in nodes, f"still runs on {order.node}"


def _is_promoted(view: ResourceView) -> bool:
    return any(each.role == _PROMOTED and each.nodes for each in view.primitives())


def _still_there(data: bytes, node: str) -> list[str]:
    view = next((each for each in read_status(data).nodes if each.name == node), None)
    names = [each.id for each in view.running if not each.internal] if view is not None else []
    return [f"{', '.join(names)} still {'runs' if len(names) == 1 else 'run'} on {node}"] if names else []
