"""The events and effects of `heartbeat.node.HeartbeatNode`.

The I/O shell (the daemon or the simulator) must follow these rules:

- Perform effects in list order.
- Deliver `Booted` first.
- After a long pause, deliver `Paused` before any queued event.
- Deliver received datagrams before due timers. After a short stall the peers' heartbeats are waiting in the socket, and
  the failure detector would otherwise declare live nodes lost.

`supervision.events` and `session.messages` define the events for child processes and message streams.
"""

import msgspec

from heartbeat.messages import (
    BarredDevice,
    ControllerMessage,
)
from heartbeat.packets import Machine, Origin, Packet
from heartbeat.protocol_timeouts import Timing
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
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired


class DurableState(msgspec.Struct, frozen=True):
    """The heartbeat daemon's state that must survive a power failure.

    Each write replaces it completely.
    """

    generation: int = 0
    """The newest generation that this node may have used."""
    voted: int = 0
    """The highest view number reserved so far. A later incarnation may vote only for higher numbers."""
    nodes: tuple[str, ...] = ()
    """The last committed list of voters. If it is empty, the nodes in ha.cf are used."""
    contested: bool = False
    """Whether this node of a two-node cluster continued alone without confirmation that its peer was down.

    A node that finds this set at startup was probably fenced by the peer.
    """
    machine: Machine = Machine()
    """The hardware on which the node last ran with the cluster's consent."""
    barred: tuple[BarredDevice, ...] = ()
    """The fence devices that have reported a running node as off. A rebooted node must not trust them either."""


# events: the shell -> the node


class Booted(msgspec.Struct, frozen=True, tag=True):
    """Event: the heartbeat daemon has started.

    This is always the first event that the membership state machine receives. The node then takes a new generation
    number.
    """

    predecessor_alive: bool = False
    """Whether a crashed daemon's executor or crash announcer is still running.

    The new incarnation sends nothing until lrmd has started, which the I/O shell delays until both have exited.
    """
    watchdog_ms: int = 0
    """The timeout of an armed watchdog that is certain to reset the machine, or 0."""
    fail_fast: bool = False
    """Whether the node panics when its controller or executor crashes."""
    origin: Origin | None = None
    wall_seconds: int = 0
    """The Unix time. The new generation exceeds it, and so exceeds any that was used before the disk was restored."""


class DatagramReceived(msgspec.Struct, frozen=True, tag=True):
    """An authenticated datagram arrived on a link. Duplicates from other links are harmless."""

    packet: Packet
    link: str


class Persisted(msgspec.Struct, frozen=True, tag=True):
    """Event: the daemon's state has been written and fsynced.

    `token` identifies the `Persist` request that completed.
    """

    token: int


class PersistFailed(msgspec.Struct, frozen=True, tag=True):
    """Event: the daemon's state file could not be written, or the write is overdue.

    The write may still take effect. Until it is confirmed, the node votes only for view numbers that it has reserved.
    """

    token: int
    reason: str


class Reconfigured(msgspec.Struct, frozen=True, tag=True):
    """ha.cf was reloaded, possibly with different nodes, ping addresses or timeouts."""

    nodes: tuple[str, ...]
    pings: bool | None = None
    """Whether any usable ping address is configured, or None if this is unchanged."""
    timing: Timing | None = None
    """The new timeouts, or None if unchanged. They never change with a watchdog, arbiter or ping address configured."""


class Paused(msgspec.Struct, frozen=True, tag=True):
    """The process was paused for so long that the peers may have declared this node lost."""

    duration_ms: Milliseconds


class ControllerSaid(msgspec.Struct, frozen=True, tag=True):
    """Event: the local controller (crmd) sent a message to the heartbeat daemon."""

    message: ControllerMessage


class ArbiterSaid(msgspec.Struct, frozen=True, tag=True):
    """An authenticated reply arrived from the arbiter."""

    answer: ArbiterAnswer


class ReachChanged(msgspec.Struct, frozen=True, tag=True):
    """Event: a link or ping target became usable or unusable."""

    has_link: bool
    """Whether at least one link is open."""
    pings: bool
    """Whether any usable ping address is configured."""


class AddressAnswered(msgspec.Struct, frozen=True, tag=True):
    """Event: a ping target outside the cluster, such as a router, replied to a ping."""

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
"""The events common to both cluster stacks."""

Event = LayerEvent | ArbiterSaid | AddressAnswered | DatagramReceived | ReachChanged | Reconfigured


# effects: the node -> the shell


class SendDatagram(msgspec.Struct, frozen=True, tag=True):
    """Send a packet on all links to the nodes in `to`, or to all nodes if `to` is empty."""

    to: tuple[str, ...]
    packet: Packet


class Persist(msgspec.Struct, frozen=True, tag=True):
    """A request to write and fsync the daemon's state file.

    The `Persisted` event reports its completion. These writes must be made in order, and must not delay the sending of
    heartbeats.
    """

    token: int
    state: DurableState


class AskArbiter(msgspec.Struct, frozen=True, tag=True):
    """Send a request to the arbiter."""

    question: Ask


class RebootNode(msgspec.Struct, frozen=True, tag=True):
    """Reboot the machine immediately, without syncing disks."""

    reason: str


class PromiseReset(msgspec.Struct, frozen=True, tag=True):
    """A request to save whether the peers rely on this node's watchdog to fence it.

    If they do, a daemon that restarts after a crash must let the watchdog reset the machine. The record must therefore
    be written before any later request is carried out.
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
"""The effects common to both cluster stacks."""

Effect = LayerEffect | SendDatagram | AskArbiter
