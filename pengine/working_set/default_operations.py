"""Add a default monitor for each role of a primitive for which the configuration neither defines nor disables one."""

from __future__ import annotations

from itertools import count

from msgspec.structs import replace

from cib.values.scalars import is_false
from ipc.operation_advice import BUILT_IN_INTERVAL_S, INTERVAL, PROMOTED_INTERVAL, Advice, agent_key
from pengine.document.cluster_state import EMPTY_BLOCK, OperationDefinition
from pengine.working_set.cluster_model import Cluster, Resource

DEFAULT_MONITOR = "default-monitor"
_PROMOTED = ("promoted", "master")
_UNPROMOTED = ("", "unpromoted", "slave")
_STARTED = ("", "started")
_BLANK = OperationDefinition("", "monitor", 0, True, {"name": "monitor"}, EMPTY_BLOCK, EMPTY_BLOCK)


def advice_for(cluster: Cluster, resource: Resource) -> Advice | None:
    """Return the advice of a primitive's agent, or None if no node has reported it."""
    return cluster.state.advice.get(agent_key(resource.standard, resource.provider, resource.type))


def default_monitors(resource: Resource) -> tuple[OperationDefinition, ...]:
    """Return the monitors that the cluster has added to a primitive."""
    return resource.operations[len(resource.definition.operations) :]


def with_default_monitors(cluster: Cluster, resource: Resource) -> tuple[OperationDefinition, ...]:
    """Return a primitive's configured operations, followed by its default monitors.

    A fence device gets none, because it is usable while stopped, and the daily fencing check covers it.
    """
    operations = resource.definition.operations
    if not cluster.state.as_run or resource.is_fence_device or is_false(resource.meta.get(DEFAULT_MONITOR)):
        return operations
    monitors = [each for each in operations if each.name == "monitor" and (each.interval_ms or not each.enabled)]
    roles = {_role(each) for each in monitors}
    is_promotable = resource.top().settings.promotable
    if roles.isdisjoint(_UNPROMOTED if is_promotable else _STARTED):
        interval_s = (advice_for(cluster, resource) or {}).get(INTERVAL, BUILT_IN_INTERVAL_S)
        monitors.append(_monitor(resource, _BLANK, "", interval_s * 1000, monitors))
        operations = (*operations, monitors[-1])
    if is_promotable and roles.isdisjoint(_PROMOTED):
        # A monitor without a role does not run on a promoted instance, so that instance gets a copy of it.
        general = min((each for each in monitors if not _role(each)), key=_preference, default=_BLANK)
        if general.enabled:
            advice = advice_for(cluster, resource) or {}
            advised_s = advice.get(PROMOTED_INTERVAL) or advice.get(INTERVAL, BUILT_IN_INTERVAL_S)
            interval_ms = general.interval_ms if general in resource.definition.operations else advised_s * 1000
            operations = (*operations, _monitor(resource, general, "Promoted", interval_ms, monitors))
    return operations


def _role(operation: OperationDefinition) -> str:
    return operation.attributes.get("role", "").lower()


def _preference(monitor: OperationDefinition) -> tuple[bool, int]:
    return not monitor.enabled, monitor.interval_ms


def _monitor(
    resource: Resource, model: OperationDefinition, role: str, interval_ms: int, others: list[OperationDefinition]
) -> OperationDefinition:
    """Return a copy of `model` with an unused interval near `interval_ms`. The interval identifies a monitor."""
    taken = {each.interval_ms for each in others}
    if interval_ms in taken:
        interval_ms = next(each for each in count(interval_ms - 1000, 1000) if each >= 1000 and each not in taken)
    attributes = {**model.attributes, "interval": f"{interval_ms}ms", **({"role": role} if role else {})}
    identifier = f"{resource.base_id}-default-monitor-{interval_ms}"
    return replace(model, id=identifier, interval_ms=interval_ms, attributes=attributes)
