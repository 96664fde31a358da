"""The events, effects and saved records of the executor's core.

The daemon and the simulator must perform effects in list order: an operation is recorded before it is spawned, and
state is saved before anything depends on it.
"""

import msgspec

from ipc.log.record import Note
from ipc.supervision import ExecutorState, StopEverything, ViewState
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired
from ipc.tolerated_failures import ToleratedFailures
from lrmd.messages import (
    AgentName,
    AgentTraits,
    ControllerToExecutor,
    ExecutorToController,
    Finished,
    Operation,
    OperationStatus,
    OrderStamp,
)


class SavedRecurring(msgspec.Struct, frozen=True):
    """A recurring operation as it is kept in the run directory."""

    call_id: int
    operation: Operation
    stamp: OrderStamp | None
    anchor: Milliseconds
    """The due time of the first run. Later runs are due at whole intervals from it."""
    last_exit_code: int
    last_status: OperationStatus
    tolerated: ToleratedFailures | None = None
    targets: tuple[str, ...] = ()

    def __post_init__(self) -> None:
        if not self.operation.interval_ms:
            raise ValueError("a recurring operation has no interval")


class SavedJob(msgspec.Struct, frozen=True):
    """An accepted non-recurring operation that has no result yet."""

    call_id: int
    operation: Operation
    stamp: OrderStamp | None


class StartParameters(msgspec.Struct, frozen=True):
    """The agent and parameters with which a resource was started, regardless of later configuration changes."""

    agent: AgentName
    parameters: dict[str, str]
    meta: dict[str, str]
    """The CRM_meta_* values that identify the clone instance."""
    secrets_of: str
    call_id: int
    """The call that used these parameters. The daemon stores that call's secret values under this id."""
    has_run: bool = False
    """Whether the resource was seen running. A failed probe then indicates a failure rather than wrong parameters."""
    stop_failed: bool = False
    ordered_next: bool = False
    """Whether a failed stop was cleaned up, so that the next stop tries the requested parameters first."""


class SavedResource(msgspec.Struct, frozen=True):
    """The state of one resource, as saved in the run directory."""

    resource: str
    agent: AgentName
    parameters: dict[str, str]
    """The parameters of the most recent operation."""
    meta: dict[str, str]
    stop_timeout_ms: int
    unknown: bool
    history: tuple[Finished, ...]
    unacknowledged: tuple[Finished, ...]
    recurring: tuple[SavedRecurring, ...]
    pending: tuple[SavedJob, ...]
    """Queued or running, in order."""
    started: StartParameters | None = None
    """None if the resource is stopped, or if a probe has found it failed."""
    container: str = ""


class SavedHead(msgspec.Struct, frozen=True):
    """The executor's saved state that does not belong to any one resource."""

    next_call_id: int
    newest_stamp: OrderStamp | None
    generation: int
    """Generation of the messaging layer under which this was written; 0 before the first view."""


class UnfinishedOperation(msgspec.Struct, frozen=True):
    """An operation that was in flight when the previous executor exited."""

    run_id: int
    call_id: int
    operation: Operation
    pid: int
    """0 if the operation was recorded but its agent never ran."""
    started: Milliseconds
    alive: bool


# events


class Recovered(msgspec.Struct, frozen=True, tag=True):
    """The first event that the executor's state machine receives.

    It holds the state saved by the previous executor process, which is empty after a reboot. If any of that executor's
    agents are still running, a `LeftoverGone` event follows when each one exits.
    """

    head: SavedHead | None
    resources: tuple[SavedResource, ...]
    active_order: tuple[str, ...]
    leftovers: tuple[UnfinishedOperation, ...]
    at: int
    """A Unix time."""


class LeftoverGone(msgspec.Struct, frozen=True, tag=True):
    """Event: an agent started by the previous executor has exited. Its exit code is unknown."""

    run_id: int
    at: int
    """A Unix time."""


class SupervisorConnected(msgspec.Struct, frozen=True, tag=True):
    """Event: the executor has connected to the heartbeat daemon, which supervises it.

    A `ViewChanged` event with the current membership follows.
    """


class SupervisorGone(msgspec.Struct, frozen=True, tag=True):
    """Event: the heartbeat daemon, which supervises the executor, has died or is unreachable."""


class ViewChanged(msgspec.Struct, frozen=True, tag=True):
    """Event: the heartbeat daemon has told the executor which cluster membership (view) is now in effect."""

    state: ViewState


class CrmdConnected(msgspec.Struct, frozen=True, tag=True):
    """Event: a controller connected, replacing any previous one."""


class CrmdGone(msgspec.Struct, frozen=True, tag=True):
    """The controller's connection ended."""


class CrmdMessage(msgspec.Struct, frozen=True, tag=True):
    """Event: a message arrived from the controller."""

    message: ControllerToExecutor


class AgentExited(msgspec.Struct, frozen=True, tag=True):
    """Event: an agent's main process has exited."""

    run_id: int
    exit_code: int
    """The exit code, already translated to OCF. It is meaningless if `signal` is set."""
    signal: int = 0
    """The signal that ended it, 0 for a normal exit."""
    output: str = ""
    """Standard output, the last 4096 bytes."""
    errors: str = ""
    """Standard error, the last 4096 bytes."""
    exit_reason: str = ""
    exec_ms: int = 0
    started_at: int = 0
    """A Unix time."""
    ended_at: int = 0
    """A Unix time."""
    traits: AgentTraits | None = None
    error_lines: tuple[str, ...] = ()
    watch_lines: tuple[str, ...] = ()
    """See `ipc.immediate_monitor`."""


class AgentNotRun(msgspec.Struct, frozen=True, tag=True):
    """Event: an agent could not be started, or its exit status could not be collected."""

    run_id: int
    exit_code: int
    status: OperationStatus
    reason: str
    at: int
    """A Unix time."""
    is_lost: bool = False
    """Whether the agent ran with an unknown result. `exit_code` and `status` are then meaningless."""


class AgentsFound(msgspec.Struct, frozen=True, tag=True):
    """Event: the sorted list of installed agents that `FindAgents` requested."""

    request: int
    names: tuple[AgentName, ...]


class TargetLost(msgspec.Struct, frozen=True, tag=True):
    """Event: a resource's process or container has exited, or its address or interface was removed."""

    resource: str
    reason: str
    is_awaited: bool = False
    """Whether another result waits for the resource's monitor, which must then run regardless of settings."""


class TimerFiredWithoutLocks(msgspec.Struct, frozen=True, tag=True):
    """Event: the timer of an agent run has expired while DLM's locking is suspended. It replaces `TimerFired`."""

    name: str


Event = (
    Recovered
    | LeftoverGone
    | SupervisorConnected
    | SupervisorGone
    | ViewChanged
    | StopEverything
    | CrmdConnected
    | CrmdGone
    | CrmdMessage
    | AgentExited
    | AgentNotRun
    | AgentsFound
    | TargetLost
    | TimerFired
    | TimerFiredWithoutLocks
)

# effects


class NoteOperation(msgspec.Struct, frozen=True, tag=True):
    """A request to record on disk that an operation is starting, so that a restarted executor can find it.

    It comes before `SpawnAgent`. The daemon adds the pid and start time to the record before it lets the agent run.
    """

    run_id: int
    call_id: int
    operation: Operation
    started: Milliseconds


class ClearNote(msgspec.Struct, frozen=True, tag=True):
    """A request to delete the on-disk record of a running operation, because the operation has finished."""

    run_id: int


class SpawnAgent(msgspec.Struct, frozen=True, tag=True):
    """Run the agent in its own process group. Answered with AgentExited or AgentNotRun."""

    run_id: int
    operation: Operation
    secrets_since: int = 0
    """The call id whose saved secret values to use, or 0 for the current values."""


class SignalGroup(msgspec.Struct, frozen=True, tag=True):
    """A request to send a signal to an operation's process group.

    This also works for operations that were started before the executor restarted.
    """

    run_id: int
    signal: int


class ReportResult(msgspec.Struct, frozen=True, tag=True):
    """A request from the executor's state machine to send a message, such as an operation result, to the controller."""

    message: ExecutorToController


class SaveResource(msgspec.Struct, frozen=True, tag=True):
    """Replace the record of one resource in the run directory."""

    record: SavedResource


class DropResource(msgspec.Struct, frozen=True, tag=True):
    """Remove the record of one resource from the run directory."""

    resource: str


class SaveHead(msgspec.Struct, frozen=True, tag=True):
    """A request to save the executor state that belongs to no single resource. It is written to the run directory."""

    head: SavedHead


class SaveOrder(msgspec.Struct, frozen=True, tag=True):
    """A request to save the list of active resources, in the order in which they were started."""

    active_order: tuple[str, ...]


class WatchTargets(msgspec.Struct, frozen=True, tag=True):
    """A request to replace the targets whose disappearance causes `TargetLost` for a resource."""

    resource: str
    targets: tuple[str, ...]


class FindAgents(msgspec.Struct, frozen=True, tag=True):
    """A request to list the installed agents. The result is delivered as an `AgentsFound` event."""

    request: int
    standard: str
    provider: str


class ToSupervisor(msgspec.Struct, frozen=True, tag=True):
    """A request to send the executor's state to the heartbeat daemon.

    Nothing is sent if that daemon is not connected.
    """

    message: ExecutorState


class RebootNode(msgspec.Struct, frozen=True, tag=True):
    """A request to reboot the node because a resource failed to stop during an emergency stop.

    It is carried out only if a watchdog is armed.
    """

    reason: str


class EndExecutor(msgspec.Struct, frozen=True, tag=True):
    """A request to exit the executor, made once every resource has either stopped or failed to stop."""

    code: int
    reason: str


Effect = (
    NoteOperation
    | ClearNote
    | SpawnAgent
    | SignalGroup
    | ReportResult
    | SaveResource
    | DropResource
    | SaveHead
    | SaveOrder
    | WatchTargets
    | FindAgents
    | SetTimer
    | CancelTimer
    | Note
    | ToSupervisor
    | RebootNode
    | EndExecutor
)
