"""The records of fencing that all nodes share."""

from msgspec.structs import replace

from ipc.units import WallSeconds
from stonith.device import is_same_node
from stonith.events import FencedAlive, FencerEffect, RecordChanged, SendFencer
from stonith.messages import MANUAL, FenceRecord, FencingState, ShareRecords

MAX_RECORDS = 200
"""Older ones are dropped; a cluster that fences more often than that has other troubles."""
MAX_CLEANED = 2 * MAX_RECORDS
"""Keys that stay known as cleaned up; the records of older ones are dropped everywhere by then."""


class FencingHistory:
    """Records by key, oldest first. A record that is over is never changed again, and one that was cleaned up never
    comes back, though a member that was away, or of an older release, still has it."""

    def __init__(self, node: str, out: list[FencerEffect]) -> None:
        """`out` is the fencer's list of effects."""
        self._node = node
        self._out = out
        self._members: tuple[str, ...] = (node,)
        self._life: int | None = None
        """That of this node."""
        self._records: dict[str, FenceRecord] = {}
        self._cleaned: dict[str, None] = {}
        """Keys of what was cleaned up, oldest first."""

    def records(self) -> tuple[FenceRecord, ...]:
        """All records, in the order in which they were asked for."""
        return tuple(sorted(self._records.values(), key=lambda record: (record.asked_at, record.key)))

    def keep(self, record: FenceRecord) -> None:
        """Take a record of our own, and tell the others."""
        if self._put(record) and len(self._members) > 1:
            self._out.append(SendFencer((), ShareRecords((record,), fresh=True)))

    def take(self, said: ShareRecords, going_on: set[str], now: WallSeconds) -> None:
        """Another member says this; `going_on`: the keys of what this node is about to do or to have done."""
        self._forget(said.cleaned)
        for record in said.records:
            if record.origin == self._node and not record.state.is_over and record.key not in going_on:
                # An earlier life of this controller asked and can't tell the outcome any more.
                self._give_up(record, "the controller that asked was restarted", now)
            else:
                self._put(record)

    def members_changed(self, members: tuple[str, ...], life: int | None) -> None:
        """These are in the view now, this node in this life."""
        self._members, self._life = members, life

    def has(self, key: str) -> bool:
        """Whether there is a record of this key."""
        return key in self._records

    def end(self, key: str, *, ok: bool, by: str, device: str, reason: str, life: int, now: WallSeconds) -> bool:
        """What another member had asked for was done here; whether this ends its record.

        If it failed, that one may still ask others, unless it is gone.
        """
        record = self._records.get(key)
        if record is None or record.state.is_over or (not ok and record.origin in self._members):
            return False
        done = replace(record, executed_by=by, device=device, completed_at=now, reason=reason)
        self.keep(replace(done, state=FencingState.ended(well=ok), life=life if ok else 0))
        return True

    def lose(self, member: str, now: WallSeconds) -> None:
        """A member is gone: of what it asked for nobody will report the end, unless another one is at it."""
        for record in self.records():
            if record.state.is_over or member not in (record.origin, record.executed_by):
                continue
            if record.origin not in self._members and record.executed_by not in self._members:
                self._give_up(record, f"{member} left the cluster", now)

    def ask(self, others: tuple[str, ...]) -> None:
        """This controller is new. Its node may have been in the view before, so that nobody tells it by himself."""
        self._out.append(SendFencer(others, ShareRecords((), asks=True)))

    def tell(self, member: str) -> None:
        """A member wants to know everything."""
        if self._records or self._cleaned:
            self._out.append(SendFencer((member,), ShareRecords(self.records(), tuple(self._cleaned))))

    def greet(self, new: tuple[str, ...], stayed: list[str]) -> None:
        """Tell new members what they have missed.

        One of the old members is enough for the records. What was cleaned up is told by all: not all may know it.
        """
        records = self.records() if stayed and min(stayed) == self._node else ()
        if new and (records or self._cleaned):
            self._out.append(SendFencer(new, ShareRecords(records, tuple(self._cleaned))))

    def clean_up(self, target: str) -> None:
        """Forget on all members what is over, of one target or of all (empty)."""
        keys = tuple(
            record.key
            for record in self.records()
            if record.state.is_over and (not target or is_same_node(record.target, target))
        )
        self._forget(keys)
        self._out.append(SendFencer((), ShareRecords((), keys)))

    def _give_up(self, record: FenceRecord, reason: str, now: WallSeconds) -> None:
        self.keep(replace(record, state=FencingState.FAILED, completed_at=now, reason=reason))

    def _forget(self, keys: tuple[str, ...]) -> None:
        for key in keys:
            self._records.pop(key, None)
            self._cleaned[key] = None
        while len(self._cleaned) > MAX_CLEANED:
            del self._cleaned[next(iter(self._cleaned))]

    def _put(self, record: FenceRecord) -> bool:
        """Take a record; False when it says nothing new."""
        if record.key in self._cleaned:
            return False
        known = self._records.get(record.key)
        if known == record or (known is not None and known.state.is_over):
            return False
        self._records[record.key] = record
        while len(self._records) > MAX_RECORDS:
            del self._records[self.records()[0].key]
        self._out.append(RecordChanged(record))
        self._heed(record)
        return True

    def _heed(self, record: FenceRecord) -> None:
        """Perhaps it says that this node is down.

        Whoever reads that was not reset: the device switches another machine, cuts off disks alone, or a person was
        wrong while no link worked. The others believe it, and start what runs here.
        """
        over = record.state.has_fenced(record.action) and is_same_node(record.target, self._node)
        if over and record.life and record.life == self._life:
            by = "a person" if record.device == MANUAL else f"{record.device} on {record.executed_by}"
            self._out.append(FencedAlive(f"{by} says that this node was fenced, and it was not"))
