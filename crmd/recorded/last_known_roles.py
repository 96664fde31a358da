"""Keeps the fact that a resource may be active when its history is erased (pure functions).

A refresh, a lost result and a node's restart erase a history, so that the resource is probed. The resource may leave
the configuration before that probe. An `lrm_resource` without operations therefore remains, with the attribute
`last-role`. The next result supersedes it. `pengine.status.erased_operation_history` is the scheduler's side.

The requests are computed from the document before the erasure, and must be applied after it.
"""

from __future__ import annotations

from cib.document import Document
from cib.requests import Request
from cib.status import HistoryResource, is_recorded_failure, record_last_role
from cib.typed_views.status_view import history_attributes, recorded_agent, resource_history
from crmd.recorded.operation_history import may_run
from crmd.recorded.remote_connection_results import CONNECTION
from lrmd.action_types import ACTIVATING, STONITH, may_be_active
from lrmd.messages import AgentName, OcfExit, Operation, OperationStatus, ResourceState, ResourceTable, outer_name

_STARTED, _PROMOTED = "Started", "Promoted"


def from_history(document: Document, node_id: str, resource: str) -> list[Request]:
    """Return the CIB update that saves a resource's last known role, taken from its operation history on a node.

    Nothing is saved for a failed remote connection, which cannot still be active.
    """
    names = recorded_agent(document, node_id, resource)
    if names is None:
        return []
    agent = AgentName(*names)
    if agent == CONNECTION and any(
        is_recorded_failure(each.entry, each.operation, each.interval_ms, each.rc, each.status)
        for each in resource_history(document, node_id, resource)
    ):
        return []
    return _keep(document, node_id, resource, agent, _recorded_role(document, node_id, resource))


def after_lost(document: Document, node_id: str, operation: Operation) -> list[Request]:
    """Return the CIB update that records the role in which a resource may be active, after the result of an operation
    on it was lost.

    Nothing is recorded for a remote connection resource, because a lost result means that the connection has closed.
    """
    if operation.agent == CONNECTION:
        return []
    role = _PROMOTED if operation.action == "promote" else _recorded_role(document, node_id, operation.resource)
    if role is None and operation.action in ACTIVATING:
        role = _STARTED
    return _keep(document, node_id, operation.resource, operation.agent, role)


def from_table(document: Document, node_id: str, table: ResourceTable) -> list[Request]:
    """Return the CIB updates that save the last known role of resources that a joining node reports as
    possibly active.
    """
    requests = []
    for state in unprobed(node_id, table):
        role = _recorded_role(document, node_id, state.resource) or _STARTED
        requests += _keep(document, node_id, state.resource, state.agent, role)
    return requests


def unprobed(node_id: str, table: ResourceTable) -> list[ResourceState]:
    """Return the resources that an executor reports as possibly active, and whose state only a probe can determine."""
    active = set(table.active_order)
    unknown = (each for each in table.resources if each.unknown)
    return [each for each in unknown if each.resource in active or outer_name(each.resource, node_id) in active]


def _recorded_role(document: Document, node_id: str, resource: str) -> str | None:
    """Return the role in which the CIB shows a resource as possibly active, or None."""
    singles = [each for each in resource_history(document, node_id, resource) if not each.interval_ms]
    for entry in singles:
        if entry.status == OperationStatus.PENDING and entry.operation != "monitor":
            return _PROMOTED if entry.operation in ("promote", "demote") else _STARTED
    results = tuple(each for each in singles if each.status != OperationStatus.PENDING)
    if not results:
        return history_attributes(document, node_id, resource).get("last-role")
    last = max(results, key=lambda each: each.call_id)
    is_absent = last.operation == "monitor" and may_be_active(last.rc, OperationStatus.DONE) is False
    if is_absent or not may_run(results):
        return None
    is_promoted = last.rc in (OcfExit.RUNNING_PROMOTED, OcfExit.FAILED_PROMOTED, OcfExit.DEGRADED_PROMOTED)
    return _PROMOTED if is_promoted or last.operation == "promote" else _STARTED


def _keep(document: Document, node_id: str, resource: str, agent: AgentName, role: str | None) -> list[Request]:
    if role is None or agent.standard == STONITH:
        return []
    launcher = history_attributes(document, node_id, resource).get("container", "")
    names = HistoryResource(resource, agent.standard, agent.provider, agent.type, launcher)
    return [record_last_role(node_id, names, role)]
