"""Tracks operations that joining nodes report as in flight, such as those that an earlier DC requested."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from crmd.dc.in_flight_load import Limit, Load, operation_limits
from crmd.dc.outbox import DcOutbox
from crmd.dc.pending_operations import InFlightOperation
from crmd.recorded.transition_actions import nodes_of
from crmd.timers import Timer, TimerOwner
from ipc.time_units import Milliseconds
from lrmd.action_types import is_probe
from lrmd.messages import Operation
from pengine.graph import Busy

FOREIGN_TIMER = Timer(TimerOwner.DC, "foreign")
_GRACE_MS = 60_000
"""An operation is considered lost this long after its timeout."""


class _Adopted(NamedTuple):
    what: InFlightOperation
    deadline: Milliseconds


def _limits(what: InFlightOperation) -> tuple[Limit, ...]:
    """Return the limits that an operation counts against. A retried probe mostly waits, so it takes no slot."""
    return () if is_probe(what.operation) and what.operation.start_delay_ms else operation_limits(what.node)


class InheritedOperations:
    """The operations that were already running on nodes when they joined this DC, service reloads and probe retries.

    They are matched by node, transition key and resource, because operations that a node starts itself share one key.
    """

    def __init__(self, outbox: DcOutbox, load: Load) -> None:
        self._outbox = outbox
        self._load = load
        self._open: list[_Adopted] = []

    def __bool__(self) -> bool:
        return bool(self._open)

    def under_way(self) -> list[InFlightOperation]:
        """Return the operations that began before their node joined this DC and are still running."""
        return [each.what for each in self._open]

    @property
    def busy(self) -> frozenset[Busy]:
        """The resources with a running operation that began before its node joined this DC."""
        return frozenset(
            Busy(what.operation.resource, node)
            for what, _ in self._open
            for node in nodes_of(what.node, what.operation.meta)
        )

    @property
    def newest(self) -> Milliseconds:
        """The latest start time of the operations that were already running when their node joined this DC."""
        return max((each.what.since for each in self._open), default=Milliseconds(0))

    def adopt(self, node: str, found: Iterable[InFlightOperation], now: Milliseconds) -> None:
        """Track the running operations that a node reported when it joined, replacing any that it reported earlier."""
        self.drop(node)
        self.add(node, found, now)

    def add(self, node: str, found: Iterable[InFlightOperation], now: Milliseconds) -> None:
        """Track operations that belong to no transition of this DC."""
        for what in found:
            operation = what.operation
            deadline = Milliseconds(now + operation.timeout_ms + operation.start_delay_ms + _GRACE_MS)
            self._open.append(_Adopted(what, deadline))
            self._load.add(_limits(what))
        self._set_timer()

    def drop(self, node: str) -> None:
        """Stop tracking an unavailable node's operations. The node will either report them again or be fenced."""
        self._end([each for each in self._open if each.what.node == node])

    def ended(self, node: str, key: str, resource: str | None = None) -> list[Operation]:
        """Remove and return the operations that match a node's report of completion."""
        return self._end(
            [
                each
                for each in self._open
                if (each.what.node, each.what.operation.transition_key) == (node, key)
                and resource in (None, each.what.operation.resource)
            ]
        )

    def lost(self, now: Milliseconds) -> list[tuple[str, Operation]]:
        """Remove and return the overdue operations, each with its node."""
        late = [each for each in self._open if each.deadline <= now]
        self._end(late)
        return [(each.what.node, each.what.operation) for each in late]

    def _end(self, over: list[_Adopted]) -> list[Operation]:
        if over:
            for each in over:
                self._load.remove(_limits(each.what))
            self._open = [each for each in self._open if not any(each is one for one in over)]
            self._set_timer()
        return [each.what.operation for each in over]

    def _set_timer(self) -> None:
        if self._open:
            self._outbox.timer(FOREIGN_TIMER, min(each.deadline for each in self._open))
        else:
            self._outbox.cancel(FOREIGN_TIMER)
