"""The events and effects of the process supervisor."""

import msgspec

from heartbeat.messages import HeartbeatToController, StillHere, StopReady, StopWaits
from ipc.log.record import Note
from ipc.supervision import ExecutorState, ProcessName, SupervisorToChild
from ipc.timers import CancelTimer, SetTimer, TimerFired

SUPERVISOR_TIMERS = "supervisor."
"""The prefix of the supervisor's timer names."""

# events


class Begin(msgspec.Struct, frozen=True, tag=True):
    """The first event that the process supervisor receives. It makes the supervisor start the child daemons."""

    fail_fast: bool = False
    """Whether to panic instead of restarting a child that has crashed."""


class StopNodeAsked(msgspec.Struct, frozen=True, tag=True):
    """A clean shutdown of the node was requested, by `heartbeat stop` or SIGTERM."""

    reason: str
    within_ms: int = 0
    """The time until the machine shuts down, or 0 if it is not shutting down."""


class ProcessStarted(msgspec.Struct, frozen=True, tag=True):
    """A child process was started."""

    process: ProcessName
    pid: int


class ProcessExited(msgspec.Struct, frozen=True, tag=True):
    """A child process has exited. `pid` is 0 if it could not be started."""

    process: ProcessName
    pid: int
    status: str
    """A description such as `exit code 1` or `signal KILL`."""


class ProcessStarved(msgspec.Struct, frozen=True, tag=True):
    """The total time that a child has waited for a CPU, reported before each supervisor timer fires."""

    process: ProcessName
    pid: int
    total_ms: int


class ChildAttached(msgspec.Struct, frozen=True, tag=True):
    """A child process connected to the daemon and identified itself."""

    process: ProcessName
    pid: int


class ChildDetached(msgspec.Struct, frozen=True, tag=True):
    """Event: a child process's connection to the heartbeat daemon has closed."""

    process: ProcessName
    pid: int


class ExecutorReported(msgspec.Struct, frozen=True, tag=True):
    """The executor reported whether any resource is active or any operation is in flight."""

    state: ExecutorState


class ControllerTold(msgspec.Struct, frozen=True, tag=True):
    """The controller sent a keepalive or a shutdown message."""

    message: StopReady | StopWaits | StillHere


class CompanyChanged(msgspec.Struct, frozen=True, tag=True):
    """Event: tells the process supervisor whether the cluster has other members that could take over this node's
    resources.
    """

    accompanied: bool


SupervisorEvent = (
    Begin
    | StopNodeAsked
    | ProcessStarted
    | ProcessExited
    | ProcessStarved
    | ChildAttached
    | ChildDetached
    | ExecutorReported
    | ControllerTold
    | CompanyChanged
    | TimerFired
)


# effects


class ToController(msgspec.Struct, frozen=True, tag=True):
    """A request to send a message to the local controller.

    If the controller is not connected, the message is dropped. This is harmless, because the controller receives the
    complete state (`Welcome`) when it connects.
    """

    message: HeartbeatToController


class TellExecutor(msgspec.Struct, frozen=True, tag=True):
    """Send a message to the executor, or drop it if the executor is not attached."""

    message: SupervisorToChild


class StartProcess(msgspec.Struct, frozen=True, tag=True):
    """A request to start a child daemon once any previous instance has released its lock file.

    The start and the eventual exit are reported as `ProcessStarted` and `ProcessExited` events.
    """

    process: ProcessName


class KillProcess(msgspec.Struct, frozen=True, tag=True):
    """Send SIGKILL to this child."""

    process: ProcessName
    pid: int


class EndHeartbeat(msgspec.Struct, frozen=True, tag=True):
    """A request to exit the heartbeat daemon. Any requests that follow it are not carried out."""

    code: int
    reason: str


class SayGoodbye(msgspec.Struct, frozen=True, tag=True):
    """Announce to the peers that this node is leaving, and then exit. All managed resources have stopped."""

    reason: str


class Panic(msgspec.Struct, frozen=True, tag=True):
    """A request that this node fence itself immediately."""

    reason: str


SupervisorEffect = (
    ToController | TellExecutor | StartProcess | KillProcess | SetTimer | CancelTimer | EndHeartbeat | SayGoodbye | Note
    | Panic
)  # fmt: skip
