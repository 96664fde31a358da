"""Operations that are in flight and that no transition of this term ordered: members tell of them in their join."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from crmd.dc.in_flight_load import Load
from crmd.dc.outbox import DcOutbox
from crmd.dc.pending_operations import UnderWay
from crmd.recorded.orders import nodes_of
from crmd.timers import Timer, Whose
from ipc.units import Milliseconds
from lrmd.messages import Operation
from pengine.graph import Busy

FOREIGN_TIMER = Timer(Whose.DC, "foreign")
_GRACE_MS = 60_000
"""So long after its timeout an operation counts as lost."""


class _Adopted(NamedTuple):
    what: UnderWay
    deadline: Milliseconds


class ForeignOperations:
    """Owns them, by all that a member may say of one: what a node orders itself has the same key each time."""

    def __init__(self, outbox: DcOutbox, load: Load) -> None:
        self._outbox = outbox
        self._load = load
        self._open: list[_Adopted] = []

    def __bool__(self) -> bool:
        return bool(self._open)

    def under_way(self) -> list[UnderWay]:
        """All of them."""
        return [each.what for each in self._open]

    @property
    def busy(self) -> frozenset[Busy]:
        """The resources that they concern."""
        return frozenset(
            Busy(what.operation.resource, node)
            for what, _ in self._open
            for node in nodes_of(what.node, what.operation.meta)
        )

    @property
    def newest(self) -> Milliseconds:
        """When the last one began."""
        return max((each.what.since for each in self._open), default=Milliseconds(0))

    def take(self, node: str, found: Iterable[UnderWay], now: Milliseconds) -> None:
        """A member that joins has these, and no others."""
        self.drop(node)
        for what in found:
            operation = what.operation
            deadline = Milliseconds(now + operation.timeout_ms + operation.start_delay_ms + _GRACE_MS)
            self._open.append(_Adopted(what, deadline))
            self._load.add(node, ())
        self._set_timer()

    def drop(self, node: str) -> None:
        """A member does not answer: it will tell again, or its fencing tells the truth."""
        self._end([each for each in self._open if each.what.node == node])

    def ended(self, node: str, key: str, resource: str | None = None) -> list[Operation]:
        """A member says that an order is done; returns those of these that it means."""
        return self._end(
            [
                each
                for each in self._open
                if (each.what.node, each.what.operation.transition_key) == (node, key)
                and resource in (None, each.what.operation.resource)
            ]
        )

    def lost(self, now: Milliseconds) -> list[tuple[str, Operation]]:
        """FOREIGN_TIMER fired: those that have no result in time, with their nodes."""
        late = [each for each in self._open if each.deadline <= now]
        self._end(late)
        return [(each.what.node, each.what.operation) for each in late]

    def _end(self, over: list[_Adopted]) -> list[Operation]:
        if over:
            for each in over:
                self._load.add(each.what.node, (), -1)
            self._open = [each for each in self._open if not any(each is one for one in over)]
            self._set_timer()
        return [each.what.operation for each in over]

    def _set_timer(self) -> None:
        if self._open:
            self._outbox.timer(FOREIGN_TIMER, min(each.deadline for each in self._open))
        else:
            self._outbox.cancel(FOREIGN_TIMER)
