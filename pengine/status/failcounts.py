"""Read, expire and clear the fail counts of resources.

Source: Pacemaker Explained, "Failure counts".
"""

from __future__ import annotations

import msgspec

from cib.values.attribute_names import FAIL_COUNT, LAST_FAILURE, base_name
from cib.values.scalars import INFINITY, add_scores, leading_integer, milliseconds_to_seconds, score_or
from pengine.constants import BUNDLE
from pengine.document.cluster_state import HistoryEntry
from pengine.working_set.action_creation import operation_key, request
from pengine.working_set.cluster_model import Action, Cluster, Node, Resource


class FailCount(msgspec.Struct):
    """A fail count and the time of the last failure, which is 0 if unknown."""

    count: int
    last: int


def raw_failcount(resource: Resource, node: Node) -> FailCount:
    """Return a primitive's total fail count from a node's attributes, including expired failures."""
    name = resource.history_id or resource.id
    anonymous = not resource.settings.unique
    if anonymous:
        name = base_name(name)
    total = FailCount(0, 0)
    for attribute, value in node.attributes.items():
        if attribute.startswith(FAIL_COUNT):
            if _concerns(attribute[len(FAIL_COUNT) :], name, anonymous):
                total.count = add_scores(total.count, score_or(value))
        elif attribute.startswith(LAST_FAILURE) and _concerns(attribute[len(LAST_FAILURE) :], name, anonymous):
            total.last = max(total.last, leading_integer(value) or 0)
    return total


def _concerns(text: str, name: str, anonymous: bool) -> bool:
    subject = text.partition("#")[0]
    return subject == name or (anonymous and base_name(subject) == name)


def failcount(
    cluster: Cluster,
    resource: Resource,
    node: Node,
    *,
    effective: bool,
    with_launched: bool = False,
    entry: HistoryEntry | None = None,
) -> FailCount:
    """Return a primitive's fail count on a node.

    If `effective` is true, expired failures are excluded. Failures do not expire if an operation with `on-fail=block`
    has failed. To check for that, only the history entry `entry` is examined if it is given.

    If `with_launched` is true, the failures of resources that run inside the primitive, such as a container, are
    included. They count towards its migration threshold.
    """
    total = raw_failcount(resource, node)
    if (
        total.count > 0
        and resource.settings.failure_timeout_ms > 0
        and _blocked_failure(cluster, resource, node, entry)
    ):
        resource.settings.failure_timeout_ms = 0
    if effective and total.count > 0 and total.last > 0 and resource.settings.failure_timeout_ms > 0:
        timeout = milliseconds_to_seconds(resource.settings.failure_timeout_ms)
        if cluster.now > total.last + timeout:
            total.count = 0
    if with_launched and resource.launched and not _is_bundle_container(resource):
        for launched in resource.launched:
            inner = failcount(cluster, launched, node, effective=effective, with_launched=True)
            total.count = add_scores(total.count, inner.count)
            total.last = max(total.last, inner.last)
    return total


def _is_bundle_container(resource: Resource) -> bool:
    return resource.parent is not None and resource.parent.kind == BUNDLE


def _blocked_failure(cluster: Cluster, resource: Resource, node: Node, entry: HistoryEntry | None) -> bool:
    """Return whether an operation with an explicit on-fail=block has failed on a node.

    Only the history entry `entry` is checked if it is given, and otherwise the resource's whole history.
    """
    blocking = [operation for operation in resource.operations if operation.attributes.get("on-fail") == "block"]
    if not blocking:
        return False
    name = resource.history_id or resource.id
    where = node.name_lower
    history = cluster.history(name, where) or cluster.history(base_name(name), where)
    if history is None:
        return False
    for operation in blocking:
        for result in history.entries if entry is None else (entry,):
            if result.task != operation.name or result.interval_ms != operation.interval_ms:
                continue
            if result.id.endswith("_last_failure_0"):
                return True
            key = operation_key(history.id, result.task, result.interval_ms)
            if result.id == key and result.rc != expected_rc(result):
                return True
    return False


def expected_rc(entry: HistoryEntry) -> int:
    """Return the exit code that the transition expected for an operation, or -1 if it is unknown."""
    if entry.transition_key is None:
        return -1
    parts = entry.transition_key.split(":", 3)
    if len(parts) < 4:
        return -1
    value = leading_integer(parts[2])
    return -1 if value is None else value


def clear_failcount(cluster: Cluster, resource: Resource, node: Node, reason: str) -> Action:
    """Schedule an action that clears a resource's fail count on a node."""
    action = request(cluster, resource, operation_key(resource.id, "clear_failcount"), "clear_failcount", node, False)
    action.meta["op_no_wait"] = "true"
    cluster.clear_failcounts.add((resource.id, node.index))
    cluster.announce(f"failures of {resource.id} on {node.name} will be cleared: {reason}")
    return action


def is_being_cleared(cluster: Cluster, resource: Resource, node: Node) -> bool:
    """Return whether this run has already scheduled the clearing of a resource's fail count on a node."""
    return (resource.id, node.index) in cluster.clear_failcounts


def reaches_threshold(cluster: Cluster, resource: Resource, node: Node) -> int:
    """Return the fail count if it has reached migration-threshold, otherwise 0."""
    if resource.settings.threshold == 0 or resource.found.failure_ignored:
        return 0
    count = failcount(cluster, resource, node, effective=True, with_launched=True).count
    if count > 0 and count >= min(resource.settings.threshold, INFINITY):
        return count
    return 0
