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
            intent=write.intent,
        )
        self._waiting[number] = PendingWrite(write.id, forward, Milliseconds(now + self._deadline_ms))
        return forward

    def advance_incarnation(self, known: WriteId | None) -> None:
        """Ensure that the ids of this node's CIB writes are higher than the ids that it used before its last restart.

        Each write id contains an incarnation number, which is derived from the system uptime when the replica starts.
        After a reboot, the number may therefore fail to increase, and the DC would discard new writes as obsolete or as
        duplicates. This method raises the number above the one in `known`, the id of this node's last write in the DC's
        CIB.

        The replica's start time is added as well. This keeps the number unique when a node starts alone with a stale
        CIB, and so sees the same `known` after two different restarts.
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
        """Mark all pending CIB writes as possibly applied.

        The node that they were sent to stopped being the DC before it replied.
        """
        self._waiting = {number: replace(waiting, in_doubt=True) for number, waiting in self._waiting.items()}

    def withdraw(self, ids: frozenset[int]) -> None:
        """Stop tracking and resending the writes with these client request ids."""
        self._waiting = {number: each for number, each in self._waiting.items() if each.client_id not in ids}

    def settle(self, write: WriteId) -> PendingWrite | None:
        """Remove and return a finished write, or None if it is no longer pending."""
        if (write.node, write.incarnation) != (self._node, self._incarnation):
            return None
        return self._waiting.pop(write.number, None)

    def outstanding(self) -> list[Forward]:
        """Return the messages of all pending writes for resending, oldest first."""
        return [waiting.forward for waiting in self._waiting.values()]

    def next_deadline(self) -> Milliseconds | None:
        """Return the deadline of the oldest pending CIB write, or None if no write is pending."""
        return next((waiting.deadline for waiting in self._waiting.values()), None)

    def overdue(self, now: Milliseconds) -> list[PendingWrite]:
        """Remove and return the writes that have timed out."""
        late = [waiting for waiting in self._waiting.values() if waiting.deadline <= now]
        for waiting in late:
            del self._waiting[waiting.forward.id.number]
        return late
