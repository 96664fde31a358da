"""What the shell tells `heartbeat.corosync.node.CorosyncNode`, and what it is asked to do.

What both engines have in common is in `heartbeat.events`, with the rules for `Booted` and `Paused`; here a pause counts
when it is longer than the token's time. The group's events (`GroupChanged`, `RingChanged`, `GroupDelivered`) are given
in the order in which its one handle had them. `QuorumSaid` comes by another handle, before or after them.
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
    """What the running Corosync goes by. As an event: it has read its file again."""

    node: int
    """This node's id."""
    nodes: tuple[RingNode, ...]
    token_ms: int
    consensus_ms: int
    device_ms: int = 0
    """`quorum.device.sync_timeout` where there is a device: so long a new ring may wait for it, and deliver nothing."""
    device_arbitrates: bool = False
    """See `Timeouts.device_arbitrates`."""

    @property
    def timeouts(self) -> Timeouts:
        """The timeouts that follow from these settings."""
        return Timeouts(self.token_ms, self.consensus_ms, self.device_ms)


class Departure(msgspec.Struct, frozen=True):
    """An entry of the group's list of those that left."""

    process: Process
    reason: Literal["leave", "nodedown", "procdown"]


class GroupChanged(msgspec.Struct, frozen=True, tag=True):
    """The group has other members. After JoinGroup the first one names this process."""

    members: tuple[Process, ...]
    left: tuple[Departure, ...] = ()


class RingChanged(msgspec.Struct, frozen=True, tag=True):
    """Corosync has another membership; also said once after each JoinGroup."""

    ring: RingId
    nodes: tuple[int, ...]


class GroupDelivered(msgspec.Struct, frozen=True, tag=True):
    """A message in the group's order. This node's own come back like the others."""

    sender: Process
    message: GroupMessage


class QuorumSaid(msgspec.Struct, frozen=True, tag=True):
    """Votequorum's word for a ring: at the start, for each new ring, and when it changes within one."""

    ring: RingId
    quorate: bool
    two_node: bool = False
    """`two_node` is in force: both halves of a split have quorum."""


class LastWordHeard(msgspec.Struct, frozen=True, tag=True):
    """Somebody speaks for a life whose process has died (`heartbeat.last_words`)."""

    word: LastWord


class CorosyncPaused(msgspec.Struct, frozen=True, tag=True):
    """Corosync has not answered for longer than the token. Said once, before anything that it gives afterwards."""

    duration_ms: int


class CorosyncEnded(msgspec.Struct, frozen=True, tag=True):
    """A handle has lost its Corosync."""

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
    """Join with a new handle; try again for as long as Corosync says so, or still knows the one before."""


class LeaveGroup(msgspec.Struct, frozen=True, tag=True):
    """Leave and close the handle. Nothing more of it is given, and nothing that waits is sent."""


class Multicast(msgspec.Struct, frozen=True, tag=True):
    """Send to the group, agreed, behind all that was asked before. "Try again" is the shell's to heed."""

    message: GroupMessage


CorosyncEffect = LayerEffect | JoinGroup | LeaveGroup | Multicast
