"""The fencing history, which is replicated to all members."""

from msgspec.structs import replace

from ipc.time_units import WallSeconds
from stonith.device import is_same_node
from stonith.events import FencedAlive, FencerEffect, RecordChanged, SendFencer
from stonith.messages import MANUAL, FenceRecord, FencingState, ShareRecords

MAX_RECORDS = 200
"""The maximum number of records. Older ones are dropped."""
MAX_CLEANED = 2 * MAX_RECORDS
"""The number of deleted keys that are remembered. Older records have been dropped on all nodes by then."""


class FencingHistory:
    """This node's copy of the cluster's fencing history, with one record per fencing operation.

    A completed record changes only from failed to successful; see `_supersedes`. A deleted record stays deleted, even
    if a node that rejoins still has it.
    """

    def __init__(self, node: str, out: list[FencerEffect]) -> None:
        """Create an empty fencing history for the local node.

        Messages to send and notifications for the controller are appended to `out`, the fencer's output list.
        """
        self._node = node
        self._out = out
        self._members: tuple[str, ...] = (node,)
        self._incarnation: int | None = None
        """The local node's generation."""
        self._records: dict[str, FenceRecord] = {}
        self._cleaned: dict[str, None] = {}
        """The keys of deleted records, oldest first."""

    def records(self) -> tuple[FenceRecord, ...]:
        """Return all records, sorted by request time."""
        return tuple(sorted(self._records.values(), key=lambda record: (record.asked_at, record.key)))

    def newest_first(self, target: str = "") -> tuple[FenceRecord, ...]:
        """Return the records of one target node, or of all nodes, newest first."""
        return tuple(each for each in reversed(self.records()) if not target or is_same_node(each.target, target))

    def pending_targets(self) -> set[str]:
        """Return the targets of the operations that are pending on any member."""
        return {record.target for record in self._records.values() if not record.state.is_over}

    def is_fenced(self, target: str, life: int) -> bool:
        """Return whether this generation of `target` is recorded as fenced."""
        records = self._records.values()
        return any(
            each.state.has_fenced(each.action) and (each.target, each.life) == (target, life) for each in records
        )

    def publish(self, record: FenceRecord) -> bool:
        """Store a locally created or updated record and send it to the other members. Return whether it was stored."""
        stored = self._put(record)
        if stored and len(self._members) > 1:
            self._out.append(SendFencer((), ShareRecords((record,), fresh=True)))
        return stored

    def merge(self, said: ShareRecords, going_on: set[str], now: WallSeconds) -> None:
        """Merge fencing records from another member into the history.

        `going_on` holds the keys of the records whose fencing is still in progress on this node.
        """
        self._forget(said.cleaned)
        for record in said.records:
            if record.origin == self._node and not record.state.is_over and record.key not in going_on:
                # This controller made the request before it restarted, and can no longer report the result.
                self._give_up(record, "the controller that requested fencing was restarted", now)
            else:
                self._put(record)

    def members_changed(self, members: tuple[str, ...], incarnation: int | None) -> None:
        """Record the current cluster members, and the number that identifies this run of the local messaging layer."""
        self._members, self._incarnation = members, incarnation

    def has(self, key: str) -> bool:
        """Whether there is a record of this key."""
        return key in self._records

    def has_success(self, like: FenceRecord) -> bool:
        """Return whether the same action is recorded as successful for the same generation of the same target."""
        return any(
            each.state.succeeded and (each.target, each.action, each.life) == (like.target, like.action, like.life)
            for each in self._records.values()
        )

    def end(self, key: str, *, ok: bool, by: str, device: str, reason: str, life: int, now: WallSeconds) -> bool:
        """Record the result of a fencing that this node performed for another member. Return whether it was stored.

        After a failure, the record stays pending while the requesting node is still a member, because that node may ask
        others to try.
        """
        record = self._records.get(key)
        if record is None or (not ok and record.origin in self._members):
            return False
        done = replace(record, executed_by=by, device=device, completed_at=now, reason=reason)
        return self.publish(replace(done, state=FencingState.ended(well=ok), life=life if ok else 0))

    def lose(self, member: str, now: WallSeconds) -> None:
        """Mark the pending fencing operations that involve a departed member as failed.

        An operation stays pending if the node that requested it, or the node that performs it, is still a member.
        """
        for record in self.records():
            if record.state.is_over or member not in (record.origin, record.executed_by):
                continue
            if record.origin not in self._members and record.executed_by not in self._members:
                self._give_up(record, f"{member} left the cluster", now)

    def request_from(self, others: tuple[str, ...]) -> None:
        """Request the fencing history from other members after this controller has started.

        Members send the history automatically when a node joins, but not when only its controller restarts.
        """
        self._out.append(SendFencer(others, ShareRecords((), asks=True)))

    def send_to(self, member: str) -> None:
        """Send the complete history to a member."""
        if self._records or self._cleaned:
            self._out.append(SendFencer((member,), ShareRecords(self.records(), tuple(self._cleaned))))

    def greet(self, new: tuple[str, ...], stayed: list[str]) -> None:
        """Send the fencing history to members that have just joined.

        Only one of the existing members sends the records. All of them send their list of deleted records, because each
        may know of different deletions.
        """
        records = self.records() if stayed and min(stayed) == self._node else ()
        if new and (records or self._cleaned):
            self._out.append(SendFencer(new, ShareRecords(records, tuple(self._cleaned))))

    def clean_up(self, target: str) -> None:
        """Delete the completed records of `target`, or of all nodes if it is empty, on every member."""
        keys = tuple(
            record.key
            for record in self.records()
            if record.state.is_over and (not target or is_same_node(record.target, target))
        )
        self._forget(keys)
        self._out.append(SendFencer((), ShareRecords((), keys)))

    def _give_up(self, record: FenceRecord, reason: str, now: WallSeconds) -> None:
        self.publish(replace(record, state=FencingState.FAILED, completed_at=now, reason=reason))

    def _forget(self, keys: tuple[str, ...]) -> None:
        for key in keys:
            self._records.pop(key, None)
            self._cleaned[key] = None
        while len(self._cleaned) > MAX_CLEANED:
            del self._cleaned[next(iter(self._cleaned))]

    def _put(self, record: FenceRecord) -> bool:
        """Store a record and return whether it changed the history."""
        if record.key in self._cleaned:
            return False
        known = self._records.get(record.key)
        if known is not None and not _supersedes(record, known):
            return False
        self._records[record.key] = record
        while len(self._records) > MAX_RECORDS:
            del self._records[self.records()[0].key]
        self._out.append(RecordChanged(record))
        self._detect_own_fencing(record)
        return True

    def _detect_own_fencing(self, record: FenceRecord) -> None:
        """Alert the controller if a fencing record says that this node was fenced although it is still running.

        The peers will start this node's resources. This happens if a device fenced the wrong machine or only cut off
        storage, or after a mistaken manual confirmation.
        """
        over = record.state.has_fenced(record.action) and is_same_node(record.target, self._node)
        if over and record.life and record.life == self._incarnation:
            by = "an administrator" if record.device == MANUAL else f"{record.device} on {record.executed_by}"
            self._out.append(FencedAlive(f"{by} reported this node as fenced, but it is still running"))


def _supersedes(record: FenceRecord, known: FenceRecord) -> bool:
    """Return whether a record replaces the known record of the same operation.

    A success replaces a failure. A node records a failure when it loses contact with the operation, but the operation
    may continue on another node.
    """
    if not known.state.is_over:
        return record != known
    return record.state.succeeded and not known.state.succeeded
