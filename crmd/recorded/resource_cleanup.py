"""Builds the CIB requests that clear a resource's failures or delete all of its state.

The scheduler clears failures (`clear_failcount`) when a parameter was corrected or failure-timeout has expired. The
recorded failure must be deleted too, because an error such as "not configured" or "not installed" bans the resource by
itself.
"""

from __future__ import annotations

from msgspec.structs import astuple

from cib.configuration import bundle_parts, primitives_within, resources
from cib.requests import Request
from cib.status import HistoryResource, delete_history_entry, is_recorded_failure, record_last_role
from cib.typed_views.status_view import history_attributes, recorded_agent
from cib.values.attribute_names import base_name, scores_of
from crmd.recorded.cib_view import CibView
from crmd.recorded.operation_history import may_run
from crmd.recorded.remote_connection_results import CONNECTION


def clear_last_failure(cib: CibView, node: str, resource: str) -> list[Request]:
    """Return the CIB requests that delete a resource's last failure from a node's history.

    If a monitor failed and the resource was not recovered, the whole history is erased to force a probe. Deleting only
    the failure would make the resource look healthy, and a recurring monitor does not report the same failure twice.
    """
    requests: list[Request] = []
    for name in dict.fromkeys((resource, base_name(resource))):
        history = cib.history(node, name)
        failure = next((entry for entry in history if entry.entry == f"{name}_last_failure_0"), None)
        if failure is None:
            continue
        later = any(not entry.interval_ms and entry.call_id > failure.call_id for entry in history)
        if failure.interval_ms and not later:
            requests += cib.delete_resource_history(node, name)
        else:
            requests.append(delete_history_entry(cib.id_of(node), name, failure.entry))
    return requests


def connection_placeholder(cib: CibView, node: str, resource: str) -> list[Request]:
    """Return the request that keeps a working remote connection known to the scheduler after its history is erased.

    A connection has no claim. Without this entry, the scheduler would ignore the node behind a deleted connection.
    """
    node_id, history = cib.id_of(node), cib.history(node, resource)
    agent, attributes = astuple(CONNECTION), history_attributes(cib.document, node_id, resource)
    has_failed = any(is_recorded_failure(op.entry, op.operation, op.interval_ms, op.rc, op.status) for op in history)
    is_active = may_run(history) if history else "last-role" in attributes
    if recorded_agent(cib.document, node_id, resource) != agent or has_failed or not is_active:
        return []
    names = HistoryResource(resource, agent[0], agent[1], agent[2], attributes.get("container", ""))
    return [record_last_role(node_id, names, "Started")]


def delete_resource_state(cib: CibView, node: str, resource: str) -> list[Request]:
    """Return the CIB requests that delete a resource's history on a node.

    If the resource is no longer configured, its fail counts and promotion scores are deleted too. Otherwise a new
    resource with the same name would inherit them.
    """
    requests = cib.delete_resource_history(node, resource)
    if is_configured(cib, resource):
        return requests
    scores = cib.delete_transient(node, scores_of(cib.transient(node), resource))
    return [*requests, *cib.clear_failures(node, resource), *scores]


def is_configured(cib: CibView, resource: str) -> bool:
    """Return whether a primitive, or the primitive of a clone instance, is configured."""
    return base_name(resource) in configured_names(cib)


def configured_names(cib: CibView) -> set[str]:
    """Return the names of all primitives, including the implicit ones of guest nodes and bundles."""
    made = (name for parts in bundle_parts(cib.document).values() for name in parts)
    return {*(entry.id for entry in resources(cib.document)), *cib.remote_nodes(), *made}


def names_within(cib: CibView, resource: str) -> set[str]:
    """Return the names of all primitives inside a group, clone or bundle.

    If a primitive runs a guest node, that node's connection resource is included.
    """
    names = primitives_within(cib.document, resource)
    return {
        *names,
        *(name for name, remote in cib.remote_nodes().items() if remote.launcher in (resource, *names)),
        *bundle_parts(cib.document).get(resource, ()),
    }
