"""The events and effects of a remote node's core.

A link is an authenticated TLS connection from a member. The I/O shell gives each one a unique number.
"""

from __future__ import annotations

import msgspec

from crmd.events import ExecutorConnected, ExecutorGone, FromExecutor, ToExecutor
from crmd.remote_messages import MachineToMember, MemberToMachine
from ipc.log.record import Note
from ipc.timers import CancelTimer, SetTimer, TimerFired
from remoted.lease import Lease


class FromMember(msgspec.Struct, frozen=True, tag=True):
    """A message arrived from a cluster member."""

    link: int
    message: MemberToMachine


class MemberGone(msgspec.Struct, frozen=True, tag=True):
    """A member's connection has closed."""

    link: int


class LifeBegan(msgspec.Struct, frozen=True, tag=True):
    """Event: the remote node has begun a new incarnation, whose executor starts with no operation history.

    This is the first event. It occurs again whenever the executor has exited after an instruction to stop all
    resources. A crashed executor is restarted within the same incarnation. Incarnation numbers are never reused.
    """

    life: int


class StopAsked(msgspec.Struct, frozen=True, tag=True):
    """The daemon received SIGTERM and must shut down."""


class SelfStopFinished(msgspec.Struct, frozen=True, tag=True):
    """The executor has run the stops of all resources and exited."""


Event = (
    FromMember
    | MemberGone
    | LifeBegan
    | SelfStopFinished
    | StopAsked
    | ExecutorConnected
    | FromExecutor
    | ExecutorGone
    | TimerFired
)


class ToMember(msgspec.Struct, frozen=True, tag=True):
    """Send a message to a cluster member."""

    link: int
    message: MachineToMember


class EndLink(msgspec.Struct, frozen=True, tag=True):
    """Close a member's connection after sending any queued messages."""

    link: int


class OwnerChanged(msgspec.Struct, frozen=True, tag=True):
    """Route tool requests through this connection, or through none if `link` is 0.

    `node` is this node's cluster name.
    """

    link: int
    node: str


class EmptyExecutor(msgspec.Struct, frozen=True, tag=True):
    """Effect: make the executor stop all resources and exit.

    If `ends` is set, the daemon then exits too. Otherwise it begins a new incarnation with a fresh executor.
    """

    reason: str
    leave: tuple[str, ...] = ()
    ends: bool = False


class LeaseChanged(msgspec.Struct, frozen=True, tag=True):
    """Effect: save the lease that limits how long this node runs resources without contact to the cluster.

    A restarted daemon reads the saved lease. Also pass the fallback deadline `Lease.backstop_at` to the executor and to
    systemd.
    """

    lease: Lease


Effect = ToMember | LeaseChanged | EndLink | OwnerChanged | EmptyExecutor | ToExecutor | SetTimer | CancelTimer | Note

VIEW = 1
"""The constant view number given to the executor.

Ownership decides which member may send requests, because view numbers from different partitions cannot be compared.
"""
