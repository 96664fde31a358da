"""What the shell of a node's messaging layer tells `heartbeat.node.HeartbeatNode`, and what it is asked to do.

The shell (the daemon, or the simulator) performs effects in the order of the list. It gives `Booted` first, and
`Paused` before anything else that is queued when it finds that it did not run for longer than deadtime. In each turn
it gives the datagrams that have come before the timers that are due: after a short stall the peers' heartbeats wait in
the socket, and a detector that fires before they are read would call living nodes dead.

What is about the node's other processes is in `supervision.events`, what the session core knows in `session.messages`.
"""

import msgspec

from heartbeat.messages import (
    KnownDown,
    NodeList,
    Reset,
    StillHere,
    StopReady,
    StopWaits,
    Transmit,
)
from heartbeat.packets import Packet
from heartbeat.session.messages import (
    CloseLink,
    PeerLinkDown,
    PeerLinkUp,
    SegmentReceived,
    SendSegment,
)
from heartbeat.supervision.events import (
    ChildAttached,
    ChildDetached,
    EndHeartbeat,
    ExecutorReported,
    KillProcess,
    ProcessExited,
    ProcessStarted,
    ProcessStarved,
    StartProcess,
    StopNodeAsked,
    TellExecutor,
    ToController,
)
from heartbeat.tiebreak.messages import ArbiterAnswer, Ask
from heartbeat.timing import Timing
from ipc.note import Note
from ipc.timers import CancelTimer, SetTimer, TimerFired
from ipc.units import Milliseconds


class DurableState(msgspec.Struct, frozen=True):
    """What must survive a power cut. It is written as a whole; later states replace earlier ones.

    Where there is no file yet, the shell begins with the wall clock's seconds as `generation`: a node that was
    installed anew would otherwise be taken for an old life of itself by peers that knew it.
    """

    generation: int = 0
    """The newest generation that this node may have used."""
    voted: int = 0
    """No view number up to this one may be voted for in a later life."""
    nodes: tuple[str, ...] = ()
    """The nodes with a vote, as committed last; empty: never told, so the node lines of ha.cf count."""
    contested: bool = False
    """This one of two nodes went on alone, and the other one was not known to be off yet: who finds this when it starts
    has probably been reset by the other."""


# events: the shell -> the node


class Booted(msgspec.Struct, frozen=True, tag=True):
    """The first event: begin a new life."""

    predecessor_alive: bool = False
    """An executor of an earlier heartbeat still stops what it ran here, and somebody tells the others so in that
    life's name. The new one is not heard of before lrmd is started, for which the shell waits until both are gone."""
    watchdog_ms: int = 0
    """A watchdog is armed that resets this machine, for certain, when it was not fed for so long; 0: none is."""


class DatagramReceived(msgspec.Struct, frozen=True, tag=True):
    """A datagram that was authenticated as the sender's came on this link (duplicates on several links are fine)."""

    packet: Packet
    link: str


class Persisted(msgspec.Struct, frozen=True, tag=True):
    """The state of the Persist effect with this token is on disk, file and directory fsynced."""

    token: int


class PersistFailed(msgspec.Struct, frozen=True, tag=True):
    """The state could not be written: the node can't keep its promises and stops."""

    token: int
    reason: str


class Reconfigured(msgspec.Struct, frozen=True, tag=True):
    """ha.cf names these nodes now."""

    nodes: tuple[str, ...]
    pings: bool | None = None
    """Whether there are addresses of `ping` that could tell something; None: the same as before."""
    timing: Timing | None = None
    """None: the same as before. Never with a watchdog, an arbiter or `ping`, whose promises rest on the times."""


class Paused(msgspec.Struct, frozen=True, tag=True):
    """The shell did not run for this long, which is more than deadtime."""

    duration_ms: Milliseconds


class ControllerSaid(msgspec.Struct, frozen=True, tag=True):
    """A message of crmd, after its Attach."""

    message: Transmit | StopReady | StopWaits | StillHere | NodeList | KnownDown | Reset


class ArbiterSaid(msgspec.Struct, frozen=True, tag=True):
    """An authenticated answer of the arbiter."""

    answer: ArbiterAnswer


class AddressAnswered(msgspec.Struct, frozen=True, tag=True):
    """An address of ha.cf's `ping` lines, which is neither this node's nor a peer's, answered."""

    asked_at: Milliseconds


LayerEvent = (
    Booted
    | Persisted
    | PersistFailed
    | Paused
    | TimerFired
    | StopNodeAsked
    | ProcessStarted
    | ProcessExited
    | ProcessStarved
    | ChildAttached
    | ChildDetached
    | ExecutorReported
    | ControllerSaid
    | PeerLinkUp
    | PeerLinkDown
    | SegmentReceived
)
"""What either engine is told."""

Event = LayerEvent | ArbiterSaid | AddressAnswered | DatagramReceived | Reconfigured


# effects: the node -> the shell


class SendDatagram(msgspec.Struct, frozen=True, tag=True):
    """Send on all links to these nodes; empty: to all that can be reached."""

    to: tuple[str, ...]
    packet: Packet


class Persist(msgspec.Struct, frozen=True, tag=True):
    """Write and fsync (not in the thread that sends heartbeats), in the order asked, then give Persisted(token)."""

    token: int
    state: DurableState


class AskArbiter(msgspec.Struct, frozen=True, tag=True):
    """Send this to the arbiter."""

    question: Ask


class RebootNode(msgspec.Struct, frozen=True, tag=True):
    """Reboot at once, without syncing or asking anybody."""

    reason: str


class PromiseReset(msgspec.Struct, frozen=True, tag=True):
    """From now on (not) the others count on this machine's reset; whatever comes of this process, it must happen.

    It is written down before anything that follows: a later process must not feed the watchdog for this one.
    """

    given: bool


LayerEffect = (
    PromiseReset
    | Persist
    | ToController
    | TellExecutor
    | StartProcess
    | KillProcess
    | SendSegment
    | CloseLink
    | SetTimer
    | CancelTimer
    | EndHeartbeat
    | RebootNode
    | Note
)
"""What either engine asks for."""

Effect = LayerEffect | SendDatagram | AskArbiter
