"""The state of a CIB replica: its document, its version history and the record of applied writes."""

from __future__ import annotations

import msgspec

from cib.document import Document
from cib.errors import PatchError
from cib.operations import Validator
from cib.patches.apply import apply_patch
from cib.replica_messages import Settled, Update
from cib.replication.configuration_cache import ConfigurationParts
from cib.replication.events import Adopted, Diverged
from cib.replication.version_history import RECENT_MAX, HistoryPoint, Relation, WriteId, at_version, extend, relation
from cib.tree.elements import attributes_of
from cib.values.version import CibVersion
from ipc.log.record import Note
from ipc.size_limits import CONFIGURATION_BYTES_MAX, DOCUMENT_BYTES_MAX


class ReplicaSettings(msgspec.Struct, frozen=True):
    """The identity, timeouts and size limits of a CIB replica."""

    node: str
    incarnation: int
    """Greater than for any earlier replica on this node since boot. See `PendingWrites.advance_incarnation`."""
    deadline_ms: int = 30_000
    """The time after which a write's outcome is reported as unknown. It matches the timeout of Pacemaker's tools."""
    resend_ms: int = 2_000
    """The interval at which unanswered requests are resent to the DC."""
    retry_ms: int = 5_000
    """The delay before a failed disk write is retried."""
    configuration_max: int = CONFIGURATION_BYTES_MAX
    """The maximum size of the configuration in bytes."""
    document_max: int = DOCUMENT_BYTES_MAX
    """The maximum size of the document, including its status, in bytes. See `cib.tree.size_limit`."""
    apart_from: int = 256 * 1024
    """The size from which parsing and validation run in the background. Each takes about 10 ms at this size."""
    try_from: int = 64 * 1024
    """The size from which a write or patch is applied in the background, to a copy that then replaces the original."""


class ReplicaState:
    """A replica's CIB, its version history and its record of applied writes, which are always updated together."""

    def __init__(self, parts: ConfigurationParts, point: HistoryPoint, validator: Validator | None) -> None:
        assert point.version == parts.document.version, (
            "the last entry of the version history must match the CIB's current version"
        )
        self.parts = parts
        self.point = point
        self.ledger = WriteLedger()
        self._made = _writes_of(point)
        self._made_max = 2 * RECENT_MAX
        self.validator = validator
        self._token = 0

    @property
    def document(self) -> Document:
        return self.parts.document

    @property
    def version(self) -> CibVersion:
        return self.document.version

    def next_token(self) -> int:
        """Return a new identifier for a background job, by which the job's result is recognised later."""
        self._token += 1
        return self._token

    def apply_update(self, update: Update, members: tuple[str, ...], applied: ConfigurationParts | None = None) -> None:
        """Apply a patch from the DC to the local CIB. On `PatchError` or `OldDataError`, nothing is changed.

        A large patch is first applied to a copy of the CIB in the background. In that case, pass the patched copy as
        `applied`.
        """
        document = self.document
        if applied is not None and applied.digest() == update.configuration_digest:
            document.set_attributes(document.root, attributes_of(applied.document.root))
            self.exchange_configuration(applied)
            document.clear_journal()
            self.advance(update.settled, update.configuration_digest, members, forced=update.forced)
            return
        mark = document.mark()
        apply_patch(document, update.patch)
        if update.configuration_digest and self.parts.digest() != update.configuration_digest:
            document.undo_to(mark)
            raise PatchError("the digest of the patched configuration does not match the DC's digest")
        document.clear_journal()
        self.advance(update.settled, update.configuration_digest, members, forced=update.forced)

    def exchange_configuration(self, parts: ConfigurationParts) -> None:
        """Replace the document's configuration with the one in `parts`, and take ownership of `parts`."""
        parts.move_to(self.document)
        self.parts = parts

    def advance(
        self, settled: tuple[Settled, ...], digest: str, members: tuple[str, ...], *, forced: bool = False
    ) -> None:
        """Record the client writes in `settled` as applied, and update the CIB's version history.

        `digest` identifies the new configuration version, and is empty if only the status changed. `forced` means that
        the operator overrode the quorum and durability checks.
        """
        version = self.document.version
        if digest:
            writes = tuple(each.id for each in settled if each.configuration)
            intents = tuple(each.intent for each in settled if each.intent is not None)
            self.point = extend(self.point, version, digest, members, writes, forced=forced, intents=intents)
            self._made |= dict.fromkeys(writes, version)
            if len(self._made) > self._made_max:
                self._made = _writes_of(self.point)
                self._made_max = 2 * max(len(self._made), RECENT_MAX)
        else:
            self.point = at_version(self.point, version)
        for each in settled:
            self.ledger.add(each)

    def find(self, write: WriteId) -> Settled | None:
        """Return the record of a client write that was already applied to this CIB, or None.

        The records in memory are lost on a restart. The search therefore also covers the version history, which is
        stored on disk and lists recent configuration writes.
        """
        version = self._made.get(write)
        if version is None:
            return self.ledger.find(write)
        return self.ledger.find(write) or Settled(write, 0, version, configuration=True)

    def last_write_of(self, node: str) -> WriteId | None:
        """Return the id of the newest known write from a node, or None."""
        writes = (write for write in (*self._made, self.ledger.last_of(node)) if write and write.node == node)
        return max(writes, key=lambda write: (write.incarnation, write.number), default=None)

    def replace_document(
        self,
        parts: ConfigurationParts,
        point: HistoryPoint,
        settled: tuple[Settled, ...] | None,
        *,
        count_past: bool = False,
    ) -> list[Diverged | Adopted | Note]:
        """Replace the local CIB with another node's CIB. If the local CIB has changes that the new one lacks, it is
        saved for the administrator to review.

        `settled` lists the client writes that the new CIB contains, for detecting resent writes. If it is None, this
        node keeps its own records of the writes that the new CIB is certain to contain.

        Set `count_past` on a node that is about to become the DC. If the old CIB had a higher `num_updates`, the new
        value is then raised above it, so that the CIB version does not decrease.
        """
        effects: list[Diverged | Adopted | Note] = []
        document = parts.document
        how = relation(self.point, point)
        if how in (Relation.PARTED, Relation.AHEAD):
            reason = f"the cluster continues from version {point.version}, which does not contain this node's changes"
            effects += self.divergence(reason)
        if settled is not None:
            self.ledger.replace(settled)
        elif how in (Relation.SAME, Relation.BEHIND):
            self.ledger.replace(tuple(each for each in self.ledger.content() if each.version <= point.version))
        else:
            self.ledger.replace(())
        if count_past and how is Relation.SAME and document.version < self.version:
            document.root.set("num_updates", str(self.version.num_updates + 1))
        self.parts = parts
        self.point = at_version(point, document.version)
        self._made = _writes_of(point)
        return [*effects, Adopted(document.version)]

    def divergence(self, reason: str) -> list[Diverged | Adopted | Note]:
        """Return the I/O requests that save the local CIB for the administrator to review, and log a warning that it
        conflicts with the cluster's CIB.
        """
        note = Note(
            "warning",
            "cib.diverged",
            f"this node's CIB {self.version} is saved as a conflicting copy: {reason}. To list the saved "
            "copies, run 'crm cib divergences' on this node",
            {"version": str(self.version), "digest": self.point.digest},
        )
        return [Diverged(self.document.to_bytes(), self.point, reason), note]


def _writes_of(point: HistoryPoint) -> dict[WriteId, CibVersion]:
    return {write: CibVersion(*entry.version, 0) for entry in point.recent for write in entry.writes}


# The ledger records applied writes, so that a write resent to a new DC is not applied twice.
#
# Every replica maintains it from the DC's updates, because any replica can become DC. Its size is bounded by the
# outstanding writes: each write carries a floor below which its sender's records can be discarded.


class _Origin:
    """The applied CIB writes that came from one node during one run (incarnation) of its replica."""

    __slots__ = ("floor", "incarnation", "settled")

    def __init__(self, incarnation: int) -> None:
        self.incarnation = incarnation
        self.floor = 0
        self.settled: dict[int, Settled] = {}


class WriteLedger:
    """Records which CIB writes were applied, so that a resent write is not applied twice.

    Only the writes since each node's last restart are kept, because a node cannot resend earlier ones.
    """

    def __init__(self) -> None:
        self._origins: dict[str, _Origin] = {}

    def add(self, settled: Settled) -> None:
        """Record that a write was applied."""
        origin = self._origin(settled.id)
        if origin is None:
            return
        origin.settled[settled.id.number] = settled
        if settled.floor > origin.floor:
            origin.floor = settled.floor
            for number in [number for number in origin.settled if number < settled.floor]:
                del origin.settled[number]

    def find(self, write: WriteId) -> Settled | None:
        """Return the record of an applied write, or None."""
        origin = self._origins.get(write.node)
        if origin is None or origin.incarnation != write.incarnation:
            return None
        return origin.settled.get(write.number)

    def is_obsolete(self, write: WriteId) -> bool:
        """Return whether a write is an old duplicate that its sender no longer waits for."""
        origin = self._origins.get(write.node)
        if origin is None or origin.incarnation < write.incarnation:
            return False
        return origin.incarnation > write.incarnation or write.number < origin.floor

    def last_of(self, node: str) -> WriteId | None:
        """Return the id of the newest applied CIB write that a node has sent since its last known restart, or None."""
        origin = self._origins.get(node)
        return None if origin is None else WriteId(node, origin.incarnation, max(origin.settled, default=origin.floor))

    def content(self) -> tuple[Settled, ...]:
        """Return the records of all applied writes, to be sent to another node along with the whole CIB."""
        return tuple(
            origin.settled[number] for _, origin in sorted(self._origins.items()) for number in sorted(origin.settled)
        )

    def replace(self, content: tuple[Settled, ...]) -> None:
        """Replace the records of applied writes with those received along with another node's CIB."""
        self._origins.clear()
        for settled in content:
            self.add(settled)

    def _origin(self, write: WriteId) -> _Origin | None:
        origin = self._origins.get(write.node)
        if origin is not None and origin.incarnation > write.incarnation:
            return None
        if origin is None or origin.incarnation < write.incarnation:
            origin = self._origins[write.node] = _Origin(write.incarnation)
        return origin
