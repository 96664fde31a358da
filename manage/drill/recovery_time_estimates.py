"""Estimates the duration of recovery actions from past operations and from the configuration."""

from __future__ import annotations

from collections.abc import Iterable

from cib.values.attribute_names import base_name
from cib.values.scalars import interval_ms_or, leading_integer
from crmd.incidents.operation_timings import Timed, newest
from crmd.recorded.transition_actions import meta
from crmd.remote_messages import emptied_ms, silence_ms
from manage.configuration.fencing_check import single_devices
from manage.drill.failover_simulation import is_fencing
from manage.drill.forecast_inputs import Evidence
from pengine.graph import RSC_OP, Action
from stonith.device import Device, is_same_node
from stonith.events import DevicesChanged


class Durations:
    """Estimates how long the steps of a recovery take, in milliseconds.

    An operation that was never observed counts as 0.
    """

    def __init__(self, in_status: Iterable[Timed], evidence: Evidence, fencing: DevicesChanged) -> None:
        self._evidence, self._fencing = evidence, fencing
        self._last = newest([*in_status, *(each for one in evidence.starts for each in one.operations)])
        self._longest: dict[tuple[str, str], int] = {}
        for each in self._last.values():
            key = each.resource, each.task
            self._longest[key] = max(each.took_ms, self._longest.get(key, 0))

    def last(self, resource: str, node: str, task: str) -> Timed | None:
        """Return the most recent successful run of an operation on a node, or None if no such run is known."""
        return self._last.get((resource, node, task))

    def recovery_delay(self, *, remote: bool, fences: bool) -> int:
        """Return the time from the failure of a member or remote node until recovery begins."""
        deadtime, grace = self._evidence.deadtime_ms, self._evidence.stop_grace_ms
        if not remote:
            return deadtime + (0 if fences else grace)
        sought = 2 * silence_ms(deadtime)  # The connection times out, and then all members probe the node.
        return sought if fences else sought + emptied_ms(deadtime, grace)

    def connection_attempts(self, members: int) -> int:
        """Return how long it takes for `members` nodes to try in turn to connect to a dead remote node."""
        return members * silence_ms(self._evidence.deadtime_ms)

    def estimate(self, action: Action) -> int:
        """Estimate an action's duration from its last run on the same node, or else from the slowest other node."""
        node = action.node_name or ""
        if is_fencing(action):
            return self._estimate_fencing(node, 1000 * (leading_integer(meta(action, "priority_fencing_delay")) or 0))
        if action.kind != RSC_OP or action.resource is None:
            return 0
        name = base_name(action.resource.id)
        task = "stop" if action.task == "demote" else action.task  # Demote times are not recorded.
        there = self.last(name, node, task)
        took = there.took_ms if there is not None else self._longest.get((name, task), 0)
        return took + (0 if action.task == "monitor" else leading_integer(meta(action, "start_delay")) or 0)

    def _estimate_fencing(self, node: str, spared_ms: int) -> int:
        """Estimate how long it takes to fence a node.

        The result is the larger of two values: the duration of the node's last fencing, and the sum of the configured
        delays and the fence device's last response time.
        """
        devices = single_devices(node, self._fencing.devices)
        if not devices:
            return self._fencing.watchdog_ms
        told = (each for check in self._evidence.checks for each in check.answers)
        answer = max((each.took_ms for each in told if is_same_node(each.target, node)), default=0)
        done = (each for each in self._evidence.fencings if is_same_node(each.target, node) and each.has_fenced)
        last = next((1000 * (each.when - each.asked) for each in done if each.asked), 0)
        return max(last, spared_ms + _delay_ms(devices[0], node) + answer)


def _delay_ms(device: Device, node: str) -> int:
    """Return a device's average fencing delay, including the agent's own `delay` parameter."""
    base = device.delay_base_ms(node)
    longest = max(base, interval_ms_or(device.parameters.get("pcmk_delay_max")))
    return (base + longest) // 2 + interval_ms_or(device.parameters.get("delay"))
