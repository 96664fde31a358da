"""The membership protocol's timeouts and delays, derived from the timeouts in ha.cf."""

import msgspec

FEW_PEERS = 4
"""Up to this number of peers, no work is delayed to reduce load."""

SILENT_MS = 1000
"""A shorter silence is not worth a query of the fence devices, unless deadtime is short too."""

WATCHDOG_S_MIN = 2
"""The minimum watchdog timeout. A shorter one would reboot a machine that is merely busy."""
FEED_MS_MAX = 500
"""The longest interval between writes to the watchdog."""
_FEEDS_IN_TIMEOUT = 20


def watchdog_timeout_ms(silence_ms: int) -> int:
    """Return a watchdog timeout that covers a communication gap of `silence_ms`, rounded up to whole seconds."""
    return 1000 * max(WATCHDOG_S_MIN, -(-silence_ms // 1000))


def feed_interval_ms(watchdog_ms: int) -> int:
    """Return the interval at which to feed a watchdog with this timeout, or with an unknown timeout of 0.

    Feeding can stop up to one interval early and resume up to one interval late. With a short timeout, a long interval
    would therefore reset the surviving nodes while Corosync forms a new ring.
    """
    return min(FEED_MS_MAX, watchdog_ms // _FEEDS_IN_TIMEOUT or FEED_MS_MAX)


class Timing(msgspec.Struct, frozen=True):
    """The timeouts from ha.cf and the values derived from them, in milliseconds."""

    keepalive_ms: int
    warntime_ms: int
    deadtime_ms: int
    initdead_ms: int

    @property
    def quiet_ms(self) -> int:
        """The silence that shows that an incarnation has ended, if the same machine has started a new one."""
        return max(3 * self.keepalive_ms, min(5 * self.keepalive_ms, self.deadtime_ms)) // 2

    @property
    def silent_ms(self) -> int:
        """The silence after which a member's fence devices are queried. One lost heartbeat does not reach it."""
        return max(self.quiet_ms, min(SILENT_MS, self.deadtime_ms // 3))

    @property
    def resume_ms(self) -> int:
        """How long a paused member waits for absent nodes. It would stop its resources after deadtime."""
        return min(self.initdead_ms, (self.deadtime_ms + self.keepalive_ms) // 2)

    @property
    def resend_ms(self) -> int:
        """The interval at which a node that has proposed a new membership resends the proposal to members that have not
        replied.
        """
        return max(10, min(100, self.keepalive_ms // 4))

    @property
    def round_ms(self) -> int:
        """The timeout for one round of voting on a new cluster membership.

        It is short enough for two rounds to fit into deadtime. If no new membership is agreed by then, the node gives
        up its outdated one.
        """
        return max(3 * self.resend_ms, min(2 * self.keepalive_ms, 2000, self.deadtime_ms // 3))

    @property
    def takeover_ms(self) -> int:
        """How long a node waits for a higher-ranked node to propose a new membership before it makes the proposal
        itself.

        The wait is multiplied by the number of higher-ranked nodes.
        """
        return max(20, min(500, self.keepalive_ms))

    @property
    def settle_ms(self) -> int:
        """The time that heartbeats need to catch up with a membership change.

        Each heartbeat lists the peers that its sender can reach, and during this time those lists may be outdated.
        """
        return 2 * self.keepalive_ms

    def gap_ms(self, peers: int) -> int:
        """Return the minimum interval between the extra heartbeats that announce a state change ahead of schedule.

        The interval grows with the number of peers, because each peer must process them.
        """
        least = min(50, max(10, self.keepalive_ms // 10))
        return max(least, min(20 * (peers - FEW_PEERS), self.keepalive_ms))

    def loss_ms(self, peers: int) -> int:
        """Return how long to wait before telling the other nodes that a peer has been lost.

        The node that coordinates membership changes usually detects the loss itself within this time, so the message is
        rarely needed.
        """
        return 2 * self.read_delay_ms(peers)

    def search_interval_ms(self, peers: int, *, is_stable: bool = False) -> int:
        """Return the minimum interval between searches for the best set of mutually reachable nodes to form a
        membership.

        The delay lets one search cover updates from many peers. It is longer while the current membership is intact
        (`is_stable`), because every starting node changes the heartbeats of all peers.
        """
        shortest = min(self.resend_ms, max(0, peers - FEW_PEERS) // 2)
        return max(shortest, self.loss_ms(peers)) if is_stable else shortest

    def growth_ms(self, peers: int) -> int:
        """Return how long to wait after a membership change before admitting more nodes.

        Each change costs a DC election and a rejoin of all controllers.
        """
        return min(4 * self.keepalive_ms, 80 * max(0, peers - FEW_PEERS))

    def read_delay_ms(self, peers: int) -> int:
        """Return how long socket reads may be delayed so that several heartbeats are read together.

        Waking the process costs several times as much as a read.
        """
        return min(
            self.keepalive_ms // 8, (self.deadtime_ms - self.keepalive_ms) // 16, 3 * max(0, peers - 2 * FEW_PEERS)
        )
