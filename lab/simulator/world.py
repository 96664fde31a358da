"""The simulation's virtual clock, event queue, random generator and trace."""

import heapq
import random
from collections import Counter
from collections.abc import Callable
from hashlib import blake2b

from ipc.time_units import Milliseconds

BOOT_OFFSET_MS = 1_700_000_000_000
"""The offset of a correct wall clock from virtual time."""


class World:
    """A deterministic event loop. Events run in order of time and then of insertion, so a seed replays exactly."""

    def __init__(self, seed: int, *, verbose: bool = False, traced: bool = True) -> None:
        """With `verbose`, keep the trace's lines in addition to its digest. Without `traced`, keep neither."""
        self.seed = seed
        self.now = Milliseconds(0)
        self.rng = random.Random(seed)
        self.reached: Counter[str] = Counter()
        self.steps = 0
        self._queue: list[tuple[int, int, Callable[[], object]]] = []
        self._entries = 0
        self._digest = blake2b(digest_size=16)
        self._verbose = verbose
        self._traced = traced
        self.lines: list[str] = []

    def after(self, delay_ms: int, action: Callable[[], object]) -> None:
        """Schedule an action after a delay, following any actions that are already queued for that time."""
        self._entries += 1
        heapq.heappush(self._queue, (self.now + max(0, delay_ms), self._entries, action))

    def run(self, until: int) -> None:
        """Run all events up to the time `until`."""
        while self.step(until):
            pass
        self.now = Milliseconds(until)

    def step(self, until: int) -> bool:
        """Run the next event if it is due by `until`, and return whether there was one."""
        if not self._queue or self._queue[0][0] > until:
            return False
        at, _, action = heapq.heappop(self._queue)
        self.now = Milliseconds(at)
        self.steps += 1
        action()
        return True

    def delay(self, low_ms: int, high_ms: int) -> int:
        """Draw a delay between the bounds, favouring short delays."""
        return low_ms + int((high_ms - low_ms) * self.rng.random() ** 3)

    def chance(self, probability: float) -> bool:
        """Return True with the given probability."""
        return self.rng.random() < probability

    def trace(self, who: str, what: str) -> None:
        """Add a line to the trace."""
        if not self._traced:
            return
        line = f"{self.now / 1000:10.3f} {who:12} {what}"
        self._digest.update(line.encode())
        if self._verbose:
            self.lines.append(line)

    def digest(self) -> str:
        """Return the digest of the trace so far."""
        return self._digest.hexdigest()
