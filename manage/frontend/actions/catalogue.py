"""The table of console actions, and conversions between actions and shell commands."""

from __future__ import annotations

import shlex

from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.suggested_fix import Remedy
from manage.frontend.actions import acl_actions, cluster_actions, node_actions, resource_actions
from manage.frontend.actions.definitions import ActionDefinition as ActionDefinition  # re-exported
from manage.frontend.actions.definitions import Order as Order
from manage.frontend.actions.definitions import ProgressCallback as ProgressCallback
from manage.frontend.actions.move_destinations import MOVES

KINDS = resource_actions.KINDS | node_actions.KINDS | cluster_actions.KINDS | acl_actions.KINDS
_ALSO = {"crm maintenance off": "resource.ready", "crm maintenance on": "resource.maintenance"}
"""Commands that map to a resource action when they have an argument."""
_SAME = {("crm", "configure", "property", "maintenance-mode=false"): Order("cluster.ready")}
"""Alternative commands for an action."""


def kind_of(order: Order) -> ActionDefinition:
    """Return the definition of the requested action. Raise Failure if the request is invalid."""
    kind = KINDS.get(order.action)
    if kind is None:
        near = did_you_mean(order.action, list(KINDS)) or f"; expected one of {', '.join(KINDS)}"
        raise Failure(exit_codes.USAGE, f"there is no action '{order.action}'{near}")
    if bool(order.names) == order.action.startswith("cluster."):
        wanted = "no name" if order.name else f"the name of a {order.action.partition('.')[0]}"
        raise Failure(exit_codes.USAGE, f"{order.action}: expected {wanted}, found '{order.name}'")
    if len(order.names) > 1 and not kind.takes_many:
        raise Failure(exit_codes.USAGE, f"{order.action}: expected one name, found '{order.name}'")
    if order.node and not kind.takes_node:
        raise Failure(exit_codes.USAGE, f"{order.action}: expected no node, found '{order.node}'")
    return kind


def command_of(order: Order, kind: ActionDefinition) -> str:
    """Return the equivalent shell command, or "" if there is no single command."""
    if not kind.command:
        return ""
    given = (*order.names, order.node) if order.node else order.names
    return shlex.join([*kind.command.split(), *given, *kind.last])


def action_for_remedy(remedy: Remedy) -> Order | None:
    """Return the console action that carries out a suggested fix, or None if there is none."""
    words = (*remedy.action.split(), *remedy.arguments)
    if words in _SAME:
        return _SAME[words]
    if remedy.action in _ALSO and len(remedy.arguments) == 1:
        return Order(_ALSO[remedy.action], *remedy.arguments)
    for action, kind in KINDS.items():
        command = tuple(kind.command.split())
        rest = words[len(command) :]
        if words[: len(command)] != command:
            continue
        if kind.last and rest[-len(kind.last) :] == kind.last:
            rest = rest[: -len(kind.last)]
        elif not all(word.startswith("--") for word in kind.last):
            continue  # Only options may be omitted, because the shell then prompts.
        if len(rest) == (not action.startswith("cluster.")) or (kind.takes_node and len(rest) == 2):
            return Order(action, *rest)
    return None


def title_of(order: Order, kind: ActionDefinition) -> str:
    """Return the display title of an action, including its targets."""
    title = kind.title.replace("{}", ", ".join(order.names))
    if order.action == "resource.ban" and order.node:
        return f"Ban {order.name} from {order.node}"
    preposition = "to" if order.action in MOVES else "on"
    return title + (f" {preposition} {order.node}" if order.node else "")


def danger_warning(order: Order, kind: ActionDefinition) -> str:
    """Return the warning for a dangerous action, or "" for other actions."""
    return kind.damage.replace("{}", order.name)
