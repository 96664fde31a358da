"""Tracks the writes of local clients until the DC answers them or they time out."""

from __future__ import annotations

import msgspec
from msgspec.structs import replace

from cib.replica_messages import Forward
from cib.replication.events import ClientWrite
from cib.replication.version_history import WriteId
from ipc.time_units import Milliseconds

OUTSTANDING_MAX = 1024
"""The maximum number of pending writes per node. Further writes are rejected."""


class PendingWrite(msgspec.Struct, frozen=True):
    """A pending write: the client's request id, the message for the DC, and the deadline."""

    client_id: int
    forward: Forward
    deadline: Milliseconds
    in_doubt: bool = False
    """Whether the DC of an earlier term may have applied the write."""


class PendingWrites:
    """The CIB writes of local clients that the DC has not answered yet, ordered by sequence number."""

    def __init__(self, node: str, incarnation: int, deadline_ms: int) -> None:
        self._node = node
        self._incarnation = self._started = incarnation
        self._deadline_ms = deadline_ms
        self._next = 1
        self._waiting: dict[int, PendingWrite] = {}
        self._has_sent = False

    @property
    def is_full(self) -> bool:
        """Whether the limit of pending writes has been reached."""
        return len(self._waiting) >= OUTSTANDING_MAX

    def add(self, write: ClientWrite, now: Milliseconds) -> Forward:
        """Register a client's write and return the message to send to the DC."""
        number, self._next = self._next, self._next + 1
        floor = next(iter(self._waiting), number)
        forward = Forward(
            id=WriteId(self._node, self._incarnation, number),
            floor=floor,
            requests=write.requests,
            user=write.user,
            client=write.client,
            force=write.force,
            written_at=write.written_at,
            at_once=write.at_once,
        )
        self._waiting[number] = PendingWrite(write.id, forward, Milliseconds(now + self._deadline_ms))
        return forward

    def advance_incarnation(self, known: WriteId | None) -> None:
        """Raise the incarnation number in this node's write ids above any earlier number that the new DC knows.

        The number identifies one run of this replica. It is derived from the uptime, so after a reboot it can be lower
        than before, or equal. The DC would then drop new writes as obsolete or mistake them for duplicates.

        `known` is the id of this node's last write in the DC's CIB. A node that starts alone has stale information, so
        two runs can see the same `known`. Each run adds its own start time to keep the numbers distinct.
        """
        if known is not None and self._conflicts_with(known):
            self._incarnation = known.incarnation + 1 + self._started
            for number, waiting in self._waiting.items():
                forward = replace(waiting.forward, id=WriteId(self._node, self._incarnation, number))
                self._waiting[number] = replace(waiting, forward=forward)
        self._has_sent = True

    def _conflicts_with(self, known: WriteId) -> bool:
        if known.incarnation != self._incarnation:
            return known.incarnation > self._incarnation
        return not self._has_sent or known.number >= self._next

    def mark_outcomes_unknown(self) -> None:
        """Mark all pending writes as possibly applied, because the term of the DC to which they were sent has ended."""
        self._waiting = {number: replace(waiting, in_doubt=True) for number, waiting in self._waiting.items()}

    def settle(self, write: WriteId) -> PendingWrite | None:
        """Remove and return a finished write, or None if it is no longer pending."""
        if (write.node, write.incarnation) != (self._node, self._incarnation):
            return None
        return self._waiting.pop(write.number, None)

    def outstanding(self) -> list[Forward]:
        """Return the messages of all pending writes for resending, oldest first."""
        return [waiting.forward for waiting in self._waiting.values()]

    def next_deadline(self) -> Milliseconds | None:
        """Return the deadline of the oldest pending write, if any."""
        return next((waiting.deadline for waiting in self._waiting.values()), None)

    def overdue(self, now: Milliseconds) -> list[PendingWrite]:
        """Remove and return the writes that have timed out."""
        late = [waiting for waiting in self._waiting.values() if waiting.deadline <= now]
        for waiting in late:
            del self._waiting[waiting.forward.id.number]
        return late
