"""The messages between a member and a remote node. The member opens the link.

A link delivers messages in order or closes. Its first message is `Knock`, `Claim`, `Trust` or `Inspect`. Action
requests and results are the same as for members (`crmd.peer_messages`), and the connection's owner only relays them.
"""

from __future__ import annotations

from enum import IntEnum

import msgspec

from crmd.peer_messages import FromMachine, ToMachine

SILENCE_MIN_MS = 2000
"""The minimum link timeout. Controllers lack real-time priority, so they need more than a short deadtime."""
_TAKEOVER_MS = 6000
_OWN_STOP_MS = 20_000
"""Without fencing, the minimum time allowed for a remote node to stop its resources."""
REPLACED_MS = 10_000
"""The time after which the supervisor kills a hung controller."""
START_GUARDS = "start-guards"
"""The entry in `RemoteState.knows` of a remote node that accepts a `GuardList`."""
INSPECTION_S = 30


def silence_ms(deadtime_ms: int) -> int:
    """Return how long a connection to a remote node may be silent before it counts as lost.

    A member then tries to reconnect for the same length of time.
    """
    return max(deadtime_ms, SILENCE_MIN_MS)


def takeover_ms(deadtime_ms: int) -> int:
    """Return how long the quorate partition may need to take over a remote node after a network partition."""
    return silence_ms(deadtime_ms) + _TAKEOVER_MS


def lease_ms(deadtime_ms: int) -> int:
    """Return how long a remote node keeps its resources running with no member connected, if fencing is disabled.

    This is long enough for another member to connect, or for a hung controller to be replaced.
    """
    return max(silence_ms(deadtime_ms), REPLACED_MS) + takeover_ms(deadtime_ms)


def emptied_ms(deadtime_ms: int, stop_ms: int) -> int:
    """Return how long after losing its connection an unfenced remote node is assumed to have stopped its resources."""
    return silence_ms(deadtime_ms) + lease_ms(deadtime_ms) + max(stop_ms, _OWN_STOP_MS)


class Rank(IntEnum):
    """Ranks a cluster member by the kind of quorum that its partition has.

    When members of different partitions try to control a remote node, the remote node uses this rank to choose one.
    """

    NONE = 0
    SHARED = 1
    """The member has two-node quorum, which the other node may have at the same time."""
    MAJORITY = 2


class Standing(msgspec.Struct, frozen=True):
    """The data by which a remote node chooses between cluster members that compete to control it: the sequence number
    of a member's current membership, and the kind of quorum that the member has.
    """

    member: str
    view: int
    """The member's view number, or 0 if it has no view."""
    rank: Rank


class Knock(msgspec.Struct, frozen=True, tag=True):
    """A ping that tests whether a remote node is reachable, without side effects.

    The node replies with `Here` unless `remoted` is exiting.
    """


class Claim(msgspec.Struct, frozen=True, tag=True):
    """A member's request to become the one member that controls a remote node.

    The node accepts with `RemoteState` or refuses with `Owned`.
    """

    node: str
    """The remote node's name in the cluster."""
    standing: Standing
    members: tuple[str, ...]
    """The members of the sender's view."""
    silence_ms: int
    resumes: bool = False
    """Whether the previous owner is reconnecting after a lost link, without a request from the DC."""


class Beat(msgspec.Struct, frozen=True, tag=True):
    """The keepalive that a member sends to a remote node that it controls.

    Keepalives begin once the node has accepted the connection and reported its state. The node replies with `Here`.
    """

    standing: Standing
    silence_ms: int
    lease_ms: int
    """The node must stop all resources if the lease is not renewed within this time. 0 disables the lease."""
    renews: bool
    """Whether this keepalive renews the lease, because the owner's partition may run resources."""
    in_maintenance: bool


class TellState(msgspec.Struct, frozen=True, tag=True):
    """Ask the remote node to report its state again, for example for a new DC. Answered with RemoteState."""


class Ordered(msgspec.Struct, frozen=True, tag=True):
    """A message from the DC that a member relays to a remote node.

    `join` identifies the node's latest state report (`RemoteState`) that the DC had received. If the node has sent a
    newer report since, the message is outdated and is dropped.
    """

    join: tuple[int, int]
    message: ToMachine


class Release(msgspec.Struct, frozen=True, tag=True):
    """Member to remote node: the connection is being stopped cleanly.

    Resources that are still active must keep running.
    """


class Here(msgspec.Struct, frozen=True, tag=True, omit_defaults=True):
    """The remote node's reply to a reachability probe (Knock) or keepalive (Beat)."""

    leaves_empty: bool = False
    """Set in the last message of a daemon that shuts down during maintenance and runs no resources."""


class Owned(msgspec.Struct, frozen=True, tag=True):
    """Remote node to member: this member may not, or may no longer, control the node. The node then closes the link."""

    reason: str
    """An explanation that names the current owner."""


class ToolBytes(msgspec.Struct, frozen=True, tag=True):
    """A request from a command-line tool on a remote node, or the reply to it, tunnelled over the node's connection to
    the cluster.

    The I/O layer forwards the payload directly, without involving the cluster logic. An empty payload ends the tool's
    session.
    """

    channel: int
    payload: bytes


class Secrets(msgspec.Struct, frozen=True, tag=True):
    """A resource's secret parameters, sent to a remote node just before the operation that needs them.

    Only the I/O layer handles this message, so the secrets never enter the cluster logic.
    """

    resource: str
    values: dict[str, str]


class Trust(msgspec.Struct, frozen=True, tag=True):
    """A request that a remote node accept cluster members whose certificates are signed by the given CA.

    The node's I/O layer handles the request directly and replies with `Trusted`.
    """

    authority: str
    """The CA's certificate in PEM format."""
    alone: bool
    """Whether to stop trusting all other CAs."""


class Trusted(msgspec.Struct, frozen=True, tag=True):
    """A remote node's reply to a `Trust` request to accept a CA. The connection is closed afterwards."""

    trouble: str = ""
    """The error message, or empty on success."""


class Inspect(msgspec.Struct, frozen=True, tag=True):
    """A request that a remote node run a read-only health inspection (see `crmd.daemon.health_inspection_runner`).
    Answered with Inspected.

    The request uses its own connection.
    """

    topic: str
    question: bytes = b""


class Inspected(msgspec.Struct, frozen=True, tag=True):
    """A remote node's reply with the exit code and output of a health inspection.

    The connection is closed after this reply.
    """

    code: int
    out: bytes = b""
    err: bytes = b""


MemberToMachine = Knock | Claim | Beat | TellState | Ordered | Release
MachineToMember = Here | Owned | FromMachine
