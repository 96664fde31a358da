"""The sans-I/O core of CIB replication, which maintains one node's copy.

docs/design/cib.md describes the protocol and its safety argument. The rules are:

- Only the DC orders writes. Other replicas forward their clients' writes to it and apply its patches. An unanswered
  write is sent again to each new DC, unless it is withdrawn.
- A member accepts patches only from the DC and term that its controller named, and only after the digest of its whole
  document has matched the DC's.
- A configuration change is acknowledged when enough nodes have stored it under the DC's term. A status update is
  acknowledged immediately.
- The lone node of a pair holds configuration changes until its peer is fenced or back.
- A write is reported as rejected only if no earlier DC can have applied it.
- Every replica records which writes its document contains, so that none is applied twice.
- A diverged document is saved as a conflicting copy, never discarded.
"""

from __future__ import annotations

from typing import assert_never

import msgspec

from cib.document import Document
from cib.errors import OldDataError, ParseError, PatchError, PeerNotFencedError, unfenced_peer_advice
from cib.operations import Validator
from cib.replica_messages import (
    Announce,
    Decided,
    Forward,
    Kept,
    Need,
    NotKept,
    Outcome,
    ReplicaMessage,
    Settled,
    Snapshot,
    Update,
)
from cib.replication.background_validation import (
    DocumentRead,
    Examined,
    PatchCopy,
    ReadDocument,
    TriedOut,
    changes_only_configuration,
    read_document,
)
from cib.replication.configuration_cache import ConfigurationParts
from cib.replication.disk_write_scheduler import RETRY_TIMER, Persister
from cib.replication.dry_run import WriteConditions
from cib.replication.events import (
    TIMER_PREFIX,
    Adopt,
    AdoptionEnded,
    Changed,
    ClientWrite,
    Effect,
    Event,
    InStep,
    MessageFrom,
    Persisted,
    PersistFailed,
    RoleChanged,
    SendTo,
    StoreEffect,
    StoreEvent,
    Withdraw,
    WriteDone,
)
from cib.replication.pending_writes import PendingWrite, PendingWrites
from cib.replication.replica_state import ReplicaSettings, ReplicaState
from cib.replication.version_history import CommitMark, HistoryPoint, Stamp
from cib.replication.write_sequencer import COMMIT_TIMER, GATHER_TIMER, GROUP_TIMER, Sequencer
from ipc import exit_codes
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import ResendDelay, SetTimer, TimerFired

__all__ = ["Effect", "Event", "Replica", "ReplicaSettings", "StoreEffect", "StoreEvent"]

NEED_TIMER = f"{TIMER_PREFIX}need"
RESEND_TIMER = f"{TIMER_PREFIX}resend"
DEADLINE_TIMER = f"{TIMER_PREFIX}deadline"
EARLY_MAX = 64
"""The number of messages buffered from a DC that the controller has not named yet.

On overflow, a snapshot is requested.
"""

DEFERRED_MAX = 1024
"""The number of DC messages buffered while a snapshot is parsed. On overflow, a new snapshot is requested."""

_NOT_KNOWN = "it is not known whether the change was or will be applied. Check the CIB before you retry"

_FromDc = Announce | Update | Snapshot


class _BackgroundLoad(msgspec.Struct, frozen=True):
    """A snapshot or large patch that is being processed in the background, and the DC messages deferred meanwhile."""

    token: int
    bringer: Snapshot | Adopt | Update
    later: list[Announce | Update | Decided]


class Replica:
    """One node's copy of the CIB, and that node's side of the replication protocol.

    The copy changes only through the DC's updates, or when an `Adopt` event replaces it with another node's CIB. The
    CIB version never decreases while the DC stays the same. The replica reports a version as stored only after writing
    it to disk.
    """

    def __init__(
        self,
        settings: ReplicaSettings,
        document: Document,
        point: HistoryPoint,
        validator: Validator | None = None,
        *,
        kept: bool = True,
        commit_mark: CommitMark | None = None,
    ) -> None:
        """Create this node's CIB replica from `document` and its version history, `point`.

        Set `kept` if both are already on this node's disk.
        """
        self._settings = settings
        self.commit_mark = commit_mark
        self._need_delay = ResendDelay(settings.resend_ms)
        parts = ConfigurationParts(document)
        # Fill the caches now, so that a large configuration does not delay the first event.
        parts.digest()
        parts.is_valid()
        self._holding = ReplicaState(parts, point, validator)
        self._persister = Persister(point if kept else None, settings)
        self._outbox = PendingWrites(settings.node, settings.incarnation, settings.deadline_ms)
        self._role = RoleChanged("none")
        self._sequencer: Sequencer | None = None
        self._in_step = False
        self._has_passed_on = False
        """Whether this replica may have sent writes to the DC of the current term."""
        self._early: list[tuple[str, _FromDc]] = []
        self._reading: _BackgroundLoad | None = None

    @property
    def document(self) -> Document:
        """The current document. Callers must not modify it."""
        return self._holding.document

    @property
    def point(self) -> HistoryPoint:
        """The replica's version history, which the DC compares to choose the newest CIB when nodes join."""
        return self._holding.point

    @property
    def settled(self) -> tuple[Settled, ...]:
        """The records of the client writes that were already applied to this CIB.

        A node that takes over this CIB needs them to avoid applying a resent write twice.
        """
        return self._holding.ledger.content()

    @property
    def disk_failure(self) -> str:
        """The error of the last disk write, or an empty string if it succeeded."""
        return self._persister.failure

    @property
    def in_step(self) -> bool:
        """Whether the document is synchronised with the DC's."""
        return self._in_step

    @property
    def is_majority_without_a_voter(self) -> bool:
        """Whether the DC's partition has a majority, but not every voter stores its changes."""
        return self._role.majority and not set(self._role.votes) <= set(self._role.members)

    def write_conditions(self, assumed: RoleChanged) -> WriteConditions:
        """Return a copy of the CIB and the replica state, against which a dry run can test writes.

        If this node is not the DC, `assumed` supplies the DC's quorum and membership information.
        """
        role = self._role if self._role.role == "dc" else assumed
        if role.unfenced_peer:
            # A real write would wait for the fencing, so the dry run shows its result after that.
            role = msgspec.structs.replace(role, config_writes=True, unfenced_peer="")
        return WriteConditions(self.document.to_compact_bytes(), self.point, role, self._settings, self.disk_failure)

    def handle(self, event: Event, now: Milliseconds) -> list[Effect]:
        """Process an event and return the resulting effects (I/O requests), which the caller must perform in order."""
        match event:
            case MessageFrom():
                effects = self._message(event.sender, event.message, now)
            case ClientWrite():
                effects = self._client_write(event, now)
            case Withdraw():
                self._outbox.withdraw(event.ids)
                effects = []
            case TimerFired():
                effects = self._timer(event.name, now)
            case Persisted():
                effects = [
                    *self._persister.persisted(event.token, self._holding.parts, self.point),
                    *self._disk_changed(now),
                ]
            case PersistFailed():
                failed = self._persister.failed(event.token, event.reason, now)
                effects = [*failed, *self._disk_changed(now)]
            case RoleChanged():
                effects = self._role_changed(event, now)
            case Adopt():
                effects = self._adopt(event, now)
            case Examined():
                effects = self._sequencer.examined(event, now) if self._sequencer is not None else []
            case TriedOut():
                effects = self._sequencer.tried_out(event, now) if self._sequencer is not None else []
            case DocumentRead():
                effects = self._document_read(event, now)
            case _:
                assert_never(event)
        return self._routed(effects, now)

    def _routed(self, effects: list[Effect], now: Milliseconds) -> list[Effect]:
        """Handle the outgoing messages in `effects` that this node has addressed to itself, without using the network.

        The DC can thus process its own CIB writes in the same way as those of other nodes.
        """
        routed: list[Effect] = []
        for effect in effects:
            if isinstance(effect, SendTo) and effect.members == (self._settings.node,):
                routed += self._routed(self._message(self._settings.node, effect.message, now), now)
            else:
                routed.append(effect)
        return routed

    # Role changes

    def _role_changed(self, role: RoleChanged, now: Milliseconds) -> list[Effect]:
        same_term = (role.role, role.dc, role.view, role.round) == (
            self._role.role,
            self._role.dc,
            self._role.view,
            self._role.round,
        )
        if same_term and role.role != "none":
            self._role = role
            return self._sequencer.role_changed(role, now) if self._sequencer is not None else []
        effects = self._finish_background_patches(now)
        self._role = role
        return [*effects, *self._new_term(role, now)]

    def _new_term(self, role: RoleChanged, now: Milliseconds) -> list[Effect]:
        if self._has_passed_on:
            self._outbox.mark_outcomes_unknown()
        self._sequencer = None
        self._in_step = self._has_passed_on = False
        if role.role == "dc":
            self._early.clear()
            return self._become_sequencer(role, now)
        if role.role == "none":
            return []
        return self._follow(now)

    def _become_sequencer(self, role: RoleChanged, now: Milliseconds) -> list[Effect]:
        self._in_step = self._has_passed_on = True
        self._outbox.advance_incarnation(self._holding.last_write_of(self._settings.node))
        self._sequencer = Sequencer(self._settings, self._holding, self._persister, role)
        effects = self._sequencer.start(now)
        effects.append(InStep(role.view, role.round, self._holding.version))
        for forward in self._outbox.outstanding():
            effects += self._sequencer.submit(forward, now)
        return effects

    def _follow(self, now: Milliseconds) -> list[Effect]:
        """Start replicating the CIB from a new DC.

        Messages from the new DC can arrive before this node learns of its election, so also process those early
        messages now.
        """
        early, self._early = self._early, []
        effects: list[Effect] = [SetTimer(NEED_TIMER, self._need_delay.first(now))]
        for sender, message in early:
            effects += self._message(sender, message, now)
        if len(early) >= EARLY_MAX and not self._in_step:
            effects += self._request_snapshot()
        return effects

    @property
    def _stamp(self) -> Stamp:
        return Stamp(self._role.view, self._role.round)

    # messages

    def _message(self, sender: str, message: ReplicaMessage, now: Milliseconds) -> list[Effect]:
        match message:
            case Announce() | Update() | Snapshot():
                return self._from_dc(sender, message, now)
            case Decided():
                # Decided follows the patch that contains the write, so a client can read its own write. If this replica
                # missed that patch, it sends the write again after synchronising.
                if not self._in_step or sender != self._role.dc:
                    return []
                return self._defer(message, now) if self._is_patching_in_background else self._decided(message)
            case Forward():
                return self._sequencer.submit(message, now) if self._sequencer is not None else []
            case Need():
                return self._sequencer.send_snapshot(sender, message) if self._sequencer is not None else []
            case Kept():
                return self._sequencer.on_stored(sender, message, now) if self._sequencer is not None else []
            case NotKept():
                return self._sequencer.on_store_failed(sender, message, now) if self._sequencer is not None else []
            case _:
                assert_never(message)

    def _from_dc(self, sender: str, message: _FromDc, now: Milliseconds) -> list[Effect]:
        if message.stamp != self._stamp or self._role.role != "member":
            if message.stamp > self._stamp or self._role.role == "none":
                del self._early[EARLY_MAX - 1 :]
                self._early.append((sender, message))
                return []
            return [_stale(sender, message)]
        if sender != self._role.dc:
            return [_stale(sender, message)]
        if self._reading is not None and not isinstance(message, Snapshot):
            return self._defer(message, now)
        match message:
            case Announce():
                return self._announced(message, now)
            case Update():
                return self._updated(message, now)
            case Snapshot():
                return self._on_snapshot(message, now)
            case _:
                assert_never(message)

    def _announced(self, message: Announce, now: Milliseconds) -> list[Effect]:
        same = message.point.version == self._holding.version and message.digest == self.document.digest()
        if not same or message.point.digest != self._holding.point.digest:
            self._in_step = False
            return [*self._request_snapshot(), SetTimer(NEED_TIMER, self._need_delay.first(now))]
        return self._become_synchronised(message.point, now)

    def _become_synchronised(self, point: HistoryPoint, now: Milliseconds) -> list[Effect]:
        """Mark this node's CIB as synchronised with the DC's.

        Report to the DC which version is on this node's disk, and forward the waiting client writes to the DC.
        """
        self._holding.point = point
        self._in_step = self._has_passed_on = True
        self._outbox.advance_incarnation(self._holding.last_write_of(self._settings.node))
        effects: list[Effect] = [InStep(self._role.view, self._role.round, self._holding.version)]
        kept = self._persister.kept
        if kept is None or (kept.stamp, kept.confirmed, kept.digest) != (point.stamp, point.confirmed, point.digest):
            effects += self._persister.persist(self._holding.parts, point, None)
        else:
            effects += self._disk_changed(now)
        return effects + [SendTo((self._role.dc,), forward) for forward in self._outbox.outstanding()]

    def _updated(self, message: Update, now: Milliseconds) -> list[Effect]:
        if not self._in_step:
            return []
        patch, holding = message.patch, self._holding
        if patch.size >= self._settings.try_from and changes_only_configuration(patch) and self.document.is_regular:
            self._reading = _BackgroundLoad(holding.next_token(), message, [])
            return [PatchCopy(self._reading.token, holding.parts.text(), holding.version.num_updates, patch)]
        return self._follow_update(message, None, now)

    def _follow_update(self, message: Update, applied: ConfigurationParts | None, now: Milliseconds) -> list[Effect]:
        """Update this node's CIB with a patch from the DC.

        If the patch was already applied to a copy of the CIB in the background, `applied` is that copy, and it is used
        instead of patching again.
        """
        try:
            self._holding.apply_update(message, self._role.members, applied)
        except (PatchError, OldDataError) as error:
            return self._handle_mismatch(error, now)
        effects: list[Effect] = []
        if message.configuration_digest:
            effects += self._persister.persist(self._holding.parts, self.point, message.patch)
        return [*effects, Changed(message.patch, self._holding.version)]

    def _handle_mismatch(self, error: PatchError | OldDataError, now: Milliseconds) -> list[Effect]:
        """Recover when a patch from the DC does not apply. Save the local CIB for the administrator to review, and
        request the full CIB from the DC.

        This should never happen, because CIBs with the same version must be identical.
        """
        self._in_step = False
        effects: list[Effect] = list(self._holding.divergence(f"the DC's patch does not apply: {error.text}"))
        return [*effects, *self._request_snapshot(), SetTimer(NEED_TIMER, self._need_delay.first(now))]

    def _request_snapshot(self) -> list[Effect]:
        return [SendTo((self._role.dc,), Need(self._stamp, self._holding.version))]

    def _on_snapshot(self, message: Snapshot, now: Milliseconds) -> list[Effect]:
        return [] if self._in_step else self._read(message, now)

    def _adopt(self, event: Adopt, now: Milliseconds) -> list[Effect]:
        assert self._sequencer is None, "a new DC must adopt the newest CIB before it starts to process CIB writes"
        return self._read(event, now)

    # Documents from other nodes

    def _read(self, bringer: Snapshot | Adopt, now: Milliseconds) -> list[Effect]:
        """Parse a CIB received from another node, in the background if it is large.

        Any earlier CIB that is still being parsed is discarded.
        """
        self._reading = None
        data = bringer.document
        if len(data) >= self._settings.apart_from:
            self._reading = _BackgroundLoad(self._holding.next_token(), bringer, [])
            return [ReadDocument(self._reading.token, data)]
        try:
            return self._install_document(bringer, read_document(data), now)
        except ParseError as error:
            return self._unreadable(bringer, error.text, now)

    @property
    def _is_patching_in_background(self) -> bool:
        """Whether a patch from the DC is being applied in the background."""
        return self._reading is not None and isinstance(self._reading.bringer, Update)

    def _defer(self, message: Announce | Update | Decided, now: Milliseconds) -> list[Effect]:
        """Defer a message from the DC until the background work has finished."""
        assert self._reading is not None
        if len(self._reading.later) < DEFERRED_MAX:
            self._reading.later.append(message)
            return []
        if self._is_patching_in_background:
            return [*self._finish_background_patches(now), *self._message(self._role.dc, message, now)]
        self._reading = None
        return self._request_snapshot()

    def _finish_background_patches(self, now: Milliseconds) -> list[Effect]:
        """Stop waiting for background work, and apply any pending patch and deferred messages synchronously.

        This can be slow, but updates from the DC must not be lost.
        """
        effects: list[Effect] = []
        while (reading := self._reading) is not None:
            self._reading = None
            if isinstance(reading.bringer, Update):
                effects += self._follow_update(reading.bringer, None, now)
                effects += self._process_deferred(reading.later, now)
        return effects

    def _process_deferred(self, messages: list[Announce | Update | Decided], now: Milliseconds) -> list[Effect]:
        """Process the DC's messages that were deferred during background work."""
        return [effect for message in messages for effect in self._message(self._role.dc, message, now)]

    def _document_read(self, result: DocumentRead, now: Milliseconds) -> list[Effect]:
        reading = self._reading
        if reading is None or reading.token != result.token:
            return []
        self._reading = None
        if isinstance(reading.bringer, Update):
            # If the background attempt failed, applying the patch here reports the reason.
            effects = self._follow_update(reading.bringer, result.parts, now)
        elif result.parts is None:
            return self._unreadable(reading.bringer, result.problem, now)
        else:
            effects = self._install_document(reading.bringer, result.parts, now)
        return effects + self._process_deferred(reading.later, now)

    def _install_document(
        self, bringer: Snapshot | Adopt, parts: ConfigurationParts, now: Milliseconds
    ) -> list[Effect]:
        if isinstance(bringer, Snapshot):
            taken = self._holding.replace_document(parts, bringer.point, bringer.settled)
            return [*taken, *self._become_synchronised(self._holding.point, now)]
        taken = self._holding.replace_document(parts, bringer.point, bringer.settled, count_past=True)
        self._in_step = False
        return [*taken, *self._persister.persist(self._holding.parts, self.point, None), AdoptionEnded(ok=True)]

    def _unreadable(self, bringer: Snapshot | Adopt, problem: str, now: Milliseconds) -> list[Effect]:
        if isinstance(bringer, Snapshot):
            note = Note("error", "cib.snapshot.unreadable", f"cannot parse the CIB received from the DC: {problem}")
            return [note, SetTimer(NEED_TIMER, self._need_delay.first(now))]
        note = Note(
            "error", "cib.adopt.unreadable", f"cannot parse the newest CIB, received from another node: {problem}"
        )
        return [note, AdoptionEnded(ok=False)]

    # clients

    def _client_write(self, write: ClientWrite, now: Milliseconds) -> list[Effect]:
        if self._outbox.is_full:
            text = "too many CIB writes are pending on this node, try again later"
            return [WriteDone(write.id, Outcome(self._holding.version, 1, text))]
        first = self._outbox.next_deadline() is None
        forward = self._outbox.add(write, now)
        effects: list[Effect] = []
        if first:
            effects += [
                SetTimer(DEADLINE_TIMER, Milliseconds(now + self._settings.deadline_ms)),
                SetTimer(RESEND_TIMER, Milliseconds(now + self._settings.resend_ms)),
            ]
        if self._sequencer is not None:
            return [*effects, *self._sequencer.submit(forward, now)]
        if self._in_step:
            effects.append(SendTo((self._role.dc,), forward))
        return effects

    def _decided(self, message: Decided) -> list[Effect]:
        waiting = self._outbox.settle(message.id)
        if waiting is None:
            return []
        outcome = message.outcome
        if outcome.rc and waiting.in_doubt and not waiting.forward.at_once:
            # The earlier DC may have applied the write, and its document may still be chosen.
            text = (
                f"an earlier DC did not answer this CIB write, and the current DC reports: {outcome.text}; {_NOT_KNOWN}"
            )
            outcome = msgspec.structs.replace(outcome, rc=exit_codes.TIMEOUT, text=text)
        return [WriteDone(waiting.client_id, outcome)]

    # Disk events and timers

    def _disk_changed(self, now: Milliseconds) -> list[Effect]:
        if self._sequencer is not None:
            return self._sequencer.own_disk_changed(now)
        if not self._in_step:
            return []
        kept = self._persister.kept
        if self._persister.failure:
            refusal = NotKept(self._stamp, self._holding.version.configuration, self._persister.failure)
            return [SendTo((self._role.dc,), refusal)]
        if kept is None or kept.stamp != self.point.stamp:
            return []
        return [SendTo((self._role.dc,), Kept(self._stamp, kept.version.configuration, kept.confirmed))]

    def _timer(self, name: str, now: Milliseconds) -> list[Effect]:
        if name == COMMIT_TIMER:
            return self._sequencer.commit(now) if self._sequencer is not None else []
        if name == GATHER_TIMER:
            return self._sequencer.gathered(now) if self._sequencer is not None else []
        if name == GROUP_TIMER:
            return self._sequencer.end_grouping(now) if self._sequencer is not None else []
        if name == RETRY_TIMER:
            return list(self._persister.retry(self._holding.parts, self.point))
        if name == NEED_TIMER:
            if self._in_step or self._role.role != "member":
                return []
            needed = self._request_snapshot() if self._reading is None else []
            return [*needed, SetTimer(NEED_TIMER, self._need_delay.next(now))]
        if name == RESEND_TIMER:
            return self._resend(now)
        if name == DEADLINE_TIMER:
            return self._overdue(now)
        return []

    def _resend(self, now: Milliseconds) -> list[Effect]:
        outstanding = self._outbox.outstanding()
        if not outstanding:
            return []
        effects: list[Effect] = [SetTimer(RESEND_TIMER, Milliseconds(now + self._settings.resend_ms))]
        if self._sequencer is None and self._in_step:
            effects += [SendTo((self._role.dc,), forward) for forward in outstanding]
        return effects

    def _overdue(self, now: Milliseconds) -> list[Effect]:
        effects: list[Effect] = [self._unanswered(waiting) for waiting in self._outbox.overdue(now)]
        deadline = self._outbox.next_deadline()
        return effects if deadline is None else [*effects, SetTimer(DEADLINE_TIMER, deadline)]

    def _unanswered(self, waiting: PendingWrite) -> WriteDone:
        """Return the result of a write that has timed out. It is a rejection only if no DC can apply the write."""
        seconds, peer = self._settings.deadline_ms // 1000, self._role.unfenced_peer
        was_held = self._sequencer is not None and self._sequencer.drop_held(waiting.forward.id)
        if was_held and not waiting.in_doubt:
            error = PeerNotFencedError(peer)
            return WriteDone(waiting.client_id, Outcome(self._holding.version, error.rc, error.text))
        if peer:
            text = f"the change was not acknowledged within {seconds} s; {_NOT_KNOWN}. {unfenced_peer_advice(peer)}"
        else:
            why = f"the DC ({self._role.dc}) did not answer" if self._role.dc else "no DC was elected"
            text = f"{why} within {seconds} s; {_NOT_KNOWN}"
        return WriteDone(waiting.client_id, Outcome(self._holding.version, exit_codes.TIMEOUT, text))


def _stale(sender: str, message: _FromDc) -> Note:
    return Note(
        "info",
        "cib.stale",
        f"ignoring a CIB {type(message).__name__} message from {sender}, which predates the last DC election",
        {"sender": sender, "view": message.stamp.view, "round": message.stamp.round},
    )
