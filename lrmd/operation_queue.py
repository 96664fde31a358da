"""Queues operations so that each resource runs one at a time, in request order."""

from msgspec.structs import replace

from ipc.immediate_monitor import ELAPSED_META
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer
from lrmd import start_parameters
from lrmd.agent_timeouts import ProcessRuns
from lrmd.events import Effect
from lrmd.failure_tolerance import for_agent
from lrmd.messages import Operation
from lrmd.resource_registry import Registry
from lrmd.resource_state import HistoryDeletion, QueuedOperation, ResourceQueue
from lrmd.start_parameters import ExecutionStep

_TIMER = "delay:"


class OperationQueues:
    """Starts the operations in the per-resource queues, and tracks which agent process works on which resource.

    It guarantees that two agents never work on the same resource at once. An operation starts only when its resource is
    idle. The resource then stays busy until the agent has exited and `release` is called. After an executor restart,
    agents that are still running must be registered with `occupy` before any new operation starts.
    """

    def __init__(self, out: list[Effect], registry: Registry, runs: ProcessRuns, max_parallel: int) -> None:
        """Create the dispatcher for the per-resource operation queues.

        It appends its I/O requests to the list `out`, for the daemon to carry out.
        """
        self._out = out
        self._registry = registry
        self._runs = runs
        self._max_parallel = max_parallel
        self._startable: dict[str, ResourceQueue] = {}
        """Resources that may have a job ready, longest waiting first."""
        self._owners: dict[int, ResourceQueue] = {}
        """Maps each run id to its resource."""

    def add(self, resource: ResourceQueue, job: QueuedOperation | HistoryDeletion) -> None:
        """Append a job to a resource's queue."""
        if isinstance(job, QueuedOperation) and resource.container and not job.operation.container:
            # A controller that stops a resource without a history does not know its container.
            job.operation = replace(job.operation, container=resource.container)
        resource.queue.append(job)
        if resource.running is None and len(resource.queue) == 1:
            self._startable[resource.name] = resource

    def next(self, now: Milliseconds) -> tuple[ResourceQueue, QueuedOperation | HistoryDeletion] | None:
        """Dequeue the next job that can start, or return None. The caller must start it immediately."""
        while self._startable:
            resource = next(iter(self._startable.values()))
            if resource.running is None and resource.queue:
                job = resource.queue[0]
                if isinstance(job, HistoryDeletion):
                    return resource, resource.queue.popleft()
                if job.ready_at > now:
                    self._out.append(SetTimer(_TIMER + resource.name, job.ready_at))
                elif len(self._owners) >= self._max_parallel:
                    return None
                else:
                    del self._startable[resource.name]
                    resource.queue.popleft()
                    resource.running = job
                    job.begun_at = now
                    return resource, job
            del self._startable[resource.name]
        return None

    def timer(self, name: str) -> None:
        """Handle the expiry of a start-delay, after which the resource's next job can start."""
        resource = self._registry.get(name.removeprefix(_TIMER))
        if resource is not None:
            self._startable[resource.name] = resource

    def run(self, resource: ResourceQueue, job: QueuedOperation, step: ExecutionStep, now: Milliseconds) -> None:
        """Start one agent call (`step`) of a queued operation.

        If the operation needs several calls, its timeout covers all of them together.
        """
        started = resource.started if step in (ExecutionStep.STARTED, *start_parameters.PROBE_STEPS) else None
        operation = start_parameters.operation_for_step(job.operation, step, resource.started)
        if started is not None and operation.action == "stop":
            self._note_changes(job.operation, start_parameters.changed(job.operation, started))
        if job.event_at is not None:
            operation = replace(operation, meta={**operation.meta, ELAPSED_META: str(now - job.event_at)})
        job.step, job.agent = step, operation.agent
        secrets_since = started.call_id if started is not None else 0
        run_id, effects = self._runs.begin(job.call_id, for_agent(operation), now, job.begun_at, secrets_since)
        self.occupy(resource, job, run_id)
        self._out += effects

    def occupy(self, resource: ResourceQueue, job: QueuedOperation, run_id: int) -> None:
        """Mark a resource as busy with the operation `job`, whose agent process is identified by `run_id`."""
        job.run_id = run_id
        resource.running = job
        self._owners[run_id] = resource

    def owner(self, run_id: int) -> tuple[ResourceQueue, QueuedOperation] | None:
        """Return the resource and the operation that the agent process `run_id` is working on, or None if there are
        none.
        """
        resource = self._owners.get(run_id)
        return (resource, resource.running) if resource is not None and resource.running is not None else None

    def release(self, run_id: int) -> tuple[ResourceQueue, QueuedOperation] | None:
        """Mark a resource as idle after its agent process `run_id` has exited.

        Return the resource and the operation that was running.
        """
        owner = self.owner(run_id)
        if owner is not None:
            resource, _ = owner
            del self._owners[run_id]
            resource.running = None
            self._startable[resource.name] = resource
        return owner

    @property
    def are_drained(self) -> bool:
        """Whether no agent is running, apart from those that survived SIGKILL."""
        return all(resource.is_stuck for resource in self._owners.values())

    def _note_changes(self, operation: Operation, changed: tuple[str, ...]) -> None:
        """Log the names of the parameters that have changed since the resource was started.

        The values are not logged, because they may be secret.
        """
        if changed:
            text = (
                f"Stopping {operation.resource} with the parameters that it was started with. Parameters "
                f"changed since then: {', '.join(changed)}"
            )
            self._out.append(Note("info", "operation.as_started", text, {"resource": operation.resource}))


def is_delay_timer(name: str) -> bool:
    """Whether a timer of this name ends a start-delay."""
    return name.startswith(_TIMER)
