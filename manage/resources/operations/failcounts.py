"""Fail counts of resources, as node attributes `fail-count-RSC#OPERATION_INTERVAL`."""

from __future__ import annotations

from cib.configuration import bundle_parts, primitives_within
from cib.document import Document
from cib.tree.xml import children, descendants
from cib.values.attribute_names import FAIL_COUNT, LAST_FAILURE, failures_of
from cib.values.scalars import ValueFormatError, parse_interval_ms
from ipc import exit_codes
from ipc.text.integer_parsing import is_number
from manage.cib_backend import Backend, BackendError
from manage.common.action_error import ActionError
from manage.common.error_conversion import client_errors_as
from manage.configuration.change.edit_configuration import read_copy
from manage.nodes.attributes_and_standby import change_attribute, node_element


def failcounts_of(data: Document | bytes, resource: str = "", node: str = "") -> list[tuple[str, str, str]]:
    """Return (node, attribute, value) for each fail count of a resource and its children, optionally on one node."""
    document = Document.of(data)
    meant = {resource, *primitives_within(document, resource), *bundle_parts(document).get(resource, ())}
    found = []
    for section in children(document.root):
        if section.tag != "status":
            continue
        for state in children(section):
            if node and state.get("uname") != node:
                continue
            for pair in descendants(state):
                name = pair.get("name", "")
                if pair.tag == "nvpair" and name.startswith("fail-count-"):
                    subject = name.removeprefix("fail-count-").partition("#")[0]
                    if not resource or subject in meant or subject.partition(":")[0] in meant:
                        found.append((state.get("uname", ""), name, pair.get("value", "")))
    return found


def set_failcount(backend: Backend, resource: str, node: str, value: str, operation: list[str]) -> bool:
    """Set a resource's fail count on a node, and return False if there was nothing to clear. Raises ActionError.

    `operation` optionally holds an operation name and interval. If it is empty, the total count is set.
    """
    if not (is_number(value) or value == "INFINITY"):
        raise ActionError(exit_codes.INVALID_PARAMETER, f"'{value}' is not a count: expected a number or INFINITY")
    task = operation[0] if operation else ""
    interval_ms = _interval_ms(operation[1]) if len(operation) > 1 else -1
    node = node_element(read_copy(backend), node).get("uname", "")
    inside = sorted(primitives_within(backend.parsed(), resource))
    if inside and value.strip("0"):
        text = f"'{resource}' has no fail count of its own: specify one of its primitives ({', '.join(inside)})"
        raise ActionError(exit_codes.INVALID_PARAMETER, text)
    counts = [name for _, name, _ in failcounts_of(backend.parsed(), "", node)]
    own = [name for each in inside or [resource] for name in failures_of(counts, each)]
    counted = failures_of(own, "", task, interval_ms)
    if not counted and not value.strip("0"):
        if not own:
            return False
        text = f"'{resource}' has no fail count for '{' '.join(operation)}' on {node}: its counts are {', '.join(own)}"
        raise ActionError(exit_codes.NO_SUCH, text)
    if value.strip("0"):
        name = f"{FAIL_COUNT}{resource}#{task or 'start'}_{max(interval_ms, 0)}"
        name, counted = (counted[0], counted[1:]) if counted else (name, ())
        change_attribute(backend, node, name, value, "reboot")
    for name in counted:
        _delete_failure_attributes(backend, node, name)
    return True


def _interval_ms(text: str) -> int:
    try:
        return parse_interval_ms(text)
    except ValueFormatError as error:
        text = f"'{text}' is not a valid operation interval: expected {error.expected}"
        raise ActionError(exit_codes.INVALID_PARAMETER, text) from None


def _delete_failure_attributes(backend: Backend, node: str, name: str) -> None:
    change_attribute(backend, node, name, None, "reboot")
    change_attribute(backend, node, name.replace(FAIL_COUNT, LAST_FAILURE, 1), None, "reboot")


def delete_failcount(backend: Backend, resource: str, node: str, operation: str = "", interval_ms: int = -1) -> None:
    """Clear a resource's fail counts.

    On a live cluster, this runs a resource cleanup. For a CIB file or a dry run, it only deletes the fail count
    attributes.
    """
    if backend.live and not backend.is_dry_run:
        with client_errors_as(BackendError):
            backend.client().cleanup(resource, node, operation, interval_ms)
        return
    for where, name, _ in failcounts_of(backend.parsed(), resource, node):
        if (not operation and interval_ms < 0) or failures_of((name,), "", operation, interval_ms):
            _delete_failure_attributes(backend, where, name)
