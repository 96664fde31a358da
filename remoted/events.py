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
    """Event: the remote node starts afresh, with an executor that has no operation history.

    Each such start is called an incarnation and has a number that is never reused. This is the daemon's first event. It
    occurs again whenever the executor has exited after an instruction to stop all resources. Restarting a crashed
    executor does not begin a new incarnation.
    """

    life: int


class StopAsked(msgspec.Struct, frozen=True, tag=True):
    """The daemon received SIGTERM and must shut down."""


class SelfStopFinished(msgspec.Struct, frozen=True, tag=True):
    """Event: the remote node's executor has run the stop action of every resource and has exited."""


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
    """An instruction to forward the requests of local command-line tools over the cluster connection `link`.

    `link` is 0 if no cluster node is connected. `node` is this remote node's name in the cluster.
    """

    link: int
    node: str


class EmptyExecutor(msgspec.Struct, frozen=True, tag=True):
    """An instruction to make the remote node's executor stop all resources and exit.

    If `ends` is true, the daemon then exits too. Otherwise the daemon starts a new executor with no operation history.
    """

    reason: str
    leave: tuple[str, ...] = ()
    ends: bool = False


class LeaseChanged(msgspec.Struct, frozen=True, tag=True):
    """An instruction to save the lease, which limits how long this node may run resources while disconnected from the
    cluster.

    The saved lease survives a restart of the daemon. The deadline `Lease.backstop_at` is also passed to the executor
    and to systemd, as a fallback in case the daemon cannot enforce the lease.
    """

    lease: Lease


Effect = ToMember | LeaseChanged | EndLink | OwnerChanged | EmptyExecutor | ToExecutor | SetTimer | CancelTimer | Note

VIEW = 1
"""The constant view number given to the executor.

Ownership decides which member may send requests, because view numbers from different partitions cannot be compared.
"""
