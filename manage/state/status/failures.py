"""Lists resource failures with their fail counts and expiry times."""

from __future__ import annotations

import shlex

from msgspec import Struct

from cib.catalogue.initial_defaults import MIGRATION_THRESHOLD, RECOVERY_POLICY
from cib.values.attribute_names import base_name
from manage.common.durations import human_duration
from manage.common.suggested_fix import Remedy, advise
from manage.state.status.model import ClusterStatus, FailureView
from manage.state.status.operation_text import failure_line

_INFINITY = 1_000_000
FLAPPING_COUNT = 3
"""From this number of failures on one node, a resource should fail over."""


class FailureCount(Struct, frozen=True):
    """The fail count of a resource on one node, with its migration threshold and expiry time.

    Times are in seconds since the epoch.
    """

    resource: str
    node: str
    count: int
    """The number of failures. 1000000 (INFINITY) bans the resource from the node."""
    limit: int
    """The migration threshold, or 0 if there is none."""
    last: int
    """The time of the last failure, or 0 if it is unknown."""
    forgotten: int
    """The time at which the failures expire, or 0 if they never do."""
    failures: tuple[FailureView, ...]
    """The failed operations that are still in the operation history."""

    @property
    def remedy(self) -> Remedy:
        """The advice for clearing the failures."""
        return advise("After fixing the cause, clear the failure", "crm resource cleanup", self.resource)

    def line(self, now: int) -> str:
        """Return a one-line description of the fail count and its effects."""
        count = "and cannot run on this node (fail count INFINITY)" if self.count >= _INFINITY else _times(self.count)
        text = f"{self.resource} on {self.node}: failed {count}"
        if self.last:
            text += f", most recently {human_duration(max(0, now - self.last))} ago"
        if 0 < self.limit < _INFINITY:
            text += (
                f"; it will be banned from this node after failing {_times(self.limit)}"
                if self.count < self.limit
                else f"; it is banned from this node (migration-threshold {self.limit})"
            )
        if not self.forgotten:
            return self.remedy.after(text)
        left = self.forgotten - now
        return (
            (f"{text}; the fail count expires in {human_duration(left)}")
            if left > 0
            else f"{text}; the fail count has expired"
        )


class Failures(Struct, frozen=True):
    """Failed operations and fail counts."""

    failures: list[FailureView]
    fail_counts: list[FailureCount]


def failures_of(status: ClusterStatus, primitives: frozenset[str] | None = None) -> Failures:
    """Return the failures as a JSON document, limited to the IDs in `primitives` if given."""
    failed = [each for each in status.failures if _is_selected(each.resource, primitives)]
    return Failures(failed, failure_counts(status, primitives))


def failure_counts(status: ClusterStatus, primitives: frozenset[str] | None = None) -> list[FailureCount]:
    """Return the fail count of each resource on each node, limited to the IDs in `primitives` if given."""
    return [
        FailureCount(
            history.resource,
            node.name,
            history.fail_count,
            history.threshold,
            history.last_failure,
            history.last_failure + history.timeout_ms // 1000 if history.timeout_ms and history.last_failure else 0,
            tuple(_failures_on_node(status, history.resource, node.name)),
        )
        for node, histories in status.history
        for history in histories
        if history.fail_count > 0 and _is_selected(history.resource, primitives)
    ]


def failure_lines(status: ClusterStatus, now: int, primitives: frozenset[str] | None = None) -> list[str]:
    """Return the output lines of `crm resource failures`, optionally only for the resource IDs in `primitives`.

    Each fail count is followed by the failed operations that contributed to it. Other failed operations come last.
    """
    counts = failure_counts(status, primitives)
    lines = []
    for each in counts:
        lines += [each.line(now), *(f"  {line}" for one in each.failures for line in _with_output(one))]
    remote = {node.name for node in status.nodes if node.kind != "cluster"}
    looping = (each for each in counts if FLAPPING_COUNT <= each.count < _INFINITY and not 0 < each.limit < _INFINITY)
    advice = [
        f"{name} has no migration-threshold, so it is restarted on the same node. {failover_advice(name)}."
        for name in dict.fromkeys(each.resource for each in looping if each.resource not in remote)
    ]
    told = {(each.resource, each.node) for each in counts}
    for one in status.failures:
        if (one.resource, one.node) not in told and _is_selected(one.resource, primitives):
            lines += _with_output(one)
    return lines + advice


def failover_advice(resource: str) -> str:
    """Return the advice for a resource that is restarted on one node indefinitely."""
    setting = f"{MIGRATION_THRESHOLD} {RECOVERY_POLICY[MIGRATION_THRESHOLD]}"
    return f"Make it fail over with 'crm resource meta {shlex.quote(base_name(resource))} set {setting}'"


def _with_output(failure: FailureView) -> list[str]:
    return [failure_line(failure), *(f"  | {line}" for line in failure.error_lines)]


def _times(count: int) -> str:
    return "once" if count == 1 else f"{count} times"


def _is_selected(name: str, primitives: frozenset[str] | None) -> bool:
    return primitives is None or name.partition(":")[0] in primitives


def _failures_on_node(status: ClusterStatus, resource: str, node: str) -> list[FailureView]:
    return [failure for failure in status.failures if (failure.resource, failure.node) == (resource, node)]
