"""The events that a CIB replica receives and the effects that it returns."""

from __future__ import annotations

from typing import Literal

import msgspec

from cib.patches.patch import Patch
from cib.replica_messages import Outcome, ReplicaMessage, Settled
from cib.replication.background_validation import BackgroundResult, BackgroundWork
from cib.replication.version_history import CommitMark, HistoryPoint
from cib.requests import Request
from cib.values.version import CibVersion, ConfigurationVersion
from ipc.change_intent import Intent
from ipc.log.record import Note
from ipc.timers import CancelTimer, SetTimer, TimerFired

TIMER_PREFIX = "replica."
"""The prefix of the replica's timer names. Their `TimerFired` events must be routed to the replica."""

# events


class RoleChanged(msgspec.Struct, frozen=True, tag=True):
    """An event that notifies the CIB replica which node is now the DC. The DC decides the order of all CIB writes.

    With the role `none`, there is no DC and writes wait. With `member`, the replica receives updates from the node
    `dc`. With `dc`, this node is the DC and starts from its current CIB.

    Before the controller assigns the role `dc`, it must choose the authoritative CIB among all responsive members and
    install it with an `Adopt` event. Configuration writes also require that these members have a majority of the votes.

    The event is sent again when quorum, the voting nodes or the members change under the same DC. It then has the same
    membership number and election round as before.
    """

    role: Literal["dc", "member", "none"]
    dc: str = ""
    view: int = 0
    round: int = 0
    members: tuple[str, ...] = ()
    """Nodes of the view whose replica takes part, this node included."""
    votes: tuple[str, ...] = ()
    """Names of all nodes that have a vote, in the view or not."""
    quorate: bool = False
    majority: bool = False
    """Whether quorum rests on a majority of all votes.

    Otherwise (two_node, started alone), every member must store a change.
    """
    config_writes: bool = False
    """Whether configuration may be written without force."""
    unfenced_peer: str = ""
    """The lost node of a pair, if `config_writes` is false only because that node is not fenced yet.

    Configuration changes then wait instead of being rejected.
    """


class ClientWrite(msgspec.Struct, frozen=True, tag=True):
    """Event: a client asks to apply these requests atomically. The reply is one `WriteDone` with the same id."""

    id: int
    requests: tuple[Request, ...]
    user: str = ""
    """The user whose ACLs apply, in the string form of `cib.access.acls.Subject`."""
    client: str = ""
    """The client program's name, recorded as `update-client`."""
    force: bool = False
    written_at: int = 0
    """The Unix time to record as `cib-last-written`, or 0 to record none."""
    at_once: bool = False
    """Whether the DC must apply the write immediately, regardless of cost, so that it cannot outlive the term."""
    intent: Intent | None = None


class Withdraw(msgspec.Struct, frozen=True, tag=True):
    """Event: the `ClientWrite` events with these ids must not be sent to another DC. They get no `WriteDone`."""

    ids: frozenset[int]


class MessageFrom(msgspec.Struct, frozen=True, tag=True):
    """Event: a message arrived from the CIB replica of another node in the current membership."""

    sender: str
    message: ReplicaMessage


class Persisted(msgspec.Struct, frozen=True, tag=True):
    """Event: a configuration version is now on disk. `token` identifies the `Persist` request that completed."""

    token: int


class PersistFailed(msgspec.Struct, frozen=True, tag=True):
    """Event: a disk write failed. The replica continues from memory and retries later."""

    token: int
    reason: str


class Adopt(msgspec.Struct, frozen=True, tag=True):
    """An event that makes the replica replace its CIB with the one that was chosen when the nodes joined the DC.

    If the local CIB has changes that the new one lacks, it is saved for the administrator to review. The replica
    replies with `AdoptionEnded`, unless it receives `RoleChanged` first. See also
    `cib.replication.version_history.choose`.
    """

    document: bytes
    point: HistoryPoint
    settled: tuple[Settled, ...] | None = None
    """The source node's `Replica.settled`. Without it, a write resent to the new DC could be applied twice."""


Event = (
    RoleChanged | ClientWrite | Withdraw | MessageFrom | Persisted | PersistFailed | Adopt | TimerFired
    | BackgroundResult
)  # fmt: skip

StoreEvent = Persisted | PersistFailed

# effects


class SendTo(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to send a replication message to other members. This node is never a recipient."""

    members: tuple[str, ...]
    message: ReplicaMessage


class Persist(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to write a configuration version to disk. The reply is `Persisted` or `PersistFailed`.

    Only one disk write runs at a time, and the next write covers all changes made meanwhile. `patch` is the difference
    from the last stored version, or None if that is unknown.
    """

    token: int
    document: bytes
    """The content of cib.xml on one line. The store indents it when it writes the file."""
    point: HistoryPoint
    """The history to store in cib.history."""
    patch: Patch | None = None


class Diverged(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to save a CIB that conflicts with the cluster's CIB.

    Administrators can list, compare and restore the saved copies.
    """

    document: bytes
    point: HistoryPoint
    reason: str


class SaveCommitMark(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to store the newest commit mark. Nothing waits for this write."""

    mark: CommitMark


class WriteDone(msgspec.Struct, frozen=True, tag=True):
    """Asks the I/O layer to send the result of a CIB write to the client that requested the write."""

    id: int
    outcome: Outcome


class Changed(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that a patch has changed the local CIB."""

    patch: Patch
    version: CibVersion


class Adopted(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that the local CIB was replaced as a whole."""

    version: CibVersion


class AdoptionEnded(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that the CIB replacement requested with `Adopt` has finished.

    `ok` is false if the new CIB could not be parsed.
    """

    ok: bool


class InStep(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that the local CIB is now synchronised with the DC's.

    The membership view and election round identify that DC.
    """

    view: int
    round: int
    version: CibVersion


class Committed(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that this configuration version and all earlier ones are on enough disks to be durable.

    It is sent only on the DC, and only while configuration changes are allowed. Changes that a crash must not undo,
    such as giving a new node a quorum vote, take effect only after this notification. The earlier `Changed`
    notification is not sufficient.
    """

    version: ConfigurationVersion


Effect = (
    SendTo
    | Persist
    | Diverged
    | WriteDone
    | Changed
    | Adopted
    | AdoptionEnded
    | InStep
    | Committed
    | BackgroundWork
    | SetTimer
    | CancelTimer
    | Note
)

StoreEffect = Persist | Diverged | SaveCommitMark
