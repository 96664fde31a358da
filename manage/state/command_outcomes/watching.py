"""Waits for the result of a change on a live cluster."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from ipc.system.waiting import wait_for
from manage.cib_backend import Backend
from manage.procedures.wait_idle import WAIT_LIMIT_MS, OperationFailed, PendingActions, wait_until_idle
from manage.state.command_outcomes.goals import Goal
from manage.state.command_outcomes.service_states import ServiceStates
from manage.state.command_outcomes.verdict import Verdict, judge
from manage.state.status.controller_status import query_controller_status

POLL_S = 1.0
GRACE_S, GRACE_MONITORS = 60, 5
"""An idle cluster gets this time or this many monitor intervals, whichever is longer, to promote a resource."""

OnProgress = Callable[[PendingActions], None]


def _has_failures(verdict: Verdict) -> bool:
    return bool(verdict.mishaps or verdict.failed_monitors)


class ChangeWatch:
    """Judges the changes that are made after its creation. All methods raise Failure or CibError."""

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self.data = backend.read()
        """The CIB before the change."""
        self.before = ServiceStates(self.data, int(time.time()), is_partial=backend.is_filtered())

    def current(self) -> ServiceStates:
        return ServiceStates(self._backend.parsed(), int(time.time()), is_partial=self.before.is_partial)

    def verdict(self, goals: Sequence[Goal]) -> Verdict:
        """Judge the current state, without waiting."""
        after = self.current()
        if (live := query_controller_status(self._backend)) is not None:
            live.merge_into(after.status)
        return judge(self.before, after, goals)

    def wait(self, goals: Sequence[Goal], on_progress: OnProgress, limit_s: float | None = None) -> Verdict:
        """Wait until the goals are reached or the cluster has given up. Raise ActionError if it does not become idle.

        Many agents request promotion only in a later monitor, so the wait can continue in an idle cluster: until
        `limit_s`, or by default for a grace period. The DC is also idle while it withholds actions, for example until
        it has reconnected to a remote node. Those actions get GRACE_S.
        """
        began, grace_end, withheld_end = time.monotonic(), None, 0.0
        deadline = began + (WAIT_LIMIT_MS / 1000 if limit_s is None else limit_s)
        while True:
            self.wait_until_idle(on_progress, max(deadline - time.monotonic(), POLL_S))
            data, verdict = self._backend.read(), self.verdict(goals)
            # A CIB that is filtered by ACLs can suggest actions that the DC has not planned.
            if verdict.is_changing and not (self.before.is_partial and verdict.is_reached):
                withheld_end = withheld_end or min(deadline, time.monotonic() + GRACE_S)
                if self._await_update(data, withheld_end):
                    continue
            if verdict.is_reached or not verdict.is_pending:
                return verdict
            is_first = grace_end is None
            if grace_end is None:
                grace_end = min(deadline, time.monotonic() + _grace_s(verdict)) if limit_s is None else deadline
                if grace_end > time.monotonic():
                    on_progress(PendingActions(time.monotonic() - began, (f"waiting, because {verdict.problems[0]}",)))
            # Another transition may have begun since the cluster was idle.
            self.wait_until_idle(on_progress, max(deadline - time.monotonic(), POLL_S))
            is_outdated = is_first and self._backend.read() != data
            if not (is_outdated or self._await_update(data, grace_end)):
                return verdict

    def observe(
        self, goals: Sequence[Goal], seconds: float, has_failed: Callable[[Verdict], object] = _has_failures
    ) -> Verdict:
        """Watch for a period, and return the verdict at its end or at the first failure."""
        end = time.monotonic() + seconds
        while True:
            data, verdict = self._backend.read(), self.verdict(goals)
            if has_failed(verdict) or not self._await_update(data, end):
                return verdict

    def wait_until_idle(self, on_progress: OnProgress, limit_s: float | None = None) -> None:
        """Wait for an intermediate step. Its failures are left to the verdict."""

        def forward(event: PendingActions | OperationFailed) -> None:
            if isinstance(event, PendingActions):
                on_progress(event)

        wait_until_idle(self._backend, forward, WAIT_LIMIT_MS if limit_s is None else int(limit_s * 1000))

    def _await_update(self, data: bytes, end: float) -> bool:
        """Return True as soon as the CIB differs from `data`, or False at the monotonic time `end`."""
        if time.monotonic() >= end:
            return False
        time.sleep(POLL_S)  # Limits the rate of verdicts on a cluster that changes constantly.
        return wait_for(lambda: self._backend.read() != data, end - time.monotonic(), POLL_S)


def _grace_s(verdict: Verdict) -> float:
    parts = (part for each in verdict.after.status.services for part in each.parts if part.promoted)
    return max((max(GRACE_S, GRACE_MONITORS * part.interval_ms / 1000) for part in parts), default=0)
