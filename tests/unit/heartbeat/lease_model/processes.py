"""Virtual time, the nodes' clocks, and processes that can stall."""

from __future__ import annotations

from collections.abc import Callable
from heapq import heappop, heappush
from itertools import count
from random import Random

from ipc.time_units import Milliseconds

DRIFT = 0.0005
"""The largest rate error of a clock. It is the limit of the kernel's frequency correction."""


class EventLoop:
    """Runs the events of all processes in true time."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.now = 0
        self.order = count(1)
        self.queue: list[tuple[int, int, Process, Callable[..., None], tuple[object, ...]]] = []

    def run(self, duration_ms: int) -> None:
        """Advance the time. A stalled process later receives its events in the order in which they were posted."""
        end = self.now + duration_ms
        queue = self.queue
        while queue and queue[0][0] <= end:
            self.now, order, process, action, arguments = heappop(queue)
            if not process.is_running:
                continue
            if process.stalled_until > self.now:
                heappush(queue, (process.stalled_until, order, process, action, arguments))
            else:
                action(*arguments)
        self.now = end

    def up_to(self, most: int) -> int:
        """Return a number from 0 to `most`. Half of the results are one of these limits."""
        return round(most * min(1, max(0, 2 * self.random.random() - 0.5)))


class Process:
    """A receiver of events."""

    def __init__(self, loop: EventLoop) -> None:
        self.loop = loop
        self.is_running = True
        self.stalled_until = 0

    def post(self, delay_ms: int, action: Callable[..., None], *arguments: object, is_first: bool = False) -> None:
        """Call `action` after the delay. With `is_first`, it precedes the events that queued up during a stall."""
        loop = self.loop
        order = -next(loop.order) if is_first else next(loop.order)
        heappush(loop.queue, (loop.now + delay_ms, order, self, action, arguments))

    def stall(self, duration_ms: int) -> None:
        """Suspend the process, unless it is already suspended."""
        if self.stalled_until < self.loop.now:
            self.stalled_until = self.loop.now + duration_ms


class Clock:
    """A monotonic clock with a random origin and rate."""

    def __init__(self, loop: EventLoop) -> None:
        self._loop = loop
        self._rate = 1 + DRIFT * (loop.up_to(200) / 100 - 1)
        self._origin = loop.random.randrange(1000, 10 ** loop.random.choice((4, 6, 9))) - loop.now * self._rate

    def read(self) -> Milliseconds:
        """Return the current local time."""
        return Milliseconds(int(self._origin + self._loop.now * self._rate))

    def local(self, true_time: int) -> int:
        """Convert a true time to this clock."""
        return int(self._origin + true_time * self._rate)

    def true(self, local_time: int) -> int:
        """Convert a time on this clock to true time."""
        return int((local_time - self._origin) / self._rate)
