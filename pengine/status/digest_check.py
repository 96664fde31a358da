"""Detect configuration changes by comparing an operation's recorded parameter digests with the current ones."""

from __future__ import annotations

from cib.values.parameter_digests import FEATURE_SET, operation_digest, restart_digest, secure_digest
from cib.values.scalars import readable_interval
from ipc.access.placeholders import MASK
from pengine.document.cluster_state import HistoryEntry, ResourceHistory
from pengine.document.nvset_evaluation import merge_missing
from pengine.status.resource_state import current_node
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.constraint_types import OperationDigests
from pengine.working_set.history_to_resource import is_same_agent
from pengine.working_set.operation_settings import find_operation, operation_meta
from pengine.working_set.resources import evaluate_for, parameters_differ, parameters_on
from pengine.working_set.simulation_output import Notice, record_output

_HOST_OF_CONTAINER = "#uname"

_NEVER_EQUAL = ""
"""A value that matches no real digest."""

MATCH, UNKNOWN_DIGEST, MISMATCH, NEEDS_RESTART = 0, 1, 2, 3


def current_parameters(
    cluster: Cluster, resource: Resource, task: str, interval_ms: int, node: Node
) -> tuple[dict[str, str], bool]:
    """Return the configured parameters for an operation, and whether any of them come from the `op` rather than the
    resource.
    """
    values = dict(parameters_on(cluster, resource, node))
    resolve_host_address(resource, values)
    operation = find_operation(resource, task, interval_ms, True)
    own = False
    if operation is not None and operation.parameters.sets:
        extra = evaluate_for(cluster, operation.parameters, resource, node)
        own = bool(extra)
        merge_missing(values, extra)
    for name, value in operation_meta(cluster, resource, task, interval_ms, operation, node).items():
        values.setdefault("CRM_meta_" + name.replace("-", "_"), value)
    return values, own


def has_floating_address(cluster: Cluster, resource: Resource) -> bool:
    """Return whether a resource is a bundle's remote connection whose address is whichever node hosts the container."""
    return (
        resource.is_connection
        and resource.launcher is not None
        and parameters_on(cluster, resource, None).get("addr") == _HOST_OF_CONTAINER
    )


def resolve_host_address(resource: Resource, values: dict[str, str]) -> None:
    """Replace the placeholder address of a bundle connection with the name of its container's host."""
    if values.get("addr") != _HOST_OF_CONTAINER or resource.launcher is None:
        return
    host = resource.launcher.placement.assigned or current_node(resource.launcher)
    if host is not None:
        values["addr"] = host.name


def compare_digests(cluster: Cluster, resource: Resource, entry: HistoryEntry, node: Node) -> int:
    """Compare a recorded operation with the configuration: return MATCH, MISMATCH, NEEDS_RESTART or UNKNOWN_DIGEST.

    A recurring operation whose failure has expired gives NEEDS_RESTART, so that it is rescheduled.
    """
    expired = (resource.id, entry.id) in node.expired_entries
    if entry.digest == MASK and not expired:
        return MATCH  # In a restricted user's copy of the CIB, the real parameters are unknown.
    recorded = _NEVER_EQUAL if expired else entry.restart_digest
    key = (resource.id, entry.task, entry.interval_ms)
    now = node.digests.get(key)
    if now is None:
        now = _digests(cluster, resource, entry, node, with_restart=recorded is not None)
        node.digests[key] = now
    if recorded is not None and now.restart is not None and now.restart != recorded:
        return NEEDS_RESTART
    if entry.digest is None:
        return UNKNOWN_DIGEST
    if now.full == entry.digest:
        return MATCH
    return NEEDS_RESTART if now.own and entry.interval_ms == 0 else MISMATCH


def runs_as_configured(cluster: Cluster, resource: Resource, node: Node, history: ResourceHistory) -> bool:
    """Return whether a running resource's recorded agent, parameters and monitors all match the configuration."""
    if (
        resource.removed
        or resource.maintenance
        or cluster.maintenance_possible
        or resource.launcher is not None
        or not is_same_agent(resource, history)
    ):
        return False
    return resource.base_id in cluster.confirmed or all(
        (not entry.interval_ms or find_operation(resource, entry.task, entry.interval_ms, False) is not None)
        and not _varies_by_node(resource, entry)
        and compare_digests(cluster, resource, entry, node) == MATCH
        for entry in history.entries
    )


def _digests(
    cluster: Cluster, resource: Resource, entry: HistoryEntry, node: Node, *, with_restart: bool
) -> OperationDigests:
    """Return the digests of an operation's configured parameters.

    The result is cached and shared between nodes and clone instances that have the same parameters.
    """
    if resource.launcher is not None:
        return _calculate(cluster, resource, entry, node, with_restart=with_restart)
    covered = entry.force_restart if with_restart else None
    key = (id(resource.definition), entry.task, entry.interval_ms, with_restart, covered)
    known = cluster.digests.get(key)
    if known is None:
        known = _calculate(cluster, resource, entry, node, with_restart=with_restart)
        if not _varies_by_node(resource, entry):
            cluster.digests[key] = known
    return known


def _varies_by_node(resource: Resource, entry: HistoryEntry) -> bool:
    """Return whether an operation's parameters can differ between nodes."""
    operation = find_operation(resource, entry.task, entry.interval_ms, True)
    return (
        resource.is_fence_device
        or parameters_differ(resource)
        or (operation is not None and operation.parameters.per_node)
    )


def _calculate(
    cluster: Cluster, resource: Resource, entry: HistoryEntry, node: Node, *, with_restart: bool
) -> OperationDigests:
    values, own = current_parameters(cluster, resource, entry.task, entry.interval_ms, node)
    restart = None
    if with_restart:
        names = entry.force_restart.split() if entry.force_restart is not None else None
        restart = restart_digest(values, entry.interval_ms, names)
    return OperationDigests(operation_digest(values, entry.interval_ms), restart, own)


def only_secrets_changed(cluster: Cluster, resource: Resource, entry: HistoryEntry, node: Node) -> bool:
    """Return whether the configured parameters differ from those of a recorded operation only in secret values.

    This is expected in a sanitised CIB, whose secrets have been masked. A partly masked value, such as a URL, is part
    of every digest, so no change can be detected in an operation that has one.
    """
    if not cluster.sanitized:
        return False
    values, _ = current_parameters(cluster, resource, entry.task, entry.interval_ms, node)
    if any(MASK in value and value.strip("*") for value in values.values()):
        return True
    if entry.secure_digest is None:
        return False
    secrets = entry.secure_parameters.split() if entry.secure_parameters is not None else ()
    feature_set = entry.feature_set or cluster.state.attributes.get("crm_feature_set") or FEATURE_SET
    digest = secure_digest(
        values,
        entry.interval_ms,
        secrets,
        feature_set=feature_set,
        fence_device=resource.is_fence_device,
    )
    if digest != entry.secure_digest:
        return False
    interval = readable_interval(entry.interval_ms)
    record_output(
        cluster,
        Notice(
            f"Only 'private' parameters to {interval}-interval {entry.task} for {resource.id} on {node.name} changed: "
            f"{entry.transition_magic}"
        ),
    )
    return True
