"""Calculates which node of a partitioned pair should survive, and how much time each needs to fence the other.

The cluster stack turns the needs of both nodes into a lease (`heartbeat.lease_terms`). docs/design/fence-lease.md has
the safety argument.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from itertools import zip_longest
from typing import NamedTuple

from cib.values.scalars import interval_ms_or
from heartbeat.lease_terms import STALL_MS, TurnNeeds
from stonith.agent_metadata import ASSUMED, FenceAgentMetadata
from stonith.device import Device
from stonith.events import DevicesChanged
from stonith.fencing_plan import configured_device_sets

_DECISION_MS = 3000
"""The time allowed for a new view, the DC's election, a scheduler run and the agent's start."""
_STATUS_MS_ASSUMED = 1000
_STATUS_STEP_MS = 250
"""Query times are rounded up to this step, so that the terms of the lease rarely change."""
_SBD_WRITE_MS = 2000
"""The time until the peer can read an SBD message. It then no longer fences, although it may not have reset yet."""
_KDUMP_MS_DEFAULT = 60_000


class DeviceSpeed(NamedTuple):
    """A fence device's metadata and measured times. None means that a time has not been measured."""

    metadata: FenceAgentMetadata = ASSUMED
    status_ms: int | None = None
    power_off_ms: int | None = None


def assumed_power_off_ms(device: Device, speed: DeviceSpeed, timeout_ms: int) -> int:
    """Return how long a device may take to cut the power: twice its measured time, or its agent's `power_timeout`.

    `timeout_ms` is fencing-timeout, which applies if the agent's timeout is disabled.
    """
    if device.agent == "fence_sbd":
        return _SBD_WRITE_MS
    if speed.power_off_ms is not None:
        return 2 * speed.power_off_ms
    configured = device.parameters.get("power_timeout") or device.parameters.get("power-timeout")
    return interval_ms_or(configured, speed.metadata.power_timeout_ms) or device.timeout_ms("off", timeout_ms)


def failure_ms(device: Device, timeout_ms: int) -> int:
    """Return the longest time that a device takes to fail. `timeout_ms` is fencing-timeout."""
    limit_ms = max(device.timeout_ms("reboot", timeout_ms), device.timeout_ms("off", timeout_ms))
    if not device.only_listens:
        return limit_ms
    return min(limit_ms, device.attempts("off") * interval_ms_or(device.parameters.get("timeout"), _KDUMP_MS_DEFAULT))


def turn_needs(
    fencing: DevicesChanged,
    target: str,
    speed_of: Callable[[Device], DeviceSpeed],
    *,
    timeout_ms: int,
    priority_delay_ms: int = 0,
    rejoin_ms: int = 0,
    scheduling_ms: int = 0,
) -> TurnNeeds:
    """Return the time that a node needs to fence `target` with the slowest of its fencing levels.

    `scheduling_ms` is the extra time that a large configuration or `transition-delay` adds before the request.
    """
    needs = [TurnNeeds(0, 0, _DECISION_MS, STALL_MS)]
    listening_ms = 0
    for way in configured_device_sets(fencing, target):
        least_ms, most_ms = delay_range_ms(way, target)
        if way[0].only_listens:
            listening_ms += most_ms + sum(failure_ms(each, timeout_ms) for each in way)
            continue
        speeds = [speed_of(each) for each in way]
        # A device that cannot be queried during the silence gives the peer its time to rejoin only afterwards.
        is_queried = way[0].is_sbd or any(each.metadata.supports("status") for each in speeds)
        before_ms = listening_ms + (0 if is_queried else rejoin_ms)
        *earlier_ms, last_ms = (assumed_power_off_ms(*each, timeout_ms) for each in zip(way, speeds, strict=True))
        queries_ms = sum(-(-(each.status_ms or _STATUS_MS_ASSUMED) // _STATUS_STEP_MS) for each in speeds)
        window_ms = _DECISION_MS + scheduling_ms + 2 * _STATUS_STEP_MS * queries_ms + sum(earlier_ms)
        gap_ms = STALL_MS + max([last_ms, *earlier_ms])
        needs.append(TurnNeeds(before_ms + least_ms, before_ms + most_ms + priority_delay_ms, window_ms, gap_ms))
    return TurnNeeds(
        delay_ms=max(each.delay_ms for each in needs),
        longest_delay_ms=max(each.longest_delay_ms for each in needs),
        window_ms=max(each.window_ms for each in needs),
        gap_ms=max(each.gap_ms for each in needs),
    )


def lease_holder(
    fencing: DevicesChanged, pair: tuple[str, str], running: Mapping[str, int], priorities: Mapping[str, int]
) -> str:
    """Return the node that should survive a partition.

    It has the higher priority, or else the shorter delays, or else runs more resources, or else has the lower name.
    `priorities` is empty without priority-fencing-delay.
    """
    one, other = pair
    delays = zip_longest(_acting_delays_ms(fencing, other), _acting_delays_ms(fencing, one), fillvalue=(0, 0))
    waits = dict(zip(pair, next((each for each in delays if each[0] != each[1]), ((0, 0), (0, 0))), strict=True))
    return min(pair, key=lambda node: (-priorities.get(node, 0), waits[node], -running.get(node, 0), node))


def _acting_delays_ms(fencing: DevicesChanged, target: str) -> list[tuple[int, int]]:
    return [delay_range_ms(way, target) for way in configured_device_sets(fencing, target) if not way[0].only_listens]


def delay_range_ms(way: list[Device], target: str) -> tuple[int, int]:
    """Return the shortest and the longest configured delay of a fencing level, including the agents' `delay`."""
    agents_ms = sum(each.agent_delay_ms for each in way)
    least, most = way[0].delay_range_ms(target)
    return least + agents_ms, most + agents_ms
