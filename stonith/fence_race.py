"""Decides when each node of a partitioned pair may fence its peer.

Both nodes make the same calculation from the settings of both, so that one is first and the other is second by at least
the race delay. docs/design/fencing.md has the safety argument.
"""

from __future__ import annotations

from itertools import zip_longest

from msgspec import Struct

from ipc.time_units import Milliseconds
from stonith.agent_call_queue import DeviceRun
from stonith.device import Device, QueryAction
from stonith.events import DevicesChanged, Race
from stonith.fencing_plan import configured_device_sets

_RACE_DELAY_MS_MIN = 5000
_RACE_LEAD_MS_MIN = 3000
_KEEPALIVES_IN_DEADTIME = 6
_REJOIN_MS = 1500
"""The time for an ARP retry and a heartbeat."""
REMOTE_RETURN_MS = 2000
"""The time for a TCP retry and a TLS handshake, within which a reachable remote node answers a ping."""
_SLOW_PORTS_MS_MAX = 10_000
_SECOND_EXTRA_MS_MAX = 80_000
"""Exceeds the DC's longest pause between two attempts plus `_SLOW_PORTS_MS_MAX`."""
_PROMPT_MS = 1000
"""A reachable device is expected to answer within this time."""
_QUERY_INTERVAL_MS = 2000


def race_delay_ms(deadtime_ms: int) -> int:
    """Return how much longer one node of a partitioned pair waits, so that its peer can fence first.

    The nodes detect the partition up to one keepalive apart, so a long deadtime needs a longer delay.
    """
    return max(_RACE_DELAY_MS_MIN, deadtime_ms // _KEEPALIVES_IN_DEADTIME + _RACE_LEAD_MS_MIN)


def rejoin_ms(deadtime_ms: int, *, on_corosync: bool) -> int:
    """Return how long a healthy node needs to become a member again after the network has returned.

    Corosync uses a link only after up to three pings, which it sends a quarter of the token timeout apart.
    """
    least_ms = min(_REJOIN_MS, deadtime_ms // 2)
    return least_ms + deadtime_ms // 3 if on_corosync else max(least_ms, deadtime_ms // 8)


def slow_ports_ms(outage_ms: int) -> int:
    """Return the extra wait after a long outage, because a restarted switch enables its ports one by one."""
    return min(outage_ms // 4, _SLOW_PORTS_MS_MAX)


class Turn(Struct, frozen=True):
    """A node's place in a fence race."""

    is_first: bool
    wait_ms: int
    configured_ms: int
    """The part of the wait that the administrator configured, which applies even if the target is off."""


def turn_in_race(
    race: Race, fencing: DevicesChanged, me: str, target: str, way: list[Device], drawn_ms: int, priority_ms: int
) -> Turn:
    """Return when `me` may fence `target` with the devices in `way`.

    `drawn_ms` is the first device's delay, including its random part. `priority_ms` is priority-fencing-delay if the
    target has the higher priority. Only this node knows that, so it waits behind the turn that the peer takes without
    priorities. So does a node that was paused. Otherwise the shorter device delay is first, and then the node that runs
    more resources.
    """
    ours = _fencing_ways(fencing, target)
    theirs = _fencing_ways(fencing, me)
    own_delays = [_delay_range_ms(each, target) for each in ours]
    peer_delays = [_delay_range_ms(each, me) for each in theirs]
    verdicts = [own < peer for own, peer in zip_longest(own_delays, peer_delays, fillvalue=(0, 0)) if own != peer]
    is_first = verdicts[0] if verdicts else race.runs_more
    if fencing.levels and way in ours:
        del peer_delays[ours.index(way) + 1 :]
    peer_ms = max((least for least, _ in peer_delays), default=0)
    own_ms = _delay_range_ms(way, target)[0]
    lead_ms = race_delay_ms(race.deadtime_ms)
    if is_first and (priority_ms or race.is_late):
        is_first = False
        peer_ms = max([own_ms + lead_ms, *(most for _, most in peer_delays)])
    # The first node omits the random part, which could only bring the two turns together.
    configured_ms = own_ms if is_first else priority_ms + drawn_ms + sum(each.agent_delay_ms for each in way)
    wait_ms = configured_ms if is_first else max(configured_ms, peer_ms + lead_ms)
    if race.is_disputed and not verdicts:
        # The peer may take the same place, so use a time that it cannot choose.
        wait_ms += lead_ms // 2 if is_first else lead_ms * (1 if me < target else 2)
    uses_network = not all(device.is_sbd for each in (way, *ours, *theirs) for device in each)
    return Turn(is_first, wait_ms + (race.rejoin_ms if uses_network else 0), configured_ms)


def _fencing_ways(fencing: DevicesChanged, target: str) -> list[list[Device]]:
    return [way for way in configured_device_sets(fencing, target) if not way[0].only_listens]


def _delay_range_ms(way: list[Device], target: str) -> tuple[int, int]:
    agents_ms = sum(each.agent_delay_ms for each in way)
    least, most = way[0].delay_range_ms(target)
    return least + agents_ms, most + agents_ms


class RaceWait:
    """The wait for a node's turn, which counts only from the moment at which its fence device answers.

    An agent that was started earlier would act as soon as the network returns, whatever its turn.
    """

    def __init__(
        self, turn: Turn, device: Device, timeout_ms: int, since: Milliseconds, now: Milliseconds, *, is_alone: bool
    ) -> None:
        """Begin the wait. The device has not answered `since` that time. `is_alone` means that it fences by itself."""
        self.device = device
        self.action: QueryAction = "status"
        """The next query. An agent whose `status` is broken may still be able to fence, so `monitor` is tried too."""
        self.timeout_ms = timeout_ms
        """The timeout of the next query."""
        self.until = now
        self._turn = turn
        self._is_alone = is_alone
        self._began = now
        self._restarts_until = now + timeout_ms
        self._silent_since: Milliseconds | None = since
        self._took_ms = 0
        self._failures = 0

    def failed(self, run: DeviceRun, now: Milliseconds) -> bool:
        """Record a failed query, and return whether another one should be tried."""
        if self._silent_since is None:
            self._silent_since = run.started
        self._failures += 1
        self.action = "monitor"
        self.timeout_ms -= run.took_ms(now)
        return run.action == "status" and self.timeout_ms > 0

    def answered(self, run: DeviceRun, now: Milliseconds, *, is_off: bool) -> Milliseconds:
        """Record the device's answer, and return the time of the next query or else the end of the wait."""
        took_ms = run.took_ms(now)
        has_stalled = took_ms > self._took_ms * 3 // 2 + _PROMPT_MS and now - took_ms < self._restarts_until
        since = run.started if self._silent_since is None and has_stalled else self._silent_since
        self._silent_since = None
        self._took_ms = took_ms
        if self._failures == 1:
            self.action = "status"  # The failure may have been due to the outage.
        if is_off and self._is_alone:
            self.until = Milliseconds(self._began + self._turn.configured_ms)
        elif since is not None:
            late_ms = max(0, now - since - _PROMPT_MS)
            # The pauses between the peer's retries grow with the outage, but are shorter than the outage so far.
            extra_ms = slow_ports_ms(late_ms) if self._turn.is_first else min(2 * late_ms, _SECOND_EXTRA_MS_MAX)
            self.until = Milliseconds(max(self.until, now + self._turn.wait_ms + extra_ms))
        return Milliseconds(min(self.until, now + _QUERY_INTERVAL_MS))
