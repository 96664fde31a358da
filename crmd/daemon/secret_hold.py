"""Delays operations that need a secret while another member may have a newer value."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from crmd.events import CloseLink, Link, OpenLink, OverLink, ToExecutor
from crmd.peer_messages import Order
from crmd.remote_messages import Beat, Ordered
from ipc.access.secret_files import MARK
from lrmd.messages import Execute, Hello, RunOnce

HOLD_S = 30.0
FENCING_HOLD_S = 2.0
"""The limit if a fence agent waits. The member that does not answer may be the target of the fencing."""

Outgoing = ToExecutor | OpenLink | OverLink | CloseLink


class SecretHold:
    """A queue before the executor and the remote nodes. The requests for each of them keep their order."""

    def __init__(self, send: Callable[[Outgoing], None], needed: Callable[[], None]) -> None:
        """`needed` is called for each request that needs a secret."""
        self._send = send
        self._needed = needed
        self._queue: list[Outgoing] = []
        self._deadline: asyncio.TimerHandle | None = None
        self._is_closed = False

    @property
    def is_holding(self) -> bool:
        return bool(self._queue)

    def put(self, effect: Outgoing) -> None:
        """Send a request now, or queue it."""
        message = effect.message if isinstance(effect, ToExecutor | OverLink) else None
        if self._waits_for(effect) and (isinstance(effect, CloseLink) or _is_urgent(message)):
            self.flush()
        needs_secret = _needs_secret(message)
        if (needs_secret and self._is_closed) or (self._waits_for(effect) and not isinstance(message, Beat)):
            self._queue.append(effect)
            self._limit(FENCING_HOLD_S if isinstance(message, RunOnce) else HOLD_S)
        else:
            self._send(effect)
        if needs_secret:
            self._needed()

    def close(self) -> None:
        """Hold the next request that needs a secret, and all requests after it."""
        self._is_closed = True

    def open(self) -> None:
        self._is_closed = False
        self.flush()

    def flush(self) -> None:
        """Send the queued requests."""
        if self._deadline is not None:
            self._deadline.cancel()
        queue, self._queue, self._deadline = self._queue, [], None
        for effect in queue:
            self._send(effect)

    def executor_gone(self) -> None:
        """Drop the requests for an executor that has died. The core treats them as lost."""
        self._queue = [effect for effect in self._queue if isinstance(effect, OverLink)]

    def _waits_for(self, effect: Outgoing) -> bool:
        """Return whether an earlier request for the same destination is queued."""
        return any(_destination(each) == _destination(effect) for each in self._queue)

    def _limit(self, seconds: float) -> None:
        loop = asyncio.get_running_loop()
        if self._deadline is not None:
            if self._deadline.when() <= loop.time() + seconds:
                return
            self._deadline.cancel()
        self._deadline = loop.call_later(seconds, self.open)


def _destination(effect: Outgoing) -> Link | None:
    return None if isinstance(effect, ToExecutor) else effect.link


def _is_urgent(message: object) -> bool:
    """Return whether a request belongs to a join or a stop, for which other nodes wait only a limited time."""
    match message:
        case Execute(operation=operation) | Ordered(message=Order(operation=operation)):
            return operation.action in ("stop", "demote")
    return isinstance(message, Hello)


def _needs_secret(message: object) -> bool:
    match message:
        case Execute(operation=operation) | Ordered(message=Order(operation=operation)):
            return not _is_urgent(message) and MARK in operation.parameters.values()
        case RunOnce(parameters=parameters):
            return MARK in parameters.values()
    return False
