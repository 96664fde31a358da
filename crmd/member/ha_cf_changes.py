"""Relays the DC's changes of ha.cf and authkeys to the local cluster stack, which applies them."""

from __future__ import annotations

from typing import Never

from msgspec.structs import replace

from crmd.events import ToHeartbeat
from crmd.outbox import Outbox
from crmd.peer_messages import FilesAnswer, FilesOrder, Term
from heartbeat.file_changes import ReloadResult


class LocalFiles:
    """Tracks the changes to ha.cf and authkeys that the DC has asked this node to make.

    Each result is sent back to the DC, unless a new DC election has taken place since the request.
    """

    def __init__(self, outbox: Outbox[Never]) -> None:
        self._outbox = outbox
        self._orders: dict[int, tuple[Term, int]] = {}
        """The requesting term and its request number, by local request number."""
        self._last = 0

    def handle_request(self, order: FilesOrder) -> None:
        """Forward a file change from the DC to the cluster stack."""
        self._last += 1
        self._orders[self._last] = order.term, order.take.number
        self._outbox.put(ToHeartbeat(replace(order.take, number=self._last)))

    def on_result(self, answer: ReloadResult, term: Term, disk_failure: str = "") -> None:
        """Send the result of a change to ha.cf or authkeys to the DC, unless a new DC election has taken place since
        the request.

        The result includes this node's disk status. If writing the CIB has failed, pass the error as `disk_failure`.
        That error is reported unless the status already names a cause, such as a full disk.
        """
        if answer.now is not None and not answer.now.disk:
            answer = replace(answer, now=replace(answer.now, disk=disk_failure))
        ordered_in, number = self._orders.pop(answer.number, (None, 0))
        if ordered_in == term:
            self._outbox.send(term.dc, FilesAnswer(term, replace(answer, number=number)))

    def messaging_died(self) -> None:
        """Discard the pending changes to ha.cf and authkeys, because the heartbeat daemon died and will never answer
        them.
        """
        self._orders.clear()
