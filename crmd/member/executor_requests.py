"""Tracks the requests that the local executor has not answered, and routes their replies.

A reply is either an operation result, which `crmd.member.recorder` gets into the CIB, or goes directly to the DC as
`OrderDone`. Requests survive a change of DC. The join reports them as in flight, and the new DC waits for them instead
of repeating them.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from enum import Enum
from typing import Literal, Never

from crmd.events import ToExecutor
from crmd.outbox import Outbox, TellDc
from crmd.peer_messages import CancelOrder, ForgetOrder, Order, OrderDone
from crmd.recorded.operation_history import NOT_KEPT
from lrmd.action_types import RELOAD_SERVICE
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
    """How an operation result must be handled: only reported to the DC, or recorded in the CIB."""

    ANSWERED = "the result is reported to the DC and not recorded in the operation history"
    HISTORY = "the operation result must be recorded in the CIB"
    OWN = "this node requested the operation, and the result must be recorded in the CIB"


@dataclass(slots=True)
class _Entry:
    kind: Literal["execute", "cancel", "forget", "local"]
    key: str
    operation: Operation | None


class ExecutorRequests:
    """Tracks the controller's pending requests to lrmd. A request stays pending until lrmd replies or exits."""

    def __init__(self, outbox: Outbox[Never], first_request: int = 0) -> None:
        self._outbox = outbox
        self._last = first_request
        self._open: dict[int, _Entry] = {}
        self._adopted: dict[tuple[str, str], Operation] = {}
        """Operations in flight with no pending request, by transition key and resource, because local stops share a
        key.
        """
        self._greetings: deque[int] = deque()
        """The latest request number at the time of each unanswered `Hello`, oldest first."""

    def next_request(self) -> int:
        """Allocate a number for any kind of request to lrmd."""
        self._last += 1
        return self._last

    def greeted(self) -> None:
        """Record that the controller has asked lrmd for its resource state with a `Hello` message.

        The reply will cover only the requests that were sent before this point.
        """
        self._greetings.append(self._last)

    def executor_gone(self) -> None:
        """Discard the unanswered resource state queries (`Hello` messages), because lrmd has died."""
        self._greetings.clear()

    def execute(self, order: Order) -> None:
        """Run an operation for the DC."""
        request = self.next_request()
        self._open[request] = _Entry("execute", order.operation.transition_key, order.operation)
        self._outbox.put(ToExecutor(Execute(request, order.stamp, order.operation)))

    def cancel(self, order: CancelOrder) -> None:
        """Cancel a recurring operation for the DC."""
        request = self.next_request()
        self._open[request] = _Entry("cancel", order.key, None)
        message = Cancel(request, order.stamp, order.resource, order.action, order.interval_ms, order.key)
        self._outbox.put(ToExecutor(message))

    def forget(self, order: ForgetOrder) -> None:
        """Erase a resource's history in lrmd for the DC."""
        request = self.next_request()
        self._open[request] = _Entry("forget", order.key, None)
        self._outbox.put(ToExecutor(Forget(request, order.stamp, order.resource, order.for_good)))

    def local(self, stamp: OrderStamp, operation: Operation) -> None:
        """Run an operation without a DC, as when this node must stop its own resources."""
        request = self.next_request()
        self._open[request] = _Entry("local", "", operation)
        self._outbox.put(ToExecutor(Execute(request, stamp, operation)))

    def finished(self, result: Finished) -> Ending:
        """Close the request for a finished operation, and return how its result must be processed."""
        entry = self._open.pop(self._request_of(result), None)
        own = entry is not None and entry.kind == "local"
        operation = result.operation
        self._adopted.pop((operation.transition_key, operation.resource), None)
        if result.was_cancelled:
            if not own:
                self._answer(entry.key if entry is not None else operation.transition_key, "done")
            return Ending.ANSWERED
        if operation.action in NOT_KEPT:
            done = OrderDone(operation.transition_key, "done" if result.succeeded else "failed")
            if operation.action == RELOAD_SERVICE:
                done = OrderDone(done.key, done.outcome, result.exit_reason, result.exit_code)
            self._outbox.put(TellDc(done))
            self._outbox.put(ToExecutor(Acknowledge(result.call_id)))  # No DC will acknowledge this result.
            return Ending.ANSWERED
        return Ending.OWN if own and not operation.interval_ms else Ending.HISTORY

    def _answer(self, key: str, outcome: Literal["done", "refused", "failed"], reason: str = "") -> None:
        self._outbox.put(TellDc(OrderDone(key, outcome, reason)))

    def _request_of(self, result: Finished) -> int:
        """Return the number of the lrmd request that an operation result answers, or 0 if there is none.

        After a restart of lrmd, a result can only be matched by its transition key.
        """
        if result.request in self._open:
            return result.request
        key = result.operation.transition_key
        return next((number for number, entry in self._open.items() if entry.operation and key and entry.key == key), 0)

    def refused(self, answer: Refused) -> str:
        """Handle a request that lrmd rejected.

        Return the resource name if the request came from this node rather than from the DC.
        """
        entry = self._open.pop(answer.request, None)
        if entry is None:
            return ""
        if entry.kind == "local":
            return entry.operation.resource if entry.operation is not None else ""
        self._answer(entry.key, "refused", answer.reason)
        return ""

    def forgotten(self, answer: Forgotten) -> None:
        """Report to the DC whether lrmd erased a resource's history."""
        entry = self._open.pop(answer.request, None)
        if entry is not None:
            self._answer(entry.key, "failed" if answer.error else "done", answer.error)

    def table(self, table: ResourceTable) -> None:
        """Fail the pending requests that lrmd never received, as shown by their absence from `table`, its report of the
        resource state.

        This also works after lrmd has restarted, because the report includes the operations that the old process began.
        Requests that were sent after the report was requested are kept, since they may still be in transit.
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
                self._answer(entry.key, "failed", "the request was lost when the executor restarted")
        ours = {entry.key for entry in self._open.values()}
        self._adopted = {(one.transition_key, one.resource): one for one in running if one.transition_key not in ours}

    def in_flight(self) -> tuple[Operation, ...]:
        """Return the non-recurring operations that have no result yet, oldest first."""
        opened = [entry.operation for entry in self._open.values() if entry.operation is not None]
        return tuple(operation for operation in (*self._adopted.values(), *opened) if not operation.interval_ms)

    def idle(self) -> bool:
        """Return whether the executor has no pending requests or operations in flight."""
        return not self._open and not self._adopted
