"""What the supervisor is told, and what it asks for."""

import msgspec

from heartbeat.messages import HeartbeatToController, StillHere, StopReady, StopWaits
from ipc.note import Note
from ipc.supervision import ExecutorState, ProcessName, SupervisorToChild
from ipc.timers import CancelTimer, SetTimer, TimerFired

SUPERVISOR_TIMERS = "supervisor."
"""The names of its timers begin so."""

# events


class Begin(msgspec.Struct, frozen=True, tag=True):
    """The first event: start the children."""


class StopNodeAsked(msgspec.Struct, frozen=True, tag=True):
    """Somebody asked for the node to stop in good order (`heartbeat stop`, SIGTERM)."""

    reason: str
    within_ms: int = 0
    """The machine goes down after so long; 0: it stays on."""


class ProcessStarted(msgspec.Struct, frozen=True, tag=True):
    """StartProcess was done."""

    process: ProcessName
    pid: int


class ProcessExited(msgspec.Struct, frozen=True, tag=True):
    """A process that StartProcess began has ended, or could not be started (`pid` 0)."""

    process: ProcessName
    pid: int
    status: str
    """In words: `exit code 1`, `signal KILL`, `cannot be started: ...`."""


class ProcessStarved(msgspec.Struct, frozen=True, tag=True):
    """Before a timer of the supervisor: how long a child has waited for a processor in all its life."""

    process: ProcessName
    pid: int
    total_ms: int


class ChildAttached(msgspec.Struct, frozen=True, tag=True):
    """A child connected and said who it is."""

    process: ProcessName
    pid: int


class ChildDetached(msgspec.Struct, frozen=True, tag=True):
    """The connection of a child ended."""

    process: ProcessName
    pid: int


class ExecutorReported(msgspec.Struct, frozen=True, tag=True):
    """lrmd said whether anything is active or in flight."""

    state: ExecutorState


class ControllerTold(msgspec.Struct, frozen=True, tag=True):
    """What crmd says of this node's processes."""

    message: StopReady | StopWaits | StillHere


class CompanyChanged(msgspec.Struct, frozen=True, tag=True):
    """Whether other nodes are in the view, which may take over what runs here."""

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
    """Tell crmd; dropped when it is not attached (Welcome tells the rest when it comes)."""

    message: HeartbeatToController


class TellExecutor(msgspec.Struct, frozen=True, tag=True):
    """Tell lrmd; dropped when it is not attached."""

    message: SupervisorToChild


class StartProcess(msgspec.Struct, frozen=True, tag=True):
    """Start this child once no process of an earlier life holds its lock; then ProcessStarted, later ProcessExited."""

    process: ProcessName


class KillProcess(msgspec.Struct, frozen=True, tag=True):
    """Send SIGKILL to this child."""

    process: ProcessName
    pid: int


class EndHeartbeat(msgspec.Struct, frozen=True, tag=True):
    """End the daemon. Nothing is performed after it."""

    code: int
    reason: str


class SayGoodbye(msgspec.Struct, frozen=True, tag=True):
    """To the messaging layer: nothing runs here any more, say goodbye to the peers and exit."""

    reason: str


SupervisorEffect = (
    ToController | TellExecutor | StartProcess | KillProcess | SetTimer | CancelTimer | EndHeartbeat | SayGoodbye | Note
)
