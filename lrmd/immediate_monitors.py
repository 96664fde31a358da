"""Decides when a monitor runs ahead of its interval (pure). docs/design/executor.md gives the reasons."""

from ipc.immediate_monitor import ENABLED_META
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer
from lrmd.action_types import is_active_monitor
from lrmd.events import Effect, WatchTargets
from lrmd.messages import OperationStatus
from lrmd.operation_queue import OperationQueues
from lrmd.resource_state import QueuedOperation, Recurring, ResourceQueue

TIMER = "immediate:"
"""The prefix of a timer's name. The resource's name follows."""
_FIRST_DELAY_MS = 25
_QUIET_MS = 1000
"""An event this soon after an immediate run doubles the delay before the next run."""
_BACKOFF_MAX_MS = 30_000
"""After a failure, events wait for one monitor interval, but no longer than this."""


class ImmediateMonitors:
    """Runs a resource's most frequent monitor when one of its watched targets disappears.

    These runs are additional. They never replace a scheduled run, so discarding a result cannot hide a failure.
    """

    def __init__(self, out: list[Effect], queues: OperationQueues) -> None:
        self._out = out
        self._queues = queues

    def update_watches(self, resource: ResourceQueue, *, renew: bool = False) -> None:
        """Watch the targets that the resource's monitor last named. With `renew`, do so even if they are unchanged."""
        monitor, state = _monitor_of(resource), resource.watch
        targets = monitor.targets if monitor is not None and monitor.is_immediate else ()
        if targets != state.targets or (renew and targets):
            state.targets = targets
            self._out.append(WatchTargets(resource.name, targets))
        if monitor is None and state.event_at is not None:
            state.event_at = None
            self._out.append(CancelTimer(TIMER + resource.name))

    def target_lost(self, resource: ResourceQueue, reason: str, now: Milliseconds) -> None:
        """Run the monitor now, or after a delay if the event closely follows a failure or another event."""
        monitor, state = _monitor_of(resource), resource.watch
        if monitor is None or state.event_at is not None:
            return
        state.event_at = now
        if now < state.backoff_until:
            wait_s = (state.backoff_until - now) / 1000
            text = f"{resource.name}: {reason}. The resource failed recently, so the monitor runs in {wait_s:.0f} s"
            self._out.append(Note("info", "monitor.backoff", text, {"resource": resource.name}))
            self._out.append(SetTimer(TIMER + resource.name, Milliseconds(state.backoff_until)))
            return
        if now < state.quiet_at or _is_running_immediately(resource):
            state.delay_ms = min(2 * state.delay_ms or _FIRST_DELAY_MS, monitor.operation.interval_ms)
            self._out.append(SetTimer(TIMER + resource.name, Milliseconds(now + state.delay_ms)))
            return
        state.delay_ms = 0
        text = f"{resource.name}: {reason}. Running the monitor now"
        self._out.append(Note("info", "monitor.immediate", text, {"resource": resource.name}))
        self.run(resource, now)

    def run(self, resource: ResourceQueue, now: Milliseconds) -> None:
        """Queue the run for the pending event. A run in flight does not suffice, as it may predate the event."""
        monitor, event_at = _monitor_of(resource), resource.watch.event_at
        resource.watch.event_at = None
        is_queued = any(isinstance(job, QueuedOperation) and job.event_at is not None for job in resource.queue)
        if monitor is not None and event_at is not None and not is_queued and monitor.anchor <= now:
            job = QueuedOperation("recurring", monitor.call_id, monitor.operation, monitor.stamp, 0, now)
            job.recurring, job.event_at = monitor, event_at
            job.is_early = event_at >= resource.watch.backoff_until or monitor.operation.interval_ms > _BACKOFF_MAX_MS
            self._queues.add(resource, job)

    def postpone(self, resource: ResourceQueue, event_at: Milliseconds, now: Milliseconds) -> None:
        """Repeat an immediate run that had no result, less often as the event recedes."""
        resource.watch.event_at = event_at
        delay_ms = max(_FIRST_DELAY_MS, (now - event_at) // 2)
        self._out.append(SetTimer(TIMER + resource.name, Milliseconds(now + delay_ms)))

    def run_ended(self, resource: ResourceQueue, job: QueuedOperation, now: Milliseconds) -> None:
        """Update the watches and rate limits after a scheduled or immediate run of a recurring operation."""
        state = resource.watch
        if job.recurring is not None and not job.recurring.is_healthy:
            interval_ms = job.operation.interval_ms
            # The restart shifts the schedule. The next crash must not be found later than on the former schedule.
            elapsed_ms = (now - job.recurring.anchor) % interval_ms if job.is_early else 0
            state.backoff_until = now + min(interval_ms - elapsed_ms, _BACKOFF_MAX_MS)
        elif job.event_at is not None:
            state.quiet_at = now + _QUIET_MS
        self.update_watches(resource, renew=job.event_at is not None)


def _is_running_immediately(resource: ResourceQueue) -> bool:
    return resource.running is not None and resource.running.event_at is not None


def _monitor_of(resource: ResourceQueue) -> Recurring | None:
    """Return the monitor that events trigger, if any. With several, one crash would count as several failures."""
    monitors = (each for each in resource.recurring.values() if is_active_monitor(each.operation))
    monitor = min(monitors, key=lambda each: each.operation.interval_ms, default=None)
    if monitor is None or monitor.operation.meta.get(ENABLED_META) == "false":
        return None
    return monitor if monitor.is_healthy or monitor.last_status is OperationStatus.PENDING else None
