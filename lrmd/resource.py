"""One resource as the executor knows it: its queue, its recurring operations and its history."""

from collections import deque
from dataclasses import dataclass, field
from typing import Literal

import msgspec

from ipc.units import Milliseconds
from lrmd.actions import CHANGES_STATE, expected_exit, is_expected
from lrmd.as_started import ExecutionStep
from lrmd.events import AsStarted, SavedJob, SavedRecurring, SavedResource
from lrmd.messages import (
    AgentName,
    Cancel,
    Finished,
    OcfExit,
    Operation,
    OperationStatus,
    OrderStamp,
    RecurringState,
    ResourceState,
)
from lrmd.outcome import ExecutionOutcome

MAX_UNACKNOWLEDGED = 16
"""Reports of one call that are kept while nobody acknowledges them; the newest ones."""

RecurringKey = tuple[str, int]
"""Action and interval."""

_NOT_BEGUN = Milliseconds(0)

JobKind = Literal["order", "recurring", "self_stop", "self_probe", "leftover"]


@dataclass(slots=True)
class Recurring:
    """A recurring operation; its executions stay on the grid that begins at `anchor`."""

    call_id: int
    operation: Operation
    stamp: OrderStamp | None
    request: int
    anchor: Milliseconds
    last_exit_code: int = OcfExit.UNKNOWN
    last_status: OperationStatus = OperationStatus.PENDING
    last_change: int = 0
    """The time that its last result was told with."""
    cancelled: bool = False
    cancel: Cancel | None = None
    """The order that ended it, if one did; answered when no execution is in flight."""

    @property
    def key(self) -> RecurringKey:
        """Action and interval: at most one of each in a resource."""
        return (self.operation.action, self.operation.interval_ms)


@dataclass(slots=True)
class QueuedOperation:
    """One execution, waiting or running."""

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
    """What the execution that runs was given."""
    agent: AgentName | None = None
    """The agent that runs."""
    so_far: ExecutionOutcome | None = None
    """Of an earlier step, where that is the result unless a later one says otherwise."""
    reported: bool = False
    """Its result was given although the process could not be killed: the rest of its life is only waited for."""


@dataclass(slots=True)
class Forgetting:
    """The place in the queue at which the history is dropped."""

    request: int
    for_good: bool = False
    with_container: bool = False
    """The container in which it ran has stopped."""


@dataclass(slots=True)
class ResourceQueue:
    """Owns the rule that at most one job runs, in the order in which they came."""

    name: str
    agent: AgentName
    parameters: dict[str, str] = field(default_factory=dict)
    meta: dict[str, str] = field(default_factory=dict)
    stop_timeout_ms: int = 0
    unknown: bool = False
    started: AsStarted | None = None
    """What it runs with, as long as it may be active."""
    container: str = ""
    """The resource in which it runs; empty: on the host."""
    queue: deque[QueuedOperation | Forgetting] = field(default_factory=deque)
    running: QueuedOperation | None = None
    recurring: dict[RecurringKey, Recurring] = field(default_factory=dict)
    history: dict[tuple[str, int, bool], Finished] = field(default_factory=dict)
    """By action, interval, and whether the result was the expected one."""
    unacknowledged: dict[int, list[Finished]] = field(default_factory=dict)
    """By call id, oldest first."""

    @property
    def busy(self) -> bool:
        """Whether anything is waiting or running."""
        return self.running is not None or bool(self.queue)

    def recurring_but_expecting(self, exit_code: int | None) -> list[Recurring]:
        """All recurring operations but those that expect this code: 7 watches that a resource does not run."""
        found = list(self.recurring.values())
        if exit_code is None:
            return found
        return [each for each in found if expected_exit(each.operation.transition_key) != exit_code]

    @property
    def is_stuck(self) -> bool:
        """Whether what runs was given up and can't be ended."""
        return self.running is not None and self.running.reported

    def learn(self, operation: Operation) -> None:
        """Keep what a stop by ourselves would need, where nothing is known of a start."""
        self.agent = operation.agent
        self.parameters = operation.parameters
        self.meta = operation.meta
        self.container = operation.container or self.container
        if operation.action == "stop":
            self.stop_timeout_ms = operation.timeout_ms

    def remember(self, result: Finished) -> None:
        """Put a result into the history, and among those that wait for Acknowledge."""
        operation = result.operation
        good = is_expected(result)
        self.history[(operation.action, operation.interval_ms, good)] = result
        if good and operation.action in CHANGES_STATE:
            for key in [key for key, old in self.history.items() if key[1] and key[2] and old.call_id < result.call_id]:
                del self.history[key]
        self.await_acknowledgement(result)

    def await_acknowledgement(self, result: Finished) -> None:
        """Keep a report until the controller says that it is in the CIB."""
        waiting = self.unacknowledged.setdefault(result.call_id, [])
        waiting.append(result)
        del waiting[:-MAX_UNACKNOWLEDGED]

    def acknowledge(self, call_id: int) -> None:
        """The oldest report of this call is in the CIB."""
        waiting = self.unacknowledged.get(call_id, [])
        del waiting[:1]
        if not waiting:
            self.unacknowledged.pop(call_id, None)

    def outdate(self) -> None:
        """Nothing that was found so far is known to hold."""
        self.history.clear()
        for waiting in self.unacknowledged.values():
            waiting[:] = [msgspec.structs.replace(result, outdated=True) for result in waiting]

    def disown(self) -> None:
        """Who ordered what goes on is gone."""
        for job in (self.running, *self.queue):
            if job is not None:
                job.request = 0
        for recurring in self.recurring.values():
            recurring.request = 0
        if self.running is not None and (ended := self.running.recurring) is not None and ended.cancel is not None:
            ended.cancel = msgspec.structs.replace(ended.cancel, request=0)

    def is_executing(self, recurring: Recurring) -> bool:
        """Whether an execution of it runs whose result is still to come."""
        return self.running is not None and self.running.recurring is recurring and not self.running.reported

    def is_pending(self, recurring: Recurring) -> bool:
        """Whether an execution of this recurring operation waits or runs."""
        jobs = [job for job in (self.running, *self.queue) if isinstance(job, QueuedOperation)]
        return any(job.recurring is recurring for job in jobs)

    def unqueue(self, recurring: Recurring) -> None:
        """Take a waiting execution of it out of the queue."""
        kept = [job for job in self.queue if not (isinstance(job, QueuedOperation) and job.recurring is recurring)]
        self.queue = deque(kept)

    def is_over(self) -> bool:
        """Whether nothing at all is left to remember."""
        return not (self.busy or self.recurring or self.history or self.unacknowledged or self.unknown or self.started)

    def saved(self) -> SavedResource:
        """The record for the run directory."""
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
                    each.call_id, each.operation, each.stamp, each.anchor, each.last_exit_code, each.last_status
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
    def restored(cls, record: SavedResource) -> "ResourceQueue":
        """What `saved` wrote, without the pending jobs: they need more than memory."""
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
            resource.recurring[recurring.key] = recurring
        return resource

    def forget_recurring(self, action: str, interval_ms: int) -> None:
        """A recurring operation is not wanted any more: its results go, good and bad."""
        for good in (True, False):
            self.history.pop((action, interval_ms, good), None)

    def results(self) -> tuple[Finished, ...]:
        """The history by call id."""
        return tuple(sorted(self.history.values(), key=lambda result: result.call_id))

    def state(self) -> ResourceState:
        """What a controller that attaches is told."""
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
