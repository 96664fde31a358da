"""Wait until the cluster is idle, reporting progress in the meantime."""

from __future__ import annotations

import time
from collections.abc import Callable

from msgspec import Struct

from cib.document import Document
from crmd.client import ClientError
from ipc import exit_codes
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.state.command_outcomes.predicted_actions import certain_steps_of
from manage.state.simulation.cluster_plan import ClusterPlan
from manage.state.status.model import FailureView
from manage.state.status.operation_text import failure_line
from manage.state.status.reader import read_status

WAIT_LIMIT_MS = 3_600_000
SLICE_MS = 1_000
"""The minimum interval between checks for pending actions."""
POLL_BACKOFF_FACTOR = 3
"""Wait at least this many times the duration of the last check, to limit CPU use in large clusters."""


class PendingActions(Struct, frozen=True):
    """A progress event that lists the pending actions. It is sent whenever the list changes."""

    after_s: float
    plans: tuple[str, ...]
    """Descriptions such as `stop vip on n1`."""

    @property
    def text(self) -> str:
        """The progress message."""
        return f"after {self.after_s:.0f} s: {', '.join(self.plans)}"


class OperationFailed(Struct, frozen=True):
    """A progress event for an operation that failed during the wait. It is sent once the cluster is idle."""

    failure: FailureView

    @property
    def text(self) -> str:
        """The failure message."""
        return failure_line(self.failure)


def wait_until_idle(
    backend: Backend, on_progress: Callable[[PendingActions | OperationFailed], None], limit_ms: int = WAIT_LIMIT_MS
) -> None:
    """Return when the cluster is idle. Raises ActionError when that takes too long."""
    begun = time.monotonic()
    before: set[str] | None = None
    reported: tuple[str, ...] = ()
    slice_ms = SLICE_MS
    while True:
        left = limit_ms - int((time.monotonic() - begun) * 1000)
        try:
            backend.client().wait_idle(max(1, min(left, slice_ms)))
            break
        except ClientError as error:
            if error.rc != exit_codes.TIMEOUT or left <= SLICE_MS:
                raise ActionError(error.rc, f"waiting for the cluster: {error.text}", error.details) from error
        looked = time.monotonic()
        if before is None:
            before = {failure_line(failure) for failure in _failures(backend)}
        doing = tuple(dict.fromkeys((*_running_steps(backend), *certain_steps_of(backend.parsed()))))
        if doing and doing != reported:
            on_progress(PendingActions(time.monotonic() - begun, doing))
            reported = doing
        slice_ms = max(SLICE_MS, int((time.monotonic() - looked) * 1000 * POLL_BACKOFF_FACTOR))
    for failure in _failures(backend) if before is not None else ():
        if before is not None and failure_line(failure) not in before:
            on_progress(OperationFailed(failure))


def plans_of(data: Document | bytes) -> list[str]:
    """Return the actions that the scheduler still plans, such as `stop vip on n1`."""
    return [step.text for step in ClusterPlan(Document.of(data).root).next_steps]


def _running_steps(backend: Backend) -> list[str]:
    """Describe the operations in progress. The scheduler's plan omits them, because it assumes that they succeed."""
    running = (each for each in read_status(backend.parsed()).under_way if each.task != "monitor")
    return [f"{each.task} {each.resource} on {each.node}" for each in running]


def _failures(backend: Backend) -> list[FailureView]:
    return read_status(backend.parsed()).failures
