"""The timeouts that are written to the files of a new cluster. A file that omits a timeout does not use them."""

from __future__ import annotations

from msgspec import Struct

TOLERATED_FAULT_MS = 8000
"""The network outage or stall that `PATIENT` tolerates on both stacks."""
_KEEPALIVES_IN_DEADTIME = 6


class InitialTimeouts(Struct, frozen=True, kw_only=True):
    """The timeouts for both stacks. Corosync uses `token_ms` instead of `keepalive_ms` and `deadtime_ms`."""

    keepalive_ms: int
    deadtime_ms: int
    token_ms: int
    initdead_ms: int
    knet_ping_ms: int = 0
    """The interval between Corosync's pings, or 0 for its default, which is a quarter of the token timeout.

    Corosync uses a link again only after three pings. Rare pings would miss the working periods of a flapping link.
    """

    @property
    def warntime_ms(self) -> int:
        """The silence after which the native stack logs a late heartbeat."""
        return self.deadtime_ms // 2

    @property
    def native_initdead_ms(self) -> int:
        """`initdead_ms`, extended if necessary to twice the native stack's deadtime."""
        return max(self.initdead_ms, 2 * self.deadtime_ms)

    def with_deadtime(self, seconds: int) -> InitialTimeouts:
        """Return these timeouts with another deadtime and token timeout. 0 changes nothing."""
        if not seconds:
            return self
        wanted_ms = seconds * 1000
        return InitialTimeouts(
            keepalive_ms=self.keepalive_ms if wanted_ms == self.deadtime_ms else wanted_ms // _KEEPALIVES_IN_DEADTIME,
            deadtime_ms=wanted_ms,
            token_ms=wanted_ms,
            initdead_ms=self.initdead_ms,
            knet_ping_ms=min(self.knet_ping_ms, wanted_ms // 4),
        )


PATIENT = InitialTimeouts(keepalive_ms=500, deadtime_ms=12_000, token_ms=9000, initdead_ms=150_000, knet_ping_ms=500)
"""The default. It also tolerates a node that boots two minutes after the others.

The token timeout alone must cover a stall, because a node rejoins the cluster after a longer one.
"""
FAST = InitialTimeouts(keepalive_ms=500, deadtime_ms=3000, token_ms=3000, initdead_ms=30_000)
"""The timeouts of `crm cluster init --fast-failover`. They must remain equal to the defaults of release 1.0."""
