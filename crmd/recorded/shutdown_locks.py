"""Records the locks that keep resources from moving while their node is shut down (`shutdown-lock`).

The scheduler marks the stops that create a lock. The mark travels with the request and its result, so any DC writes the
stop and the lock together. A stop without its lock would let the resource start elsewhere, and a lock without its stop
would look obsolete.

As in Pacemaker, the lock is an attribute of the resource's history on the node. It survives the replacement of that
history when the node rejoins. It ends with the first result that does not show the resource as stopped, with
`shutdown-lock-limit`, with a refresh that names the node, or with fencing.

Source: Pacemaker Explained, "Cluster options".
"""

from __future__ import annotations

from cib.configuration import resources
from cib.requests import Request
from cib.status import HistoryResource, record_shutdown_lock
from cib.typed_views.status_view import shutdown_lock, shutdown_locks
from cib.values.scalars import leading_integer
from crmd.recorded.cib_view import CibView
from crmd.recorded.transition_actions import SHUTDOWN_LOCK
from lrmd.messages import Finished, OcfExit, Operation, OperationStatus

_STOPPED = (("stop", OcfExit.OK), ("monitor", OcfExit.NOT_RUNNING))


def after_result(cib: CibView, node: str, result: Finished) -> list[Request]:
    """Return the requests that set or clear a resource's shutdown lock after an operation result.

    They must be written together with the result.
    """
    operation = result.operation
    if result.exit_code == OcfExit.UNKNOWN:
        return []
    if result.status != OperationStatus.DONE or (operation.action, result.exit_code) not in _STOPPED:
        return _ended(cib, node, operation)
    since = leading_integer(operation.meta.get(SHUTDOWN_LOCK))
    return [record_shutdown_lock(cib.id_of(node), _resource(operation), since)] if since else []


def while_pending(cib: CibView, node: str, operation: Operation) -> list[Request]:
    """Return the request that clears a resource's shutdown lock when its start is recorded as pending."""
    return _ended(cib, node, operation) if operation.action == "start" else []


def locked(cib: CibView, node: str) -> tuple[str, ...]:
    """Return the resources that have a shutdown lock on a node."""
    return tuple(lock.resource for lock in shutdown_locks(cib.document, cib.id_of(node)))


def kept(cib: CibView, node: str, resource: str = "") -> list[Request]:
    """Return the requests that restore shutdown locks after the history of a node, or of one resource, was deleted."""
    if not cib.options().shutdown_lock:
        return []
    node_id = cib.id_of(node)
    locks = [lock for lock in shutdown_locks(cib.document, node_id) if resource in ("", lock.resource)]
    configured = {entry.id for entry in resources(cib.document)} if locks else ()
    return [
        record_shutdown_lock(node_id, HistoryResource(lock.resource, *lock.agent), lock.since)
        for lock in locks
        if lock.resource in configured
    ]


def _ended(cib: CibView, node: str, operation: Operation) -> list[Request]:
    node_id = cib.id_of(node)
    if shutdown_lock(cib.document, node_id, operation.resource) is None:
        return []
    return [record_shutdown_lock(node_id, _resource(operation), None)]


def _resource(operation: Operation) -> HistoryResource:
    agent = operation.agent
    return HistoryResource(operation.resource, agent.standard, agent.provider, agent.type)
