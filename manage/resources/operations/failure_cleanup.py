"""Clear the failures of a resource, in a live cluster or in a CIB file."""

from __future__ import annotations

from cib.document import Document
from cib.patches.diff import compare
from cib.patches.patch import Patch
from cib.requests import Request
from cib.status import is_recorded_failure
from cib.tree.xml import Element, clone, descendants, parent_of
from cib.values.attribute_names import FAIL_COUNT, LAST_FAILURE, base_name
from cib.values.scalars import leading_integer
from manage.cib_backend import Backend, BackendError
from manage.common.error_conversion import client_errors_as
from manage.configuration.change.edit_configuration import read_copy
from manage.resources.operations.cleanup_targets import check_resource
from manage.state.status.reader import read_status


def clean_up_failures(backend: Backend, resource: str, node: str = "") -> None:
    """Clear a resource's failures on one node or on all nodes. Raises ActionError or BackendError.

    A live cluster waits for operations in flight and then probes the resource again. In a file, the failed operations
    are removed from the status section.
    """
    copy = read_copy(backend)
    check_resource(copy, resource)
    if not backend.live:
        _clear_in_file(backend, copy.cib, resource, node)
        return
    under_way = read_status(backend.parsed()).under_way
    with client_errors_as(BackendError):
        backend.client().cleanup(resource, node, limit_ms=max((each.limit_ms for each in under_way), default=0))


def clean_up_new_failures(backend: Backend, earlier: Element) -> None:
    """Clean up the failures that have occurred since the CIB snapshot `earlier`.

    Failed stops are not cleaned up, because the resource may still be active. Raises BackendError.
    """
    known = {(each.node, each.key, each.call) for each in read_status(Document(earlier)).failures}
    status = read_status(backend.parsed())
    configured = {each.id for top in status.resources for each in top.primitives() if not each.orphaned}
    blocked = {each.resource for each in status.failures if each.task == "stop"}
    for each in status.failures:
        is_new = (each.node, each.key, each.call) not in known
        if is_new and each.resource not in blocked and {each.resource, base_name(each.resource)} & configured:
            clean_up_failures(backend, base_name(each.resource), each.node)


def _clear_in_file(backend: Backend, cib: Element, resource: str, node: str) -> None:
    after = clone(cib)
    element = next((each for each in descendants(after) if each.get("id") == resource), None)
    inside = {each.get("id", "") for each in descendants(element)} if element is not None else set()
    names = {*inside, resource}
    for state in [each for each in descendants(after) if each.tag == "node_state"]:
        if node in ("", state.get("uname")):
            for each in [*_counts(state, names), *_failed(state, names)]:
                holder = parent_of(each)
                assert holder is not None
                holder.remove(each)
    changes = compare(cib, after)
    if changes:
        backend.apply([Request(op="patch", xml=Patch(changes=changes).to_xml())])


def _counts(state: Element, names: set[str]) -> list[Element]:
    """Return a node's fail-count and last-failure attributes for the given resources."""
    return [
        each
        for each in descendants(state)
        if each.tag == "nvpair"
        and each.get("name", "").startswith((FAIL_COUNT, LAST_FAILURE))
        and base_name(each.get("name", "").partition("#")[0].split("-", 2)[2]) in names
    ]


def _failed(state: Element, names: set[str]) -> list[Element]:
    """Return all history entries on a node that belong to failed operations of the given resources."""
    found = []
    for history in descendants(state):
        if history.tag == "lrm_resource" and base_name(history.get("id", "")) in names:
            entries = [each for each in descendants(history) if each.tag == "lrm_rsc_op"]
            calls = {each.get("call-id") for each in entries if _is_failure(each)}
            found += [each for each in entries if each.get("call-id") in calls]
    return found


def _is_failure(entry: Element) -> bool:
    interval_ms, rc, status = (leading_integer(entry.get(name)) or 0 for name in ("interval", "rc-code", "op-status"))
    return is_recorded_failure(entry.get("id", ""), entry.get("operation", ""), interval_ms, rc, status)
