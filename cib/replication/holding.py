"""What a replica has: the document, where its history stands, and which writes are in it."""

from __future__ import annotations

import msgspec

from cib.document import Document
from cib.errors import PatchError
from cib.operations import Validator
from cib.patches.apply import apply_patch
from cib.replica_messages import Settled, Update
from cib.replication.events import Adopted, Diverged
from cib.replication.history import RECENT_MAX, HistoryPoint, Relation, WriteId, at_version, extend, relation
from cib.replication.parts import ConfigurationParts
from cib.tree.elements import attributes_of
from cib.values.version import CibVersion
from ipc.limits import CONFIGURATION_BYTES_MAX, DOCUMENT_BYTES_MAX
from ipc.note import Note


class ReplicaSettings(msgspec.Struct, frozen=True):
    """What the controller gives a new replica."""

    node: str
    incarnation: int
    """Greater than that of every earlier replica of this node since its boot; see `Outbox.go_past`."""
    deadline_ms: int = 30_000
    """How long a client's write may take before it is told that its outcome is unknown (Pacemaker's tools wait so)."""
    resend_ms: int = 2_000
    """How long a request to the DC may be without an answer before it is sent again."""
    retry_ms: int = 5_000
    """How long after the disk refused it is tried again."""
    configuration_max: int = CONFIGURATION_BYTES_MAX
    """A change that makes the configuration larger than so many bytes is refused."""
    document_max: int = DOCUMENT_BYTES_MAX
    """So many bytes the document may have with its status; see `cib.tree.size_limit`."""
    apart_from: int = 256 * 1024
    """So many bytes are examined and read outside of the event (`cib.replication.apart`): each of it takes about 10
    ms."""
    try_from: int = 64 * 1024
    """Requests and patches with so many bytes are carried out on a copy, outside of the event; then the configuration
    of the copy takes the place of the document's."""


class Holding:
    """The document and what belongs to it; they change together."""

    def __init__(self, parts: ConfigurationParts, point: HistoryPoint, validator: Validator | None) -> None:
        assert point.version == parts.document.version, "a history belongs to its document"
        self.parts = parts
        self.point = point
        self.ledger = WriteLedger()
        self._made = _writes_of(point)
        self._made_max = 2 * RECENT_MAX
        self.validator = validator
        self._token = 0

    @property
    def document(self) -> Document:
        """The document."""
        return self.parts.document

    @property
    def version(self) -> CibVersion:
        """The document's version."""
        return self.document.version

    def next_token(self) -> int:
        """Return a number for work that is done apart, whose result is worth something to this replica only once."""
        self._token += 1
        return self._token

    def follow(self, update: Update, members: tuple[str, ...], applied: ConfigurationParts | None = None) -> None:
        """Apply a patch of the DC's; raises `PatchError` or `OldDataError` and then changes nothing.

        `applied`: what it made of a copy of this document.
        """
        document = self.document
        if applied is not None and applied.digest() == update.configuration_digest:
            document.set_attributes(document.root, attributes_of(applied.document.root))
            self.exchange_configuration(applied)
            document.forget_journal()
            self.advance(update.settled, update.configuration_digest, members, forced=update.forced)
            return
        mark = document.mark()
        apply_patch(document, update.patch)
        if update.configuration_digest and self.parts.digest() != update.configuration_digest:
            document.undo_to(mark)
            raise PatchError("the patch leads to a configuration with another digest than the one that it names")
        document.forget_journal()
        self.advance(update.settled, update.configuration_digest, members, forced=update.forced)

    def exchange_configuration(self, parts: ConfigurationParts) -> None:
        """Let the configuration of another document take the place of ours; its parts are the replica's from now on."""
        parts.move_to(self.document)
        self.parts = parts

    def advance(
        self, settled: tuple[Settled, ...], digest: str, members: tuple[str, ...], *, forced: bool = False
    ) -> None:
        """Let history and ledger follow the document, into which these writes went.

        `digest` names a new configuration version; empty: there is none. `forced`: see `ChainEntry`.
        """
        version = self.document.version
        if digest:
            writes = tuple(each.id for each in settled if each.configuration)
            self.point = extend(self.point, version, digest, members, writes, forced=forced)
            self._made |= dict.fromkeys(writes, version)
            if len(self._made) > self._made_max:
                self._made = _writes_of(self.point)
                self._made_max = 2 * max(len(self._made), RECENT_MAX)
        else:
            self.point = at_version(self.point, version)
        for each in settled:
            self.ledger.add(each)

    def find(self, write: WriteId) -> Settled | None:
        """Return what is known of a write that is in the document.

        The ledger is lost with the process; the history beside the document still tells which writes made the last
        configuration versions.
        """
        version = self._made.get(write)
        if version is None:
            return self.ledger.find(write)
        return self.ledger.find(write) or Settled(write, 0, version, configuration=True)

    def last_write_of(self, node: str) -> WriteId | None:
        """Return the last write of a node that `find` knows; None where it knows none."""
        writes = (write for write in (*self._made, self.ledger.last_of(node)) if write and write.node == node)
        return max(writes, key=lambda write: (write.incarnation, write.number), default=None)

    def take(
        self,
        parts: ConfigurationParts,
        point: HistoryPoint,
        settled: tuple[Settled, ...] | None,
        *,
        count_past: bool = False,
    ) -> list[Diverged | Adopted | Note]:
        """Replace everything by another node's document; ours is kept aside when it is not part of the other's past.

        `settled` are the writes that it contains; None: not known, then those of ours count that must be in it.
        `count_past`: where only our count of status updates is higher, let the document's go past it, so that this
        node's version does not go back (all others will follow us, if we are to be DC).
        """
        effects: list[Diverged | Adopted | Note] = []
        document = parts.document
        how = relation(self.point, point)
        if how in (Relation.PARTED, Relation.AHEAD):
            reason = f"the cluster goes on from version {point.version}, which does not contain this node's changes"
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
        """Keep the present document aside and say so."""
        note = Note(
            "warning",
            "cib.diverged",
            f"this node's CIB {self.version} is kept aside: {reason}; 'crm cib divergences' lists it here",
            {"version": str(self.version), "digest": self.point.digest},
        )
        return [Diverged(self.document.to_bytes(), self.point, reason), note]


def _writes_of(point: HistoryPoint) -> dict[WriteId, CibVersion]:
    return {write: CibVersion(*entry.version, 0) for entry in point.recent for write in entry.writes}


# Which writes were carried out: so that one that is sent again to another DC is not carried out twice.
#
# Every replica keeps it, fed by the DC's updates, because any replica may be the next DC. It is bounded by what the
# nodes have outstanding: each write tells below which number its replica waits for nothing any more.


class _Origin:
    """The writes of one life of one replica."""

    __slots__ = ("floor", "incarnation", "settled")

    def __init__(self, incarnation: int) -> None:
        self.incarnation = incarnation
        self.floor = 0
        self.settled: dict[int, Settled] = {}


class WriteLedger:
    """Settled writes by node; only a node's latest life counts, earlier ones wait for nothing."""

    def __init__(self) -> None:
        self._origins: dict[str, _Origin] = {}

    def add(self, settled: Settled) -> None:
        """Note that a write was carried out."""
        origin = self._origin(settled.id)
        if origin is None:
            return
        origin.settled[settled.id.number] = settled
        if settled.floor > origin.floor:
            origin.floor = settled.floor
            for number in [number for number in origin.settled if number < settled.floor]:
                del origin.settled[number]

    def find(self, write: WriteId) -> Settled | None:
        """Return what is known of a write that was carried out."""
        origin = self._origins.get(write.node)
        if origin is None or origin.incarnation != write.incarnation:
            return None
        return origin.settled.get(write.number)

    def is_over(self, write: WriteId) -> bool:
        """Say whether nobody waits for this write any more (an old duplicate)."""
        origin = self._origins.get(write.node)
        if origin is None or origin.incarnation < write.incarnation:
            return False
        return origin.incarnation > write.incarnation or write.number < origin.floor

    def last_of(self, node: str) -> WriteId | None:
        """Return the last write of that life of a node's replica whose writes count; None where none is known."""
        origin = self._origins.get(node)
        return None if origin is None else WriteId(node, origin.incarnation, max(origin.settled, default=origin.floor))

    def content(self) -> tuple[Settled, ...]:
        """Return everything, for a replica that takes the whole document."""
        return tuple(
            origin.settled[number] for _, origin in sorted(self._origins.items()) for number in sorted(origin.settled)
        )

    def replace(self, content: tuple[Settled, ...]) -> None:
        """Take what came with a whole document."""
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
