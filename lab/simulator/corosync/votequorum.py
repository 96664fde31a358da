"""The votequorum state of one simulated Corosync instance, and its notifications to the client."""

from __future__ import annotations

from collections.abc import Callable

from heartbeat.corosync.events import QuorumSaid
from heartbeat.corosync.messages import RingId
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.world import World

LAG_MS = (0, 30)
LONG_LAG_MS = (100, 1500)
"""The usual and the occasional long delay of a quorum notification."""
WINDOW_MS = 3_000
"""The value of last_man_standing_window."""


class Votequorum:
    """The quorum state of one Corosync instance."""

    def __init__(self, world: World, expected: int) -> None:
        self.expected = expected
        self.tie_breaker = 0
        """The ID of the node that breaks a tie, among the members of the last ring with a majority."""
        self.word = QuorumSaid(RingId(0, 0), quorate=False)
        self._world = world
        self._give: Callable[[QuorumSaid], None] | None = None
        self._busy_until = 0
        self._said_at = 0

    def track(self, give: Callable[[QuorumSaid], None]) -> None:
        """Subscribe a client to the current quorum state and all later changes."""
        self._give = give
        self.publish(self.word)

    def publish(self, word: QuorumSaid) -> None:
        """Notify the client of a quorum state. Notifications are ordered, but independent of group events."""
        world, give = self._world, self._give
        self.word, self._said_at = word, world.now
        if give is not None:
            lag = world.delay(*(LONG_LAG_MS if world.chance(0.05) else LAG_MS))
            self._busy_until = max(self._busy_until, world.now + lag)
            world.after(self._busy_until - world.now, lambda: give(word))

    def window_may_end(self, members: int, conf: CorosyncConf) -> None:
        """Lower the expected votes once a ring has kept quorum for the last man standing window."""
        if self.word.quorate and self._world.now - self._said_at >= WINDOW_MS and members < self.expected:
            self.expected = max(members, 1 if conf.auto_tie_breaker else 2)
