"""Classifies operation results, writes them to the CIB in batches, and only then applies them to the transition.

A result remains an `lrmd.messages.Finished` value until `crmd.recorded.cib_view` converts it to a history entry.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Protocol

from cib.requests import Request
from cib.status import recorded_task
from cib.values.attribute_names import fail_count_name, last_failure_name
from crmd.dc.outbox import DcOutbox, ResultsRecorded
from crmd.dc.remote.action_routing import Routes
from crmd.dc.result_classification import Judgement
from crmd.peer_messages import Recorded, ResultKey, result_key
from crmd.recorded import live_migrations, shutdown_locks
from crmd.recorded.cib_view import CibView
from crmd.recorded.inconclusive_probes import is_inconclusive_self_probe
from crmd.recorded.operation_history import (
    history_slot,
    is_superseded,
    newest_calls,
    recordable_results,
    single_results,
    unknown_resources,
)
from crmd.recorded.resource_cleanup import is_configured
from crmd.recorded.start_retries import update_start_retries
from crmd.timers import Timer, TimerOwner
from ipc.time_units import Milliseconds
from lrmd.messages import Finished, ResourceTable

ARRIVED_TIMER = Timer(TimerOwner.DC, "arrived")

RESULTS_PER_TURN = 24
"""The maximum number of result messages processed per event loop iteration."""


class ResultHandler(Protocol):
    """The interface for classifying operation results and applying them to transitions. `Execution` implements it."""

    def judge(self, node: str, result: Finished) -> Judgement:
        """Classify a result against the transition that requested it."""

    def update_claim(self, node: str, result: Finished) -> list[Request]:
        """Apply a result to the claim ledger, and return further requests to write together with the result."""

    def result_recorded(self, node: str, result: Finished) -> None:
        """Stop waiting for an operation whose result is now in the CIB."""

    def apply_result(self, node: str, result: Finished, judgement: Judgement, now: Milliseconds) -> None:
        """Complete or fail a transition's action, after its operation result has been written to the CIB."""

    def remote_lost(self, node: str, now: Milliseconds) -> None:
        """Handle a lost connection to a remote node, by failing the operations that were running on it."""


class ResultIntake:
    """Queues the operation results from all nodes and writes them to the CIB."""

    def __init__(self, outbox: DcOutbox, cib: CibView, routes: Routes, judges: ResultHandler) -> None:
        self._routes = routes
        self._outbox = outbox
        self._cib = cib
        self._judges = judges
        self._arrived: list[tuple[str, tuple[Finished, ...]]] = []
        self._past: set[tuple[str, ResultKey]] = set()
        """Outdated results that only changed a fail count. The CIB cannot be used to recognise their duplicates."""

    @property
    def waiting(self) -> bool:
        """Whether any received results are waiting to be processed."""
        return bool(self._arrived)

    def receive(self, node: str, results: tuple[Finished, ...], now: Milliseconds) -> None:
        """Queue a node's results. Results that arrive in the same event loop iteration become one CIB change."""
        if not self._arrived:
            self._outbox.timer(ARRIVED_TIMER, now)
        self._arrived.append((node, results))

    def drop(self, node: str) -> None:
        """Discard the queued operation results of a remote or bundle node.

        This is safe, because the node reports them again unless it is down.
        """
        self._arrived = [each for each in self._arrived if each[0] != node]

    def process_batch(self, now: Milliseconds) -> None:
        """Process the next batch of queued results."""
        arrived, self._arrived = self._arrived[:RESULTS_PER_TURN], self._arrived[RESULTS_PER_TURN:]
        for node, results in arrived:
            self._process(node, results, now)
        if self._arrived:
            self._outbox.timer(ARRIVED_TIMER, now)

    def _process(self, node: str, results: tuple[Finished, ...], now: Milliseconds) -> None:
        """Write a node's new operation results and fail counts to the CIB.

        Results that were already recorded are only acknowledged to the node.
        """
        fresh = self._fresh(node, results)
        if old := tuple(result for result in results if result not in fresh):
            self._acknowledge(node, old)
            for result in old:
                self._judges.result_recorded(node, result)
        for remote in self._routes.disconnected_by(node, fresh):
            self._judges.remote_lost(remote, now)
        if fresh:
            self.write(node, fresh)

    def _fresh(self, node: str, results: tuple[Finished, ...]) -> tuple[Finished, ...]:
        return tuple(
            result
            for result in results
            if (node, result_key(result)) not in self._past
            # The DC probes a configured resource itself, and decides whether that probe is retried.
            and not (is_inconclusive_self_probe(result) and is_configured(self._cib, result.operation.resource))
            and not self._cib.is_recorded(node, result)
            and not is_superseded(result, self._cib.history(node, result.operation.resource))
        )

    def missed(self, node: str, results: tuple[Finished, ...], table: ResourceTable | None) -> None:
        """Write a joining member's operation results that no DC has recorded yet, and update the fail counts.

        In two cases, only the fail count is updated and no history entry is written:

        - The result is older than the resource state that the member reported. Its entry would overwrite a newer one.

        - The resource's state is unknown. Its history must stay empty so that the scheduler probes it.
        """
        newest, unknown = newest_calls(table), unknown_resources(table)
        fresh = self._fresh(node, results)
        past = tuple(
            result
            for result in fresh
            if result.call_id < newest.get(history_slot(result), 0) or result.operation.resource in unknown
        )
        if fresh:
            # The table is about to replace the recorded history.
            known_by = (
                partial(self._cib.has_single_result, node) if table is None else single_results(table).__contains__
            )
            self._write(node, fresh, past, known_by)
        if known := tuple(result for result in results if result not in fresh):
            self._acknowledge(node, known)

    def _acknowledge(self, node: str, results: tuple[Finished, ...]) -> None:
        self._routes.send(node, Recorded(tuple(result_key(result) for result in results)))

    def write(self, node: str, results: tuple[Finished, ...]) -> None:
        """Write operation results and their fail count updates to the CIB."""
        self._write(node, results, (), partial(self._cib.has_single_result, node))

    def _write(
        self, node: str, results: tuple[Finished, ...], past: tuple[Finished, ...], has_single: Callable[[str], bool]
    ) -> None:
        """Write operation results to the CIB. The results in `past` update only the fail counts, not the operation
        history.

        The result of a recurring monitor is written only if the resource's history also has a non-recurring operation,
        such as a start or probe. The callback `has_single` checks this (see `recordable_results`).
        """
        requests = []
        past += tuple(result for result in results if result.outdated)
        self._past.update((node, result_key(result)) for result in past)
        judged = tuple((result, self._judges.judge(node, result)) for result in results)
        candidates = tuple(result for result in results if result not in past)
        placed = recordable_results(candidates, has_single)
        for result, judgement in judged:
            if result in placed:
                requests += self._cib.record_result(node, result)
                requests += shutdown_locks.after_result(self._cib, node, result)
                requests += self._judges.update_claim(node, result)
            else:
                requests += live_migrations.left_out(self._cib, result)
            requests += self._routes.after_result(node, result)
            if judgement.count:
                requests += update_start_retries(self._cib, node, result)
                operation = result.operation
                task = recorded_task(operation.action, int(result.status))
                names = (operation.resource, task, operation.interval_ms)
                requests += self._cib.set_transient(node, fail_count_name(*names), judgement.count)
                requests += self._cib.set_transient(node, last_failure_name(*names), str(self._cib.wall))
        self._outbox.write(ResultsRecorded(node, judged), requests)

    def written(self, purpose: ResultsRecorded, ok: bool, now: Milliseconds) -> None:
        """Acknowledge results that have been written to the CIB, and apply them to their transitions."""
        if not ok:
            return
        self._acknowledge(purpose.node, tuple(result for result, _ in purpose.judged))
        for result, judgement in purpose.judged:
            self._judges.result_recorded(purpose.node, result)
            self._judges.apply_result(purpose.node, result, judgement, now)
