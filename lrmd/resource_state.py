"""The executor's state for one resource: its queue, recurring operations and history."""

from collections import deque
from dataclasses import dataclass, field
from typing import Literal

import msgspec

from ipc.immediate_monitor import ENABLED_META
from ipc.time_units import Milliseconds
from ipc.tolerated_failures import ToleratedFailures
from lrmd.action_types import CHANGES_STATE, RELOAD_SERVICE, expected_exit, is_expected
from lrmd.events import SavedJob, SavedRecurring, SavedResource, StartParameters
from lrmd.execution_outcome import ExecutionOutcome
from lrmd.messages import (
    AgentName,
    AgentTraits,
    Cancel,
    Finished,
    OcfExit,
    Operation,
    OperationStatus,
    OrderStamp,
    RecurringState,
    ResourceState,
)
from lrmd.start_parameters import ExecutionStep

MAX_UNACKNOWLEDGED = 16
"""The maximum number of unacknowledged results per call. The newest are kept."""

RecurringKey = tuple[str, int]
"""Action and interval."""

_NOT_BEGUN = Milliseconds(0)

JobKind = Literal["order", "recurring", "self_stop", "self_probe", "leftover"]


@dataclass(slots=True)
class Recurring:
    """A recurring operation, such as a monitor. It is due at the time `anchor` plus any whole number of intervals."""

    call_id: int
    operation: Operation
    stamp: OrderStamp | None
    request: int
    anchor: Milliseconds
    last_exit_code: int = OcfExit.UNKNOWN
    last_status: OperationStatus = OperationStatus.PENDING
    last_change: int = 0
    """The timestamp of the last reported result."""
    last_run: int = 0
    """The timestamp of the last completed run under this executor, or 0."""
    tolerated: ToleratedFailures | None = None
    cancelled: bool = False
    cancel: Cancel | None = None
    """The request that cancelled the operation, if any. It is answered once no run is in flight."""
    targets: tuple[str, ...] = ()
    """The targets to watch, as named by the last run. Empty unless the monitor is healthy."""

    @property
    def is_immediate(self) -> bool:
        """Whether the DC asked for the targets to be watched."""
        return self.operation.meta.get(ENABLED_META) == "true"

    @property
    def is_healthy(self) -> bool:
        """Whether the last run had the expected result."""
        success = (expected_exit(self.operation.transition_key) or OcfExit.OK, OperationStatus.DONE)
        is_tolerating = self.tolerated is not None and self.tolerated.consecutive > 0
        return (self.last_exit_code, self.last_status) == success and not is_tolerating

    @property
    def key(self) -> RecurringKey:
        """The action and interval, which are unique within a resource."""
        return (self.operation.action, self.operation.interval_ms)


@dataclass(slots=True)
class QueuedOperation:
    """An operation that is queued or running."""

    kind: JobKind
    call_id: int
    operation: Operation
    stamp: OrderStamp | None
    request: int
    ready_at: Milliseconds
    begun_at: Milliseconds = _NOT_BEGUN
    run_id: int = 0
    recurring: Recurring | None = None
    step: ExecutionStep = ExecutionStep.ORDERED
    """The current step, which selects the agent's parameters."""
    agent: AgentName | None = None
    """The agent that runs."""
    so_far: ExecutionOutcome | None = None
    """The outcome of an earlier step, which becomes the result unless a later step overrides it."""
    reported: bool = False
    """Whether the result was already reported, as for an unkillable process. Only its exit is still awaited."""
    event_at: Milliseconds | None = None
    """For an immediate run of a monitor, the time of the event that caused it."""
    is_early: bool = False
    """Whether this immediate run can begin a recovery sooner than scheduled runs alone would."""


@dataclass(slots=True)
class WatchState:
    """The state that `lrmd.immediate_monitors` keeps for one resource."""

    targets: tuple[str, ...] = ()
    event_at: Milliseconds | None = None
    """The time of the event whose run waits for a timer."""
    delay_ms: int = 0
    quiet_at: int = 0
    """The time from which an event causes a run without delay."""
    backoff_until: int = 0
    """The time until which events wait, because the resource has failed recently."""


@dataclass(slots=True)
class HistoryDeletion:
    """A queued request to delete a resource's history."""

    request: int
    for_good: bool = False
    with_container: bool = False
    """Whether the reason is that the resource's container has stopped."""


@dataclass(slots=True)
class ResourceQueue:
    """The state and job queue of one resource. Jobs run one at a time, in order of arrival."""

    name: str
    agent: AgentName
    parameters: dict[str, str] = field(default_factory=dict)
    meta: dict[str, str] = field(default_factory=dict)
    stop_timeout_ms: int = 0
    unknown: bool = False
    started: StartParameters | None = None
    """The start parameters, kept while the resource may be active."""
    container: str = ""
    """The container resource in which this resource runs. Empty on the host."""
    queue: deque[QueuedOperation | HistoryDeletion] = field(default_factory=deque)
    running: QueuedOperation | None = None
    recurring: dict[RecurringKey, Recurring] = field(default_factory=dict)
    history: dict[tuple[str, int, bool], Finished] = field(default_factory=dict)
    """The latest results, keyed by action, interval and whether the result was expected."""
    unacknowledged: dict[int, list[Finished]] = field(default_factory=dict)
    """Results that await `Acknowledge`, keyed by call id, oldest first."""
    watch: WatchState = field(default_factory=WatchState)

    @property
    def busy(self) -> bool:
        """Whether the resource has an operation queued or running."""
        return self.running is not None or bool(self.queue)

    def recurring_but_expecting(self, exit_code: int | None) -> list[Recurring]:
        """Return the recurring operations, except those that expect `exit_code` (7 for Stopped-role monitors)."""
        found = list(self.recurring.values())
        if exit_code is None:
            return found
        return [each for each in found if expected_exit(each.operation.transition_key) != exit_code]

    @property
    def is_stuck(self) -> bool:
        """Whether the running agent was reported as failed but could not be killed."""
        return self.running is not None and self.running.reported

    def has_other_advice(self, recurring: Recurring, traits: AgentTraits | None) -> bool:
        """Return whether a healthy monitor's advice differs from its last report, as after an edit of the unit."""
        reported = self.history.get((*recurring.key, True))
        if traits is None or reported is None or not recurring.is_healthy:
            return False
        return isinstance(traits.advice, str) and traits.advice != reported.advice

    def update_definition(self, operation: Operation) -> None:
        """Remember the agent and parameters of the resource's latest operation.

        An emergency stop uses them if the parameters with which the resource was started are unknown.
        """
        self.agent = operation.agent
        self.parameters = operation.parameters
        self.meta = operation.meta
        self.container = operation.container or self.container
        if operation.action == "stop":
            self.stop_timeout_ms = operation.timeout_ms

    def remember(self, result: Finished) -> None:
        """Add a result to the resource's operation history, and keep it for resending until the controller confirms
        that it is in the CIB.
        """
        operation = result.operation
        good = is_expected(result)
        if operation.action != RELOAD_SERVICE:  # A reload of the service does not change the resource's state.
            self.history[(operation.action, operation.interval_ms, good)] = result
        if good and operation.action in CHANGES_STATE:
            for key in [key for key, old in self.history.items() if key[1] and key[2] and old.call_id < result.call_id]:
                del self.history[key]
        self.await_acknowledgement(result)

    def await_acknowledgement(self, result: Finished) -> None:
        """Keep a result until the controller confirms that it is in the CIB."""
        waiting = self.unacknowledged.setdefault(result.call_id, [])
        waiting.append(result)
        del waiting[:-MAX_UNACKNOWLEDGED]

    def acknowledge(self, call_id: int) -> None:
        """Discard the oldest stored result of the operation `call_id`, because the controller has confirmed that it is
        in the CIB.
        """
        waiting = self.unacknowledged.get(call_id, [])
        del waiting[:1]
        if not waiting:
            self.unacknowledged.pop(call_id, None)

    def outdate(self) -> None:
        """Clear the resource's operation history. Mark any results that are not yet in the CIB as outdated."""
        self.history.clear()
        for waiting in self.unacknowledged.values():
            waiting[:] = [msgspec.structs.replace(result, outdated=True) for result in waiting]

    def disown(self) -> None:
        """Clear the numbers that link this resource's operations to the controller's requests, because that controller
        has disconnected.
        """
        for job in (self.running, *self.queue):
            if job is not None:
                job.request = 0
        for recurring in self.recurring.values():
            recurring.request = 0
        if self.running is not None and (ended := self.running.recurring) is not None and ended.cancel is not None:
            ended.cancel = msgspec.structs.replace(ended.cancel, request=0)

    def is_executing(self, recurring: Recurring) -> bool:
        """Return whether a run of this recurring operation is in flight and not yet reported."""
        return self.running is not None and self.running.recurring is recurring and not self.running.reported

    def is_pending(self, recurring: Recurring) -> bool:
        """Whether a scheduled run of this recurring operation is queued or in progress."""
        jobs = [job for job in (self.running, *self.queue) if isinstance(job, QueuedOperation)]
        return any(job.recurring is recurring and job.event_at is None for job in jobs)

    def unqueue(self, recurring: Recurring) -> None:
        """Remove a recurring operation's waiting run from the queue."""
        kept = [job for job in self.queue if not (isinstance(job, QueuedOperation) and job.recurring is recurring)]
        self.queue = deque(kept)

    def is_empty(self) -> bool:
        """Return whether the resource has no state left, so that its record can be deleted."""
        return not (self.busy or self.recurring or self.history or self.unacknowledged or self.unknown or self.started)

    def saved(self) -> SavedResource:
        """Return this resource's state in the form that is saved to disk, for recovery after an executor restart."""
        waiting = [
            job
            for job in (self.running, *self.queue)
            if isinstance(job, QueuedOperation) and job.kind in _PENDING_KINDS
        ]
        return SavedResource(
            resource=self.name,
            agent=self.agent,
            parameters=self.parameters,
            meta=self.meta,
            stop_timeout_ms=self.stop_timeout_ms,
            unknown=self.unknown,
            history=self.results(),
            unacknowledged=tuple(result for waiting in self.unacknowledged.values() for result in waiting),
            recurring=tuple(
                SavedRecurring(
                    each.call_id,
                    each.operation,
                    each.stamp,
                    each.anchor,
                    each.last_exit_code,
                    each.last_status,
                    each.tolerated,
                    each.targets,
                )
                for each in self.recurring.values()
            ),
            pending=tuple(
                SavedJob(job.call_id, job.operation, job.stamp)
                for job in waiting
                if job.recurring is None and not job.reported
            ),
            started=self.started,
            container=self.container,
        )

    @classmethod
    def restored(cls, record: SavedResource) -> ResourceQueue:
        """Rebuild a resource from its saved record. The caller recovers the pending jobs separately."""
        resource = cls(
            name=record.resource,
            agent=record.agent,
            parameters=record.parameters,
            meta=record.meta,
            stop_timeout_ms=record.stop_timeout_ms,
            unknown=record.unknown,
            started=record.started,
            container=record.container,
        )
        for result in record.history:
            key = (result.operation.action, result.operation.interval_ms, is_expected(result))
            resource.history[key] = result
        for result in record.unacknowledged:
            resource.await_acknowledgement(result)
        for each in record.recurring:
            recurring = Recurring(
                each.call_id, each.operation, each.stamp, 0, each.anchor, each.last_exit_code, each.last_status
            )
            changes = (result.changed_at for result in record.history if result.call_id == each.call_id)
            recurring.last_change = max(changes, default=0)
            recurring.tolerated, recurring.targets = each.tolerated, each.targets
            resource.recurring[recurring.key] = recurring
        return resource

    def forget_recurring(self, action: str, interval_ms: int) -> None:
        """Remove all results of a cancelled recurring operation from the history."""
        for good in (True, False):
            self.history.pop((action, interval_ms, good), None)

    def results(self) -> tuple[Finished, ...]:
        """Return the history, sorted by call id."""
        return tuple(sorted(self.history.values(), key=lambda result: result.call_id))

    def state(self) -> ResourceState:
        """Return the resource's state for a newly connected controller."""
        jobs = [job for job in (self.running, *self.queue) if isinstance(job, QueuedOperation)]
        return ResourceState(
            resource=self.name,
            agent=self.agent,
            history=self.results(),
            recurring=tuple(
                RecurringState(each.call_id, each.operation, each.last_exit_code, each.last_status)
                for each in self.recurring.values()
            ),
            in_flight=tuple(job.operation for job in jobs if job.recurring is None and not job.reported),
            unknown=self.unknown,
        )


_PENDING_KINDS = frozenset({"order", "self_stop", "leftover"})
