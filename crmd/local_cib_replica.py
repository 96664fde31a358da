"""Connects the CIB replica to the controller, and separates the DC's own changes from external ones.

The DC already knows the meaning of its own writes. Any other change is analysed and may abort the transition.
"""

from __future__ import annotations

import msgspec

from cib.configuration import voters
from cib.document import Document
from cib.patches.patch import Patch
from cib.replica import Replica
from cib.replica_messages import Decided, Outcome, ReplicaMessage, Settled
from cib.replication.background_validation import BackgroundResult, Examine, PatchCopy, ReadDocument, TryOut
from cib.replication.events import (
    Adopt,
    Adopted,
    AdoptionEnded,
    Changed,
    ClientWrite,
    Committed,
    Diverged,
    InStep,
    MessageFrom,
    Persist,
    RoleChanged,
    SaveCommitMark,
    SendTo,
    StoreEvent,
    Withdraw,
    WriteDone,
)
from cib.replication.events import Effect as ReplicaEffect
from cib.replication.events import Event as ReplicaEvent
from cib.replication.version_history import CommitMark, HistoryPoint
from cib.replication.write_sequencer import COMMIT_TIMER
from cib.requests import Request
from crmd.dc.outbox import Purpose
from crmd.events import CibPatched, CibReplaced
from crmd.outbox import Outbox, SendToMembers
from crmd.peer_messages import ReplicaEnvelope, Term
from crmd.recorded.cib_view import CibView
from crmd.serving.requests import ToolWrite
from heartbeat.messages import Quorum
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired

# Origins of writes


class DcWrite(msgspec.Struct, frozen=True, tag=True):
    """Identifies a CIB write that this node made as the DC. `term` identifies the election that made it DC."""

    term: Term
    purpose: Purpose


class NodeWrite(msgspec.Struct, frozen=True, tag=True):
    """Identifies a write that the local node makes about itself, and whose result is ignored."""


class MarkWrite(msgspec.Struct, frozen=True, tag=True):
    """Identifies the CIB write that records which resources this node leaves running when it shuts down.

    `key` is the transition key of the DC's shutdown action.
    """

    key: str


Writer = DcWrite | ToolWrite | NodeWrite | MarkWrite


# Effects for the other components


class WriteEnded(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that a CIB write was applied or rejected."""

    writer: Writer
    outcome: Outcome


class OthersChanged(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller of a CIB change that was not one of the DC's own status updates."""

    patch: Patch


class ConfigurationHere(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that the configuration in the local CIB may have changed."""


class ReplicaInStep(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that this node's CIB is now in sync with the DC's."""

    view: int
    round: int


class CibAdopted(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that the local CIB was replaced with the newest CIB among the joining nodes.

    If `ok` is false, that CIB could not be parsed and was not installed.
    """

    ok: bool


class NodesCommitted(msgspec.Struct, frozen=True, tag=True):
    """Notifies the DC that a configuration with this list of voting nodes is now stored on enough disks."""

    nodes: tuple[str, ...]


CibEffect = WriteEnded | OthersChanged | ConfigurationHere | ReplicaInStep | CibAdopted | NodesCommitted


class LocalReplica:
    """Connects the controller to this node's CIB replica, and remembers which component requested each pending CIB
    write.
    """

    def __init__(self, outbox: Outbox[CibEffect], replica: Replica, cib: CibView) -> None:
        self._outbox = outbox
        self._replica = replica
        self._cib = cib
        self._writes: dict[int, Writer] = {}
        self._last = 0
        self._commit_due = False

    @property
    def document(self) -> Document:
        """The current CIB."""
        return self._replica.document

    @property
    def point(self) -> HistoryPoint:
        """The current version and recent version history of the local CIB."""
        return self._replica.point

    @property
    def disk_failure(self) -> str:
        """The error from the last attempt to write the CIB to disk, or empty if it succeeded."""
        return self._replica.disk_failure

    def write(
        self,
        writer: Writer,
        requests: tuple[Request, ...],
        now: Milliseconds,
        *,
        user: str = "",
        client: str = "crmd",
        force: bool = False,
    ) -> None:
        """Submit a CIB write, whose result is reported by `WriteEnded`. An empty write succeeds immediately."""
        if not requests:
            self._outbox.put(WriteEnded(writer, Outcome(self._replica.document.version)))
            return
        self._last += 1
        self._writes[self._last] = writer
        # The DC's writes must not outlive its term, so they are never validated in the background (see `commit`). A
        # node's writes about itself are equally small, and must not fail because of `cib.tree.size_limit`.
        at_once = not isinstance(writer, ToolWrite)
        intent = writer.intent if isinstance(writer, ToolWrite) else None
        self._dispatch(ClientWrite(self._last, requests, user, client, force, self._cib.wall, at_once, intent), now)

    def write_separately(self, requests: tuple[Request, ...], now: Milliseconds) -> None:
        """Submit a write of this node, whose result is ignored, and keep it out of the DC's next patch.

        In a shared patch, the DC's own changes would count as external ones and abort its transition.
        """
        self.write(NodeWrite(), requests, now)
        self.commit(now)

    def end_term(self, now: Milliseconds) -> None:
        """Withdraw the unacknowledged writes that this node made as the DC.

        They were derived from this node's CIB, and the next DC may continue from a different one.
        """
        ids = frozenset(number for number, writer in self._writes.items() if isinstance(writer, DcWrite))
        self._writes = {number: writer for number, writer in self._writes.items() if number not in ids}
        self._dispatch(Withdraw(ids), now)

    def role(self, event: RoleChanged, now: Milliseconds) -> None:
        """Notify the local CIB replica which node is now the DC. The DC decides the order of all CIB writes."""
        self._dispatch(event, now)

    @property
    def settled(self) -> tuple[Settled, ...]:
        """The recent writes that the CIB already contains, used to detect duplicates."""
        return self._replica.settled

    def adopt(self, document: bytes, point: HistoryPoint, settled: tuple[Settled, ...], now: Milliseconds) -> None:
        """Replace the local CIB with the one that was chosen during the join."""
        self._dispatch(Adopt(document, point, settled), now)

    def save_commit_mark(self, mark: CommitMark | None) -> None:
        """Store a commit mark if it is new and describes the current configuration."""
        if mark is not None and mark != self._replica.commit_mark and mark.digest == self.point.digest:
            self._replica.commit_mark = mark
            self._outbox.put(SaveCommitMark(mark))

    def peer(self, sender: str, message: ReplicaMessage, now: Milliseconds) -> None:
        """Pass a message from another member's replica to the local one."""
        self._dispatch(MessageFrom(sender, message), now)

    def done(self, event: StoreEvent | BackgroundResult, now: Milliseconds) -> None:
        """Pass the result of a disk write or a background validation to the replica."""
        self._dispatch(event, now)

    def fired(self, name: str, now: Milliseconds) -> None:
        """Pass an expired timer to the replica."""
        self._dispatch(TimerFired(name), now)

    @property
    def commit_due(self) -> bool:
        """Whether any writes are waiting for `commit`."""
        return self._commit_due

    def commit(self, now: Milliseconds) -> None:
        """Apply the pending CIB writes as one patch.

        Call this before the controller finishes handling the event that produced the writes. If a write were still
        queued when this node stops being the DC, the next DC could apply it late. It could then mark a node as down
        that has since rejoined.
        """
        self._commit_due = False
        self._dispatch(TimerFired(COMMIT_TIMER), now)

    def _dispatch(self, event: ReplicaEvent, now: Milliseconds) -> None:
        """Pass an event to the CIB replica, and convert its output into effects that the controller understands."""
        effects = self._replica.handle(event, now)
        heard: list[CibEffect] = []
        for index, effect in enumerate(effects):
            match effect:
                case SendTo(members, message):
                    if members:
                        self._outbox.put(SendToMembers(members, ReplicaEnvelope(message)))
                case Examine() | TryOut() | ReadDocument() | PatchCopy() | Persist() | Diverged():
                    self._outbox.put(effect)
                case AdoptionEnded(ok):
                    heard.append(CibAdopted(ok))
                case WriteDone(identity, outcome):
                    writer = self._writes.pop(identity, None)
                    if writer is not None:
                        heard.append(WriteEnded(writer, outcome))
                case Changed(patch, version):
                    self._outbox.put(CibPatched(patch, version))
                    if patch.changes_configuration:
                        heard.append(ConfigurationHere())
                    if patch.changes_configuration or not self._is_own(effects[index + 1 :]):
                        heard.append(OthersChanged(patch))
                case Adopted(version):
                    self._outbox.put(CibReplaced(version))
                    heard.append(ConfigurationHere())
                case InStep(view, round_):
                    heard.append(ReplicaInStep(view, round_))
                case Committed(configuration):
                    document = self._replica.document
                    if document.version.configuration == configuration:
                        heard.append(NodesCommitted(voters(document)))
                        if self._replica.is_majority_without_a_voter:
                            self.save_commit_mark(CommitMark(configuration, self.point.digest))
                case SetTimer(name) if name == COMMIT_TIMER:
                    self._commit_due = True
                case SetTimer() | CancelTimer() | Note():
                    self._outbox.put(effect)
        # Storage and replication must precede this node's own reaction to a change.
        for each in heard:
            self._outbox.put(each)

    def _is_own(self, after: list[ReplicaEffect]) -> bool:
        """Return whether a patch to the CIB status section was caused only by the DC's own writes.

        `after` is the replica's output that follows the patch. It contains the result of each write in the patch, which
        identifies the writer.
        """
        own = False
        for effect in after:
            if isinstance(effect, Changed):
                break
            if isinstance(effect, WriteDone):
                if not isinstance(self._writes.get(effect.id), DcWrite):
                    return False
                own = True
            if isinstance(effect, SendTo) and isinstance(effect.message, Decided):
                return False
        return own


def dc_role(
    term: Term,
    members: tuple[str, ...],
    votes: tuple[str, ...],
    quorum: Quorum,
    *,
    told: int,
    confirmed_in: int = 0,
    unfenced_peer: str = "",
) -> RoleChanged:
    """Return the event that notifies the local CIB replica that this node is the DC.

    The event allows configuration changes only if enough voting nodes have sent their CIB version history to the DC.
    `told` is the number that have. In a partition with exactly half of the votes, all its voting nodes must have done
    so and must replicate from the DC. Any one of them could be the only node in the partition with the latest
    acknowledged change.

    `confirmed_in` is the sequence number of the membership in which a DC last accepted the chosen CIB as authoritative.
    Changes that would be allowed wait while there is an `unfenced_peer` (see `crmd.member.lost_peer`).
    """
    majority = quorum.basis == "majority"
    taking_part = sum(name in votes for name in members)
    enough = 2 * told > len(votes) if majority else quorum.votes <= max(1, min(told, taking_part))
    may_write = quorum.allows_writes(confirmed_in) and enough
    return RoleChanged(
        "dc",
        term.dc,
        term.view,
        term.round,
        members,
        votes,
        quorum.quorate,
        majority,
        config_writes=may_write and not unfenced_peer,
        unfenced_peer=unfenced_peer if may_write else "",
    )


def member_role(term: Term, votes: tuple[str, ...], quorum: Quorum) -> RoleChanged:
    """Return the event that makes the local CIB replica receive its updates from the DC on another node."""
    return RoleChanged(
        "member",
        term.dc,
        term.view,
        term.round,
        votes=votes,
        quorate=quorum.quorate,
        majority=quorum.basis == "majority",
        config_writes=quorum.config_writes,
    )
