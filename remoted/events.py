"""What the core of a remote machine is told (events) and what it asks its shell for (effects).

A link is known by a number that the shell gives to each, once, when a member has shown its certificate.
"""

from __future__ import annotations

import msgspec

from crmd.events import ExecutorConnected, ExecutorGone, FromExecutor, ToExecutor
from crmd.remote_messages import MachineToMember, MemberToMachine
from ipc.note import Note
from ipc.timers import CancelTimer, SetTimer, TimerFired
from remoted.lease import Lease


class FromMember(msgspec.Struct, frozen=True, tag=True):
    """A message on a link."""

    link: int
    message: MemberToMachine


class MemberGone(msgspec.Struct, frozen=True, tag=True):
    """A link has ended."""

    link: int


class LifeBegan(msgspec.Struct, frozen=True, tag=True):
    """An executor is being started that will be told this generation, and so knows no history.

    It comes first, and after the end of each executor that was told to stop everything. One that died is started again
    in the same life. No two lives of a machine have the same number.
    """

    life: int


class StopAsked(msgspec.Struct, frozen=True, tag=True):
    """The software is to end: SIGTERM."""


class SelfStopFinished(msgspec.Struct, frozen=True, tag=True):
    """The executor has carried out `EmptyExecutor` and exited."""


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
    """Send on a link."""

    link: int
    message: MachineToMember


class EndLink(msgspec.Struct, frozen=True, tag=True):
    """Close a link, after what was sent on it."""

    link: int


class OwnerChanged(msgspec.Struct, frozen=True, tag=True):
    """Tools reach the cluster by this link from now on, and it calls the machine so; 0: by none."""

    link: int
    node: str


class EmptyExecutor(msgspec.Struct, frozen=True, tag=True):
    """Give the executor `StopEverything`. When it has ended another life begins, or with `ends` the daemon ends."""

    reason: str
    leave: tuple[str, ...] = ()
    ends: bool = False


class LeaseChanged(msgspec.Struct, frozen=True, tag=True):
    """Save the lease for the next daemon, and pass `Lease.backstop_at` to the executor and to systemd."""

    lease: Lease


Effect = ToMember | LeaseChanged | EndLink | OwnerChanged | EmptyExecutor | ToExecutor | SetTimer | CancelTimer | Note

VIEW = 1
"""The view that the executor is told, always. Who may order is decided before it, by ownership: the numbers of views
of two halves of a cluster can't be compared."""
