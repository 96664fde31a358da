"""Moving resources with crm_resource: --move, --ban, --clear."""

from __future__ import annotations

import datetime
import sys

from cib.tree.xml import children, descendants
from crmsh.invocation.terminal_messages import write_message
from crmsh.invocation.tool_runner import ToolCall
from ipc import exit_codes
from manage.cib_backend import Backend, read_cib
from manage.common.action_error import ActionError
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.resource_hierarchy import Nesting
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.move_and_ban import intending_move
from manage.resources.operations.move_constraints import ban, clear, lifetime_end, node_of, parent_scope_notice, prefer
from manage.resources.operations.resource_parameters import find_resource_for_tool
from manage.state.status.queries import placed_on


def _end(call: ToolCall) -> str:
    if not call.given.has("lifetime"):
        return ""
    end = lifetime_end(call.given.get("lifetime"), datetime.datetime.now(datetime.UTC))
    call.inform(f"Migration will take effect until: {end}\n")
    return end


def _role(call: ToolCall, copy: WorkingCopy, name: str) -> str:
    """Return the role to which a --move or --ban constraint applies.

    Raise ActionError if --promoted is given for a resource outside a clone.
    """
    if not call.given.has("promoted"):
        return "Started"
    nesting = Nesting.of(copy.root)
    whole = nesting[nesting.outermost(name)] if name in nesting else None
    if whole is not None and whole.tag in ("primitive", "group"):
        raise ActionError(
            exit_codes.INVALID_PARAMETER, f"--promoted: '{name}' is not part of a clone, so it is never promoted"
        )
    return "Promoted"


def _subject(call: ToolCall, backend: Backend) -> tuple[str, list[str]]:
    """Return the resource id and the nodes that it runs on. Raise ActionError for an unknown resource or node."""
    copy, node = read_copy(backend), call.given.get("node")
    name = find_resource_for_tool(copy, call.given.get("resource")).get("id", "")
    if node and copy.find_node(node) is None and node not in copy.all_node_names():
        raise ActionError(exit_codes.NO_SUCH, f"Node '{node}' not found")
    return name, placed_on(copy.cib, name)


def move(call: ToolCall, backend: Backend) -> int:
    """Move a resource to --node, or ban it from its current node. Raise ActionError on failure."""
    node = call.given.get("node")
    if not node:
        return ban_resource(call, backend)
    name, here = _subject(call, backend)
    if here == [node] and not call.given.has("force"):
        raise ActionError(exit_codes.EXISTS, f"{name} is already active on {node}")
    end = _end(call)
    with intending_move(read_cib(backend), name, node):
        edit(backend, lambda copy: prefer(copy, name, node, _role(call, copy, name), end), call.given.has("force"))
    _note_parent_affected(call, backend, name)
    return exit_codes.OK


def _note_parent_affected(call: ToolCall, backend: Backend, name: str) -> None:
    if not call.given.has("quiet") and (sentence := parent_scope_notice(read_copy(backend), name)):
        write_message(sys.stderr, "INFO", sentence)


def ban_resource(call: ToolCall, backend: Backend) -> int:
    """Ban a resource from a node. Raise ActionError on failure."""
    name, here = _subject(call, backend)
    if not call.given.get("node") and len(here) != 1:
        raise ActionError(
            exit_codes.USAGE,
            f"Resource '{name}' not moved: active in {len(here)} locations. To prevent '{name}' from running on a "
            "specific location, specify a node.",
        )
    node, end = call.given.get("node") or here[0], _end(call)
    identifier = edit(
        backend, lambda copy: ban(copy, name, node, _role(call, copy, name), end), call.given.has("force")
    )
    _note_parent_affected(call, backend, name)
    if not call.given.has("quiet"):
        call.inform(
            f"WARNING: Creating rsc_location constraint '{identifier}' with a score of -INFINITY for resource {name} "
            f"on {node}.\n\tThis will prevent {name} from running on {node} until the constraint is removed using the "
            "clear option or by editing the CIB with an appropriate tool.\n"
            f"\tThis will be the case even if {node} is the "
            "last node in the cluster\n"
        )
    return exit_codes.OK


def clear_resource(call: ToolCall, backend: Backend) -> int:
    """Remove the constraints created by --move and --ban. Raise ActionError on failure."""
    removed: list[str] = []

    def change(copy: WorkingCopy) -> None:
        if call.given.has("expired"):
            removed.extend(_clear_expired(copy, call.given.get("resource"), call.given.get("node")))
        else:
            name = find_resource_for_tool(copy, call.given.get("resource")).get("id", "")
            removed.extend(clear(copy, name, call.given.get("node")))

    edit(backend, change, call.given.has("force"))
    call.inform("".join(f"Removing constraint: {identifier}\n" for identifier in removed))
    return exit_codes.OK


def _clear_expired(copy: WorkingCopy, resource: str, node: str) -> list[str]:
    now = datetime.datetime.now(datetime.UTC)
    gone = []
    for section in children(copy.root):
        for element in children(section) if section.tag == "constraints" else []:
            if not element.get("id", "").startswith(("cli-prefer-", "cli-ban-")):
                continue
            if resource and element.get("rsc") not in (resource, Nesting.of(copy.root).constraint_target(resource)):
                continue
            if node and node_of(element) != node:
                continue
            ends = [e.get("end", "") for e in descendants(element) if e.tag == "date_expression" and e.get("end")]
            if ends and _passed(ends[0], now):
                copy.document.remove(element)
                gone.append(element.get("id", ""))
    return gone


def _passed(end: str, now: datetime.datetime) -> bool:
    try:
        moment = datetime.datetime.fromisoformat(end.replace("Z", "+00:00"))
    except ValueError:
        return False
    return (moment if moment.tzinfo else moment.replace(tzinfo=datetime.UTC)) <= now
