"""`crm_resource --cleanup` and `--refresh`: clear failures, or the whole operation history."""

from __future__ import annotations

import os

from cib.tree.xml import Element, descendants
from cib.values.scalars import interval_ms_or
from crmsh.invocation.tool_runner import ToolCall
from ipc import exit_codes
from ipc.bundle_mounts import ASKER_VARIABLE
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import find_resource_for_tool
lazy from crmd.messages import Done
lazy from manage.configuration.change.edit_configuration import read_copy
lazy from manage.resources.operations.cleanup_targets import clean_up, known_node, resources_in_status


def cleanup(call: ToolCall, backend: Backend) -> int:
    """Clean up resources and report the result in Pacemaker's wording, which programs parse."""
    given, copy = call.given, read_copy(backend)
    resource, node = given.get("resource"), given.get("node") and known_node(copy, given.get("node"))
    if resource:
        check_known(copy, resource)
    interval_ms = interval_ms_or(given.get("interval"), 0) if given.has("interval") else -1

    def ask(name: str) -> Done:
        return backend.client().cleanup(
            name, node, given.get("operation"), interval_ms, refresh=given.has("refresh"), abandon=given.has("force")
        )

    resource, done = clean_up(copy, resource, ask, alone=given.has("force") or not resource)
    element = check_known(copy, resource) if resource else None
    node = node or _only_permitted_node(backend)
    told = []
    if element is not None:
        told = cleaned_up(element, [node] if node else copy.all_node_names())
    elif not resource:
        told = [f"Cleaned up all resources on {node or 'all nodes'}"]
    if element is None and resources_in_status(copy) - set(copy.names("primitive")):
        told.append(done.text)  # the result for orphaned resources
    call.inform("".join(f"{line}\n" for line in told))
    return exit_codes.OK


def _only_permitted_node(backend: Backend) -> str:
    """Return the only node on which the caller may clean up resources, or "" if there is no such restriction.

    A caller on a remote, guest or bundle node is restricted to its own node.
    """
    state = backend.client().state()
    return os.environ.get(ASKER_VARIABLE) or ("" if state.node in state.members else state.node)


def cleaned_up(resource: Element, nodes: list[str]) -> list[str]:
    """Return a "Cleaned up" line for each primitive of a resource on each node."""
    names = [each.get("id") for each in descendants(resource) if each.tag == "primitive"]
    return [f"Cleaned up {name} on {node}" for name in names for node in nodes]


def check_known(copy: WorkingCopy, name: str) -> Element | None:
    """Return the named resource, or None if it is an orphan with remaining history. Raise ActionError if unknown."""
    try:
        return find_resource_for_tool(copy, name)
    except ActionError:
        if name.partition(":")[0] in resources_in_status(copy):
            return None
        raise
