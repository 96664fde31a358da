"""The times that membership keeps, derived from those of ha.cf."""

from dataclasses import dataclass

FEW_PEERS = 4
"""With no more than these nothing is put off for the sake of the others."""

WATCHDOG_S_MIN = 2
"""A shorter watchdog timeout would reboot a machine that is merely busy."""


def watchdog_timeout_ms(silence_ms: int) -> int:
    """Return the watchdog timeout for nodes that may not hear each other for this long. Devices count in seconds."""
    return 1000 * max(WATCHDOG_S_MIN, -(-silence_ms // 1000))


@dataclass(frozen=True, slots=True)
class Timing:
    """The times of ha.cf, and what follows from them. All in milliseconds."""

    keepalive_ms: int
    warntime_ms: int
    deadtime_ms: int
    initdead_ms: int

    @property
    def resend_ms(self) -> int:
        """How long a coordinator waits before it asks again those that did not answer."""
        return max(10, min(100, self.keepalive_ms // 4))

    @property
    def round_ms(self) -> int:
        """How long a round may last. Two fit into deadtime, after which a node without agreement leaves its view."""
        return max(3 * self.resend_ms, min(2 * self.keepalive_ms, 2000, self.deadtime_ms // 3))

    @property
    def takeover_ms(self) -> int:
        """How long the next in order waits for the one before to propose what both want."""
        return max(20, min(500, self.keepalive_ms))

    @property
    def settle_ms(self) -> int:
        """How long after an installation what members say of each other may still be on its way."""
        return 2 * self.keepalive_ms

    def gap_ms(self, peers: int) -> int:
        """The least time between two heartbeats that are sent early. Each is work for all these peers."""
        least = min(50, max(10, self.keepalive_ms // 10))
        return max(least, min(20 * (peers - FEW_PEERS), self.keepalive_ms))

    def loss_ms(self, peers: int) -> int:
        """How long the word of a loss waits for a view without the lost. All notice a death within a rest or so, the
        coordinator too: then the others need not tell each other."""
        return 2 * self.rest_ms(peers)

    def look_ms(self, peers: int) -> int:
        """The least time between two searches for a better view: news come from all peers together."""
        return min(self.resend_ms, max(0, peers - FEW_PEERS) // 2)

    def growth_ms(self, peers: int) -> int:
        """How long a new view takes in nobody: each view costs an election, and a join of all its members."""
        return min(4 * self.keepalive_ms, 80 * max(0, peers - FEW_PEERS))

    def rest_ms(self, peers: int) -> int:
        """How long heartbeats may wait unread: to be woken for each costs several times what reading it does."""
        return min(
            self.keepalive_ms // 8, (self.deadtime_ms - self.keepalive_ms) // 16, 3 * max(0, peers - 2 * FEW_PEERS)
        )
