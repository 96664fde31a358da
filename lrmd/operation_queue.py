"""Whose turn it is: a resource does one thing at a time, in the order in which it was asked."""

from msgspec.structs import replace

from ipc.note import Note
from ipc.timers import SetTimer
from ipc.units import Milliseconds
from lrmd import as_started
from lrmd.as_started import ExecutionStep
from lrmd.events import Effect
from lrmd.messages import Operation
from lrmd.registry import Registry
from lrmd.resource import Forgetting, QueuedOperation, ResourceQueue
from lrmd.running_agents import ProcessRuns

_TIMER = "delay:"


class Turns:
    """Owns the queues of the resources, and which run belongs to which resource.

    Safety: no two agents work on one resource. A job is handed out only where nothing runs, counts as running from that
    moment on, and `release` alone ends this, when its process is gone. What an earlier executor has left running is put
    there (`occupy`) before anything new has its turn.
    """

    def __init__(self, out: list[Effect], registry: Registry, runs: ProcessRuns, max_parallel: int) -> None:
        """`out` is the executor's list of effects."""
        self._out = out
        self._registry = registry
        self._runs = runs
        self._max_parallel = max_parallel
        self._startable: dict[str, ResourceQueue] = {}
        """Resources that may have something to begin, by name, those that have waited longest first."""
        self._owners: dict[int, ResourceQueue] = {}
        """Run id to the resource whose `running` it is."""

    def add(self, resource: ResourceQueue, job: QueuedOperation | Forgetting) -> None:
        """Have it done when all that was asked of this resource before is done."""
        if isinstance(job, QueuedOperation) and resource.container and not job.operation.container:
            # A controller that stops a resource without a history does not know its container.
            job.operation = replace(job.operation, container=resource.container)
        resource.queue.append(job)
        if resource.running is None and len(resource.queue) == 1:
            self._startable[resource.name] = resource

    def next(self, now: Milliseconds) -> tuple[ResourceQueue, QueuedOperation | Forgetting] | None:
        """What is to be done now, for the caller to do at once; None when everything else has to wait."""
        while self._startable:
            resource = next(iter(self._startable.values()))
            if resource.running is None and resource.queue:
                job = resource.queue[0]
                if isinstance(job, Forgetting):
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
        """A timer of ours fired: the first in a queue need not wait any longer."""
        resource = self._registry.get(name.removeprefix(_TIMER))
        if resource is not None:
            self._startable[resource.name] = resource

    def run(self, resource: ResourceQueue, job: QueuedOperation, step: ExecutionStep, now: Milliseconds) -> None:
        """Run the agent for a job that begins or goes on; all its steps share one time limit."""
        started = resource.started if step in (ExecutionStep.STARTED, ExecutionStep.LOOK) else None
        operation = as_started.given(job.operation, step, resource.started)
        if started is not None and operation.action == "stop":
            self._note_changes(job.operation, as_started.changed(job.operation, started))
        job.step, job.agent = step, operation.agent
        secrets_since = started.call_id if started is not None else 0
        run_id, effects = self._runs.begin(job.call_id, operation, now, job.begun_at, secrets_since)
        self.occupy(resource, job, run_id)
        self._out += effects

    def occupy(self, resource: ResourceQueue, job: QueuedOperation, run_id: int) -> None:
        """This run is what the resource does now."""
        job.run_id = run_id
        resource.running = job
        self._owners[run_id] = resource

    def owner(self, run_id: int) -> tuple[ResourceQueue, QueuedOperation] | None:
        """The resource that a run belongs to, and the job."""
        resource = self._owners.get(run_id)
        return (resource, resource.running) if resource is not None and resource.running is not None else None

    def release(self, run_id: int) -> tuple[ResourceQueue, QueuedOperation] | None:
        """A run's process is gone: the next in the queue has its turn, unless this job goes on with another run."""
        owner = self.owner(run_id)
        if owner is not None:
            resource, _ = owner
            del self._owners[run_id]
            resource.running = None
            self._startable[resource.name] = resource
        return owner

    @property
    def are_over(self) -> bool:
        """Whether nothing runs but what was given up and can't be ended."""
        return all(resource.is_stuck for resource in self._owners.values())

    def _note_changes(self, operation: Operation, changed: tuple[str, ...]) -> None:
        """Names only: values may be secret."""
        if changed:
            text = f"{operation.resource} is stopped with what it was started with; changed since: {', '.join(changed)}"
            self._out.append(Note("info", "operation.as_started", text, {"resource": operation.resource}))


def is_delay_timer(name: str) -> bool:
    """Whether a timer of this name ends a start-delay."""
    return name.startswith(_TIMER)
