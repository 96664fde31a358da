"""`crm_resource`: list, locate, move and clean up resources, and manage their parameters."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cib.tree.xml import parent_of, tag_of, to_text
from crmsh.invocation.cib_selection import file_backend, open_backend
from crmsh.invocation.tool_runner import Tool, ToolCall, run, unexpected_arguments
from ipc import exit_codes
from ipc.lazy_import import on_demand
from ipc.text.control_characters import escape_controls
from ipc.tool_error import Failure
from manage.cib_backend import Backend, BackendError
from manage.common.action_error import ActionError
from manage.common.durations import seconds
from manage.common.option_parser import REQUIRED, Option, UsageError
from manage.common.xml_result import XmlTag
from manage.configuration.editing.sections import CONTAINERS
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import find_resource_for_tool
from manage.state.status.reader import read_status
from manage.state.status.resource_location import find_views, location_lines, places_of
from manage.state.status.why_not_running import Hindrance, Hindrances
lazy from cib.catalogue.resource_meta import RESOURCE_META
lazy from crmsh.invocation.terminal_messages import write_message
lazy from crmsh.tools import crm_mon
lazy from ipc.system.node_name import local_node_name
lazy from manage.configuration.change.edit_configuration import edit, read_copy
lazy from manage.configuration.editing.option_listing import (
    DEVICE_OPTION_LIST,
    PRIMITIVE_OPTION_LIST,
    options_text,
    options_xml,
)
lazy from manage.configuration.language.agent_names import full_name
lazy from manage.resources.agents.manual_operations import operation_of
lazy from manage.resources.agents.metadata import agent_types, as_device, metadata_text, providers_of, standards
lazy from manage.resources.operations.constraint_listing import add_listing, listing
lazy from manage.resources.operations.resource_restart import (
    Recovered,
    RestartProgress,
    require_active_nodes,
    restart,
    restart_on,
)
lazy from manage.state.status.display_options import ShowOptions
lazy from manage.state.status.resource_text import resource_item
lazy from manage.state.status.text_layout import item_lines
lazy from manage.state.status.xml_output import add_resource

if TYPE_CHECKING:
    from crmsh.tools import (
        crm_resource_cleanup,
        crm_resource_digests,
        crm_resource_fail,
        crm_resource_move,
        crm_resource_operations,
        crm_resource_parameters,
        resource_agent_actions,
    )
else:
    crm_resource_cleanup = on_demand("crmsh.tools.crm_resource_cleanup")
    crm_resource_digests = on_demand("crmsh.tools.crm_resource_digests")
    crm_resource_fail = on_demand("crmsh.tools.crm_resource_fail")
    crm_resource_move = on_demand("crmsh.tools.crm_resource_move")
    crm_resource_operations = on_demand("crmsh.tools.crm_resource_operations")
    crm_resource_parameters = on_demand("crmsh.tools.crm_resource_parameters")
    resource_agent_actions = on_demand("crmsh.tools.resource_agent_actions")

_Q, _C, _L, _H, _O = (
    "Queries",
    "Commands",
    "Location",
    ("Running an agent on this node, bypassing the cluster"),
    "Options",
)
_BY_HAND = ("validate", "force-check", "force-start", "force-stop", "force-promote", "force-demote")
TOOL = Tool(
    "crm_resource",
    "query and manage cluster resources",
    (
        Option("list", ("-L", "--list"), "print all resources with their state", section=_Q),
        Option("list-raw", ("-l", "--list-raw"), "print the ids of all resource instances", section=_Q),
        Option("list-cts", ("-c", "--list-cts"), "same as --list-raw", section=_Q),
        Option("list-operations", ("-O", "--list-operations"), "print active operations", section=_Q),
        Option("list-all-operations", ("-o", "--list-all-operations"), "print all operations", section=_Q),
        Option("query-xml", ("-q", "--query-xml"), "print the configuration of a resource", section=_Q),
        Option("query-xml-raw", ("-w", "--query-xml-raw"), "print the configuration without expanding templates",
               section=_Q),
        Option("locate", ("-W", "--locate"), "print where a resource runs", section=_Q),
        Option("constraints", ("-a", "--constraints"), "print the constraints of a resource", section=_Q),
        Option("stack", ("-A", "--stack"), "like --constraints, but follow colocations recursively", section=_Q),
        Option("why", ("-Y", "--why"), "explain why a resource is not running (on NODE, with -N)", section=_Q),
        Option("get-parameter", ("-g", "--get-parameter"), "print a parameter", REQUIRED, "NAME", section=_Q),
        Option("list-standards", ("--list-standards",), "print classes of agents", section=_Q),
        Option("list-ocf-providers", ("--list-ocf-providers",), "print ocf providers", section=_Q),
        Option("list-agents", ("--list-agents",), "print agents of STD[:PROVIDER]", REQUIRED, "SPEC", section=_Q),
        Option("list-ocf-alternatives", ("--list-ocf-alternatives",), "print providers of TYPE", REQUIRED, "TYPE",
               section=_Q),
        Option("show-metadata", ("--show-metadata",), "print an agent's metadata", REQUIRED, "SPEC", section=_Q),
        Option("cleanup", ("-C", "--cleanup"), "clear the failures of a resource and its group or clone", section=_C),
        Option("refresh", ("-R", "--refresh"), "clear the operation history and probe again", section=_C),
        Option("fail", ("-F", "--fail"), "mark a resource as failed on a node", section=_C),
        Option("set-parameter", ("-p", "--set-parameter"), "set a parameter (with -v)", REQUIRED, "NAME", section=_C),
        Option("delete-parameter", ("-d", "--delete-parameter"), "remove a parameter", REQUIRED, "NAME", section=_C),
        Option("move", ("-M", "--move"), "move a resource to another node", section=_L),
        Option("ban", ("-B", "--ban"), "ban a resource from a node", section=_L),
        Option("clear", ("-U", "--clear"), "remove the constraints created by --move and --ban", section=_L),
        Option("expired", ("-e", "--expired"), "with --clear: remove only expired constraints", section=_L),
        Option("lifetime", ("-u", "--lifetime"), "duration of the move or ban (ISO 8601)", REQUIRED, "TIME",
               section=_L),
        Option("promoted", ("--promoted", "--master"), "for the promoted role only", section=_L),
        Option("wait", ("--wait",), "wait until the cluster is idle", section=_C),
        Option("restart", ("--restart",), "restart a resource (only on NODE, with -N)", section=_C),
        Option("delete", ("-D", "--delete"), "remove a resource from the configuration (requires --resource-type)",
               section=_C),
        Option("resource", ("-r", "--resource"), "the resource", REQUIRED, "RSC", section=_O),
        Option("node", ("-N", "--node", "-H", "--host-uname"),
               "the node to act on; rejected by commands that are not node-specific", REQUIRED, "NODE", section=_O),
        Option("recursive", ("--recursive",), "with --meta: also change colocated resources", section=_O),
        Option("resource-type", ("-t", "--resource-type"),
               "with --delete: the type of the resource (primitive, group, clone or bundle)", REQUIRED, "TYPE",
               section=_O),
        Option("value", ("-v", "--parameter-value"), "the value for --set-parameter", REQUIRED, "VALUE", section=_O),
        Option("meta", ("-m", "--meta"), "select a meta attribute instead of a parameter", section=_O),
        Option("utilization", ("-z", "--utilization"), "select a utilization attribute", section=_O),
        Option("element", ("--element",), "act on an XML attribute of the resource's element instead of a parameter",
               section=_O),
        Option("operation", ("-n", "--operation"), "with --cleanup: only this operation", REQUIRED, "NAME", section=_O),
        Option("interval", ("-I", "--interval"), "with --cleanup: only this interval", REQUIRED, "TIME", section=_O),
        Option("set-name", ("-s", "--set-name"), "the id of the attribute set to use", REQUIRED, "ID", section=_O),
        Option("nvpair", ("-i", "--nvpair"), "the id of the nvpair to use", REQUIRED, "ID", section=_O),
        Option("timeout", ("-T", "--timeout"), "how long to wait", REQUIRED, "TIME", section=_O),
        Option("all", ("--all",), "with --list-options=fencing: include advanced options", section=_O),
        Option("force", ("-f", "--force"), "skip safety checks (see below)", section=_O),
        Option("xml-file", ("-x", "--xml-file"), "work on the CIB in FILE", REQUIRED, "FILE", section=_O),
        Option("quiet", ("-Q", "--quiet"), "print minimal output", section=_O),
        Option("digests", ("--digests",), "print the digests of a resource's parameters on a node", section=_Q),
        Option("validate", ("--validate",), "run the agent's validate-all action", section=_H),
        Option("force-check", ("--force-check",), "run the agent's monitor action", section=_H),
        Option("force-start", ("--force-start",), "run the agent's start action", section=_H),
        Option("force-stop", ("--force-stop",), "run the agent's stop action", section=_H),
        Option("force-promote", ("--force-promote",), "run the agent's promote action", section=_H),
        Option("force-demote", ("--force-demote",), "run the agent's demote action", section=_H),
        Option("list-options", ("--list-options",), "list meta attributes or common fence device parameters", REQUIRED,
               "primitive|fencing", section=_Q),
        Option("class", ("--class",), "agent class for --validate or --force-*", REQUIRED, "CLASS", section=_O),
        Option("agent", ("--agent",), "agent name for --validate or --force-*", REQUIRED, "AGENT", section=_O),
        Option("provider", ("--provider",), "agent provider for --validate or --force-*", REQUIRED, "PROVIDER",
               section=_O),
        Option("option", ("--option",), "agent parameter for --validate or --force-*", REQUIRED, "NAME=VALUE",
               section=_O),
    ),
    words=True,
    notes="""
Effects of --force:
  --cleanup, --refresh                 act only on the named resource, not on its group or clone
  --constraints, --stack               list the constraints of the named resource, not of its group or clone
  --set-parameter, --delete-parameter  change only the named resource, not its parent or members
  --move                               create the constraint even if the resource already runs on that node
  --delete                             delete the resource even if it is running
  --force-start, --force-promote       run even if the resource is active elsewhere, which can corrupt data
  all configuration changes            write even if this partition does not have a majority
""",
)  # fmt: skip


def main(argv: list[str] | None = None) -> int:
    """Run the tool and return its exit code."""
    return run(TOOL, argv, _answer)


_NEED_A_RESOURCE = (
    "query-xml", "query-xml-raw", "locate", "constraints", "stack", "get-parameter", "set-parameter",
    "delete-parameter", "move", "ban", "restart", "delete", "digests", "fail",
)  # fmt: skip
_FOR_ALL_NODES = (
    "query-xml", "query-xml-raw", "constraints", "stack", "set-parameter", "delete-parameter", "delete", "wait",
    "list-options",
)  # fmt: skip
_ON_THIS_NODE = (
    *_BY_HAND,
    "list-standards",
    "list-ocf-providers",
    "list-agents",
    "list-ocf-alternatives",
    "show-metadata",
)
_ABOUT_THE_STATUS = ("list", "list-raw", "list-cts", "locate", "why", "get-parameter", "digests", "restart", "fail")
"""Commands that must validate --node, because an unknown node would look like a node without resources."""
_OF_AGENTS = ("class", "agent", "provider", "option")
_PROMOTED = {True: "Promoted", False: ""}


def _answer(call: ToolCall) -> int:
    given = call.given
    by_hand = any(given.has(option) for option in _BY_HAND)
    if given.words and not by_hand and not given.has("digests"):
        raise unexpected_arguments(given.words)
    if any(given.has(key) for key in _OF_AGENTS) and not (by_hand and not given.has("resource")):
        if given.has("resource"):
            raise UsageError("--class, --agent, and --provider cannot be used with -r/--resource")
        raise UsageError("--class, --agent, and --provider can only be used with --validate and --force-*")
    handlers = (
        ("digests", crm_resource_digests.digests),
        *((option, resource_agent_actions.run_agent_action) for option in _BY_HAND),
        ("list-raw", _list_raw),
        ("list-cts", _list_raw),
        ("query-xml", _query_xml),
        ("query-xml-raw", _query_xml),
        ("locate", _locate),
        ("why", _why),
        ("constraints", _constraints),
        ("stack", _constraints),
        ("get-parameter", _get_value),
        ("set-parameter", crm_resource_parameters.set_value),
        ("delete-parameter", crm_resource_parameters.delete_value),
        ("move", crm_resource_move.move),
        ("ban", crm_resource_move.ban_resource),
        ("clear", crm_resource_move.clear_resource),
        ("delete", _delete),
        ("cleanup", crm_resource_cleanup.cleanup),
        ("refresh", crm_resource_cleanup.cleanup),
        ("fail", crm_resource_fail.fail),
        ("restart", _restart),
        ("wait", _wait),
        ("list-operations", crm_resource_operations.history),
        ("list-all-operations", crm_resource_operations.history),
        ("list-standards", _agents),
        ("list-ocf-providers", _agents),
        ("list-agents", _agents),
        ("list-ocf-alternatives", _agents),
        ("show-metadata", _metadata),
        ("list-options", _list_options),
    )
    backend = file_backend(given.get("xml-file")) if given.has("xml-file") else open_backend()
    try:
        for key, handler in handlers:
            if given.has(key):
                if key in _NEED_A_RESOURCE and not given.get("resource"):
                    raise UsageError("Must supply a resource id with -r")
                _check_node(call, backend, key)
                return handler(call, backend)
        _check_node(call, backend, "list")
        return _list(call, backend)
    except BackendError as error:
        last = f"Error performing operation: {exit_codes.text_of(error.rc)}"
        raise Failure(error.rc, error.text, (*error.details, last)) from None


def _check_node(call: ToolCall, backend: Backend, action: str) -> None:
    """Reject --node if the node is unknown, or if the command would ignore it and affect other nodes."""
    node = call.given.get("node")
    if not node:
        return
    if action in _FOR_ALL_NODES:
        raise UsageError(f"--{action} applies to all nodes: it cannot be limited to {node} with --node")
    if action in _ON_THIS_NODE and node.lower() != local_node_name().lower():
        raise UsageError(f"--{action} works only on the local machine: run it on {node}")
    if action in _ABOUT_THE_STATUS and node not in (each.name for each in read_status(backend.parsed()).nodes):
        raise ActionError(exit_codes.NO_SUCH, f"Node '{node}' not found")


# --- agents


# --- queries


def _list(call: ToolCall, backend: Backend) -> int:
    node = call.given.get("node")
    if call.as_xml:
        crm_mon.add_resources(call.root, backend, node)
        return exit_codes.OK
    options = ["-1", f"--node={node}" if node else "-r", "--exclude=all", "--include=resources"]
    return crm_mon.run(options, backend, sys.stdout, sys.stderr, colours=False)


def _list_raw(call: ToolCall, backend: Backend) -> int:
    node = call.given.get("node")
    found = [primitive for resource in read_status(backend.parsed()).resources for primitive in resource.primitives()]
    names = [each.full_id for each in found if not node or node in (place.name for place in each.nodes)]
    if call.as_xml:
        listed = call.root.add("list", name="resource names", count=len(names))
        for name in names:
            listed.add("item", name, name="resource")
    call.print_text("".join(f"{name}\n" for name in names) if found else "No resources are configured\n")
    return exit_codes.OK


def _query_xml(call: ToolCall, backend: Backend) -> int:
    data = backend.parsed()
    element = find_resource_for_tool(WorkingCopy(data.root), call.given.get("resource"))
    views = find_views(read_status(data).resources, element.get("id", ""))[:1]
    if call.as_xml:
        both = call.root.add("resource_config")
        for view in views:
            add_resource(both, view)
        both.add("xml").raw = to_text(element)
        return exit_codes.OK
    for view in views:
        item = resource_item(view, ShowOptions(inactive=True))
        if item is not None:
            call.write(f"{escape_controls(item.text)}\n{item_lines(item.below, 1)}")
    call.write(f"Resource XML:\n{to_text(element)}")
    return exit_codes.OK


def _locate(call: ToolCall, backend: Backend) -> int:
    data, name = backend.parsed(), call.given.get("resource")
    crm_resource_cleanup.check_known(WorkingCopy(data.root), name)
    only = call.given.get("node")
    places = [place for place in places_of(data, name) if only in ("", place[0])]
    if call.as_xml:
        listed = call.root.add("nodes", resource=name)
        for node, promoted in sorted(places):
            listed.add("node", node, state="promoted" if promoted else None)
        return exit_codes.OK
    for node, promoted in places:
        line = node if call.given.has("quiet") else f"resource {name} is running on: {node} {_PROMOTED[promoted]}"
        sys.stdout.write(f"{line}\n")
    if not places and not call.given.has("quiet"):
        sys.stderr.write(f"resource {name} is NOT running{f' on {only}' if only else ''}\n")
    return exit_codes.OK


def _get_value(call: ToolCall, backend: Backend) -> int:
    """Print a resource parameter or attribute for --get-parameter.

    With --node, rule-based agent parameters are evaluated for that node.
    """
    given = call.given
    is_of_agent = not any(given.has(key) for key in ("meta", "utilization", "element", "set-name", "nvpair"))
    if not given.get("node") or not is_of_agent:
        return crm_resource_parameters.get_value(call, backend)
    data, name = backend.parsed(), given.get("get-parameter")
    element = find_resource_for_tool(WorkingCopy(data.root), given.get("resource"))
    if element.tag != "primitive":
        raise UsageError(
            f"--node: only primitives have node-specific parameters, and '{element.get('id')}' is not a primitive"
        )
    value = operation_of(data, given.get("resource"), "start", given.get("node")).parameters.get(name)
    if value is None:
        text = f"Attribute '{name}' not found for '{element.get('id')}' on {given.get('node')}"
        raise ActionError(exit_codes.NO_SUCH, text)
    crm_resource_parameters.print_value(call, name, value)
    return exit_codes.OK


def _why(call: ToolCall, backend: Backend) -> int:
    data, node = backend.parsed(), call.given.get("node")
    status = read_status(data)
    hindrances = Hindrances(status, data, node)
    if not call.given.get("resource"):
        listed = call.root.add("reason").add("resources")
        for view in status.resources:
            where = [each.name for each in view.running_on()]
            if not node or node in where:
                tag = listed.add("resource", id=view.id, running=bool(where), host=node or None)
                _print_reasons(call, tag, view.id, where, hindrances.of_resource(view))
        return exit_codes.OK
    name = find_resource_for_tool(WorkingCopy(data.root), call.given.get("resource")).get("id", "")
    where = [place for place, _ in places_of(data, name)]
    found = [reason for view in find_views(status.resources, name)[:1] for reason in hindrances.of_resource(view)]
    tag = call.root.add("reason", running=None if node else bool(where), running_on=node if node in where else None)
    _print_reasons(call, tag, name, where, found)
    return exit_codes.OK


def _print_reasons(call: ToolCall, tag: XmlTag, name: str, where: list[str], found: list[Hindrance]) -> None:
    checks = {reason.attribute.replace("-", "__"): reason.value for reason in found if reason.attribute}
    tag.add("check", **{"id": name, **checks})
    if node := call.given.get("node"):
        call.print_text(f"Resource {name} is {'' if node in where else 'not '}running on host {node}\n")
    else:
        call.print_text(f"Resource {name} is {'running on ' + ', '.join(where) if where else 'not running'}\n")
    call.print_text("".join(f"  * {escape_controls(reason.text)}\n" for reason in found))


def _constraints(call: ToolCall, backend: Backend) -> int:
    copy = read_copy(backend)
    name, stack = _constrained(copy, call), call.given.has("stack")
    if call.as_xml:
        add_listing(call.root.add("constraints"), copy, name, stack)
    else:
        sys.stdout.write(listing(copy, name, stack))
    return exit_codes.OK


def _constrained(copy: WorkingCopy, call: ToolCall) -> str:
    """Return the resource whose constraints to list: the outermost parent or, with --force, the resource itself."""
    element = find_resource_for_tool(copy, call.given.get("resource"))
    while not call.given.has("force") and (parent := parent_of(element)) is not None and parent.tag in CONTAINERS:
        element = parent
    return element.get("id", "")


def _agents(call: ToolCall, backend: Backend) -> int:
    if call.given.has("list-standards"):
        # Omit the heartbeat class: pcs resolves a name such as IPaddr2 only if it is unique across all classes.
        names = [name for name in standards() if name != "heartbeat"]
        listed, each = call.root.add("list", name="standards", count=len(names)), "item"
    elif call.given.has("list-ocf-providers"):
        names = providers_of("ocf")
        listed, each = call.root.add("providers", standard="ocf"), "provider"
    elif call.given.has("list-agents"):
        standard, _, provider = call.given.get("list-agents").partition(":")
        names = agent_types(standard, provider)
        listed, each = call.root.add("agents", standard=standard, provider=provider or None), "agent"
    else:
        kind = call.given.get("list-ocf-alternatives")
        names = [name for name in providers_of("ocf") if kind in agent_types("ocf", name)]
        listed, each = call.root.add("providers", for_=kind), "provider"
    for name in names:
        listed.add(each, name)
    call.print_text("".join(f"{name}\n" for name in names))
    return exit_codes.OK


def _metadata(call: ToolCall, backend: Backend) -> int:
    try:
        agent = full_name(call.given.get("show-metadata"))
    except ValueError as error:
        raise UsageError(f"--show-metadata: {error}") from None
    try:
        text: bytes | None = backend.client().metadata(agent)
    except BackendError as error:
        if error.rc != exit_codes.DISCONNECT:
            raise
        # Programs that edit a CIB file also need metadata, possibly without a running cluster.
        standard, _, rest = agent.partition(":")
        provider, _, kind = rest.rpartition(":")
        text = metadata_text(standard, provider, kind)
    if text is None:
        raise BackendError(exit_codes.NO_SUCH, f"there is no agent '{agent}' on this node")
    described = (as_device(text) if agent.startswith("stonith:") else text).decode()
    if call.as_xml:
        call.root.add("metadata").raw = described
    call.print_text(described)
    return exit_codes.OK


# --- the running cluster


def _limit_ms(call: ToolCall) -> int:
    return int(seconds(call.given.get("timeout", "1h"), "--timeout") * 1000)


def _wait(call: ToolCall, backend: Backend) -> int:
    backend.client().wait_idle(_limit_ms(call))
    return exit_codes.OK


def _restart(call: ToolCall, backend: Backend) -> int:
    given, copy, force = call.given.get("resource"), read_copy(backend), call.given.has("force")
    name, node = find_resource_for_tool(copy, given).get("id", ""), call.given.get("node")
    before = require_active_nodes(copy, given, node)
    node = node or (before[0] if given != name else "")
    tell = _print_failure if call.given.has("quiet") else _print_progress
    limit_s = _limit_ms(call) / 1000 if call.given.has("timeout") else None
    if node:
        restart_on(backend, given, node, tell, force=force, limit_s=limit_s)
    else:
        restart(backend, [name], tell, force=force, limit_s=limit_s)
    call.inform("".join(f"{line}\n" for line in location_lines(backend.parsed(), name)[0]))
    return exit_codes.OK


def _print_progress(told: RestartProgress) -> None:
    write_message(sys.stderr, "WARNING" if isinstance(told, Recovered) else "INFO", told.text)


def _print_failure(told: RestartProgress) -> None:
    if isinstance(told, Recovered):
        _print_progress(told)


def _delete(call: ToolCall, backend: Backend) -> int:
    name, kind = call.given.get("resource"), call.given.get("resource-type")
    if not kind:
        raise UsageError("Must supply the resource's type with -t: primitive, group, clone or bundle")

    def change(copy: WorkingCopy) -> list[str]:
        element = find_resource_for_tool(copy, name)
        if tag_of(element) != kind:
            raise ActionError(exit_codes.USAGE, f"'{name}' is a {tag_of(element)}, not a {kind}")
        copy.delete([name], call.given.has("force"))
        return copy.notices

    for notice in edit(backend, change, call.given.has("force")):
        call.warn(notice)
    return exit_codes.OK


def _list_options(call: ToolCall, backend: Backend) -> int:
    kind = call.given.get("list-options")
    listed = {"primitive": PRIMITIVE_OPTION_LIST, "fencing": DEVICE_OPTION_LIST}.get(kind)
    if listed is None:
        raise UsageError(f"Error parsing option --list-options: '{kind}' is not known, expected primitive or fencing")
    if call.as_xml:
        call.root.below.append(options_xml(listed))
        return exit_codes.OK
    if listed is DEVICE_OPTION_LIST:
        call.print_text(options_text(listed, everything=call.given.has("all")))
        return exit_codes.OK
    call.write("Primitive meta-attributes\n\n")
    for each in RESOURCE_META:
        words = f"\n    * Possible values: {', '.join(each.words)}" if each.words else ""
        more = f"\n    * {each.more}" if each.more else ""
        call.write(f"  * {each.name}: {each.short}{more}{words}\n")
    return exit_codes.OK
