"""The events and effects of `heartbeat.corosync.node.CorosyncNode`.

`heartbeat.events` defines those common to both cluster stacks, and the rules for `Booted` and `Paused`. On Corosync, a
pause is reported if it exceeds the token timeout. `GroupChanged`, `RingChanged` and `GroupDelivered` come from one
handle and keep their order. `QuorumSaid` comes from another handle and is not ordered relative to them.
"""

from typing import Literal

import msgspec

from heartbeat.corosync.messages import GroupMessage, Process, RingId
from heartbeat.corosync.timeouts import Timeouts
from heartbeat.events import LayerEffect, LayerEvent
from heartbeat.packets import LastWord


class RingNode(msgspec.Struct, frozen=True):
    """An entry of Corosync's node list."""

    id: int
    name: str


class RingSettings(msgspec.Struct, frozen=True):
    """The settings of the running Corosync.

    An instance also serves as the event that announces new settings after Corosync has reloaded its configuration.
    """

    node: int
    """This node's id."""
    nodes: tuple[RingNode, ...]
    token_ms: int
    consensus_ms: int
    device_ms: int = 0
    """`quorum.device.sync_timeout`, or 0 without a quorum device. A new ring may deliver nothing for this long."""
    device_arbitrates: bool = False
    """See `Timeouts.device_arbitrates`."""

    @property
    def timeouts(self) -> Timeouts:
        """The cluster timeouts derived from these Corosync settings."""
        return Timeouts(self.token_ms, self.consensus_ms, self.device_ms)


class Departure(msgspec.Struct, frozen=True):
    """A process that left the Corosync process group, and the reason."""

    process: Process
    reason: Literal["leave", "nodedown", "procdown"]


class GroupChanged(msgspec.Struct, frozen=True, tag=True):
    """Event: the membership of the Corosync process group changed.

    After this process joins the group, the first such event lists it as a member.
    """

    members: tuple[Process, ...]
    left: tuple[Departure, ...] = ()


class RingChanged(msgspec.Struct, frozen=True, tag=True):
    """Corosync's ring membership changed. This is also reported once after each `JoinGroup`."""

    ring: RingId
    nodes: tuple[int, ...]


class GroupDelivered(msgspec.Struct, frozen=True, tag=True):
    """Event: a message arrived from the Corosync process group.

    All nodes, including the sender, receive messages in the same order.
    """

    sender: Process
    message: GroupMessage


class QuorumSaid(msgspec.Struct, frozen=True, tag=True):
    """Event: Corosync reported whether a ring has quorum.

    It does so at startup, for each new ring and on each change.
    """

    ring: RingId
    quorate: bool
    two_node: bool = False
    """Whether `two_node` is active, so that both sides of a network partition have quorum."""


class LastWordHeard(msgspec.Struct, frozen=True, tag=True):
    """Event: a helper process on a node announced that the node's heartbeat daemon has crashed.

    See `heartbeat.last_words`.
    """

    word: LastWord


class CorosyncPaused(msgspec.Struct, frozen=True, tag=True):
    """Event: Corosync was unresponsive for longer than the token timeout.

    It is delivered before any event that Corosync sends after the pause.
    """

    duration_ms: int


class CorosyncEnded(msgspec.Struct, frozen=True, tag=True):
    """The connection to Corosync was lost."""

    reason: str


CorosyncEvent = (
    LayerEvent
    | RingSettings
    | GroupChanged
    | RingChanged
    | GroupDelivered
    | QuorumSaid
    | LastWordHeard
    | CorosyncPaused
    | CorosyncEnded
)


class JoinGroup(msgspec.Struct, frozen=True, tag=True):
    """Join the Corosync process group on a new connection.

    Retry while Corosync is busy or still lists this process's previous connection as a member.
    """


class LeaveGroup(msgspec.Struct, frozen=True, tag=True):
    """Leave the Corosync process group and close the connection, discarding pending events and unsent messages."""


class Multicast(msgspec.Struct, frozen=True, tag=True):
    """A request to send a message to the Corosync process group.

    All members receive it in the same order, after this node's earlier messages. The code that performs the request
    retries if Corosync is busy.
    """

    message: GroupMessage


CorosyncEffect = LayerEffect | JoinGroup | LeaveGroup | Multicast
