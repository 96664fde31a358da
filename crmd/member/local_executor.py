"""This node's executor: what was ordered here, what is active, what has to be recorded.

A result (`lrmd.messages.Finished`) goes from here to the CIB's history as the one value that it is: see
`crmd.member.recorder` for its way to the DC, `crmd.dc.results` for what it means there.
"""

from __future__ import annotations

import msgspec

from crmd.events import ToExecutor
from crmd.member.open_orders import Ending, OpenOrders
from crmd.member.recorder import Recorder
from crmd.member.shutdown import ActiveResources, EverythingStopped, LocalStop
from crmd.outbox import Outbox
from crmd.peer_messages import CancelOrder, ForgetOrder, Order
from ipc.units import Milliseconds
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
    """Effect: lrmd said all it knows."""

    table: ResourceTable


class RanHere(msgspec.Struct, frozen=True, tag=True):
    """Effect: an agent outside any history was run."""

    answer: Ran


NodeEffect = TableHere | RanHere | EverythingStopped


class LocalExecutor:
    """Owns what is in flight, unrecorded and active on this node."""

    def __init__(self, outbox: Outbox[NodeEffect], node: str, resend_ms: int) -> None:
        self._outbox = outbox
        self._node = node
        self.open_orders = OpenOrders(outbox)
        self.recorder = Recorder(outbox, resend_ms)
        self.active = ActiveResources()
        self.local_stop = LocalStop(outbox, node, self.active, self.open_orders)
        self._for_good: set[str] = set()
        """Resources that lrmd was told to forget for good."""
        self.generation = 0
        """This node's life in its newest view."""
        self.connected = False
        """Whether lrmd is there."""
        self.replaced = False
        """Whether lrmd died since this controller started: a new one may know less than the CIB says."""

    # the executor

    def executor_connected(self) -> None:
        """lrmd is there (again)."""
        self.connected = True
        self.greet()

    def greet(self) -> None:
        """Ask lrmd, if it is there, for all it knows."""
        if self.connected:
            self.open_orders.greeted()
            self._outbox.put(ToExecutor(Hello(self._node, self.generation)))

    def executor_gone(self, *, leaving: bool) -> None:
        """lrmd died; a new one tells what became of what was in flight. `leaving`: it ended because the node stops."""
        self.connected = False
        self.replaced = True
        self.open_orders.executor_gone()
        if leaving:
            self._outbox.note("info", "executor.ended", "the local executor ended, as this node stops")
        else:
            self._outbox.note("warning", "executor.gone", "the local executor died; waiting for the new one")

    def from_executor(self, message: ExecutorToController, now: Milliseconds) -> None:
        """lrmd says something."""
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
                self.active.table(message)
                self.open_orders.table(message)
                self.local_stop.again()
                self._outbox.put(TableHere(message))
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

    # orders

    def order(self, order: Order | CancelOrder | ForgetOrder) -> None:
        """Do what the DC orders: run an operation, end a recurring one, or drop a resource's memory."""
        match order:
            case Order():
                self.active.ordered(order.operation)
                self.open_orders.order(order)
            case CancelOrder():
                self.open_orders.cancel(order)
            case ForgetOrder():
                if order.for_good:
                    self._for_good.add(order.resource)
                self.open_orders.forget(order)
