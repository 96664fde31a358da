"""Background computations whose result a client can collect in a later request."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Hashable

from console.forked_worker import ForkedWorker
from manage.frontend.page_render_thread import PageThread

OF_ONE_MAX = 2
"""The maximum number of computations per user. Starting another cancels the oldest."""
FRESH_S = 30.0
"""The age at which an uncollected result is computed again."""
Key = tuple[str, Hashable]
"""The user and the query that identify a computation."""


class BackgroundResults[Result]:
    """Tracks background computations by user and query. Each returns a value of type `kind`."""

    def __init__(self, engine: PageThread, kind: type[Result]) -> None:
        self._apart = ForkedWorker(engine, kind)
        self._asked: dict[Key, tuple[asyncio.Task[Result], float]] = {}
        """Each computation with its start time."""

    async def find(self, key: Key, prepare: Callable[[], Callable[[], Result]], within_s: float) -> Result | None:
        """Start the background computation for `key`, unless it is already running, and wait for its result.

        Return None if it is not ready within `within_s` seconds. Raise Failure if it failed.
        """
        task = self._known(key) or self._begin(key, prepare)
        await asyncio.wait((task,), timeout=within_s)
        if not task.done():
            return None
        self._asked.pop(key, None)
        return None if task.cancelled() else task.result()

    async def is_found(self, key: Key, within_s: float) -> bool:
        """Wait up to `within_s` seconds for a background computation to end, and return whether it has ended.

        Its result can still be fetched with `find`.
        """
        task = self._known(key)
        return task is None or bool((await asyncio.wait((task,), timeout=within_s))[0])

    def _known(self, key: Key) -> asyncio.Task[Result] | None:
        task, asked = self._asked.get(key, (None, 0.0))
        is_old = task is not None and task.done() and time.monotonic() - asked > FRESH_S
        return None if task is None or is_old or task.cancelled() else task

    def _begin(self, key: Key, prepare: Callable[[], Callable[[], Result]]) -> asyncio.Task[Result]:
        others = [each for each in self._asked if each[0] == key[0] and each != key]
        for old in others[: max(0, len(others) + 1 - OF_ONE_MAX)]:
            self._asked.pop(old)[0].cancel()
        task = asyncio.create_task(self._apart.run(prepare))
        task.add_done_callback(lambda done: done.cancelled() or done.exception())  # The client may be gone.
        self._asked[key] = task, time.monotonic()
        return task
