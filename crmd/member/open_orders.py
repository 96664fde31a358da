"""What this node's executor was told to do and has not answered: requests out, and how their answers go on.

An order becomes a request to lrmd; the answer is either a result for the CIB (`crmd.member.recorder` takes it there),
or goes straight back to the DC as OrderDone. Open orders survive a change of the DC: what is in flight is told to the
new one in the join, which waits for it instead of doing it again.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from enum import Enum
from typing import Literal, Never

from crmd.events import ToExecutor
from crmd.outbox import Outbox, TellDc
from crmd.peer_messages import CancelOrder, ForgetOrder, Order, OrderDone
from crmd.recorded.result_places import NOT_KEPT
from lrmd.messages import (
    Acknowledge,
    Cancel,
    Execute,
    Finished,
    Forget,
    Forgotten,
    Operation,
    OrderStamp,
    Refused,
    ResourceTable,
)


class Ending(Enum):
    """What an operation's result is still needed for."""

    ANSWERED = "the DC was answered; it is no part of a history"
    HISTORY = "it belongs into the CIB"
    OWN = "the same, and this node ordered the operation itself"


@dataclass(slots=True)
class _Entry:
    kind: Literal["execute", "cancel", "forget", "local"]
    key: str
    operation: Operation | None


class OpenOrders:
    """Open requests to lrmd by number. Invariant: each is closed by exactly one answer, or by lrmd's death."""

    def __init__(self, outbox: Outbox[Never], first_request: int = 0) -> None:
        self._outbox = outbox
        self._last = first_request
        self._open: dict[int, _Entry] = {}
        self._adopted: dict[tuple[str, str], Operation] = {}
        """In flight in lrmd without an open request, by transition key and resource: a node's own stops share a key."""
        self._greetings: deque[int] = deque()
        """The newest request at each Hello that lrmd has not answered, oldest first."""

    def next_request(self) -> int:
        """A number for a request; also for those that are not orders."""
        self._last += 1
        return self._last

    def greeted(self) -> None:
        """Hello is sent: its answer tells what became of the requests that were sent before it."""
        self._greetings.append(self._last)

    def executor_gone(self) -> None:
        """lrmd died; it answers nothing more."""
        self._greetings.clear()

    def order(self, order: Order) -> None:
        """Run an operation for the DC."""
        request = self.next_request()
        self._open[request] = _Entry("execute", order.operation.transition_key, order.operation)
        self._outbox.put(ToExecutor(Execute(request, order.stamp, order.operation)))

    def cancel(self, order: CancelOrder) -> None:
        """End a recurring operation for the DC."""
        request = self.next_request()
        self._open[request] = _Entry("cancel", order.key, None)
        message = Cancel(request, order.stamp, order.resource, order.action, order.interval_ms, order.key)
        self._outbox.put(ToExecutor(message))

    def forget(self, order: ForgetOrder) -> None:
        """Drop a resource's memory for the DC."""
        request = self.next_request()
        self._open[request] = _Entry("forget", order.key, None)
        self._outbox.put(ToExecutor(Forget(request, order.stamp, order.resource, order.for_good)))

    def local(self, stamp: OrderStamp, operation: Operation) -> None:
        """Run an operation by this node's own decision (a stop when it must not run anything)."""
        request = self.next_request()
        self._open[request] = _Entry("local", "", operation)
        self._outbox.put(ToExecutor(Execute(request, stamp, operation)))

    def finished(self, result: Finished) -> Ending:
        """An operation ended."""
        entry = self._open.pop(self._request_of(result), None)
        own = entry is not None and entry.kind == "local"
        operation = result.operation
        self._adopted.pop((operation.transition_key, operation.resource), None)
        if result.was_cancelled:
            if not own:
                self._answer(entry.key if entry is not None else operation.transition_key, "done")
            return Ending.ANSWERED
        if operation.action in NOT_KEPT:
            self._answer(operation.transition_key, "done" if result.succeeded else "failed")
            self._outbox.put(ToExecutor(Acknowledge(result.call_id)))  # no DC will ever say that it is recorded
            return Ending.ANSWERED
        return Ending.OWN if own and not operation.interval_ms else Ending.HISTORY

    def _answer(self, key: str, outcome: Literal["done", "refused", "failed"], reason: str = "") -> None:
        self._outbox.put(TellDc(OrderDone(key, outcome, reason)))

    def _request_of(self, result: Finished) -> int:
        """The open request that a result answers; an lrmd that was started since knows it by its key only."""
        if result.request in self._open:
            return result.request
        key = result.operation.transition_key
        return next((number for number, entry in self._open.items() if entry.operation and key and entry.key == key), 0)

    def refused(self, answer: Refused) -> str:
        """lrmd did not take an order; returns the resource if this node gave that order itself."""
        entry = self._open.pop(answer.request, None)
        if entry is None:
            return ""
        if entry.kind == "local":
            return entry.operation.resource if entry.operation is not None else ""
        self._answer(entry.key, "refused", answer.reason)
        return ""

    def forgotten(self, answer: Forgotten) -> None:
        """lrmd forgot a resource, or could not."""
        entry = self._open.pop(answer.request, None)
        if entry is not None:
            self._answer(entry.key, "failed" if answer.error else "done", answer.error)

    def table(self, table: ResourceTable) -> None:
        """lrmd (a new one, or for a new controller) says what it has: close what never reached it.

        What a dead lrmd had begun is told by the new one as a result, so it is in its history or in flight there. What
        was sent after the Hello that this answers is still on its way to an lrmd that was slow.
        """
        asked_at = self._greetings.popleft() if self._greetings else self._last
        running = [operation for state in table.resources for operation in state.in_flight]
        done = [result.operation for state in table.resources for result in state.history]
        known = {operation.transition_key for operation in (*running, *done)}
        for request, entry in list(self._open.items()):
            if request > asked_at or (entry.operation is not None and entry.key in known):
                continue
            del self._open[request]
            if entry.kind != "local":
                self._answer(entry.key, "failed", "lost with the executor")
        ours = {entry.key for entry in self._open.values()}
        self._adopted = {(one.transition_key, one.resource): one for one in running if one.transition_key not in ours}

    def in_flight(self) -> tuple[Operation, ...]:
        """Single operations without a result, in the order in which they were ordered."""
        opened = [entry.operation for entry in self._open.values() if entry.operation is not None]
        return tuple(operation for operation in (*self._adopted.values(), *opened) if not operation.interval_ms)

    def idle(self) -> bool:
        """Whether nothing is in flight here."""
        return not self._open and not self._adopted
