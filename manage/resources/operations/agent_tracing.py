"""Enable and disable tracing of resource agent operations.

The agent library (ocf-shellfuncs) traces any operation that has the parameter trace_ra, and writes the trace to
trace_dir.
"""

from __future__ import annotations

from cib.tree.xml import Element, children, descendants
from ipc import exit_codes
from manage.common.action_error import ActionError
from manage.configuration.editing.dotted_attribute_paths import has_interval
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import delete_parameter, find_resource, set_parameter

_ALWAYS = ("start", "stop")
"""Operations that every resource has, whether they are configured or not."""
_SET, _SWITCH, _PLACE = "instance_attributes", "trace_ra", "trace_dir"


def trace(copy: WorkingCopy, name: str, operation: str = "", interval: str = "", directory: str = "") -> list[str]:
    """Enable agent tracing for all operations of a resource, or only for `operation` if it is given.

    If that operation is not configured, add it to the resource. Return the names of the traced operations. Raises
    ActionError.
    """
    traced: list[str] = []
    for primitive in _primitives(copy, name):
        operations = next((child for child in children(primitive) if child.tag == "operations"), None)
        if operations is None:
            operations = copy.document.add(primitive, "operations")
        for wanted in (operation,) if operation else _ALWAYS:
            if not _chosen(operations, wanted, interval):
                every = interval or "0"
                identifier = f"{primitive.get('id')}-{wanted}-{every}"
                copy.document.add(operations, "op", {"id": identifier, "name": wanted, "interval": every})
        for element in _chosen(operations, operation, interval):
            set_parameter(copy, element, _SET, _SWITCH, "1", join=True)
            if directory:
                set_parameter(copy, element, _SET, _PLACE, directory, join=True)
            traced.append(f"{primitive.get('id')}:{element.get('name')}")
    return traced


def untrace(copy: WorkingCopy, name: str, operation: str = "", interval: str = "") -> list[str]:
    """End the tracing of operations; returns their names. Raises ActionError."""
    ended: list[str] = []
    for primitive in _primitives(copy, name):
        for operations in [child for child in children(primitive) if child.tag == "operations"]:
            for element in _chosen(operations, operation, interval):
                if delete_parameter(copy, element, _SET, _SWITCH) is None:
                    continue
                delete_parameter(copy, element, _SET, _PLACE)
                ended.append(f"{primitive.get('id')}:{element.get('name')}")
                _remove_empty_elements(copy, element)
            if not children(operations):
                copy.document.remove(operations)
    return ended


def _remove_empty_elements(copy: WorkingCopy, element: Element) -> None:
    for content in children(element):
        if content.tag == _SET and not children(content):
            copy.document.remove(content)
    if set(element.attrib) == {"id", "name", "interval"} and not children(element) and element.get("name") in _ALWAYS:
        copy.document.remove(element)


def _chosen(operations: Element, name: str, interval: str) -> list[Element]:
    return [
        element
        for element in children(operations)
        if element.tag == "op"
        and name in ("", element.get("name"))
        and (not interval or has_interval(element, interval))
    ]


def _primitives(copy: WorkingCopy, name: str) -> list[Element]:
    resource = find_resource(copy, name)
    found = [element for element in descendants(resource) if element.tag == "primitive"]
    usable = [element for element in found if element.get("class") in ("ocf", None)]
    if not usable:
        raise ActionError(exit_codes.INVALID_PARAMETER, f"cannot trace '{name}': only OCF agents support tracing")
    return usable
