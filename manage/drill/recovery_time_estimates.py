"""Estimates the duration of recovery actions from past operations and from the configuration."""

from __future__ import annotations

import copy
from collections.abc import Iterable
from typing import NamedTuple

from msgspec.structs import replace

from cib.document import Document
from cib.values.attribute_names import base_name
from cib.values.scalars import leading_integer
from crmd.incidents.operation_timings import Timed, newest
from crmd.recorded.transition_actions import meta
from crmd.remote_messages import emptied_ms, silence_ms
from heartbeat.messages import ClusterSettings
from manage.drill.failover_simulation import is_fencing
from manage.drill.forecast_inputs import Evidence
from manage.fencing.devices.fencing_timeline import timeline_of
from pengine.graph import RSC_OP, Action
from pengine.working_set.cluster_model import Cluster
from stonith.device import Device, is_same_node
from stonith.fence_race import DeviceSpeed, lease_holder
from stonith.power_off_times import power_off_ms
from stonith.timeline import USUAL_AGENT, Layout, NodeFailure, Timeline


def observed_timeline(document: Document, evidence: Evidence, *, has_fence_race: bool) -> Timeline:
    """Return the fencing times of a cluster, with the observed speed of its devices."""
    status_ms: dict[tuple[str, str], int] = {}
    for answer in (each for check in evidence.checks for each in check.answers if each.ok):
        key = answer.device, answer.target.lower()
        status_ms[key] = max(answer.took_ms, status_ms.get(key, 0))

    def speed_of(device: Device, target: str) -> DeviceSpeed:
        metadata = evidence.fence_agents.get(device.agent, USUAL_AGENT)
        return DeviceSpeed(metadata, status_ms.get((device.id, target.lower())), power_off_ms(document, device, target))

    on_corosync = evidence.messaging is not None and evidence.messaging.engine == "corosync"
    layout = Layout(
        evidence.deadtime_ms, has_fence_race, evidence.quorum_device_ms, evidence.acknowledgement_age_ms, on_corosync
    )
    return replace(timeline_of(document, layout, evidence.msgwait_s), speed_of=speed_of)


class _FencingRoles(NamedTuple):
    favoured: str
    """The node of a pair whose fencing waits for priority-fencing-delay."""
    pair: tuple[str, ...] = ()
    """The two nodes of a fence race, if there can be one."""
    holder: str = ""


def _fencing_roles(timeline: Timeline, cluster: Cluster) -> _FencingRoles:
    voters = [node for node in cluster.nodes if not node.is_remote_kind]
    priorities = {node.name: node.priority for node in voters} if timeline.priority_delay_ms else {}
    is_delayed = len(voters) == 2 and len(set(priorities.values())) > 1
    favoured = max(priorities, key=priorities.__getitem__) if is_delayed else ""
    if not timeline.layout.has_fence_race:
        return _FencingRoles(favoured)
    devices = {each.id for each in timeline.fencing.devices}
    running = {node.name: sum(base_name(each.id) not in devices for each in node.running) for node in voters}
    pair = (voters[0].name, voters[1].name)
    return _FencingRoles(favoured, pair, lease_holder(timeline.fencing, pair, running, priorities))


class Durations:
    """Estimates how long the steps of a recovery take, in milliseconds.

    An operation that was never observed counts as 0.
    """

    def __init__(self, in_status: Iterable[Timed], evidence: Evidence, timeline: Timeline, cluster: Cluster) -> None:
        self._evidence = evidence
        self._timeline = timeline
        self._roles = _fencing_roles(timeline, cluster)
        self._failures: dict[str, NodeFailure] = {}
        self._last = newest([*in_status, *(each for one in evidence.starts for each in one.operations)])
        self._longest: dict[tuple[str, str], int] = {}
        for each in self._last.values():
            key = each.resource, each.task
            self._longest[key] = max(each.took_ms, self._longest.get(key, 0))

    def after(self, failure: NodeFailure, lost: Iterable[str]) -> Durations:
        """Return the estimates for a recovery from this failure of the `lost` nodes."""
        estimates = copy.copy(self)
        estimates._failures = dict.fromkeys(lost, failure)  # noqa: SLF001
        return estimates

    def last(self, resource: str, node: str, task: str) -> Timed | None:
        """Return the most recent successful run of an operation on a node, or None if no such run is known."""
        return self._last.get((resource, node, task))

    def recovery_delay(self, node: str, *, remote: bool, fences: bool) -> int:
        """Return the time from the failure of a member or remote node until recovery begins."""
        deadtime, grace = self._evidence.deadtime_ms, self._evidence.stop_grace_ms
        if not remote:
            return self._timeline.detection_ms(node, self._failures.get(node, "hang")) if fences else deadtime + grace
        sought = 2 * silence_ms(deadtime)  # The connection times out, and then all members probe the node.
        return sought if fences else sought + emptied_ms(deadtime, grace)

    def stop_delay(self, stop_ms: int, *, remote: bool) -> int:
        """Return the time that stops of `stop_ms` on an unfenced node add to `recovery_delay`."""
        deadtime, grace = self._evidence.deadtime_ms, self._evidence.stop_grace_ms
        if remote:
            return emptied_ms(deadtime, max(grace, stop_ms)) - emptied_ms(deadtime, grace)
        return max(0, ClusterSettings(deadtime, stop_grace_ms=grace).stop_wait_ms(stop_ms) - grace)

    def connection_attempts(self, members: int) -> int:
        """Return how long it takes for `members` nodes to try in turn to connect to a dead remote node."""
        return members * silence_ms(self._evidence.deadtime_ms)

    def estimate(self, action: Action) -> int:
        """Estimate an action's duration from its last run on the same node, or else from the slowest other node."""
        node = action.node_name or ""
        if is_fencing(action):
            has_priority = bool(leading_integer(meta(action, "priority_fencing_delay")))
            return self._fencing_ms(node, self._failures.get(node, "reset"), has_priority=has_priority)
        if action.kind != RSC_OP or action.resource is None:
            return 0
        name = base_name(action.resource.id)
        task = "stop" if action.task == "demote" else action.task  # Demote times are not recorded.
        there = self.last(name, node, task)
        took = there.took_ms if there is not None else self._longest.get((name, task), 0)
        return took + (0 if action.task == "monitor" else leading_integer(meta(action, "start_delay")) or 0)

    def hang_delay_ms(self, node: str) -> int:
        """Return how much later a member is fenced if it hangs than if it loses power."""

        def fenced_after_ms(failure: NodeFailure) -> int:
            fencing_ms = self._fencing_ms(node, failure, has_priority=node == self._roles.favoured)
            return self._timeline.detection_ms(node, failure) + fencing_ms

        return fenced_after_ms("hang") - fenced_after_ms("off")

    def _fencing_ms(self, node: str, failure: NodeFailure, *, has_priority: bool) -> int:
        done = (each for each in self._evidence.fencings if is_same_node(each.target, node) and each.has_fenced)
        last_ms = next((1000 * (each.when - each.asked) for each in done if each.asked), 0)
        pair = self._roles.pair
        return self._timeline.expected_ms(
            node,
            failure,
            peer=next(each for each in pair if each != node) if node in pair else "",
            holder=self._roles.holder,
            has_priority=has_priority,
            last_ms=last_ms,
        )
