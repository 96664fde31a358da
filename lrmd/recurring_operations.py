"""Schedules recurring operations at fixed intervals from their first run."""

from collections.abc import Callable

from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer
from lrmd.events import Effect
from lrmd.immediate_monitors import ImmediateMonitors
from lrmd.messages import Finished, OcfExit, OperationStatus
from lrmd.operation_queue import OperationQueues
from lrmd.operation_results import without_result
from lrmd.resource_registry import Registry
from lrmd.resource_state import QueuedOperation, Recurring, ResourceQueue

_TIMER = "recurring:"


class RecurringSchedule:
    """Runs recurring operations, such as monitors, at their intervals.

    Each active operation has exactly one timer. An operation is not queued again until its previous run has finished,
    so an agent that is slower than its interval cannot fill the queue.
    """

    def __init__(
        self,
        out: list[Effect],
        registry: Registry,
        turns: OperationQueues,
        immediate: ImmediateMonitors,
        report: Callable[[Finished], None],
    ) -> None:
        """Create an empty schedule of recurring operations.

        It appends its I/O requests to the list `out`, for the daemon to carry out. The callback `report` sends a result
        to the controller.
        """
        self._report = report
        self._out = out
        self._registry = registry
        self._turns = turns
        self._immediate = immediate

    def add(self, resource: ResourceQueue, recurring: Recurring, now: Milliseconds) -> None:
        """Start a recurring operation, replacing any with the same action and interval."""
        if (old := resource.recurring.get(recurring.key)) is not None:
            self.end(resource, old)
        resource.recurring[recurring.key] = recurring
        self._out.append(SetTimer(_timer(resource, recurring), recurring.anchor))
        if recurring.anchor <= now:
            self.execute(resource, recurring, now)

    def resume(self, resource: ResourceQueue, recurring: Recurring, now: Milliseconds) -> None:
        """Resume a recurring operation at its next due time after a restart. Missed runs are skipped."""
        self._immediate.update_watches(resource)
        following = next_due_time(recurring.anchor, recurring.operation.interval_ms, now)
        self._out.append(SetTimer(_timer(resource, recurring), following))
        if recurring.last_status is OperationStatus.PENDING:
            # The DC is still waiting for the first result.
            self.execute(resource, recurring, now)

    def execute(self, resource: ResourceQueue, recurring: Recurring, now: Milliseconds) -> None:
        """Queue a run of a recurring operation, unless the previous run is unfinished, and set the timer for the next
        run.
        """
        due = Milliseconds(max(recurring.anchor, now))
        following = next_due_time(recurring.anchor, recurring.operation.interval_ms, due)
        self._out.append(SetTimer(_timer(resource, recurring), following))
        if not resource.is_pending(recurring):
            operation = recurring.operation
            job = QueuedOperation(
                "recurring", recurring.call_id, operation, recurring.stamp, 0, due, recurring=recurring
            )
            self._turns.add(resource, job)

    def end(self, resource: ResourceQueue, recurring: Recurring) -> None:
        """Cancel a recurring operation. A run in flight may finish, but its result is discarded."""
        del resource.recurring[recurring.key]
        recurring.cancelled = True
        self._out.append(CancelTimer(_timer(resource, recurring)))
        resource.unqueue(recurring)
        self._immediate.update_watches(resource)
        if recurring.last_status is OperationStatus.PENDING:  # The DC is waiting for the first result.
            self._report(without_result(recurring.request, recurring.call_id, recurring.operation))

    def end_all(self, resource: ResourceQueue, but_expecting: OcfExit | None = None) -> None:
        """Cancel a resource's recurring operations, except those that expect the exit code `but_expecting`."""
        for recurring in resource.recurring_but_expecting(but_expecting):
            self.end(resource, recurring)

    def timer(self, name: str, now: Milliseconds) -> None:
        """Queue the run of the recurring operation whose timer fired."""
        action, interval, resource_name = name.removeprefix(_TIMER).split(":", 2)
        resource = self._registry.get(resource_name)
        recurring = resource.recurring.get((action, int(interval))) if resource else None
        if resource is not None and recurring is not None:
            self.execute(resource, recurring, now)


def is_recurring_timer(name: str) -> bool:
    """Whether a timer of this name belongs to a recurring operation."""
    return name.startswith(_TIMER)


def next_due_time(anchor: Milliseconds, interval_ms: int, now: Milliseconds) -> Milliseconds:
    """Return the next time after `now` at which a recurring operation is due.

    Due times are `anchor` plus a whole number of intervals. A slow run therefore skips due times instead of shifting
    the schedule.
    """
    if now < anchor:
        return anchor
    return Milliseconds(anchor + ((now - anchor) // interval_ms + 1) * interval_ms)


def _timer(resource: ResourceQueue, recurring: Recurring) -> str:
    action, interval_ms = recurring.key
    return f"{_TIMER}{action}:{interval_ms}:{resource.name}"
