"""Find the failed starts to which `start-retry-delay` applies, and calculate when each retry is due."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from cib.values.attribute_names import fail_count_name, last_failure_name, start_retries_name
from cib.values.scalars import interval_ms_or, leading_integer, score_or
from pengine.constants import PRIMITIVE, RESTART, RESTART_CONTAINER, STOPPED
from pengine.document.cluster_state import HistoryEntry
from pengine.status.operation_result import RC_NOT_CONFIGURED
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.operation_settings import find_operation, on_fail, operation_meta

START_RETRY_DELAY = "start-retry-delay"
BACKOFF_MAX_S = 300
"""The delay stops doubling at this value."""
_CLOCK_SKEW_S = 60


class FailedStart(NamedTuple):
    """A node on which the start of a primitive failed. `due` is the Unix time from which it may be retried."""

    resource: Resource
    node: Node
    due: int
    is_fatal: bool
    """Whether the agent returned "not configured", which bans the resource from all nodes."""

    @property
    def name(self) -> str:
        return recorded_name(self.resource)


def recorded_name(resource: Resource) -> str:
    """Return the name under which a primitive's failures are recorded. Anonymous clone instances share one name."""
    return resource.id if resource.settings.unique else resource.base_id


def failed_starts(cluster: Cluster) -> Iterator[FailedStart]:
    """Yield the failed starts of the primitives that should run but were assigned to no node."""
    unplaced = {
        recorded_name(each): each
        for each in cluster.by_id.values()
        if START_RETRY_DELAY in each.meta and each.placement.assigned is None and _may_retry(each)
    }
    for name, resource in unplaced.items():
        for node in cluster.nodes:
            history = cluster.history(name, node.name_lower)
            failures = {
                each.task: each for each in (history.entries if history else ()) if each.id.endswith("_last_failure_0")
            }
            is_fatal = "start" in failures and failures["start"].rc == RC_NOT_CONFIGURED
            failed_at = _failure_time(name, node, failures) if node.available() or (is_fatal and node.online) else None
            if failed_at is not None and _is_recoverable(cluster, resource, node):
                # A failure in the future means that the clock was set back, which is common soon after a boot.
                is_future = failed_at > cluster.now + _CLOCK_SKEW_S
                due = cluster.now if is_future else failed_at + _delay_s(resource, node)
                yield FailedStart(resource, node, due, is_fatal)


def _may_retry(resource: Resource) -> bool:
    return (
        resource.kind == PRIMITIVE
        and interval_ms_or(resource.meta[START_RETRY_DELAY]) > 0
        and resource.managed
        and resource.settings.target_role != STOPPED
        and not (resource.removed or resource.not_run)
        and not (resource.is_connection and resource.launcher is None)  # the DC retries connections by itself
    )


def _failure_time(name: str, node: Node, failures: dict[str, HistoryEntry]) -> int | None:
    """Return when a resource's start failed on a node. Return None if it did not, or if a stop has failed there."""
    if "stop" in failures or score_or(node.attributes.get(fail_count_name(name, "stop", 0))):
        return None
    if score_or(node.attributes.get(fail_count_name(name, "start", 0))):
        return leading_integer(node.attributes.get(last_failure_name(name, "start", 0))) or 0
    # A hard error bans the resource even without a fail count.
    return (failures["start"].last_change or 0) if "start" in failures else None


def _is_recoverable(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether the start's `on-fail` policy asks for recovery, and not for a block, stop, standby or fencing."""
    meta = operation_meta(cluster, resource, "start", 0, find_operation(resource, "start", 0, True), node)
    return on_fail(cluster, resource, "start", 0, meta.get("on-fail")) in (RESTART, RESTART_CONTAINER)


def _delay_s(resource: Resource, node: Node) -> int:
    first_s = max(1, interval_ms_or(resource.meta[START_RETRY_DELAY]) // 1000)
    retries = max(0, score_or(node.attributes.get(start_retries_name(recorded_name(resource)))))
    return max(first_s, min(first_s << min(retries, BACKOFF_MAX_S.bit_length()), BACKOFF_MAX_S))
