"""`crm_resource --get-parameter`, `--set-parameter` and `--delete-parameter`."""

from __future__ import annotations

import sys
import time

from cib.document import Document
from cib.tree.xml import Element, children, descendants, parent_of, without_status
from crmsh.invocation.tool_runner import ToolCall
from ipc import exit_codes
from ipc.access.secret_masking import shown
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.common.option_parser import UsageError
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.change.single_value import check_parameters
from manage.configuration.editing.resource_references import constraints_of
from manage.configuration.editing.sections import RESOURCES
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import (
    SET_TAGS,
    Written,
    delete_parameter,
    find_resource,
    find_resource_for_tool,
    get_parameter,
    set_parameter,
)
from pengine.constants import CLONE
from pengine.limits import SchedulerLimitError
from pengine.local_timezone import process_zone
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from pengine.working_set.resources import evaluate_for, parameters_on

_IMPLIED = ("resource-stickiness", "globally-unique")


def _tag(call: ToolCall) -> str:
    if call.given.has("meta"):
        return "meta_attributes"
    return "utilization" if call.given.has("utilization") else "instance_attributes"


def get_value(call: ToolCall, backend: Backend) -> int:
    """Print a resource's parameter or attribute. Raise ActionError if it is not set."""
    given, copy = call.given, read_copy(backend)
    name, element = given.get("get-parameter"), find_resource_for_tool(copy, given.get("resource"))
    value = element.get(name) if given.has("element") else _value(call, copy, element, name)
    if value is None:
        text = f"Attribute '{name}' not found for '{element.get('id')}'"
        if not given.has("element"):
            raise ActionError(exit_codes.NO_SUCH, text)
        # XML attributes are optional, so a missing one is only a warning.
        call.warn(text)
        return exit_codes.OK
    print_value(call, name, value)
    return exit_codes.OK


def print_value(call: ToolCall, name: str, value: str) -> None:
    """Print the result of --get-parameter."""
    if call.as_xml:
        call.root.add("list", name="attributes", count=1).add("item", value, name=name)
    call.print_text(f"{value}\n")


def _value(call: ToolCall, copy: WorkingCopy, element: Element, name: str) -> str | None:
    """Return the effective value of a resource's parameter or attribute, including inherited values and defaults.

    If the command line names an attribute set or nvpair, look only there.
    """
    tag, set_id, pair_id = _tag(call), call.given.get("set-name"), call.given.get("nvpair")
    own = get_parameter(element, tag, name, set_id, pair_id)
    if own is None and (source := copy.find(element.get("template", ""))) is not None:
        own = get_parameter(source, tag, name, set_id, pair_id)
    if set_id or pair_id or tag == "utilization" or (tag == "instance_attributes" and own is not None):
        return own
    values = _effective_values(copy, (call.given.get("resource"), element.get("id", ""), f"{element.get('id')}:0"), tag)
    return own if values is None else values.get(name)


def _effective_values(copy: WorkingCopy, names: tuple[str, ...], tag: str) -> dict[str, str] | None:
    """Return the parameter or attribute values that the scheduler computes for the first resource in `names`.

    Return None if the scheduler does not know the resource, for example because it is a template.
    """
    # Omit the status, which is most of the CIB: agents run this query in every monitor.
    document = Document(without_status(copy.cib))
    try:
        cluster = read_cluster(unpack(document, process_zone()), int(time.time()))
    except SchedulerLimitError:
        return None
    resource = next((cluster.by_id[each] for each in names if each in cluster.by_id), None)
    if resource is None:
        return None
    if tag != "meta_attributes":
        return parameters_on(cluster, resource, None)
    if resource.kind != CLONE:
        return resource.meta
    # A clone's implicit meta attributes are reported only for its instances.
    blocks = (cluster.state.resource_defaults, resource.definition.meta)
    said = {name for block in blocks for name in evaluate_for(cluster, block, resource)}
    return {name: value for name, value in resource.meta.items() if name in said or name not in _IMPLIED}


def set_value(call: ToolCall, backend: Backend) -> int:
    """Update or add a resource's parameter or attribute. Raise ActionError or UsageError on failure."""
    name, value = call.given.get("set-parameter"), call.given.get("value")
    if not call.given.has("value"):
        raise UsageError("You need to supply a value with the -v option")
    written: list[Written] = []

    def change(copy: WorkingCopy) -> None:
        element = find_resource_for_tool(copy, call.given.get("resource"))
        if call.given.has("element"):
            copy.document.set_attribute(element, name, value)
            call.inform(f"Set attribute: name={name} value={value}\n")
            return
        written[:] = [
            set_parameter(copy, one, _tag(call), name, value, call.given.get("set-name"), call.given.get("nvpair"))
            for one in _targets(call, copy, element, name, "update")
        ]
        _check(call, backend, copy)
        for done in written:
            inside = f" set={done.set_id}" if done.made else ""
            call.inform(
                f"Set '{done.resource}' option: id={done.pair_id}{inside} name={name} value={shown(name, value)}\n"
            )

    edit(backend, change, call.given.has("force"))
    if call.as_xml and written:
        _add_written_xml(call, read_copy(backend), written)
    return exit_codes.OK


def _check(call: ToolCall, backend: Backend, copy: WorkingCopy) -> None:
    if _tag(call) == "instance_attributes" and backend.live:
        for sentence in check_parameters(copy, backend, force=call.given.has("force")):
            sys.stderr.write(f"crm_resource: warning: {sentence}\n")


def _add_written_xml(call: ToolCall, copy: WorkingCopy, written: list[Written]) -> None:
    below = call.root.add("resource-settings")
    for done in written:
        resource = below.add(str(find_resource(copy, done.resource).tag), id=done.resource)
        holder = resource.add(_tag(call), id=done.set_id)
        holder.add("nvpair", id=done.pair_id, value=done.value, name=done.name)


def delete_value(call: ToolCall, backend: Backend) -> int:
    """Delete a resource's parameter or attribute if it is set. Raise ActionError on failure."""
    name = call.given.get("delete-parameter")

    def change(copy: WorkingCopy) -> None:
        element = find_resource_for_tool(copy, call.given.get("resource"))
        if call.given.has("element"):
            copy.document.remove_attribute(element, name)
            call.inform(f"Deleted attribute: {name}\n")
            return
        deleted = [
            delete_parameter(copy, one, _tag(call), name, call.given.get("set-name"), call.given.get("nvpair"))
            for one in _targets(call, copy, element, name, "delete")
        ]
        _check(call, backend, copy)
        for done in deleted:
            if done is not None:
                call.inform(f"Deleted '{done.resource}' option: id={done.pair_id} name={name}\n")

    edit(backend, change, call.given.has("force"))
    return exit_codes.OK


# --- selecting the resources to change


def _targets(call: ToolCall, copy: WorkingCopy, element: Element, name: str, what: str) -> list[Element]:
    """Return the resources on which crm_resource must change an attribute for the change to take effect.

    For a clone and its primitive, choose whichever already has the meta attribute. For a group, also include the
    members that set their own value. With --force, return only the named resource. With --recursive, add colocated
    resources.
    """
    given = call.given
    if not given.has("force") and not given.has("nvpair"):
        _report_duplicates(call, element, name)
    if not given.has("meta") or given.has("force"):
        return [element]
    chosen = _holders(call, element, name, what)
    if given.has("recursive"):
        chosen = _with_colocated(copy, chosen)
    return chosen


def _report_duplicates(call: ToolCall, element: Element, name: str) -> None:
    top = element
    while (parent := parent_of(top)) is not None and parent.tag in RESOURCES:
        top = parent
    pairs = [
        pair
        for holder in descendants(top)
        if holder.tag in SET_TAGS
        for pair in children(holder)
        if pair.tag == "nvpair" and pair.get("name") == name
    ]
    if len(pairs) > 1:
        lines = "".join(f"  Value: {pair.get('value')} \t(id={pair.get('id')})\n" for pair in pairs)
        call.inform(f"Multiple attributes match name={name}\n{lines}\n")


def _holders(call: ToolCall, element: Element, name: str, what: str) -> list[Element]:
    def has(one: Element) -> bool:
        return get_parameter(one, _tag(call), name) is not None

    parent, identifier = parent_of(element), element.get("id")
    if parent is not None and parent.tag == "clone":
        if has(element):
            return [element]
        call.inform(f"Performing {what} of '{name}' on '{parent.get('id')}', the parent of '{identifier}'\n")
        return [parent]
    if element.tag == "clone":
        inner = next((child for child in children(element) if child.tag == "primitive"), None)
        if inner is not None and has(inner):
            child = inner.get("id")
            call.inform(f"A value for '{name}' already exists in child '{child}', performing {what} on that instead of "
                     f"'{identifier}'\n")  # fmt: skip
            return [inner]
        return [element]
    members = [child for child in children(element) if child.tag == "primitive"] if element.tag == "group" else []
    return [*(member for member in members if has(member)), element]


def _with_colocated(copy: WorkingCopy, start: list[Element]) -> list[Element]:
    """Return the given resources and, recursively, all that are colocated with them by a positive score."""
    found: list[Element] = []
    pending = list(reversed(start))
    while pending:
        element = pending.pop()
        if element in found:
            continue
        found.append(element)
        names = [
            constraint.get("rsc", "")
            for constraint in constraints_of(copy.root)
            if constraint.tag == "rsc_colocation" and constraint.get("with-rsc") == element.get("id")
            and not constraint.get("score", "0").startswith("-") and constraint.get("score", "0") != "0"
        ]  # fmt: skip
        dependents = [copy.find(name) for name in sorted(names, reverse=True)]
        pending += [dependent for dependent in dependents if dependent is not None]
    return found
