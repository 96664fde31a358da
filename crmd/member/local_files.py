"""This node's part in changes of ha.cf and authkeys on all members: the messaging layer makes them."""

from __future__ import annotations

from typing import Never

from msgspec.structs import replace

from crmd.events import ToHeartbeat
from crmd.outbox import Outbox
from crmd.peer_messages import FilesAnswer, FilesOrder, Term
from heartbeat.file_changes import FilesTaken


class LocalFiles:
    """Each answer goes to the DC that ordered, in its term."""

    def __init__(self, outbox: Outbox[Never]) -> None:
        self._outbox = outbox
        self._orders: dict[int, tuple[Term, int]] = {}
        """By the number that the messaging layer knows: who ordered it, and with which number."""
        self._last = 0

    def ordered(self, order: FilesOrder) -> None:
        """The DC wants a change."""
        self._last += 1
        self._orders[self._last] = order.term, order.take.number
        self._outbox.put(ToHeartbeat(replace(order.take, number=self._last)))

    def taken(self, answer: FilesTaken, term: Term, disk_failure: str = "") -> None:
        """The messaging layer has made one, or not; `term` is the one that this node serves in.

        `disk_failure`: why the CIB could not be written last, which says more than that there is room.
        """
        if answer.now is not None and disk_failure:
            answer = replace(answer, now=replace(answer.now, disk=disk_failure))
        ordered_in, number = self._orders.pop(answer.number, (None, 0))
        if ordered_in == term:
            self._outbox.say(term.dc, FilesAnswer(term, replace(answer, number=number)))

    def messaging_died(self) -> None:
        """Nothing will be answered."""
        self._orders.clear()
