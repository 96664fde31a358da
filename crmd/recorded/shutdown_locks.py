"""Resources that are kept for the node that was shut down with them (`shutdown-lock`; pure functions).

The policy engine says which stop locks its resource. That goes with the order and comes back with the result, so that
whoever is DC then writes both at once: a stop without its lock would let the resource start elsewhere, and a lock
without its stop would be taken for one that is over.

The lock stands on the resource's history on that node, as in Pacemaker. It outlasts that history, which is replaced
when the node is back, and ends with the first word that the resource is not stopped there. The policy engine ends it by
`shutdown-lock-limit`, a person by a refresh that names the node, and fencing with all else that was known of the node.

Source: Pacemaker Explained, "Cluster options".
"""

from __future__ import annotations

from cib.configuration import resources
from cib.requests import Request
from cib.status import HistoryResource, record_shutdown_lock
from cib.typed.status_view import shutdown_lock, shutdown_locks
from cib.values.scalars import leading_integer
from crmd.recorded.cib_view import CibView
from crmd.recorded.orders import SHUTDOWN_LOCK
from lrmd.messages import Finished, OcfExit, Operation, OperationStatus

_STOPPED = (("stop", OcfExit.OK), ("monitor", OcfExit.NOT_RUNNING))


def after_result(cib: CibView, node: str, result: Finished) -> list[Request]:
    """What a result does to the lock of its resource; to be written together with it."""
    operation = result.operation
    if result.exit_code == OcfExit.UNKNOWN:
        return []
    if result.status != OperationStatus.DONE or (operation.action, result.exit_code) not in _STOPPED:
        return _ended(cib, node, operation)
    since = leading_integer(operation.meta.get(SHUTDOWN_LOCK))
    return [record_shutdown_lock(cib.id_of(node), _resource(operation), since)] if since else []


def while_under_way(cib: CibView, node: str, operation: Operation) -> list[Request]:
    """The same for an operation that is recorded without a result: what is being started counts as active."""
    return _ended(cib, node, operation) if operation.action == "start" else []


def locked(cib: CibView, node: str) -> tuple[str, ...]:
    """The resources that are kept for a node."""
    return tuple(lock.resource for lock in shutdown_locks(cib.document, cib.id_of(node)))


def kept(cib: CibView, node: str, resource: str = "") -> list[Request]:
    """Write a node's locks again, or that of one resource, after requests that delete their histories."""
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
