"""What took long to find out is told again for a while: pages that follow the cluster ask at each of its changes."""

from __future__ import annotations

import time
from collections.abc import Callable, Hashable
from typing import TypeVar, cast

Value = TypeVar("Value")
RESTS = 10
"""So many times as long as a processor was busy with it."""
LONG_S = 0.1
"""What took less is found out each time."""
KEPT_MAX = 16


class AnswerCache:
    """It belongs to one thread."""

    def __init__(
        self, clock: Callable[[], float] = time.monotonic, busy: Callable[[], float] = time.thread_time
    ) -> None:
        """`busy`: how long this thread has used a processor."""
        self._clock, self._busy = clock, busy
        self._known: dict[Hashable, tuple[float, object]] = {}

    def of(self, name: Hashable, find_out: Callable[[], Value]) -> Value:
        """The value of this name, which may be as old as that."""
        until, known = self._known.get(name, (0.0, None))
        if self._clock() < until:
            return cast("Value", known)
        began = self._busy()
        found = find_out()
        took = self._busy() - began
        self._known.pop(name, None)
        if took >= LONG_S:
            self._known[name] = self._clock() + RESTS * took, found
            while len(self._known) > KEPT_MAX:
                del self._known[next(iter(self._known))]
        return found
