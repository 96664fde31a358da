"""The replica of the CIB within the controller: its effects carried out, its changes told apart.

A change is the DC's own when the write that made it was this DC's: what it means is known. All others are read, and
may make the last computation out of date.
"""

from __future__ import annotations

import msgspec

from cib.configuration import voters
from cib.document import Document
from cib.patches.patch import Patch
from cib.replica import Replica
from cib.replica_messages import Decided, Outcome, ReplicaMessage, Settled
from cib.replication.apart import ApartResult, Examine, PatchCopy, ReadDocument, TryOut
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
    SendTo,
    StoreEvent,
    WriteDone,
)
from cib.replication.events import Effect as ReplicaEffect
from cib.replication.events import Event as ReplicaEvent
from cib.replication.history import HistoryPoint
from cib.replication.sequencer import COMMIT_TIMER
from cib.requests import Request
from crmd.dc.outbox import Purpose
from crmd.events import CibPatched, CibReplaced
from crmd.outbox import Outbox, Say
from crmd.peer_messages import OfReplica, Term
from crmd.recorded.cib_view import CibView
from crmd.serving.requests import ToolWrite
from heartbeat.messages import Quorum
from ipc.note import Note
from ipc.timers import CancelTimer, SetTimer, TimerFired
from ipc.units import Milliseconds

# whose a write is


class DcWrite(msgspec.Struct, frozen=True, tag=True):
    """The DC's own, made in this term."""

    term: Term
    purpose: Purpose


class NodeWrite(msgspec.Struct, frozen=True, tag=True):
    """This node's own, whoever is DC; nobody waits for it."""


class MarkWrite(msgspec.Struct, frozen=True, tag=True):
    """What this node leaves running, written before it goes; `key` is that of the order that lets it go."""

    key: str


Writer = DcWrite | ToolWrite | NodeWrite | MarkWrite


# effects: what the other parts hear


class WriteEnded(msgspec.Struct, frozen=True, tag=True):
    """Effect: a write was carried out or refused."""

    writer: Writer
    outcome: Outcome


class OthersChanged(msgspec.Struct, frozen=True, tag=True):
    """Effect: somebody else changed the document."""

    patch: Patch


class ConfigurationHere(msgspec.Struct, frozen=True, tag=True):
    """Effect: the configuration is, or may be, another one."""


class ReplicaInStep(msgspec.Struct, frozen=True, tag=True):
    """Effect: this member's document is the DC's."""

    view: int
    round: int


class CibAdopted(msgspec.Struct, frozen=True, tag=True):
    """Effect: the chosen document is this node's now; or not, when it cannot be read."""

    ok: bool


class NodesCommitted(msgspec.Struct, frozen=True, tag=True):
    """Effect: at the DC: these nodes have a vote, by a configuration that no crash can undo."""

    nodes: tuple[str, ...]


CibEffect = WriteEnded | OthersChanged | ConfigurationHere | ReplicaInStep | CibAdopted | NodesCommitted


class LocalReplica:
    """Owns the replica and the book of open writes."""

    def __init__(self, outbox: Outbox[CibEffect], replica: Replica, cib: CibView) -> None:
        self._outbox = outbox
        self._replica = replica
        self._cib = cib
        self._writes: dict[int, Writer] = {}
        self._last = 0
        self._commit_due = False

    @property
    def document(self) -> Document:
        """The document now."""
        return self._replica.document

    @property
    def point(self) -> HistoryPoint:
        """Where its history stands."""
        return self._replica.point

    @property
    def disk_failure(self) -> str:
        """Why it could not be written to disk last; empty: it could."""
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
        """Carry requests out; WriteEnded tells how it ended. Nothing to write is done at once."""
        if not requests:
            self._outbox.put(WriteEnded(writer, Outcome(self._replica.document.version)))
            return
        self._last += 1
        self._writes[self._last] = writer
        # Of a DC's own writes none may outlive its term, not even to be examined apart: see `commit`. What a node says
        # of itself is as small, and must not be refused for want of room (`cib.tree.size_limit`).
        at_once = not isinstance(writer, ToolWrite)
        self._give(ClientWrite(self._last, requests, user, client, force, self._cib.wall, at_once), now)

    def role(self, event: RoleChanged, now: Milliseconds) -> None:
        """Who sequences writes."""
        self._give(event, now)

    @property
    def settled(self) -> tuple[Settled, ...]:
        """The writes that the document contains."""
        return self._replica.settled

    def adopt(self, document: bytes, point: HistoryPoint, settled: tuple[Settled, ...], now: Milliseconds) -> None:
        """Take the chosen document."""
        self._give(Adopt(document, point, settled), now)

    def peer(self, sender: str, message: ReplicaMessage, now: Milliseconds) -> None:
        """Another member's replica said something."""
        self._give(MessageFrom(sender, message), now)

    def done(self, event: StoreEvent | ApartResult, now: Milliseconds) -> None:
        """The store has finished something, or what was to be examined or read apart is."""
        self._give(event, now)

    def fired(self, name: str, now: Milliseconds) -> None:
        """A timer of the replica's fired."""
        self._give(TimerFired(name), now)

    @property
    def commit_due(self) -> bool:
        """Whether writes wait to be carried out."""
        return self._commit_due

    def commit(self, now: Milliseconds) -> None:
        """Carry out what waits, as one patch.

        It is done within the event that brought it. So no write of a DC outlives its term: one that did would be
        carried out by the next DC, and could call a node down that has come back since.
        """
        self._commit_due = False
        self._give(TimerFired(COMMIT_TIMER), now)

    def _give(self, event: ReplicaEvent, now: Milliseconds) -> None:
        """Let the replica take an event and carry out what it asks for."""
        effects = self._replica.handle(event, now)
        heard: list[CibEffect] = []
        for index, effect in enumerate(effects):
            match effect:
                case SendTo(members, message):
                    if members:
                        self._outbox.put(Say(members, OfReplica(message)))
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
                case SetTimer(name) if name == COMMIT_TIMER:
                    self._commit_due = True
                case SetTimer() | CancelTimer() | Note():
                    self._outbox.put(effect)
        # What has to be kept, and what others are to get, goes before anything that this node does about it.
        for each in heard:
            self._outbox.put(each)

    def _is_own(self, after: list[ReplicaEffect]) -> bool:
        """Whether a status patch was made of the DC's own writes only; their answers follow it."""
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
    term: Term, members: tuple[str, ...], votes: tuple[str, ...], quorum: Quorum, *, told: int, confirmed_in: int = 0
) -> RoleChanged:
    """The role of a DC's replica. Configuration may be written only where enough members told their history.

    `told`: so many with a vote have. Of a half each one has to, and has to take part: it may be the only one that
    the half has in common with a majority.
    `confirmed_in`: the view in which the history that the DC has chosen was last confirmed.
    """
    majority = quorum.basis == "majority"
    taking_part = sum(name in votes for name in members)
    enough = 2 * told > len(votes) if majority else quorum.votes <= max(1, min(told, taking_part))
    return RoleChanged(
        "dc",
        term.dc,
        term.view,
        term.round,
        members,
        votes,
        quorum.quorate,
        majority,
        quorum.allows_writes(confirmed_in) and enough,
    )


def member_role(term: Term, votes: tuple[str, ...], quorum: Quorum) -> RoleChanged:
    """The role of a replica that follows a DC."""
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
