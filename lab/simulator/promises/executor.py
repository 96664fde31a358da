"""The executor forgets no result, and watches nothing that it was told to stop."""

from __future__ import annotations

from typing import TYPE_CHECKING

from crmd.recorded.orders import TransitionKey
from lab.simulator.promises.broken import Watch
from lrmd.messages import OperationStatus

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from lab.simulator.scenario import Scenario
    from lab.simulator.world import World
    from lrmd.events import SavedResource
    from lrmd.messages import Finished, Operation

PROMISE = 13


class ExecutorWatch(Watch):
    """Told of what executors take, begin and report, with what their run directories have at that moment."""

    def __init__(self, world: World, scenario: Scenario) -> None:
        super().__init__(world, scenario)
        self._monitors: dict[tuple[str, str], set[str]] = {}
        """By node and resource: the keys of the monitors that were ordered since its last stop."""
        self._ended: set[tuple[str, int, int]] = set()

    def has_result(self, uuid: str, transition: int, action: int) -> bool:
        """Whether an executor has reported how an order of this controller ended."""
        return (uuid, transition, action) in self._ended

    def ended(self, operation: Operation) -> None:
        """An order has its result: from an executor, or that of a connection from a controller."""
        if (key := TransitionKey.parse(operation.transition_key)) is not None:
            self._ended.add((key.uuid, key.transition, key.action))

    def reported(self, node: str, result: Finished, saved: Mapping[str, SavedResource]) -> None:
        """What a controller hears, the next executor knows."""
        operation = result.operation
        self.ended(operation)
        if operation.interval_ms or result.status is not OperationStatus.DONE:
            return
        record = saved.get(operation.resource)
        if record is None or all(each.call_id != result.call_id for each in (*record.history, *record.unacknowledged)):
            self.fail(PROMISE, f"{node} reports {operation.action} of {operation.resource} before it is saved")

    def greeted(self, node: str, told: Iterable[Finished], saved: Mapping[str, SavedResource]) -> None:
        """A controller that says Hello hears every result that none has acknowledged."""
        calls = {result.call_id for result in told}
        for result in (each for record in saved.values() for each in record.unacknowledged):
            if result.call_id not in calls:
                self.fail(PROMISE, f"{node} keeps call {result.call_id} of {result.operation.resource} to itself")

    def taken(self, node: str, operation: Operation) -> None:
        """An executor takes an order."""
        monitors = self._monitors.setdefault((node, operation.resource), set())
        if operation.interval_ms:
            monitors.add(operation.transition_key)
        elif operation.action == "stop":
            monitors.clear()

    def began(self, node: str, operation: Operation) -> None:
        """An agent begins: a monitor after a stop would tell of a failure that is none."""
        if operation.interval_ms and operation.transition_key not in self._monitors.get((node, operation.resource), ()):
            self.fail(PROMISE, f"{node} goes on watching {operation.resource} after its stop was ordered")
