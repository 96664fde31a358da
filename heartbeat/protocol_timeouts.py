"""The membership protocol's timeouts and delays, derived from the timeouts in ha.cf."""

from dataclasses import dataclass

FEW_PEERS = 4
"""Up to this number of peers, no work is delayed to reduce load."""

WATCHDOG_S_MIN = 2
"""The minimum watchdog timeout. A shorter one would reboot a machine that is merely busy."""


def watchdog_timeout_ms(silence_ms: int) -> int:
    """Return a watchdog timeout that covers a communication gap of `silence_ms`, rounded up to whole seconds."""
    return 1000 * max(WATCHDOG_S_MIN, -(-silence_ms // 1000))


@dataclass(frozen=True, slots=True)
class Timing:
    """The timeouts from ha.cf and the values derived from them, in milliseconds."""

    keepalive_ms: int
    warntime_ms: int
    deadtime_ms: int
    initdead_ms: int

    @property
    def resend_ms(self) -> int:
        """The interval at which a coordinator resends its proposal to members that have not replied."""
        return max(10, min(100, self.keepalive_ms // 4))

    @property
    def round_ms(self) -> int:
        """The timeout of a voting round. Two rounds fit into deadtime, after which a node gives up its view."""
        return max(3 * self.resend_ms, min(2 * self.keepalive_ms, 2000, self.deadtime_ms // 3))

    @property
    def takeover_ms(self) -> int:
        """How long a node waits for each higher-ranked node to propose a view before proposing it itself."""
        return max(20, min(500, self.keepalive_ms))

    @property
    def settle_ms(self) -> int:
        """How long after a new view the members' reports of their reachable peers may still be outdated."""
        return 2 * self.keepalive_ms

    def gap_ms(self, peers: int) -> int:
        """Return the minimum interval between early heartbeats. It grows with the number of peers that process them."""
        least = min(50, max(10, self.keepalive_ms // 10))
        return max(least, min(20 * (peers - FEW_PEERS), self.keepalive_ms))

    def loss_ms(self, peers: int) -> int:
        """Return how long to delay announcing a lost peer.

        The coordinator usually detects the loss and proposes a view within this time, which makes announcements from
        all other nodes unnecessary.
        """
        return 2 * self.read_delay_ms(peers)

    def search_interval_ms(self, peers: int) -> int:
        """Return the minimum interval between searches for a better view, which batches simultaneous updates."""
        return min(self.resend_ms, max(0, peers - FEW_PEERS) // 2)

    def growth_ms(self, peers: int) -> int:
        """Return how long a new view waits before admitting more nodes. Each view costs an election and a full join."""
        return min(4 * self.keepalive_ms, 80 * max(0, peers - FEW_PEERS))

    def read_delay_ms(self, peers: int) -> int:
        """Return how long reads may be delayed to batch heartbeats. A wake-up costs several times as much as a read."""
        return min(
            self.keepalive_ms // 8, (self.deadtime_ms - self.keepalive_ms) // 16, 3 * max(0, peers - 2 * FEW_PEERS)
        )
