"""Calculates the time from a node's failure until its fencing is complete.

The wait for a watchdog, SBD's start delay and timeouts, and the drill's estimate all come from here:

    failure -> detection -> earlier levels -> fencing delays -> the device acts -> msgwait or watchdog -> fenced
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import takewhile

from msgspec import Struct

from heartbeat.protocol_timeouts import watchdog_timeout_ms
from stonith.device import Device
from stonith.events import DevicesChanged
from stonith.fence_race import DeviceSpeed, failure_ms, lease_holder, turn_needs
from stonith.fencing_plan import configured_device_sets

OWN_SLOT_MS = 10_000
"""The timeout for reading this node's own SBD slot after a fencing delay."""
_OVERHEAD_MS = 5000
"""The time allowed for electing a DC, running the scheduler and starting the fence agent."""
_TIMEOUT_S_MIN = 60
_WATCHDOG_TIMEOUTS = 2
"""A node is down this many watchdog timeouts after a majority continued without it.

It stops feeding within half a timeout and resets one timeout later. The rest is a margin for a late device and clock
drift.
"""


def race_delay_ms(deadtime_ms: int) -> int:
    """Return the unit in which configured fencing delays are judged."""
    return max(5000, deadtime_ms // 6 + 3000)


def race_winner(nodes: Iterable[str], running_on: Callable[[str], int]) -> str:
    """Return the node that fences first unless delays decide. It runs the most resources, or has the lowest name."""
    return min(nodes, key=lambda node: (-running_on(node), node))


def watchdog_wait_ms(configured_ms: int, watchdog_ms: int) -> int:
    """Return how long watchdog fencing takes. `configured_ms` is fencing-watchdog-timeout."""
    return max(configured_ms, _WATCHDOG_TIMEOUTS * watchdog_ms)


def power_timeout_for(msgwait_s: int) -> int:
    """Return the power_timeout that fence_sbd needs: 1.2 times msgwait, rounded up to seconds."""
    return -(-msgwait_s * 12 // 10)


def _seconds(milliseconds: int) -> int:
    return -(-milliseconds // 1000)


class Layout(Struct, frozen=True):
    """The properties of the cluster stack that the timeline depends on."""

    deadtime_ms: int
    """The time until a silent node is declared lost."""
    has_fence_race: bool
    """Whether both nodes of a partitioned pair can keep quorum and try to fence."""
    quorum_device_ms: int = 0
    """How long Corosync may then wait for its quorum device."""

    @property
    def longest_detection_ms(self) -> int:
        """The latest time at which the survivors continue without a failed node."""
        return self.deadtime_ms + self.quorum_device_ms


class Timeline(Struct, frozen=True):
    """The fencing times of a cluster."""

    layout: Layout
    fencing: DevicesChanged
    timeout_ms: int
    """The property fencing-timeout."""
    priority_delay_ms: int = 0
    """The property priority-fencing-delay."""
    msgwait_s: int = 0
    """The longest msgwait of the SBD disks, or 0 if it is unknown."""

    @property
    def shortest_sbd_timeout_s(self) -> int:
        """The lowest fencing-timeout that automatic SBD timing accepts."""
        return max(power_timeout_for(self.msgwait_s), _TIMEOUT_S_MIN)

    @property
    def sbd_timeout_s(self) -> int:
        """The recommended fencing-timeout for SBD. Fencing delays do not count towards that timeout."""
        return self.shortest_sbd_timeout_s + _seconds(self.layout.deadtime_ms)

    def last_message_s(self, nodes: Iterable[str]) -> int:
        """Return the latest time after the failure of one of `nodes` at which its SBD message is written.

        sbd clears its slot when it starts. A rebooted node that starts sbd earlier can therefore be reset again.
        """
        names = list(nodes)
        delay_ms = max(map(self._longest_wait_for_sbd_ms, names, reversed(names)), default=0)
        return _seconds(self.layout.longest_detection_ms + delay_ms + _OVERHEAD_MS)

    def start_delay_s(self, nodes: Iterable[str]) -> int:
        """Return how long a rebooted node waits, so that it does not join while it is still being fenced."""
        return self.last_message_s(nodes) + self.msgwait_s

    def uses_sbd(self, target: str) -> bool:
        """Return whether any way to fence a node includes SBD."""
        return any(device.is_sbd for way in self._ways(target) for device in way)

    def expected_ms(
        self, target: str, peer: str, *, has_priority: bool, wins_race: bool, answer_ms: int, last_ms: int
    ) -> int:
        """Estimate the time from the detection of a node's power loss until the node counts as fenced.

        `peer` is the other node of a pair. `answer_ms` is the fence device's response time, and `last_ms` is the
        duration of the node's last fencing. The latter replaces the estimate if it is longer, unless the duration of
        the device's action is known.
        """
        total_ms = 0
        priority_ms = self.priority_delay_ms if has_priority else 0
        for way in self._ways(target):
            first = way[0]
            drawn_ms = sum(first.delay_range_ms(target)) // 2
            if first.only_listens:
                total_ms += drawn_ms + self._failure_ms(first)
                continue
            if first.is_sbd:  # A power device reports that the target is off, which ends all delays.
                holder = lease_holder(self.fencing, (peer, target), {target: wins_race, peer: not wins_race}, {})
                total_ms += self._wait_ms(
                    peer, target, way, drawn_ms + priority_ms, holder if not priority_ms else target
                )
            msgwait_ms = 1000 * self.msgwait_s * sum(each.is_sbd for each in way)
            is_known = msgwait_ms and all(each.is_sbd for each in way)
            return max(0 if is_known else last_ms, total_ms + answer_ms + msgwait_ms)
        if not self.fencing.watchdog_ms:
            return total_ms
        watchdog_ms = watchdog_timeout_ms(self.layout.longest_detection_ms)
        return max(total_ms, watchdog_wait_ms(self.fencing.watchdog_ms, watchdog_ms))

    def _longest_wait_for_sbd_ms(self, target: str, peer: str) -> int:
        """Return the time until the first SBD device acts if all devices before it time out, or 0 without one."""
        total_ms = 0
        for way in self._ways(target):
            drawn_ms = way[0].delay_range_ms(target)[1]
            if not any(device.is_sbd for device in way):
                total_ms += drawn_ms + sum(map(self._failure_ms, way))
                continue
            wait_ms = self._wait_ms(peer, target, way, drawn_ms + self.priority_delay_ms, holder=target)
            earlier = takewhile(lambda device: not device.is_sbd, way)
            return total_ms + wait_ms + sum(map(self._failure_ms, earlier))
        return 0

    def _wait_ms(self, by: str, target: str, way: list[Device], delay_ms: int, holder: str) -> int:
        """Return the time from the detection until the node `by` uses `way`, if `holder` holds the lease."""
        delay_ms += sum(each.agent_delay_ms for each in way)
        if not self.layout.has_fence_race or holder == by:
            return delay_ms
        first = turn_needs(self.fencing, by, lambda _: DeviceSpeed(), timeout_ms=self.timeout_ms)
        return max(delay_ms, first.delay_ms + first.window_ms + first.gap_ms)

    def _failure_ms(self, device: Device) -> int:
        return failure_ms(device, self.timeout_ms)

    def _ways(self, target: str) -> list[list[Device]]:
        return configured_device_sets(self.fencing, target)
