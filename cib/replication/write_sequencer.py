"""The DC's side of CIB replication, which orders all writes and decides when each can be acknowledged.

Writes that arrive together are applied in sequence and form one patch, with one digest, one write per disk and one
round of acknowledgements. Each write is validated and applied atomically. Each has its own version number, but only the
patch's final version is ever visible.
"""

from __future__ import annotations

import msgspec

from cib.access.acls import Subject
from cib.access.validation_error_filter import filter_error
from cib.configuration import voters
from cib.errors import CibError, InvalidRequestError, NotKeptError, PeerNotFencedError, SchemaError
from cib.operations import refuse_errors, seal
from cib.replica_messages import (
    Announce,
    Decided,
    Forward,
    Kept,
    Need,
    NotKept,
    Outcome,
    Settled,
    Snapshot,
    Update,
)
from cib.replication.acknowledgement import Acknowledgements, Pending
from cib.replication.background_validation import Examine, Examined, TriedOut, TryOut
from cib.replication.disk_write_scheduler import Persister
from cib.replication.events import TIMER_PREFIX, Changed, Committed, Effect, RoleChanged, SendTo
from cib.replication.replica_state import ReplicaSettings, ReplicaState
from cib.replication.version_history import Stamp, WriteId, confirm
from cib.replication.write_batch import Batch, NeedsBackgroundValidation, is_status_only, origin_of, skips_hold
from cib.tree.elements import Attributes, attributes_of
from cib.tree.size_limit import SizeLimit
from cib.values.version import CibVersion, ConfigurationVersion
from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer

COMMIT_TIMER = f"{TIMER_PREFIX}commit"
"""A zero-delay timer that applies the queued writes."""
GATHER_TIMER = f"{TIMER_PREFIX}gather"
"""A zero-delay timer that lets status writes wait for other pending events, so that they share one patch."""
GROUP_TIMER = f"{TIMER_PREFIX}group"
"""Limits how long configuration changes wait for earlier ones to reach the disks."""
GROUP_MS_MAX = 100
"""The longest time that configuration changes wait for earlier ones to be acknowledged.

Waiting changes are committed as a group. The limit keeps slow disks from delaying them further.
"""
TURN_COST_MAX = 256
"""The work limit per event-loop turn, in units of one status write (0.15 ms)."""
CONFIGURATION_COST = 5
"""The cost of a configuration change, in status writes."""
BYTES_PER_COST = 10_000
"""A rejected write costs one more unit per this many bytes, because explaining it scans the whole configuration."""
QUEUE_MAX = 8192
"""The maximum number of queued writes. Further writes are rejected."""


class Sequencer:
    """Orders, applies and acknowledges CIB writes on the DC. An instance lasts for one term of office of that DC."""

    def __init__(
        self, settings: ReplicaSettings, holding: ReplicaState, persister: Persister, role: RoleChanged
    ) -> None:
        assert role.role == "dc"
        self._settings = settings
        self._holding = holding
        self._persister = persister
        self._role = role
        self._queue: dict[WriteId, Forward] = {}
        self._held: dict[WriteId, Forward] = {}
        """The configuration writes that are not applied until `RoleChanged.unfenced_peer` is fenced."""
        self._gathering = False
        self._grouping = False
        """Whether new configuration changes are held for a group commit while earlier ones are being stored."""
        self._examination: _Examination | None = None
        self._untried: WriteId | None = None
        """A large write that must be applied inline because it cannot be applied to a copy."""
        self._acknowledgements = Acknowledgements()
        self._traceless = _ReplyCache()
        self._committed: ConfigurationVersion | None = None
        self._room = SizeLimit(settings.document_max)

    @property
    def stamp(self) -> Stamp:
        """The identifier of this DC's term of office: its membership number and election round."""
        return Stamp(self._role.view, self._role.round)

    # beginning a term

    def start(self, now: Milliseconds) -> list[Effect]:
        """Start acting as the DC, by announcing this node's CIB to all members as the authoritative one."""
        effects = self._confirm()
        self._note_own_disk()
        return [*effects, *self._announce(self._others()), *self._acknowledge(now)]

    def role_changed(self, role: RoleChanged, now: Milliseconds) -> list[Effect]:
        """Handle a change of membership, voting nodes or quorum while this node remains the DC."""
        newcomers = tuple(name for name in role.members if name not in self._role.members)
        gains_writes = role.config_writes and not self._role.config_writes
        self._role = role
        released = self._release_held(now)
        if gains_writes:
            self._acknowledgements.clear_stored()
            effects = self._confirm()
            self._note_own_disk()
            return [*effects, *self._announce(self._others()), *self._acknowledge(now), *released]
        return [*(self._announce(newcomers) if newcomers else []), *self._acknowledge(now), *released]

    def _confirm(self) -> list[Effect]:
        """Record in the CIB history that this DC accepts the newest configuration version as authoritative.

        This must happen before the DC acknowledges any write (see `cib.replication.version_history`). Nothing is
        recorded in a partition that may not change the configuration. Otherwise its CIB could later be chosen over the
        CIB of a partition that did accept changes.
        """
        point = self._holding.point
        if not self._role.config_writes:
            return []
        if point.stamp >= self.stamp and point.confirmed == point.version.configuration:
            return []
        self._holding.point = confirm(self._holding.point, self.stamp, self._role.members)
        return list(self._persister.persist(self._holding.parts, self._holding.point, None))

    def _announce(self, members: tuple[str, ...]) -> list[Effect]:
        if not members:
            return []
        return [SendTo(members, Announce(self.stamp, self._holding.document.digest(), self._holding.point))]

    def _others(self) -> tuple[str, ...]:
        return tuple(name for name in self._role.members if name != self._settings.node)

    # writes

    def submit(self, forward: Forward, now: Milliseconds) -> list[Effect]:
        """Queue a client's CIB write for the next commit.

        A resent write is never applied twice, but its earlier reply may be sent again.
        """
        if (answers := self._traceless.answers_to(forward)) is not None:
            return answers
        settled = self._holding.find(forward.id)
        if settled is not None:
            return self._answer_again(settled, now, forced=skips_hold(forward, self._role))
        if self._holding.ledger.is_obsolete(forward.id) or forward.id in self._queue or self._examines(forward.id):
            return []
        if len(self._queue) >= QUEUE_MAX:
            return [
                self._refuse(
                    forward.id, InvalidRequestError("too many CIB writes are pending on the DC, try again later")
                )
            ]
        if not forward.at_once:
            try:
                size = sum(len(request.xml) for request in forward.requests)
                self._room.reserve(size, self._holding.document.root, now)
            except CibError as error:
                return [self._refuse(forward.id, error)]
        self._queue[forward.id] = forward
        if self._must_wait(forward):
            return []
        # The DC's own writes must not outlive its term. Configuration changes need no gathering here, because they are
        # grouped while an earlier change is being stored.
        if is_status_only(forward.requests) and not forward.at_once:
            return self._gather(now)
        return [SetTimer(COMMIT_TIMER, now)]

    def _gather(self, now: Milliseconds) -> list[Effect]:
        """Schedule a commit of the queued writes, to run after the events that are already waiting to be processed."""
        if self._gathering:
            return []
        self._gathering = True
        return [SetTimer(GATHER_TIMER, now)]

    def _answer_again(self, settled: Settled, now: Milliseconds, *, forced: bool) -> list[Effect]:
        if not settled.configuration:
            return [self._decide(settled, kept_on=0)]
        self._acknowledgements.wait(settled, forced=forced)
        return self._acknowledge(now)

    def gathered(self, now: Milliseconds) -> list[Effect]:
        """Commit the queued CIB writes when the batching timer (GATHER_TIMER) fires, unless they are already
        committed.
        """
        return self.commit(now) if self._gathering else []

    def commit(self, now: Milliseconds) -> list[Effect]:
        """Apply the queued writes and publish them as a patch."""
        self._gathering = False
        batch = Batch(self._holding, self._role, self._obstacle, self._settings)
        effects: list[Effect] = []
        cost = 0
        for write, forward in list(self._queue.items()):
            if cost >= TURN_COST_MAX:
                effects.append(SetTimer(COMMIT_TIMER, now))
                break
            if self._must_wait(forward):
                continue
            del self._queue[write]
            cost += 1 if is_status_only(forward.requests) else CONFIGURATION_COST
            if self._is_large(forward):
                effects += self._publish(batch, now)
                effects.append(self._begin_trying(forward))
                continue
            try:
                batch.apply(forward)
            except NeedsBackgroundValidation:
                effects += self._publish(batch, now)
                effects.append(self._begin_examination(batch, forward))
            except CibError as error:
                cost += self._holding.parts.size // BYTES_PER_COST
                effects.append(self._hold_or_refuse(forward, error))
        effects += self._publish(batch, now)
        return [*effects, *self._acknowledge(now)]

    # Writes that wait for the fencing of the peer

    def _hold_or_refuse(self, forward: Forward, error: CibError) -> Effect:
        """Hold a write that failed only because the peer is not fenced yet, and reject any other.

        A write from a non-voting member is not held, because this node cannot drop it when its client times out.
        """
        if not isinstance(error, PeerNotFencedError) or forward.id.node != self._settings.node:
            return self._refuse(forward.id, error)
        self._held[forward.id] = forward
        return Note("info", "cib.held", f"a configuration change waits until {self._role.unfenced_peer} is fenced")

    def _release_held(self, now: Milliseconds) -> list[Effect]:
        """Queue the held writes again, in their original order, unless the peer is still not fenced."""
        if self._role.unfenced_peer or not self._held:
            return []
        self._queue = self._held | self._queue
        self._held = {}
        return self._gather(now)

    def drop_held(self, write: WriteId) -> bool:
        """Discard a held write, so that this DC never applies it. Return whether the write was held."""
        return self._held.pop(write, None) is not None

    # large configurations

    def _must_wait(self, forward: Forward) -> bool:
        """Return whether a write must wait for a background validation or for earlier changes to reach the disks.

        Configuration writes keep their order. Status updates never wait, because recovery depends on operation results.
        """
        if forward.at_once or is_status_only(forward.requests):
            return False
        return self._grouping or self._examination is not None

    def _examines(self, write: WriteId) -> bool:
        return self._examination is not None and self._examination.forward.id == write

    def _begin_examination(self, batch: Batch, forward: Forward) -> Effect:
        """Request background validation of a write's result. The document stays unchanged meanwhile."""
        try:
            changed = batch.preview(forward)
        except CibError as error:
            return self._hold_or_refuse(forward, error)
        token = self._holding.next_token()
        self._examination = _Examination(token, forward, self._holding.version.configuration)
        return Examine(token, changed)

    def _is_large(self, forward: Forward) -> bool:
        """Return whether a write is so large that it must be applied in the background, not only validated there."""
        if forward.at_once or is_status_only(forward.requests) or forward.id == self._untried:
            return False
        size = sum(len(request.xml) for request in forward.requests)
        return size >= self._settings.try_from and self._holding.document.is_regular

    def _begin_trying(self, forward: Forward) -> Effect:
        token = self._holding.next_token()
        document, version = self._holding.document, self._holding.version
        self._examination = _Examination(token, forward, version.configuration, attributes_of(document.root))
        text = self._holding.parts.text()
        return TryOut(token, text, version.num_updates, forward.requests, origin_of(forward), forward.user)

    def tried_out(self, result: TriedOut, now: Milliseconds) -> list[Effect]:
        """Finish a large CIB write that was applied to a copy of the CIB in the background.

        If the write is accepted, the copy becomes the live configuration.
        """
        examination = self._examination
        if examination is None or result.token != examination.token:
            return []
        self._examination = None
        return [*self._install_copy(examination, result, now), *self.commit(now)]

    def _install_copy(self, examination: _Examination, result: TriedOut, now: Milliseconds) -> list[Effect]:
        forward = examination.forward
        if result.refusal is not None:
            return [self._refuse(forward.id, result.refusal)]
        if result.tried is None or self._holding.version.configuration != examination.base:
            # The write needs the status, which the copy lacks, or the configuration has changed meanwhile.
            self._untried = forward.id if result.tried is None else None
            self._queue = {forward.id: forward, **self._queue}
            return []
        batch = Batch(self._holding, self._role, self._obstacle, self._settings)
        try:
            batch.install_copy(forward, result.tried, examination.attributes)
        except CibError as error:
            return [self._hold_or_refuse(forward, error)]
        return self._publish(batch, now)

    def examined(self, result: Examined, now: Milliseconds) -> list[Effect]:
        """Apply or reject a write after its background validation."""
        examination = self._examination
        if examination is None or result.token != examination.token:
            return []
        self._examination = None
        return [*self._conclude(examination, result, now), *self.commit(now)]

    def _conclude(self, examination: _Examination, result: Examined, now: Milliseconds) -> list[Effect]:
        forward = examination.forward
        if self._holding.version.configuration != examination.base:
            # An urgent write changed the configuration meanwhile, so validate again.
            self._queue = {forward.id: forward, **self._queue}
            return []
        try:
            refuse_errors(result.reports)
        except SchemaError as error:
            told = filter_error(Subject.of(forward.user), self._holding.document, forward.requests, error)
            return [self._refuse(forward.id, told)]
        batch = Batch(self._holding, self._role, self._obstacle, self._settings, examined=True)
        try:
            batch.apply(forward)
        except CibError as error:
            return [self._hold_or_refuse(forward, error)]
        self._holding.parts.mark_valid()
        return self._publish(batch, now)

    def _obstacle(self) -> str:
        return self._acknowledgements.obstacle(self._role, voters(self._holding.document))

    def _publish(self, batch: Batch, now: Milliseconds) -> list[Effect]:
        """Send the batch to the members as one patch, before any of its writes is answered."""
        patch = batch.seal()
        accepted, source = batch.pop_accepted()
        settled = tuple(each.settled for each in accepted)
        self._holding.document.clear_journal()
        effects: list[Effect] = []
        if patch is not None:
            configuration = self._holding.version.configuration != source.configuration
            digest = self._holding.parts.digest() if configuration else ""
            forced_version = not self._role.config_writes
            self._holding.advance(settled, digest, self._role.members, forced=forced_version)
            if configuration:
                effects += self._persister.persist(self._holding.parts, self._holding.point, patch)
            if others := self._others():
                effects.append(SendTo(others, Update(self.stamp, patch, settled, digest, forced_version)))
            effects.append(Changed(patch, self._holding.version))
        for each in accepted:
            if not each.settled.configuration:
                effects.append(self._decide(each.settled, kept_on=0))
                continue
            self._acknowledgements.wait(each.settled, forced=each.forced)
            if each.was_so:
                self._traceless.record(each.settled.id, [])
            elif not self._grouping:
                self._grouping = True
                effects.append(SetTimer(GROUP_TIMER, Milliseconds(now + GROUP_MS_MAX)))
        return effects

    def end_grouping(self, now: Milliseconds) -> list[Effect]:
        """Schedule the configuration writes that were delayed so that they could be committed together.

        This happens once the earlier writes are acknowledged or GROUP_TIMER fires.
        """
        self._grouping = False
        return self._gather(now) if self._queue else []

    # acknowledgements

    def on_stored(self, sender: str, message: Kept, now: Milliseconds) -> list[Effect]:
        """Record that a member has written a configuration version to disk, and acknowledge the CIB writes that are now
        durable.

        A report that was meant for another DC term is ignored.
        """
        if message.stamp != self.stamp:
            return []
        self._acknowledgements.record_stored(sender, self._kept_version(message.version, message.confirmed))
        return self._acknowledge(now)

    def on_store_failed(self, sender: str, message: NotKept, now: Milliseconds) -> list[Effect]:
        """Handle a member's report that its disk write failed."""
        if message.stamp != self.stamp:
            return []
        self._acknowledgements.record_disk_failure(sender, message.reason)
        return self._acknowledge(now)

    def own_disk_changed(self, now: Milliseconds) -> list[Effect]:
        """Re-evaluate which pending writes can be acknowledged, after the DC's own disk write succeeded or failed."""
        self._note_own_disk()
        return self._acknowledge(now)

    def _note_own_disk(self) -> None:
        node, kept = self._settings.node, self._persister.kept
        if self._persister.failure:
            self._acknowledgements.record_disk_failure(node, self._persister.failure)
        # A copy stored under an earlier stamp does not count, because it could lose to later writes elsewhere.
        elif kept is not None and kept.stamp == self._holding.point.stamp:
            self._acknowledgements.record_stored(node, self._kept_version(kept.version.configuration, kept.confirmed))

    def _kept_version(self, version: ConfigurationVersion, confirmed: ConfigurationVersion) -> ConfigurationVersion:
        """Return the configuration version that counts as stored on a node when the DC decides whether to acknowledge a
        write.

        `version` is the newest version on the node's disk, and `confirmed` is the newest one there that a DC has
        accepted as authoritative. Return `confirmed` if this partition may change the configuration, and `version`
        otherwise.
        """
        return confirmed if self._role.config_writes else version

    def _acknowledge(self, now: Milliseconds) -> list[Effect]:
        """Acknowledge the writes that are on enough disks, and fail those that can no longer reach enough disks."""
        newest = self._holding.version.configuration
        if self._committed == newest and not self._acknowledgements.is_waiting:
            return []
        waiting = self._acknowledgements
        if waiting.is_waiting and not waiting.is_begun and not waiting.has_disk_failures:
            return []
        listed = voters(self._holding.document)
        done = self._acknowledgements.pop_durable(self._role, listed)
        effects: list[Effect] = [self._decide(each.settled, kept_on=self._holders(each)) for each in done]
        committed = self._role.config_writes and self._acknowledgements.is_durable(newest, self._role, listed)
        if self._committed != newest and committed:
            self._committed = newest
            effects.append(Committed(newest))
        # An absent member may return before the client times out, but a disk failure is reported immediately.
        if self._acknowledgements.has_disk_failures and (
            obstacle := self._acknowledgements.obstacle(self._role, listed)
        ):
            effects += [self._not_kept(pending, obstacle) for pending in self._acknowledgements.pop_all()]
        if self._grouping and not self._acknowledgements.is_waiting:
            effects += self.end_grouping(now)
        return effects

    def _holders(self, pending: Pending) -> int:
        return len(self._acknowledgements.holders(pending.version))

    def _not_kept(self, pending: Pending, obstacle: str) -> Effect:
        version = pending.settled.version
        text = f"CIB version {version} was applied but is not on enough disks, so a crash may lose it: {obstacle}"
        return self._refuse(pending.settled.id, NotKeptError(text, version))

    def _decide(self, settled: Settled, *, kept_on: int) -> SendTo:
        members = len(self._role.members)
        was_so = settled.id in self._traceless
        outcome = Outcome(settled.version, kept_on=0 if was_so else kept_on, members=members, results=settled.results)
        answer = SendTo((settled.id.node,), Decided(settled.id, outcome))
        if not outcome.kept_on:
            self._traceless.record(settled.id, [answer])
        return answer

    def _refuse(self, write: WriteId, error: CibError) -> SendTo:
        outcome = Outcome(self._holding.version, error.rc, error.text, error.details, 0, len(self._role.members))
        answer = SendTo((write.node,), Decided(write, outcome))
        self._traceless.record(write, [answer])
        return answer

    # Members that are out of sync

    def send_snapshot(self, sender: str, message: Need) -> list[Effect]:
        """Send the whole document to a member."""
        if message.stamp != self.stamp:
            return []
        effects: list[Effect] = []
        version = self._holding.version
        if message.version.configuration == version.configuration and message.version >= version:
            # The member has status updates that the DC lacks. Skip ahead, so that its version does not decrease.
            effects = self._advance_update_count(message.version)
        snapshot = Snapshot(
            self.stamp,
            self._holding.document.to_compact_bytes(),
            self._holding.point,
            self._holding.ledger.content(),
        )
        return [*effects, SendTo((sender,), snapshot)]

    def _advance_update_count(self, version: CibVersion) -> list[Effect]:
        document, source = self._holding.document, self._holding.version
        document.set_attribute(document.root, "num_updates", str(version.num_updates + 1))
        patch = seal(document, 0, source, with_digest=False)
        document.clear_journal()
        assert patch is not None
        self._holding.advance((), "", self._role.members)
        sent: list[Effect] = [SendTo(self._others(), Update(self.stamp, patch, ()))]
        return [*sent, Changed(patch, self._holding.version)]


class _ReplyCache:
    """Caches the DC's replies to CIB writes that were rejected or changed nothing, and so left no record in the CIB.

    A node can resend a write while the reply is in transit. Without the cache, the DC would evaluate the write again,
    and might apply it although the client was sent a rejection.
    """

    def __init__(self) -> None:
        self._by_node: dict[str, dict[WriteId, list[Effect]]] = {}

    def __contains__(self, write: WriteId) -> bool:
        return write in self._by_node.get(write.node, ())

    def record(self, write: WriteId, answers: list[Effect]) -> None:
        """Cache the replies to a write. `answers` is empty while the write awaits acknowledgement."""
        self._by_node.setdefault(write.node, {})[write] = answers

    def answers_to(self, forward: Forward) -> list[Effect] | None:
        """Return the cached replies to a write, or None.

        Also discard the cached replies that the sending node no longer needs.
        """
        known = self._by_node.get(forward.id.node, {})
        while known:
            oldest = next(iter(known))
            if oldest.incarnation == forward.id.incarnation and oldest.number >= forward.floor:
                break
            del known[oldest]
        return list(known[forward.id]) if forward.id in known else None


class _Examination(msgspec.Struct, frozen=True):
    """A write that is being applied or validated in the background."""

    token: int
    forward: Forward
    base: ConfigurationVersion
    """The configuration version that the background work is based on."""
    attributes: Attributes = ()
    """The root attributes when the copy was made, if the write is applied to a copy."""
