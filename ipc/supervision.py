"""The messages between the supervisor (`heartbeat`) and its child processes.

A child connects to the heartbeat socket and first sends `Attach`. A closed connection means that the other side has
died. `lrmd` uses only these messages; `heartbeat.messages` defines the additional ones for crmd.
"""

from typing import Literal

import msgspec

ProcessName = Literal["crmd", "lrmd"]

STOP_ALL_OPTION = "--stop-all"
"""Makes lrmd run without a supervisor, stop all resources that an earlier lrmd recorded, and exit."""
OUTDATED_STATE = "life.outdated"
"""The file in the executor's run directory that exists while its other files lack some of its state."""
SELF_STOP_FINISHED = "finished"
"""A file in lrmd's run directory. It exists if the last lrmd exited after running all the stops that it had to run."""


class Attach(msgspec.Struct, frozen=True, tag=True):
    """The first message on a connection, with which a child process identifies itself to the supervisor."""

    process: ProcessName
    pid: int


class ViewState(msgspec.Struct, frozen=True, tag=True):
    """A message from the heartbeat daemon that tells lrmd the sequence number of the current cluster membership.

    The number is 0 if this node is not a member. The message is sent when lrmd connects and on every change. lrmd
    rejects all resource actions while the number is 0. It also rejects actions that were requested under an earlier
    membership or an earlier DC.
    """

    number: int
    generation: int
    stop_at: int = 0
    """CLOCK_BOOTTIME in milliseconds at which lrmd stops all resources, unless a later ViewState replaces this time.

    0 means never. This enforces the lease of a remote node whose daemon hangs.
    """


class ExecutorState(msgspec.Struct, frozen=True, tag=True):
    """lrmd's status report to the heartbeat daemon, sent on connecting and on every change.

    `empty` means that no resource is active and no operation is running, apart from resources deliberately left
    running. `settled` means that all resources left from an earlier run are known and will be probed. A restarted node
    joins the cluster only when `empty` or `settled` is true.
    """

    empty: bool
    settled: bool


class StopEverything(msgspec.Struct, frozen=True, tag=True):
    """Instructs lrmd to stop the remaining resources in reverse start order, and then exit."""

    reason: str
    leave: tuple[str, ...] = ()
    """The unmanaged resources to leave running. They are recorded for the next lrmd."""


SupervisorToChild = ViewState | StopEverything
ChildToSupervisor = Attach | ExecutorState
