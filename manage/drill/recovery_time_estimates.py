"""Estimates the duration of recovery actions from past operations and from the configuration."""

from __future__ import annotations

from collections.abc import Iterable

from cib.values.attribute_names import base_name
from cib.values.scalars import leading_integer
from crmd.incidents.operation_timings import Timed, newest
from crmd.recorded.transition_actions import meta
from crmd.remote_messages import emptied_ms, silence_ms
from manage.drill.failover_simulation import is_fencing
from manage.drill.forecast_inputs import Evidence
from pengine.graph import RSC_OP, Action
from stonith.device import is_same_node
from stonith.timeline import Timeline


class Durations:
    """Estimates how long the steps of a recovery take, in milliseconds.

    An operation that was never observed counts as 0.
    """

    def __init__(self, in_status: Iterable[Timed], evidence: Evidence, timeline: Timeline, racers: list[str]) -> None:
        """`racers` holds the two nodes of a fence race, beginning with the one that runs more resources."""
        self._evidence = evidence
        self._timeline = timeline
        self._racers = racers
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
            return self._estimate_fencing(
                node, has_priority=bool(leading_integer(meta(action, "priority_fencing_delay")))
            )
        if action.kind != RSC_OP or action.resource is None:
            return 0
        name = base_name(action.resource.id)
        task = "stop" if action.task == "demote" else action.task  # Demote times are not recorded.
        there = self.last(name, node, task)
        took = there.took_ms if there is not None else self._longest.get((name, task), 0)
        return took + (0 if action.task == "monitor" else leading_integer(meta(action, "start_delay")) or 0)

    def _estimate_fencing(self, node: str, *, has_priority: bool) -> int:
        told = (each for check in self._evidence.checks for each in check.answers)
        answer = max((each.took_ms for each in told if is_same_node(each.target, node)), default=0)
        done = (each for each in self._evidence.fencings if is_same_node(each.target, node) and each.has_fenced)
        last = next((1000 * (each.when - each.asked) for each in done if each.asked), 0)
        peer = next((each for each in self._racers if each != node), "")
        return self._timeline.expected_ms(
            node, peer, has_priority=has_priority, wins_race=node in self._racers[:1], answer_ms=answer, last_ms=last
        )
