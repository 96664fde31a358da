"""A semaphore that serves users in round-robin order, so that one user's backlog does not delay the others."""

from __future__ import annotations

import asyncio
from collections import Counter, deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager


class FairSemaphore:
    """Shares a limited number of slots fairly between users. No request waits while a slot is available to it."""

    def __init__(self, at_once: int, *, of_one: int = 0, kept: int = 0) -> None:
        """Create a semaphore that is shared fairly between users.

        `at_once` is the number of slots. `of_one` is the maximum that one user may hold, or 0 for no limit. `kept` is
        the number of extra slots reserved for trusted users, who are also exempt from the per-user limit.
        """
        self._at_once = at_once
        self._of_one = of_one or at_once
        self._kept = kept
        self._going_on: Counter[str] = Counter()
        self._waiting: dict[str, deque[tuple[asyncio.Future[None], bool]]] = {}
        """The waiting requests by user, with the next user to be served first."""

    @asynccontextmanager
    async def turn(self, who: str, *, trusted: bool = False) -> AsyncIterator[None]:
        """Acquire a slot for user `who` for the duration of the `async with` block."""
        if who not in self._waiting and self._may(who, trusted=trusted):
            self._going_on[who] += 1
        else:
            await self._wait(who, trusted=trusted)
        try:
            yield
        finally:
            self._end(who)

    def _may(self, who: str, *, trusted: bool) -> bool:
        busy = self._going_on.total()
        if trusted:
            return busy < self._at_once + self._kept
        return busy < self._at_once and self._going_on[who] < self._of_one

    async def _wait(self, who: str, *, trusted: bool) -> None:
        turn = asyncio.get_running_loop().create_future()
        entry = (turn, trusted)
        self._waiting.setdefault(who, deque()).append(entry)
        try:
            await turn
        except asyncio.CancelledError:
            if not turn.cancelled():
                self._end(who)  # The slot was granted at the moment of cancellation.
            elif entry in (queue := self._waiting.get(who, deque())):
                queue.remove(entry)
                if not queue:
                    del self._waiting[who]
            raise

    def _end(self, who: str) -> None:
        self._going_on[who] -= 1
        if not self._going_on[who]:
            del self._going_on[who]
        if who in self._waiting:
            self._waiting[who] = self._waiting.pop(who)  # Move to the back of the queue.
        while (next_one := self._next()) is not None:
            queue = self._waiting.pop(next_one)
            turn, _ = queue.popleft()
            if queue:
                self._waiting[next_one] = queue
            if not turn.cancelled():
                self._going_on[next_one] += 1
                turn.set_result(None)

    def _next(self) -> str | None:
        return next((who for who, queue in self._waiting.items() if self._may(who, trusted=queue[0][1])), None)
