"""Resolve the resources and nodes to clean up, including deleted ones that remain in the status section."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from cib.configuration import cluster_options
from cib.tree.xml import Element, children, descendants, parent_of
from cib.values.attribute_names import PROMOTION_SCORE, FailureName, base_name
from crmd.client import ClientError
from crmd.messages import Done
from ipc import exit_codes
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.sections import RESOURCES
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.attributes_and_standby import delete_node_status, node_element, remove_node
from manage.resources.operations.resource_parameters import find_resource
from manage.state.status.queries import claimed_on, node_is_online
from manage.state.status.reader import read_status

_PARENT_TAGS = ("group", "clone", "master")


def check_resource(copy: WorkingCopy, name: str) -> None:
    """Raise ActionError unless the resource is configured or still appears in the status section."""
    try:
        find_resource(copy, name)
    except ActionError as error:
        left = resources_in_status(copy)
        if base_name(name) not in left:
            hint = "" if did_you_mean(name, copy.names(*RESOURCES)) else did_you_mean(name, sorted(left))
            raise ActionError(error.rc, error.text + hint) from None


def cleanup_scope(copy: WorkingCopy, name: str) -> str:
    """Return the resource to clean up when the user names `name`: the outermost group or clone that contains it.

    Pacemaker does the same unless --force is given, because one member's failure is often caused by another member. The
    cleanup is never widened to an enclosing bundle.
    """
    element = copy.find(base_name(name))
    while element is not None and (parent := parent_of(element)) is not None and parent.tag in _PARENT_TAGS:
        element, name = parent, parent.get("id", "")
    return name


def clean_up(copy: WorkingCopy, name: str, ask: Callable[[str], Done], *, alone: bool) -> tuple[str, Done]:
    """Clean up the group or clone that contains a resource.

    If the user's ACLs do not permit that, clean up only the resource itself. The callback `ask` sends the cleanup
    request to the controller. Return the name that was cleaned up and the controller's reply. Raises ClientError.
    """
    whole = name if alone else cleanup_scope(copy, name)
    try:
        return whole, ask(whole)
    except ClientError as error:
        if whole == name or error.rc != exit_codes.INSUFFICIENT_PRIVILEGES:
            raise
    return name, ask(name)


def resources_in_status(copy: WorkingCopy) -> set[str]:
    """Return the resources in the status section, without clone instance numbers."""
    return {base_name(each) for state in _states(copy) for each in _resources_in(state)}


def known_node(copy: WorkingCopy, name: str) -> str:
    """Resolve a node ID or case-insensitive name, using both configuration and status. Raises ActionError."""
    if copy.find_node(name) is None:
        names = [*copy.all_node_names(), *(state.get("uname", "") for state in _states(copy))]
        if alike := [each for each in names if each.lower() == name.lower()]:
            return name if name in alike else alike[0]
    return node_element(copy, name).get("uname", "")


def remove_node_everywhere(backend: Backend, name: str, force: bool = False) -> None:
    """Remove a node from the configuration and the status, wherever it appears. Raises ActionError."""
    copy = read_copy(backend)
    left = any(name in (state.get("uname"), state.get("id")) for state in _states(copy))
    try:
        identifier = node_element(copy, name).get("uname", "")
        edit(backend, partial(remove_node, name=name), force)
    except ActionError:
        if not left:
            raise
        identifier = name
    delete_node_status(backend, identifier, identifier)


def check_node_is_down(backend: Backend, name: str) -> None:
    """Raise ActionError if a node may still run resources, because the cluster cannot fence a deleted node."""
    if backend.live and (risk := _removal_risk(read_copy(backend), name)):
        raise ActionError(
            1,
            f"cannot delete node '{name}': {risk}. Start the node, or run 'crm node fence {name}'. "
            f"Only if you have verified that it is powered off, run 'stonith_admin --confirm={name}'",
        )


def _removal_risk(copy: WorkingCopy, name: str) -> str:
    if claimed := claimed_on(copy.cib, name):
        return f"it may still run {', '.join(claimed)}"
    is_unclean = any(node.name == name and node.unclean for node in read_status(copy.document).nodes)
    return "it has not been fenced" if is_unclean and cluster_options(copy.document).stonith_enabled else ""


def confirm_forced_removal(backend: Backend, name: str) -> list[str]:
    """Treat the forced removal of an unreachable node as the confirmation that it is down.

    Return the resources that may have been active there. Raises ActionError.
    """
    cib = read_copy(backend).cib
    claimed = claimed_on(cib, name) if backend.live and not node_is_online(cib, name) else []
    try:
        if not claimed or name in backend.client().state().members:
            return []
        backend.client().confirm_fenced(name)
    except ClientError as error:
        raise ActionError(error.rc, error.text) from error
    return claimed


def _states(copy: WorkingCopy) -> list[Element]:
    sections = [section for section in children(copy.cib) if section.tag == "status"]
    return [state for section in sections for state in children(section) if state.tag == "node_state"]


def _resources_in(state: Element) -> list[str]:
    """Return the resource names in a node's operation history, fail counts and promotion scores."""
    found: list[str] = []
    for each in descendants(state):
        name = each.get("name", "")
        if each.tag == "lrm_resource":
            found.append(each.get("id", ""))
        elif each.tag == "nvpair" and (failure := FailureName.parse(name)) is not None:
            found.append(failure.resource)
        elif each.tag == "nvpair" and name.startswith(PROMOTION_SCORE):
            found.append(name.removeprefix(PROMOTION_SCORE))
    return found
