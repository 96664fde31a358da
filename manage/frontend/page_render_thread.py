"""The worker thread that reads the CIB and renders pages, so that this work does not block streams and logins."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

SLACK = 500_000
"""Garbage collection runs when the allocated blocks exceed 1.5 times the baseline plus this number."""


class PageThread:
    """Runs functions one at a time in a single thread, so that they can share caches without locks."""

    def __init__(self) -> None:
        self._thread = ThreadPoolExecutor(1, "engine")
        self._most = 0
        """The number of allocated blocks that triggers garbage collection, or 0 before the first measurement."""

    async def run[Result](self, work: Callable[[], Result]) -> Result:
        """Queue a function for the thread and return its result."""
        try:
            return await asyncio.get_running_loop().run_in_executor(self._thread, work)
        finally:
            with contextlib.suppress(RuntimeError):  # The process is shutting down.
                self._thread.submit(self._collect_garbage)  # The response does not wait for this.

    def _collect_garbage(self) -> None:
        """Collect garbage if memory use has grown past the threshold.

        Scheduler objects form reference cycles, and scheduler runs pause the automatic collector. Without this, the
        process would grow with every cluster change.
        """
        # The resident size is a worse measure, because the allocator retains freed memory.
        now = sys.getallocatedblocks()
        if self._most and now > self._most:
            gc.collect()
            now = sys.getallocatedblocks()
        elif self._most:
            return
        self._most = now + now // 2 + SLACK
