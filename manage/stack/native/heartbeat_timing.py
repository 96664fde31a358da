"""Recommend keepalive and deadtime from the nodes' measurements, and change them on a running cluster.

Throughout a change, every node's deadtime remains several times every node's keepalive. All nodes first adopt the
shorter keepalive and the longer deadtime of the old and new settings, and only then the new settings. An interrupted
change can be repeated.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from crmd.client import Client
from crmd.client_errors import ClientError
from crmd.messages import FilesChanged
from heartbeat.config.initial_timeouts import PATIENT, TOLERATED_FAULT_MS
from heartbeat.file_changes import MeasuredDay, MeasureTimes, SetTimes, TimesNow
from ipc import exit_codes

MEASURED_MS_MIN = 3_600_000
MARGIN = 4
DEADTIME_MS_MIN = 150
BEATS = 7
"""The number of heartbeats per deadtime, unless keepalive reaches its minimum or maximum."""
KEEPALIVE_MS_MAX = 2000
KEEPALIVE_MS_A_NODE = 4
"""The minimum keepalive per cluster node, so that no node receives more than 250 heartbeats a second."""
_ROUND_MS = 50


class Proposal(Struct, frozen=True):
    """A recommended deadtime, and the reason why it should not be shorter."""

    deadtime_ms: int
    why: str


def times_of(client: Client) -> tuple[dict[str, TimesNow], tuple[str, ...]]:
    """Return each member's heartbeat timing data, and the names of the offline nodes.

    Raises ClientError if a member does not report its timing.
    """
    answer = client.change_files(None, trial=True)
    reported = {each.node: each.taken.now.times if each.taken.now is not None else None for each in answer.members}
    if unable := [name for name, times in reported.items() if times is None]:
        raise ClientError(exit_codes.UNAVAILABLE, f"cannot read the heartbeat timing of {', '.join(unable)}")
    return {name: times for name, times in reported.items() if times is not None}, answer.off


def measure(client: Client, *, on: bool) -> None:
    """Start measuring daemon stalls and network round-trip times on all members.

    If `on` is false, stop measuring and discard the results. Raises ClientError.
    """
    _require_success(client.change_files(MeasureTimes(on)))


def worst_of(times: TimesNow) -> MeasuredDay:
    """Combine a node's daily measurements into one record with the longest pause and round trip."""
    days = times.days or (MeasuredDay(0),)
    paused, slowest = max(days, key=lambda day: day.pause_ms), max(days, key=lambda day: day.round_trip_us)
    measured_ms = sum(day.measured_ms for day in days)
    return MeasuredDay(paused.day, measured_ms, paused.pause_ms, paused.pause_at, slowest.round_trip_us, slowest.peer)


def missing_ms(nodes: Mapping[str, TimesNow]) -> int:
    """Return how much longer the nodes must measure before a deadtime can be recommended."""
    return max(0, MEASURED_MS_MIN - min(worst_of(times).measured_ms for times in nodes.values()))


def propose(nodes: Mapping[str, TimesNow]) -> Proposal:
    """Recommend a deadtime. A cluster that tolerates brief outages keeps that tolerance, which cannot be measured."""
    measured = measured_minimum(nodes)
    kept_ms = min(PATIENT.deadtime_ms, *(times.deadtime_ms for times in nodes.values()))
    if kept_ms > max(TOLERATED_FAULT_MS, measured.deadtime_ms):
        return Proposal(kept_ms, "tolerates brief network outages and rare stalls, which measurements do not predict")
    return measured


def measured_minimum(nodes: Mapping[str, TimesNow]) -> Proposal:
    """Return the shortest deadtime that the latency measurements taken so far allow.

    This does not check that the nodes have measured for long enough; use `missing_ms` for that.
    """
    floors = [Proposal(DEADTIME_MS_MIN, "the recommended minimum deadtime for any cluster")]
    floors.append(
        Proposal(
            BEATS * KEEPALIVE_MS_A_NODE * len(nodes),
            f"the shortest deadtime that avoids excessive heartbeat traffic between {len(nodes)} nodes",
        )
    )
    for name, times in nodes.items():
        worst = worst_of(times)
        pause_ms, trip_ms = worst.pause_ms, -(-worst.round_trip_us // 1000)
        floors.append(
            Proposal(MARGIN * pause_ms, f"{MARGIN} times the longest process pause ({pause_ms} ms) measured on {name}")
        )
        trip = f"{MARGIN} times the round trip of {trip_ms} ms from {name} to {worst.peer}"
        floors.append(Proposal(MARGIN * trip_ms, trip))
    highest = max(floors, key=lambda floor: floor.deadtime_ms)
    return Proposal(-(-highest.deadtime_ms // _ROUND_MS) * _ROUND_MS, highest.why)


def keepalive_for(deadtime_ms: int) -> int:
    """Return the keepalive interval that suits a deadtime."""
    if deadtime_ms == PATIENT.deadtime_ms:
        return PATIENT.keepalive_ms
    return min(KEEPALIVE_MS_MAX, max(10, deadtime_ms // BEATS // 10 * 10))


def set_times(client: Client, nodes: Mapping[str, TimesNow], deadtime_ms: int) -> None:
    """Set deadtime, and a matching keepalive interval, on all members.

    `nodes` holds each member's current timing data, as returned by `times_of`. Raises ClientError.
    """
    wanted = SetTimes(keepalive_for(deadtime_ms), deadtime_ms)
    between = SetTimes(
        min(wanted.keepalive_ms, *(times.keepalive_ms for times in nodes.values())),
        max(wanted.deadtime_ms, *(times.deadtime_ms for times in nodes.values())),
    )
    for step in dict.fromkeys((between, wanted)):
        _require_success(client.change_files(step))


def _require_success(answer: FilesChanged) -> None:
    if answer.problems:
        text = (
            "the change failed on some nodes, but the nodes can still communicate. Fix the problem and run "
            "the command again"
        )
        raise ClientError(exit_codes.ERROR, text, answer.problems)
