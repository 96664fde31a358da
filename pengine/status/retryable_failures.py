"""Find the failures that keep a resource stopped and may be retried, and calculate when each retry is due."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from cib.catalogue.initial_defaults import RECOVERY_POLICY, START_RETRY_DELAY
from cib.values.attribute_names import (
    FAIL_COUNT,
    STABLE_S,
    FailureName,
    failures_of,
    granted_retry_name,
    start_retries_name,
)
from cib.values.scalars import INFINITY, interval_ms_or, score_or
from pengine.constants import DEMOTE, IGNORE, PRIMITIVE, RESTART, RESTART_CONTAINER, STOPPED
from pengine.document.cluster_state import HistoryEntry
from pengine.status.failcounts import raw_failcount, reaches_threshold
from pengine.status.operation_result import RC_INVALID, RC_NO_RIGHTS, RC_NOT_CONFIGURED, RC_NOT_INSTALLED
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.operation_settings import find_operation, on_fail, operation_meta

BACKOFF_MAX_S = 60
"""The delay stops doubling at this value."""
_CLOCK_SKEW_S = 60
_FAILOVER_AFTER_S, _FAILOVER_AFTER_MAX_S = 30, 600
"""The first and the longest wait before the rest of a service moves to a node on which the resource has failed."""
_BANNING_CODES = (RC_INVALID, RC_NO_RIGHTS, RC_NOT_INSTALLED, RC_NOT_CONFIGURED)


class RetryableFailure(NamedTuple):
    """A node from which failures have banned a primitive. `due` is the Unix time from which it may be retried."""

    resource: Resource
    node: Node
    due: int
    is_fatal: bool
    """Whether the agent returned "not configured", which bans the resource from all nodes."""
    is_granted: bool
    """Whether the retry is due only to a failed early recovery (`crmd.recorded.start_retries`)."""
    is_outdated: bool
    """Whether the failure is much older than the failure that has just stopped the resource on another node."""

    @property
    def name(self) -> str:
        return recorded_name(self.resource)


def recorded_name(resource: Resource) -> str:
    """Return the name under which a primitive's failures are recorded. Anonymous clone instances share one name."""
    return resource.id if resource.settings.unique else resource.base_id


def retryable_failures(cluster: Cluster) -> Iterator[RetryableFailure]:
    """Yield the retryable failures of the primitives that should run but were assigned to no node."""
    unplaced = {
        recorded_name(each): each
        for each in cluster.by_id.values()
        if each.placement.assigned is None and _may_retry(each)
    }
    for name, resource in unplaced.items():
        for node in cluster.nodes:
            is_allowed = START_RETRY_DELAY in resource.meta or granted_retry_name(name) in node.attributes
            if is_allowed and (failure := _failure_on(cluster, resource, node)) is not None:
                yield failure


def _may_retry(resource: Resource) -> bool:
    return (
        resource.kind == PRIMITIVE
        and resource.managed
        and resource.settings.target_role != STOPPED
        and not (resource.removed or resource.not_run)
        and not (resource.is_connection and resource.launcher is None)  # the DC retries connections by itself
        and _first_delay_ms(resource) > 0
    )


def _failure_on(cluster: Cluster, resource: Resource, node: Node) -> RetryableFailure | None:
    history = cluster.history(recorded_name(resource), node.name_lower)
    last = next((each for each in (history.entries if history else ()) if _is_last_failure(each)), None)
    if last is None and not node.failures_recorded:
        return None
    operations = _counted_operations(resource, node) | ({(last.task, last.interval_ms)} if last else set())
    is_fatal = last is not None and last.rc == RC_NOT_CONFIGURED
    if not operations or not (node.available() or (is_fatal and node.online)):
        return None
    is_banned = (
        ("start", 0) in operations
        or (last is not None and last.rc in _BANNING_CODES)
        or any(reaches_threshold(cluster, each, node) for each in (resource, resource.launcher) if each is not None)
    )
    if not is_banned or not all(_is_recoverable(cluster, resource, node, *each) for each in operations):
        return None
    # A hard error bans the resource even without a fail count.
    failed_at = raw_failcount(resource, node).last or (last.last_change if last else 0) or 0
    # A failure in the future means that the clock was set back, which is common soon after a boot.
    due = cluster.now if failed_at > cluster.now + _CLOCK_SKEW_S else failed_at + _delay_s(resource, node)
    is_granted = START_RETRY_DELAY not in resource.meta
    return RetryableFailure(resource, node, due, is_fatal, is_granted, _is_outdated(cluster, resource, node, failed_at))


def _is_last_failure(entry: HistoryEntry) -> bool:
    """Return whether an entry records a failure. Probes are excluded, because they are not counted or retried."""
    return entry.id.endswith("_last_failure_0") and (entry.task, entry.interval_ms) != ("monitor", 0)


def _counted_operations(resource: Resource, node: Node) -> set[tuple[str, int]]:
    """Return the name and interval of each of a resource's operations that has a fail count on a node."""
    counts = (name for name, value in node.attributes.items() if name.startswith(FAIL_COUNT) and score_or(value))
    names = map(FailureName.parse, failures_of(counts, recorded_name(resource)))
    return {(each.operation, each.interval_ms) for each in names if each is not None}


def _is_recoverable(cluster: Cluster, resource: Resource, node: Node, task: str, interval_ms: int) -> bool:
    """Return whether an operation's `on-fail` asks for recovery, and not for a block, stop, standby or fencing."""
    meta = operation_meta(cluster, resource, task, interval_ms, find_operation(resource, task, interval_ms, True), node)
    policy = on_fail(cluster, resource, task, interval_ms, meta.get("on-fail"))
    return task != "stop" and policy in (IGNORE, DEMOTE, RESTART, RESTART_CONTAINER)


def _is_outdated(cluster: Cluster, resource: Resource, node: Node, failed_at: int) -> bool:
    """Return whether a failure on `node` is so much older than the newest one that the node deserves another failover.

    Failed retries elsewhere count only if a `migration-threshold` shows that the resource is meant to move.
    """
    newest = max(cluster.nodes, key=lambda each: raw_failcount(resource, each).last)
    age_s = raw_failcount(resource, newest).last - failed_at
    if start_retries_name(recorded_name(resource)) not in newest.attributes:
        return age_s >= STABLE_S
    may_move = 0 < resource.settings.threshold < INFINITY
    return may_move and age_s >= _doubled(_FAILOVER_AFTER_S, _retries(resource, node), _FAILOVER_AFTER_MAX_S)


def _retries(resource: Resource, node: Node) -> int:
    return max(0, score_or(node.attributes.get(start_retries_name(recorded_name(resource)))))


def _first_delay_ms(resource: Resource) -> int:
    return interval_ms_or(resource.meta.get(START_RETRY_DELAY, RECOVERY_POLICY[START_RETRY_DELAY]))


def _delay_s(resource: Resource, node: Node) -> int:
    first_s = max(1, _first_delay_ms(resource) // 1000)
    return max(first_s, _doubled(first_s, _retries(resource, node), BACKOFF_MAX_S))


def _doubled(first_s: int, times: int, limit_s: int) -> int:
    return min(first_s << min(times, limit_s.bit_length()), limit_s)
