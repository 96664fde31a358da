"""`crm_attribute`, `crm_standby`, `crm_failcount` and `crm_master`: manage a node attribute or cluster property.

Agents call these tools in their monitor actions, so they query by XPath instead of fetching the whole CIB.
"""

from __future__ import annotations

import re
from copy import copy as shallow_copy
from functools import partial

from cib.requests import Request
from cib.tree.xml import Element, add_element, children, descendants, new_element, parse_xml, select_elements, to_line
from cib.values.attribute_names import UTILIZATION
from cib.values.scalars import interval_ms_or
from cib.values.xpath_literal import literal
from crmsh.invocation.cib_selection import open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall
from crmsh.invocation.tool_runner import run as run_tool
from crmsh.tools.crm_attribute_arguments import (
    MISSING,
    OPTIONS,
    REFUSED,
    AttributeRequest,
    attribute_node,
    for_attribute,
    for_failcount,
    for_master,
    for_standby,
    ignore_positional_arguments,
    print_value,
)
from crmsh.tools.crm_resource_cleanup import check_known, cleaned_up
from crmsh.tools.xpath_queries import named_node
from ipc import exit_codes
from ipc.bundle_mounts import REPLICATION
from ipc.tool_error import Failure
from manage.cib_backend import Backend, BackendError, own_name
from manage.common.option_parser import UsageError
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.attribute_precedence import has_rule
from manage.configuration.editing.option_listing import options_text, options_xml
from manage.configuration.editing.property_synonyms import property_names, update_synonyms
from manage.configuration.editing.sections import section_for
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.object_types.cluster import DEFAULT_SET_IDS
from manage.nodes.attributes_and_standby import (
    Lifetime,
    change_attribute,
    delete_attribute,
    node_element,
    set_attribute,
)
from manage.resources.operations.cleanup_targets import known_node
from manage.resources.operations.failcounts import delete_failcount, failcounts_of

_SET_TAGS = {"crm_config": "cluster_property_set", "rsc_defaults": "meta_attributes", "op_defaults": "meta_attributes"}
_KEYWORDS = {"crm_config": "property", "rsc_defaults": "rsc_defaults", "op_defaults": "op_defaults"}


def main(argv: list[str] | None = None) -> int:
    """Run crm_attribute; returns the exit code."""
    tool = Tool(
        "crm_attribute", "query and change node attributes and cluster properties", OPTIONS, words=True, refused=REFUSED
    )

    def answer(call: ToolCall) -> int:
        if call.given.has("list-options"):
            call.warn_ignored(call.given.words)
            return _list_options(call)
        return _execute(call, for_attribute(call.given))

    return run_tool(tool, argv, answer)


def main_standby(argv: list[str] | None = None) -> int:
    """Run crm_standby."""
    tool = Tool("crm_standby", "query or change a node's standby state", OPTIONS, words=True, refused=REFUSED)
    return run_tool(tool, argv, lambda call: _execute(call, for_standby(call.given)))


def main_failcount(argv: list[str] | None = None) -> int:
    """Run crm_failcount."""
    tool = Tool("crm_failcount", "query or clear a resource's fail count", OPTIONS, words=True, refused=REFUSED)
    return run_tool(tool, argv, _failcount)


def main_master(argv: list[str] | None = None) -> int:
    """Run crm_master."""
    tool = Tool("crm_master", "query or change a resource's promotion score", OPTIONS, words=True, refused=REFUSED)
    return run_tool(tool, argv, lambda call: _execute(call, for_master(call.given)))


def _execute(call: ToolCall, wanted: AttributeRequest) -> int:
    backend = open_backend()
    ignore_positional_arguments(call, call.given.words, lambda: backend)
    wanted.node = attribute_node(wanted.node)
    if wanted.value is None and not wanted.delete:
        _print(call, wanted, backend)
    elif wanted.section in _SET_TAGS:
        _change_option(call, wanted, backend)
    else:
        _change_of_node(call, wanted, backend)
    return exit_codes.OK


# --- finding attributes


def _path(wanted: AttributeRequest, section: str, node: str = "") -> str:
    """Return an XPath for the `nvpair` elements in a CIB section that may hold the requested attribute.

    For node attributes, it matches only those of `node`.
    """
    name = "" if wanted.pattern and section not in _SET_TAGS else wanted.name
    conditions = {"../@id": wanted.set_id, "@name": name, "@id": wanted.identifier}
    pair = "nvpair" + "".join(f"[{key}={literal(value)}]" for key, value in conditions.items() if value)
    if section in _SET_TAGS:
        return f"/cib/configuration/{section}/{_SET_TAGS[section]}/{pair}"
    this = f"[@uname={literal(node)} or @id={literal(node)}]"
    if section == "nodes":
        return f"/cib/configuration/nodes/node{this}/{wanted.tag}/{pair}"
    return f"/cib/status/node_state{this}/transient_attributes/{wanted.tag}/{pair}"


def _pairs(wanted: AttributeRequest, backend: Backend, section: str, node: str = "") -> list[Element]:
    try:
        (found,) = backend.apply([Request("query", xpath=_path(wanted, section, node))])
    except BackendError as error:
        if error.rc != exit_codes.NO_SUCH:
            raise
        if not backend.live:
            backend.read()  # raise the real error if the file is missing, which has the same code
        return []
    return [element for element in descendants(parse_xml(found)) if element.tag == "nvpair"]


def _select_pairs(wanted: AttributeRequest, pairs: list[Element]) -> dict[str, Element]:
    """Return the first `nvpair` for the requested name, or for each name that matches the pattern."""
    if not wanted.pattern or wanted.section in _SET_TAGS:
        return {wanted.name: pairs[0]} if pairs else {}
    try:
        pattern = re.compile(wanted.pattern)
    except re.error as error:
        raise UsageError(f"--pattern '{wanted.pattern}' is not a valid regular expression: {error}") from None
    found: dict[str, Element] = {}
    for pair in (each for each in pairs if pattern.search(each.get("name", ""))):
        found.setdefault(pair.get("name", ""), pair)
    return found


def _is_for_controller(wanted: AttributeRequest, backend: Backend) -> bool:
    """Return whether an attribute request can be sent directly to the controller instead of as a CIB operation.

    This requires a live cluster and a request for a single ordinary attribute.
    """
    return backend.live and not wanted.pattern and wanted.tag == "instance_attributes"


def _node_name(wanted: AttributeRequest, backend: Backend) -> str:
    if _is_for_controller(wanted, backend):
        return named_node(backend.client(), wanted.node) if wanted.node else backend.client().state().node
    return known_node(read_copy(backend), wanted.node or own_name(backend))


def _has_synonyms(wanted: AttributeRequest) -> bool:
    return wanted.section == "crm_config" and len(property_names(wanted.name)) > 1


def _synonym_value(wanted: AttributeRequest, backend: Backend) -> str | None:
    """Return the value in effect of a property with several names, or None to answer the query literally.

    A query for an unset name without --default still fails, because scripts use it to find which name is configured.
    """
    if not _has_synonyms(wanted) or wanted.set_id or wanted.identifier:
        return None
    if wanted.default is None and not _pairs(wanted, backend, wanted.section):
        return None
    for name in property_names(wanted.name):
        other = shallow_copy(wanted)
        other.name = name
        if found := _pairs(other, backend, wanted.section):
            return found[0].get("value", "")
    return None


def _print(call: ToolCall, wanted: AttributeRequest, backend: Backend) -> None:
    if (value := _synonym_value(wanted, backend)) is not None:
        print_value(call, wanted.section, wanted.name, value)
        return
    node = "" if wanted.section in _SET_TAGS else _node_name(wanted, backend)
    sections = ("status", "nodes") if wanted.section == "any" else (wanted.section,)
    for section in sections:
        if found := _select_pairs(wanted, _pairs(wanted, backend, section, node)):
            for name, pair in found.items():
                print_value(call, section, name, pair.get("value", ""))
            return
    if wanted.default is None:
        raise Failure(exit_codes.NO_SUCH, MISSING)
    print_value(call, sections[0], wanted.name, wanted.default)


# --- changing attributes


def _new_value(old: str | None, value: str) -> str:
    """Return the attribute's new value.

    The forms `value++` and `value+=N` increment `old`, following the cluster's rules for node attributes.
    """
    match = re.match(r"value(\+\+|\+=(-?\d+))$", value)
    if match is None:
        return value
    number = int(old) if old and re.match(r"-?\d+$", old) else 0
    return str(max(-1_000_000, min(1_000_000, number + (1 if match.group(1) == "++" else int(match.group(2))))))


def _change_option(call: ToolCall, wanted: AttributeRequest, backend: Backend) -> None:
    found = _pairs(wanted, backend, wanted.section)
    if len(found) > 1:
        call.print_text(f"Multiple attributes match name={wanted.name}\n")
        for pair in found:
            call.print_text(f"  Value: {pair.get('value')} \t(id={pair.get('id')})\n")
        text = "Please choose from one of the matches below and supply the 'id' with --attr-id"
        raise Failure(exit_codes.MULTIPLE, text)
    value = None if wanted.delete else wanted.value
    if _is_for_controller(wanted, backend) and value is not None and not value.startswith("value+"):
        if wanted.section == "crm_config" and wanted.name.endswith(REPLICATION) and not wanted.identifier:
            backend.apply([_replication(wanted, found, value)])
            return
        if found and not _has_synonyms(wanted) and wanted.name != "maintenance-mode":  # Its end needs a review.
            pair = new_element("nvpair", {"id": found[0].get("id", ""), "value": value})
            backend.apply([Request("modify", section=wanted.section, xml=to_line(pair).encode())])
            return
    edit(backend, lambda copy: _write_option(copy, wanted), with_status=False)
    if wanted.delete and found and not wanted.quiet:
        # Like Pacemaker, print the id only if the attribute was selected by name.
        identifier = found[0].get("id") if not wanted.identifier else "(null)"
        call.print_text(f"Deleted {wanted.section} option: id={identifier} name={wanted.name}\n")


def _replication(wanted: AttributeRequest, found: list[Element], value: str) -> Request:
    """Build the CIB request that sets the cluster property in which a resource agent stores its replication state.

    Remote nodes and containers may set that property only with a request of exactly this form.
    """
    set_id = wanted.set_id or DEFAULT_SET_IDS[_KEYWORDS[wanted.section]]
    pair = {"id": found[0].get("id", "") if found else f"{set_id}-{wanted.name}", "name": wanted.name, "value": value}
    change = new_element("nvpair", pair) if found else new_element(_SET_TAGS[wanted.section], id=set_id)
    if not found:
        add_element(change, "nvpair", pair)
    return Request("modify", section=wanted.section, xml=to_line(change).encode(), allow_create=not found)


def _write_option(copy: WorkingCopy, wanted: AttributeRequest) -> None:
    found = select_elements(copy.cib, _path(wanted, wanted.section))
    if wanted.delete:
        for pair in found:
            copy.document.remove(pair)
        return
    assert wanted.value is not None
    pair = found[0] if found else _add_option(copy, wanted)
    value = _new_value(pair.get("value"), wanted.value)
    copy.document.set_attribute(pair, "value", value)
    if _has_synonyms(wanted) and not has_rule(next(pair.iterancestors())):
        update_synonyms(copy.document, {wanted.name: value})


def _add_option(copy: WorkingCopy, wanted: AttributeRequest) -> Element:
    section = section_for(copy.document, "", wanted.section)
    set_id = wanted.set_id or DEFAULT_SET_IDS[_KEYWORDS[wanted.section]]
    content = next((e for e in children(section) if e.get("id") == set_id), None)
    if content is None:
        content = copy.document.add(section, _SET_TAGS[wanted.section], {"id": set_id})
    identifier = copy.free_id(wanted.identifier or f"{set_id}-{wanted.name}")
    return copy.document.add(content, "nvpair", {"id": identifier, "name": wanted.name})


def _change_of_node(call: ToolCall, wanted: AttributeRequest, backend: Backend) -> None:
    lifetime: Lifetime = "reboot" if wanted.section == "status" else "forever"
    if _is_for_controller(wanted, backend):
        value = None if wanted.delete else wanted.value
        is_told = wanted.delete and lifetime == "forever" and not wanted.quiet
        there = _pairs(wanted, backend, wanted.section, _node_name(wanted, backend)) if is_told else []
        change_attribute(backend, wanted.node, wanted.name, value, lifetime, wanted.set_id)
        for pair in there:
            _report_deleted(call, wanted, pair)
        return
    node = _node_name(wanted, backend)
    found = _select_pairs(wanted, _pairs(wanted, backend, wanted.section, node))
    meant: list[Element | None] = [*found.values()] if found or wanted.pattern or wanted.delete else [None]
    for old in meant:
        name = wanted.name if old is None else old.get("name", "")
        value = None if wanted.delete else _new_value(None if old is None else old.get("value"), wanted.value or "")
        if lifetime == "reboot" and wanted.tag == "utilization":
            name = UTILIZATION + name
        if lifetime == "reboot" or (backend.live and wanted.tag == "instance_attributes"):
            change_attribute(backend, node, name, value, lifetime, wanted.set_id)
        else:
            edit(backend, partial(_write_of_node, wanted, node, name, value))
        if wanted.delete and old is not None and not (backend.live and lifetime == "reboot"):
            _report_deleted(call, wanted, old)


def _report_deleted(call: ToolCall, wanted: AttributeRequest, pair: Element) -> None:
    """Print a message that an attribute was deleted.

    This is not called for transient attributes in a live cluster, because resource agents would copy the message to
    their logs.
    """
    inside = f" set={wanted.set_id}" if wanted.set_id else ""
    call.inform(f"Deleted {wanted.section} attribute: id={pair.get('id', '')}{inside} name={pair.get('name', '')}\n")


def _write_of_node(wanted: AttributeRequest, node: str, name: str, value: str | None, copy: WorkingCopy) -> None:
    if value is None:
        delete_attribute(copy, node_element(copy, node), name, wanted.tag, wanted.set_id)
    else:
        set_attribute(copy, node_element(copy, node), name, value, wanted.tag, wanted.set_id)


# --- fail counts and option listing


def _failcount(call: ToolCall) -> int:
    given = call.given
    wanted = for_failcount(given)
    operation, interval = given.get("name") or given.get("operation"), given.get("interval")
    backend = open_backend()
    ignore_positional_arguments(call, given.words, lambda: backend)
    copy = read_copy(backend)
    node = known_node(copy, wanted.node) if wanted.node else own_name(backend)
    interval_ms = interval_ms_or(interval, 0) if interval else -1
    if wanted.delete:
        element = check_known(copy, wanted.name)
        delete_failcount(backend, wanted.name, node, operation, interval_ms)
        told = [f"Cleaned up {wanted.name} on {node}"] if element is None else cleaned_up(element, [node])
        call.inform("".join(f"{line}\n" for line in told))
        return exit_codes.OK
    total = 0
    for _, name, value in failcounts_of(backend.parsed(), wanted.name, node):
        suffix = name.partition("#")[2]
        if operation and suffix != f"{operation}_{max(interval_ms, 0)}":
            continue
        total = 1_000_000 if value == "INFINITY" else min(1_000_000, total + int(value or 0))
    shown = "INFINITY" if total >= 1_000_000 else str(total)
    print_value(call, "status", f"fail-count-{wanted.name}", shown)
    return exit_codes.OK


def _list_options(call: ToolCall) -> int:
    asked = call.given.get("list-options")
    if asked != "cluster":
        raise UsageError(f"Invalid --list-options value '{asked}'. Allowed values: cluster")
    if call.as_xml:
        call.root.below.append(options_xml())
    call.print_text(options_text(everything=call.given.has("all")))
    return 0
