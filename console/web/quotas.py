"""What one login may have at the same time, so that others get their part of the node too."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

REQUESTS_PER_S = 20
"""Of one login; as many may come at once."""
STREAMS_MAX = 4
PREVIEWS_MAX = 4
"""Of all; of one login there is one at a time."""
PATIENCE_S = 5.0
"""So long a preview waits for its turn."""
IDLE_S = 60.0
STREAM = "/api/v1/events"
PREVIEWS = re.compile(r"/api/v1/(?:previews|what-if|drafts/[^/]+/effects)")
"""What has a program wait until the policy engine has decided about a copy. Pages are none of them: they answer within
seconds in any case, and nobody who has to act is told to wait.
"""


class TooMuch(Exception):
    """What was asked has to wait. The text says what there is too much of; `wait_s` is when to try again."""

    def __init__(self, text: str, wait_s: int = 1) -> None:
        super().__init__(text)
        self.wait_s = wait_s


@dataclass
class _Login:
    """What one login has. `left`: requests that it may still send at `at`."""

    left: float
    at: float
    streams: int = 0
    open: int = 0
    previewing: asyncio.Lock = field(default_factory=asyncio.Lock)


class LoginQuotas:
    """All logins of a console."""

    def __init__(self, requests_per_s: int = REQUESTS_PER_S, clock: Callable[[], float] = time.monotonic) -> None:
        self._rate, self._clock = requests_per_s, clock
        self._logins: dict[str, _Login] = {}
        self._previews = asyncio.Semaphore(PREVIEWS_MAX)

    @asynccontextmanager
    async def one(self, login: str, path: str) -> AsyncIterator[None]:
        """Answer one request of a login meanwhile. Raises TooMuch."""
        mine = self._taken(login)
        mine.open += 1
        try:
            if path == STREAM:
                async with self._stream(mine):
                    yield
            elif PREVIEWS.fullmatch(path) is not None:
                async with self._preview(mine):
                    yield
            else:
                yield
        finally:
            mine.open -= 1

    def _taken(self, login: str) -> _Login:
        """One request less that this login may send."""
        now = self._clock()
        if login not in self._logins:
            self._logins = {name: one for name, one in self._logins.items() if one.open or now - one.at < IDLE_S}
            self._logins[login] = _Login(self._rate, now)
        mine = self._logins[login]
        mine.left, mine.at = min(self._rate, mine.left + (now - mine.at) * self._rate), now
        if mine.left < 1:
            raise TooMuch(f"More than {self._rate} requests came within a second")
        mine.left -= 1
        return mine

    @asynccontextmanager
    async def _stream(self, mine: _Login) -> AsyncIterator[None]:
        if mine.streams >= STREAMS_MAX:
            raise TooMuch(f"{STREAMS_MAX} pages of this login follow the cluster already", 5)
        mine.streams += 1
        try:
            yield
        finally:
            mine.streams -= 1

    @asynccontextmanager
    async def _preview(self, mine: _Login) -> AsyncIterator[None]:
        turns = (mine.previewing, self._previews)
        taken = 0
        try:
            try:
                async with asyncio.timeout(PATIENCE_S):
                    for turn in turns:
                        await turn.acquire()
                        taken += 1
            except TimeoutError:
                raise TooMuch("Others are being told what an order leads to", 5) from None
            yield
        finally:
            for turn in turns[:taken]:
                turn.release()
