"""The timeouts of a cluster on Corosync. Every timeout that depends on corosync.conf is calculated here. Pure.

Sources: corosync.conf(5) and corosync-qdevice(8).
"""

from msgspec import Struct

from heartbeat.config.corosync_conf import Section, parse, with_value
from heartbeat.config.corosync_nodes import number
from heartbeat.corosync.quorum_settings import QuorumSettings, read_quorum
from heartbeat.corosync.rounds import IDLE_INTERVALS
from heartbeat.protocol_timeouts import watchdog_timeout_ms

TOKEN_MS_DEFAULT = 3000
KEEPALIVES_IN_TOKEN = 4
_COEFFICIENT_MS_DEFAULT = 650
_STOP_MS = 5000
"""The minimum time allowed for stopping resources on a node that has lost the quorum device's vote."""


class Timeouts(Struct, frozen=True):
    """Corosync's effective timeouts, and the timeouts that Pacekeeper derives from them."""

    token_ms: int
    """The effective token timeout, including `token_coefficient` for each node beyond two."""
    consensus_ms: int
    device_ms: int = 0
    """How long a new ring may wait for the quorum device (`sync_timeout`). It delivers no message meanwhile."""

    @property
    def deadtime_ms(self) -> int:
        """The time until a silent node is removed from the ring."""
        return self.token_ms + self.consensus_ms

    @property
    def keepalive_ms(self) -> int:
        """The interval between a node's periodic messages."""
        return max(10, self.token_ms // KEEPALIVES_IN_TOKEN)

    @property
    def acknowledgement_age_ms(self) -> int:
        """The greatest age of a node's last acknowledged message when a link fails, which is two idle rounds."""
        return round(2 * IDLE_INTERVALS * self.keepalive_ms)

    @property
    def silence_ms(self) -> int:
        """How long the loss of one node can interrupt communication between the surviving nodes."""
        return self.deadtime_ms + self.device_ms

    @property
    def watchdog_ms(self) -> int:
        """A watchdog timeout that is long enough for the surviving nodes not to reset when another node is lost."""
        return watchdog_timeout_ms(self.silence_ms)

    @property
    def stop_grace_ms(self) -> int:
        """The minimum `stop-grace`, which is the time allowed for a partition without quorum to stop its resources.

        It takes into account that the losing partition may receive the quorum device's decision later than the winning
        one.
        """
        return self.device_ms + _STOP_MS if self.device_ms else 0

    def stall_ms(self, *, is_new_ring: bool) -> int:
        """Return how long the Corosync ring may be silent before it counts as stuck.

        The time allows for the loss of a second node while a new ring is forming.
        """
        return self.deadtime_ms + (self.silence_ms if is_new_ring else self.deadtime_ms)

    def device_arbitrates(self, quorum: QuorumSettings) -> bool:
        """Return whether watchdog fencing can rely on the quorum device to leave only one partition with quorum.

        This requires that a node notices the loss of the device within half the watchdog timeout. Noticing takes up to
        two device heartbeats, each 0.8 times the device's `timeout`. With `wait_for_all`, the result is always False,
        because a node may then keep the device's vote after losing contact with the device.
        """
        if quorum.device is None or quorum.wait_for_all:
            return False
        return quorum.device.timeout_ms * 8 // 5 < self.watchdog_ms // 2


def read_timeouts(root: Section) -> Timeouts:
    """Return the timeouts that Corosync uses with this file. Raises BadConf."""
    token_ms = configured_token_ms(root) + max(0, len(root.below("nodelist.node")) - 2) * coefficient_ms(root)
    consensus_ms = number(root, "totem.consensus", 0) or default_consensus_ms(token_ms)
    device = read_quorum(root).device
    return Timeouts(token_ms, consensus_ms, device.sync_timeout_ms if device else 0)


def configured_token_ms(root: Section) -> int:
    """Return the base token timeout, `totem.token`.

    It excludes the time that Corosync adds per node (`token_coefficient`). Raises BadConf.
    """
    return number(root, "totem.token", 0) or TOKEN_MS_DEFAULT


def coefficient_ms(root: Section) -> int:
    """Return the time that each node beyond two adds to the token timeout. Raises BadConf."""
    return number(root, "totem.token_coefficient", _COEFFICIENT_MS_DEFAULT)


def default_consensus_ms(token_ms: int) -> int:
    """Return the default consensus timeout, which is also the minimum that corosync.conf(5) allows."""
    return token_ms * 6 // 5


def with_token(text: str, token_ms: int) -> str:
    """Return the text of corosync.conf with `totem.token` set to `token_ms`. Raises BadConf."""
    return with_scaled_consensus(text, with_value(text, "totem.token", str(token_ms)))


def with_scaled_consensus(before: str, after: str) -> str:
    """Adjust the consensus timeout after an edit of corosync.conf has changed the token timeout.

    Return the text `after`, with any explicit consensus timeout multiplied by the same factor as the token timeout.
    Raises BadConf.
    """
    root = parse(after)
    if not number(root, "totem.consensus", 0):
        return after
    old, new = read_timeouts(parse(before)), read_timeouts(root)
    return with_value(after, "totem.consensus", str(-(-old.consensus_ms * new.token_ms // old.token_ms)))
