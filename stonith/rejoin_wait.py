"""Gives a lost node time to rejoin, counted from the moment at which its fence device answers.

An outage can hide both a node and its device. An agent that retries the device would reset the node as soon as the
network returns.
"""

from __future__ import annotations

from ipc.time_units import Milliseconds
from stonith.agent_call_queue import DeviceRun
from stonith.device import Device, QueryAction

REJOIN_MS = 1500
"""The time for an ARP retry and a heartbeat."""
REMOTE_RETURN_MS = 2000
"""The time for a TCP retry and a TLS handshake, within which a reachable remote node answers a ping."""
_SLOW_PORTS_MS_MAX = 10_000
_PROMPT_MS = 1000
"""An answer counts as late if it takes this much longer than usual."""
_QUERY_INTERVAL_MS = 2000


def rejoin_ms(deadtime_ms: int, *, on_corosync: bool) -> int:
    """Return how long a healthy node needs to become a member again after the network has returned.

    Corosync uses a link only after up to three pings, which it sends a quarter of the token timeout apart.
    """
    least_ms = min(REJOIN_MS, deadtime_ms // 2)
    return least_ms + deadtime_ms // 3 if on_corosync else max(least_ms, deadtime_ms // 8)


def slow_ports_ms(outage_ms: int) -> int:
    """Return the extra wait after a long outage, because a restarted switch enables its ports one by one."""
    return min(outage_ms // 4, _SLOW_PORTS_MS_MAX)


class DeviceContact:
    """Tracks since when a fence device has been answering the queries of one fencing attempt."""

    def __init__(self, device: Device, timeout_ms: int, usual_ms: int, since: int, now: Milliseconds) -> None:
        """Begin the queries. The device may have been unreachable `since` that time, and usually takes `usual_ms`."""
        self.device = device
        self.action: QueryAction = "status"
        """The next query. An agent whose `status` is broken may still be able to fence, so `monitor` is tried too."""
        self.timeout_ms = timeout_ms
        """The timeout of the next query."""
        self.answering_since: Milliseconds | None = None
        self.outage_ms = 0
        """How long the device was unreachable before it began to answer."""
        self.says_off = False
        """Whether the last query reported the target as off."""
        self._usual_ms = usual_ms
        self._silent_since = since
        self._restarts_until = now + timeout_ms
        self._failures = 0

    def failed(self, run: DeviceRun, now: Milliseconds) -> bool:
        """Record a failed query, and return whether another one should be tried."""
        self._interrupt(now - run.took_ms(now))
        self._failures += 1
        self.says_off = False
        self.action = "monitor"
        self.timeout_ms -= run.took_ms(now)
        return run.action == "status" and self.timeout_ms > 0

    def answered(self, run: DeviceRun, now: Milliseconds, *, is_off: bool) -> None:
        """Record the device's answer. A query that stalled counts as an outage."""
        took_ms = run.took_ms(now)
        if took_ms > self._prompt_ms and now - took_ms < self._restarts_until:
            self._interrupt(now - took_ms)
        self.resume(now)
        self._usual_ms = took_ms
        self.says_off = is_off
        if self._failures == 1:
            self.action = "status"  # The failure may have been due to the outage.

    def resume(self, at: Milliseconds) -> None:
        """Record that the device has been answering since `at`, unless it already was."""
        if self.answering_since is None:
            self.answering_since = at
            self.outage_ms = max(0, at - self._silent_since - self._prompt_ms)

    def next_query_at(self, before: int, now: Milliseconds) -> Milliseconds | None:
        """Return when to repeat the query, or None if it might not end `before` that time."""
        at = Milliseconds(now + _QUERY_INTERVAL_MS)
        return at if at + self._prompt_ms <= before else None

    @property
    def _prompt_ms(self) -> int:
        return self._usual_ms * 3 // 2 + _PROMPT_MS

    def _interrupt(self, at: int) -> None:
        if self.answering_since is not None:
            self.answering_since = None
            self._silent_since = at
