"""Determine the effective meta attributes and failure policy of an operation.

Source: Pacemaker Explained, "Operation properties".
"""

from __future__ import annotations

from cib.values.dates import parse_instant
from cib.values.rules import RuleContext
from cib.values.scalars import ValueFormatError, interval_ms_or
from ipc.operation_advice import advised_timeout_ms
from pengine.constants import (
    BAN,
    BLOCK,
    DEMOTE,
    FENCE,
    IGNORE,
    PROMOTED,
    RESET_REMOTE,
    RESTART,
    RESTART_CONTAINER,
    STANDBY,
    STARTED,
    STOP,
    STOPPED,
    UNPROMOTED,
)
from pengine.document.cluster_state import EMPTY_BLOCK, OperationDefinition
from pengine.document.nvset_evaluation import evaluate, merge_missing
from pengine.working_set.cluster_model import Cluster, Node, Resource
from pengine.working_set.default_operations import advice_for
from pengine.working_set.resources import parameters_on, parse_role

_UNADVISED_START_MS = 600_000
"""The default timeout of a start in a guest node or container, where no probe has reported the agent's advice yet."""
_UNADVISED_PROBE_MS = 120_000
"""The default timeout of the first probe, which reports the advice."""
_ON_FAIL = {
    "block": BLOCK,
    "fence": FENCE,
    "standby": STANDBY,
    "ignore": IGNORE,
    "nothing": IGNORE,
    "migrate": BAN,
    "stop": STOP,
    "restart": RESTART,
    "demote": DEMOTE,
}


def find_operation(
    resource: Resource, task: str, interval_ms: int, include_disabled: bool
) -> OperationDefinition | None:
    """Return the first operation with this name and interval, which may be a default monitor, or None."""
    for operation in resource.operations:
        same = operation.name == task and operation.interval_ms == interval_ms
        if same and (include_disabled or operation.enabled):
            return operation
    return None


def find_action_operation(resource: Resource, key: str, task: str, interval_ms: int) -> OperationDefinition | None:
    """Return the configured operation (`op`) that applies to an action, or None.

    If there is no exact match, `migrate_to` and `migrate_from` use the `migrate` operation, and notifications use the
    `notify` operation.
    """
    operation = find_operation(resource, task, interval_ms, True)
    if operation is not None:
        return operation
    if task in ("migrate_to", "migrate_from"):
        return find_operation(resource, "migrate", 0, True)
    if "_notify_" in key:
        return find_operation(resource, "notify", 0, True)
    return None


def operation_meta(
    cluster: Cluster,
    resource: Resource,
    task: str,
    interval_ms: int,
    operation: OperationDefinition | None,
    node: Node | None,
) -> dict[str, str]:
    """Return the meta attributes for an action, with the timeout in milliseconds.

    `operation` is the action's configured `op`, or None if it has none. The result is cached and shared by all nodes
    and clone instances, except for fence devices and for starts in guest nodes, where it can differ.
    """
    if resource.is_fence_device or _is_start_in_guest(task, node):
        return _operation_meta(cluster, resource, task, interval_ms, operation, node)
    key = (id(resource.definition), id(operation), task, interval_ms)
    known = cluster.operation_settings.get(key)
    if known is None:
        known = cluster.operation_settings[key] = _operation_meta(cluster, resource, task, interval_ms, operation, node)
    return known.copy()


def _is_start_in_guest(task: str, node: Node | None) -> bool:
    return task == "start" and node is not None and node.is_guest


def _default_timeout_ms(cluster: Cluster, resource: Resource, task: str, interval_ms: int, node: Node | None) -> int:
    advice = advice_for(cluster, resource)
    if advice is None and cluster.state.as_run and not (resource.is_fence_device or resource.is_connection):
        if _is_start_in_guest(task, node):
            return _UNADVISED_START_MS
        if task == "monitor" and not interval_ms:
            return _UNADVISED_PROBE_MS
    return advised_timeout_ms(advice or {}, task)


def _operation_meta(
    cluster: Cluster,
    resource: Resource,
    task: str,
    interval_ms: int,
    operation: OperationDefinition | None,
    node: Node | None,
) -> dict[str, str]:
    meta: dict[str, str] = dict(operation.attributes) if operation is not None else {}
    configured = operation.meta if operation is not None else EMPTY_BLOCK
    defaults = cluster.state.operation_defaults
    context: RuleContext | None = None
    if configured.sets or defaults.sets:
        context = RuleContext(
            now=cluster.now,
            zone=cluster.state.zone,
            standard=resource.standard,
            provider=resource.provider,
            type=resource.type,
            operation=task,
            interval_ms=interval_ms,
            recheck_at=cluster.context.recheck_at,
        )
        merge_missing(meta, evaluate(configured, context))
    probe = task == "monitor" and interval_ms == 0
    if probe and "timeout" not in meta:
        timeout = _probe_timeout(resource)
        if timeout is not None:
            meta["timeout"] = timeout
    if context is not None:
        merge_missing(meta, evaluate(defaults, context))
        cluster.context.recheck_at = context.recheck_at
    if interval_ms:
        meta["interval"] = str(interval_ms)
    else:
        meta.pop("interval", None)
    if resource.is_fence_device and (probe or task == "start"):
        timeout = parameters_on(cluster, resource, node).get("pcmk_monitor_timeout")
        if timeout is not None:
            meta["timeout"] = timeout
    timeout_ms = interval_ms_or(meta.get("timeout")) or _default_timeout_ms(cluster, resource, task, interval_ms, node)
    meta["timeout"] = str(timeout_ms)
    _check_on_fail(cluster, resource, task, interval_ms, meta)
    _set_start_delay(cluster, interval_ms, meta)
    return meta


def _probe_timeout(resource: Resource) -> str | None:
    best: OperationDefinition | None = None
    for operation in resource.definition.operations:
        counts = operation.name == "monitor" and operation.interval_ms and operation.enabled
        if counts and (best is None or operation.interval_ms < best.interval_ms):
            best = operation
    return best.attributes.get("timeout") if best is not None else None


def _check_on_fail(cluster: Cluster, resource: Resource, task: str, interval_ms: int, meta: dict[str, str]) -> None:
    """Remove an on-fail value that is invalid for the operation, and derive the default for a demote."""
    value = meta.get("on-fail", "").lower()
    if task == "stop" and value in ("standby", "demote", "stop"):
        del meta["on-fail"]
    elif task == "demote" and not value:
        for operation in resource.definition.operations:
            if (
                operation.name == "monitor"
                and operation.interval_ms
                and operation.enabled
                and parse_role(operation.attributes.get("role")) == PROMOTED
            ):
                explicit = operation.attributes.get("on-fail")
                if explicit is not None and explicit.lower() != "demote":
                    meta["on-fail"] = explicit
    elif task == "lrm_delete":
        meta["on-fail"] = "ignore"
    elif value == "demote":
        role = parse_role(meta.get("role"))
        recurring = task == "monitor" and interval_ms and role == PROMOTED
        if task != "promote" and not recurring:
            del meta["on-fail"]


def _set_start_delay(cluster: Cluster, interval_ms: int, meta: dict[str, str]) -> None:
    delay = meta.get("start-delay")
    if delay is not None:
        meta["start-delay"] = str(interval_ms_or(delay))
        return
    origin_text = meta.get("interval-origin")
    if origin_text is None or not interval_ms:
        return
    try:
        origin = parse_instant(origin_text, cluster.context.zone)
    except ValueFormatError:
        return
    elapsed = cluster.now - origin
    interval = interval_ms // 1000
    remainder = abs(elapsed) % interval if interval else 0
    if elapsed < 0:
        remainder = -remainder
    meta["start-delay"] = str((-remainder if remainder <= 0 else interval - remainder) * 1000)


def on_fail(cluster: Cluster, resource: Resource, task: str, interval_ms: int, value: str | None) -> int:
    """Return the failure policy of an operation. `value` is its validated on-fail setting."""
    lowered = value.lower() if value is not None else None
    needs_reset = (
        resource.is_connection
        and resource.launcher is None
        and not (task == "start" or (task == "monitor" and interval_ms == 0))
    )
    if needs_reset and not resource.managed:
        lowered = None
    if lowered == "restart-container" and resource.launcher is not None:
        return RESTART_CONTAINER
    if lowered is not None and lowered in _ON_FAIL:
        chosen = _ON_FAIL[lowered]
        if chosen == FENCE and not cluster.options.fencing_enabled:
            return STOP
        return chosen
    if resource.launcher is not None:
        return RESTART_CONTAINER
    if needs_reset:
        return RESET_REMOTE if resource.managed else STOP
    if task == "stop":
        return FENCE if cluster.options.fencing_enabled else BLOCK
    return RESTART


def role_after_failure(resource: Resource, task: str, reaction: int) -> int:
    """Return the role that a resource should have after recovery from a failure."""
    if reaction == STOP:
        return STOPPED
    if reaction == RESET_REMOTE and resource.settings.reconnect_interval_ms:
        return STOPPED
    if task == "promote":
        return UNPROMOTED
    return STARTED
