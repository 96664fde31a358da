"""The controller's interface to the local executor, tracking requests, active resources and unrecorded results.

`crmd.member.recorder` sends each result (`lrmd.messages.Finished`) unchanged to the DC, where `crmd.dc.results`
processes it.
"""

from __future__ import annotations

import msgspec

from crmd.events import ToExecutor
from crmd.member.executor_requests import Ending, ExecutorRequests
from crmd.member.local_resource_stop import ActiveResources, EverythingStopped, LocalStop
from crmd.member.recorder import Recorder
from crmd.outbox import Outbox
from crmd.peer_messages import CancelOrder, ForgetOrder, Order
from ipc.time_units import Milliseconds
from lrmd.messages import (
    Accepted,
    Agents,
    ExecutorToController,
    Finished,
    Forgotten,
    Hello,
    Ran,
    Refused,
    ResourceTable,
)


class TableHere(msgspec.Struct, frozen=True, tag=True):
    """Signals that lrmd has reported the state of all its resources."""

    table: ResourceTable


class RanHere(msgspec.Struct, frozen=True, tag=True):
    """Notifies the controller that a one-off agent call has finished.

    Such calls are not recorded in the operation history.
    """

    answer: Ran


NodeEffect = TableHere | RanHere | EverythingStopped


class LocalExecutor:
    """The controller's interface to the local lrmd.

    It tracks the running operations, the active resources, and the results that the DC has not yet written to the CIB.
    """

    def __init__(self, outbox: Outbox[NodeEffect], node: str, resend_ms: int) -> None:
        self._outbox = outbox
        self._node = node
        self.open_orders = ExecutorRequests(outbox)
        self.recorder = Recorder(outbox, resend_ms)
        self.active = ActiveResources()
        self.local_stop = LocalStop(outbox, node, self.active, self.open_orders)
        self._for_good: set[str] = set()
        """The resources that lrmd was asked to stop tracking even if they are active."""
        self.generation = 0
        """This node's generation in its latest view."""
        self.connected = False
        """Whether lrmd is connected."""
        self.replaced = False
        """Whether lrmd has died and its successor's state, which may be incomplete, must still be reported."""

    # the executor

    @property
    def has_unreported_state(self) -> bool:
        """Whether a restarted lrmd is connected, and no join request has reported its state yet."""
        return self.replaced and self.connected

    def executor_connected(self) -> None:
        """Ask lrmd for the state of all its resources, after the connection to lrmd has been established."""
        self.connected = True
        self.greet()

    def greet(self) -> None:
        """Ask lrmd for the state of all its resources. Do nothing if lrmd is not connected."""
        if self.connected:
            self.open_orders.greeted()
            self._outbox.put(ToExecutor(Hello(self._node, self.generation)))

    def executor_gone(self, *, leaving: bool) -> None:
        """Handle the exit of lrmd.

        `leaving` means that this node is shutting down, so the exit is expected. Once lrmd has restarted, it reports
        the operations that were in progress.
        """
        self.connected = False
        self.replaced = True
        self.open_orders.executor_gone()
        if leaving:
            self._outbox.note("info", "executor.ended", "the local executor exited because this node is shutting down")
        else:
            self._outbox.note("warning", "executor.gone", "the local executor died; waiting for it to restart")

    def from_executor(self, message: ExecutorToController, now: Milliseconds) -> None:
        """Handle a message from lrmd."""
        match message:
            case Finished():
                self._finished(message, now)
            case Refused():
                if resource := self.open_orders.refused(message):
                    self.local_stop.refused(resource)
            case Forgotten():
                if message.resource in self._for_good and not message.error:
                    self._for_good.remove(message.resource)
                    self.active.forgotten(message.resource)
                self.open_orders.forgotten(message)
            case ResourceTable():
                # The DC must get the state before the replies to lost requests. A lost start may have succeeded.
                self._outbox.put(TableHere(message))
                self.active.table(message)
                self.open_orders.table(message)
                self.local_stop.retry()
            case Ran():
                self._outbox.put(RanHere(message))
            case Accepted() | Agents():
                pass

    def _finished(self, result: Finished, now: Milliseconds) -> None:
        self.active.finished(result)
        ending = self.open_orders.finished(result)
        if ending is not Ending.ANSWERED:
            self.recorder.keep(result, now)
        if ending is Ending.OWN:
            self.local_stop.finished(result)

    # Action requests

    def handle_request(self, order: Order | CancelOrder | ForgetOrder) -> None:
        """Pass the DC's request to lrmd: run an operation, cancel a recurring one, or erase a resource's history."""
        match order:
            case Order():
                self.active.requested(order.operation)
                self.open_orders.execute(order)
            case CancelOrder():
                self.open_orders.cancel(order)
            case ForgetOrder():
                if order.for_good:
                    self._for_good.add(order.resource)
                self.open_orders.forget(order)
