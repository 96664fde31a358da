"""Calculates the time from a node's failure until its fencing is complete.

The wait for a watchdog, SBD's start delay and timeouts, and the drill's estimate all come from here:

    failure -> detection -> earlier levels -> delays and the lease -> the device acts -> msgwait or watchdog -> fenced
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import takewhile
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from heartbeat.lease_terms import TurnNeeds, lease_terms
from heartbeat.protocol_timeouts import SILENT_MS, watchdog_timeout_ms
from stonith.agent_metadata import FenceAgentMetadata
from stonith.device import Device
from stonith.events import DevicesChanged
from stonith.fence_race import DeviceSpeed, delay_range_ms, failure_ms, lease_holder, turn_needs
from stonith.fencing_plan import configured_device_sets
from stonith.power_agents import is_authoritative, reports_power
from stonith.power_answers import SILENCE_PAUSE_MS

NodeFailure = Literal["off", "hang", "reset"]
"""A node loses power, falls silent while it has power, or is fenced while it is still a member."""

OWN_SLOT_MS = 10_000
"""The timeout for reading this node's own SBD slot after a fencing delay."""
USUAL_AGENT = FenceAgentMetadata(actions=("off", "on", "reboot", "status"), parameters=("port",))
"""The metadata that estimates assume if an agent's own is not available."""
_OVERHEAD_MS = 5000
"""The time allowed for electing a DC, running the scheduler and starting the fence agent."""
_TIMEOUT_S_MIN = 60
_WATCHDOG_TIMEOUTS = 2
"""A node is down this many watchdog timeouts after a majority continued without it.

It stops feeding within half a timeout and resets one timeout later. The rest is a margin for a late device and clock
drift.
"""


def watchdog_wait_ms(configured_ms: int, watchdog_ms: int) -> int:
    """Return how long watchdog fencing takes. `configured_ms` is fencing-watchdog-timeout."""
    return max(configured_ms, _WATCHDOG_TIMEOUTS * watchdog_ms)


def power_timeout_for(msgwait_s: int) -> int:
    """Return the power_timeout that fence_sbd needs: 1.2 times msgwait, rounded up to seconds."""
    return -(-msgwait_s * 12 // 10)


def _seconds(milliseconds: int) -> int:
    return -(-milliseconds // 1000)


def _unmeasured(_device: Device, _target: str) -> DeviceSpeed:
    return DeviceSpeed(USUAL_AGENT)


class Layout(Struct, frozen=True):
    """The properties of the cluster stack that the timeline depends on."""

    deadtime_ms: int
    """The time until a silent node is declared lost."""
    has_fence_race: bool
    """Whether both nodes of a partitioned pair can keep quorum and try to fence."""
    quorum_device_ms: int = 0
    """How long Corosync may then wait for its quorum device."""
    acknowledgement_age_ms: int = 0
    """The time by which the fencing lease extends deadtime."""
    on_corosync: bool = False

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
    speed_of: Callable[[Device, str], DeviceSpeed] = _unmeasured
    """Returns a device's metadata and measured times for a target."""

    @property
    def shortest_sbd_timeout_s(self) -> int:
        """The lowest fencing-timeout that automatic SBD timing accepts."""
        return max(power_timeout_for(self.msgwait_s), _TIMEOUT_S_MIN)

    @property
    def sbd_timeout_s(self) -> int:
        """The recommended fencing-timeout for SBD. Fencing delays do not count towards that timeout."""
        return self.shortest_sbd_timeout_s + _seconds(self.layout.deadtime_ms)

    def last_message_s(self, target: str, nodes: Iterable[str]) -> int:
        """Return the latest time after the failure of `target`, one of `nodes`, at which its SBD message is written.

        sbd clears its slot when it starts. A rebooted node that starts sbd earlier can therefore be reset again. The
        lease's retry slots are not included. They can be minutes away, and a node that joins withdraws the fencing.
        """
        peer = next((each for each in nodes if each != target), "")
        wait_ms = self._longest_wait_for_sbd_ms(target, peer)
        return _seconds(self.layout.longest_detection_ms + wait_ms + _OVERHEAD_MS)

    def start_delay_s(self, nodes: Iterable[str]) -> int:
        """Return how long a rebooted node waits, so that it does not join while it is still being fenced."""
        names = list(nodes)
        return max(self.last_message_s(each, names) for each in names or [""]) + self.msgwait_s

    def uses_sbd(self, target: str) -> bool:
        """Return whether any way to fence a node includes SBD."""
        return any(device.is_sbd for way in self._ways(target) for device in way)

    def lease_wait_ms(self, holder: str, peer: str) -> int:
        """Return how long after the detection `peer` may first send a command, if `holder` holds the lease."""
        if not self.layout.has_fence_race:
            return 0
        return lease_terms(holder, self._needs(peer), self._needs(holder)).second_opens_ms - self.layout.deadtime_ms

    def _needs(self, target: str) -> TurnNeeds:
        needs = turn_needs(self.fencing, target, lambda each: self.speed_of(each, target), timeout_ms=self.timeout_ms)
        return replace(needs, detection_ms=self.layout.deadtime_ms + self.layout.acknowledgement_age_ms)

    def detection_ms(self, target: str, failure: NodeFailure) -> int:
        """Estimate the time from a member's failure until the other members continue without it."""
        deadtime_ms = self.layout.deadtime_ms
        if self.layout.on_corosync or failure == "hang":
            return deadtime_ms
        if failure == "reset":
            return min(deadtime_ms, SILENT_MS)
        way = self._proving_way(target)
        if way is None:
            return deadtime_ms
        return min(deadtime_ms, SILENT_MS + SILENCE_PAUSE_MS + 2 * self._status_ms(way, target))

    def expected_ms(
        self, target: str, failure: NodeFailure, *, peer: str, holder: str, has_priority: bool, last_ms: int
    ) -> int:
        """Estimate the time from the detection of a node's failure until the node counts as fenced.

        In a fence race, `peer` is the other node and `holder` holds the lease. `last_ms` is the duration of the node's
        last fencing. It replaces the estimate if it is longer, unless the duration of the device's action is known.
        """
        if failure == "off" and (proving := self._proving_way(target)) is not None:
            return self._status_ms(proving, target)
        total_ms = 0
        for way in self._ways(target):
            least_ms, most_ms = delay_range_ms(way, target)
            delay_ms = (least_ms + most_ms) // 2
            if way[0].only_listens:
                total_ms += delay_ms + self._failure_ms(way[0])
                continue
            if failure == "off" and all(reports_power(each, self.speed_of(each, target).metadata) for each in way):
                return total_ms + self._status_ms(way, target)  # The answer "off" ends all delays.
            is_race = failure != "reset" and self.layout.has_fence_race and bool(peer)
            if failure != "reset" and has_priority:
                delay_ms += self.priority_delay_ms
            elif is_race and holder == peer:
                delay_ms = least_ms
            total_ms = max(total_ms + delay_ms, self.lease_wait_ms(target, peer) if is_race and holder != peer else 0)
            actions_ms = [self._action_ms(each, target) for each in way]
            if None in actions_ms:
                return max(last_ms, total_ms + self._status_ms(way, target) + sum(filter(None, actions_ms)))
            return total_ms + sum(filter(None, actions_ms))
        if not self.fencing.watchdog_ms:
            return total_ms
        watchdog_ms = watchdog_timeout_ms(self.layout.longest_detection_ms)
        return max(total_ms, watchdog_wait_ms(self.fencing.watchdog_ms, watchdog_ms))

    def _proving_way(self, target: str) -> list[Device] | None:
        """Return the first fencing level whose answers can prove that a node is switched off."""
        ways = self._ways(target)
        return next(
            (way for way in ways if all(is_authoritative(d, self.speed_of(d, target).metadata) for d in way)), None
        )

    def _status_ms(self, way: list[Device], target: str) -> int:
        return max(self.speed_of(each, target).status_ms or 0 for each in way)

    def _action_ms(self, device: Device, target: str) -> int | None:
        """Return how long a device takes to fence a running node, or None if that is unknown."""
        speed = self.speed_of(device, target)
        if device.is_sbd and self.msgwait_s:
            return (speed.status_ms or 0) + 1000 * self.msgwait_s
        return speed.power_off_ms

    def _longest_wait_for_sbd_ms(self, target: str, peer: str) -> int:
        """Return the time until the first SBD device acts if all devices before it time out, or 0 without one."""
        total_ms = 0
        priority_ms = self.priority_delay_ms
        may_hold = priority_ms or lease_holder(self.fencing, (target, peer), {target: 1}, {}) == target
        lease_ms = self.lease_wait_ms(target, peer) if may_hold else 0
        for way in self._ways(target):
            total_ms += delay_range_ms(way, target)[1]
            if not way[0].only_listens:
                total_ms = max(total_ms + priority_ms, lease_ms)
                priority_ms = priority_ms if self.layout.has_fence_race else 0  # A race applies it to each level.
            total_ms += sum(map(self._failure_ms, takewhile(lambda device: not device.is_sbd, way)))
            if any(device.is_sbd for device in way):
                return total_ms
        return 0

    def _failure_ms(self, device: Device) -> int:
        return failure_ms(device, self.timeout_ms)

    def _ways(self, target: str) -> list[list[Device]]:
        return configured_device_sets(self.fencing, target)
