"""Checks executor-results: an executor loses no result and does not monitor a stopped resource."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from crmd.recorded.transition_actions import TransitionKey
from lab.simulator.checks.invariant import Invariant, Watch
from lab.simulator.scenario import Scenario
from lab.simulator.world import World
from lrmd.events import SavedResource
from lrmd.messages import Finished, Operation, OperationStatus


class ExecutorWatch(Watch):
    """Compares the executors' operations and reports with the contents of their run directories."""

    def __init__(self, world: World, scenario: Scenario) -> None:
        super().__init__(world, scenario)
        self._monitors: dict[tuple[str, str], set[str]] = {}
        """For each node and resource, the keys of the monitors that were requested since the last stop."""
        self._ended: set[tuple[str, int, int]] = set()

    def has_result(self, uuid: str, transition: int, action: int) -> bool:
        """Return whether a result has been reported for an action of the DC with this UUID."""
        return (uuid, transition, action) in self._ended

    def ended(self, operation: Operation) -> None:
        """Record that an operation has a result, from an executor or, for a connection, from a controller."""
        if (key := TransitionKey.parse(operation.transition_key)) is not None:
            self._ended.add((key.uuid, key.transition, key.action))

    def reported(self, node: str, result: Finished, saved: Mapping[str, SavedResource]) -> None:
        """Check that a result was saved before it is reported, so that a restarted executor knows it."""
        operation = result.operation
        self.ended(operation)
        if operation.interval_ms or result.status is not OperationStatus.DONE:
            return
        record = saved.get(operation.resource)
        if record is None or all(each.call_id != result.call_id for each in (*record.history, *record.unacknowledged)):
            self.fail(
                Invariant.EXECUTOR_RESULTS,
                f"{node} reports {operation.action} of {operation.resource} before it is saved",
            )

    def greeted(self, node: str, told: Iterable[Finished], saved: Mapping[str, SavedResource]) -> None:
        """Check that a newly connected controller receives every unacknowledged result."""
        calls = {result.call_id for result in told}
        for result in (each for record in saved.values() for each in record.unacknowledged):
            if result.call_id not in calls:
                self.fail(
                    Invariant.EXECUTOR_RESULTS,
                    f"{node} does not resend the result of call {result.call_id} of {result.operation.resource}",
                )

    def taken(self, node: str, operation: Operation) -> None:
        """Record that an executor has accepted an operation."""
        monitors = self._monitors.setdefault((node, operation.resource), set())
        if operation.interval_ms:
            monitors.add(operation.transition_key)
        elif operation.action == "stop":
            monitors.clear()

    def began(self, node: str, operation: Operation) -> None:
        """Check that no recurring monitor runs after a stop, where it would report a false failure."""
        if operation.interval_ms and operation.transition_key not in self._monitors.get((node, operation.resource), ()):
            self.fail(
                Invariant.EXECUTOR_RESULTS, f"{node} still monitors {operation.resource} after its stop was requested"
            )
