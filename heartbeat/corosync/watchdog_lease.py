"""Lets a node feed its watchdog in a quorate partition that is not a majority of the nodes (pure core).

docs/design/fencing.md, "Watchdogs on Corosync", explains why no other partition counts on the node's reset meanwhile.
"""

from heartbeat.corosync.timeouts import Timeouts
from heartbeat.messages import Quorum
from ipc.time_units import Milliseconds


class MinorityLease:
    """A time-limited permission to keep feeding the watchdog after the node's partition has lost its majority but kept
    quorum.

    The node must obtain the permission beforehand, while it is still in a majority. Any loss of quorum ends it.
    """

    def __init__(self) -> None:
        self._renewed_at: Milliseconds | None = None
        self._applies = False

    def renew(self, quorum: Quorum, answered: Milliseconds, timeouts: Timeouts, now: Milliseconds) -> None:
        """Renew the permission to feed the watchdog, if the quorum state allows it.

        `answered` is the send time of a status message that all current members have acknowledged.
        """
        is_half = quorum.undisputed and 2 * quorum.votes == quorum.expected
        self._applies = is_half or quorum.by_device
        if quorum.basis == "majority":
            self._renewed_at = answered
        elif self._renewed_at is not None and self._applies:
            # After a longer gap, the device may have voted for another partition in between.
            is_late = quorum.by_device and now - self._renewed_at > timeouts.watchdog_ms
            self._renewed_at = None if is_late else max(self._renewed_at, answered)

    def revoke(self) -> None:
        """Withdraw the permission to feed the watchdog without a majority, until the node has been in a
        majority again.
        """
        self._renewed_at = None

    def holds(self, timeouts: Timeouts, now: Milliseconds) -> bool:
        """Return whether the watchdog may be fed."""
        return self._applies and self._renewed_at is not None and now - self._renewed_at <= timeouts.token_ms
