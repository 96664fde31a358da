"""Move or ban a resource, and remove the constraint afterwards if it is no longer needed."""

from __future__ import annotations

import time
from collections.abc import Callable

from msgspec import Struct

from cib.catalogue.supported_resource_classes import is_of_pacekeeper
from manage.actions.edit_configuration import ActionError, edit, read_copy
from manage.actions.move_constraints import ban, clear, parent_scope_notice, prefer
from manage.actions.resource_parameters import find_resource
from manage.actions.wait_idle import OperationFailed, PendingActions, wait_until_idle
from manage.cib_backend import Backend
from manage.common.suggested_fix import Remedy, remedy
from manage.configuration.predicted_actions import destinations_of, interruptions, steps_of
from manage.configuration.working_copy import WorkingCopy
from manage.simulation.placement_explanation import remedies_for, text_lines
from manage.status.queries import placed_on
from pengine.explain.resource_placement import explain
from pengine.local_timezone import process_zone
from pengine.scheduler import schedule
from pengine.unpack import unpack


class Constrained(Struct, frozen=True):
    """The result of a move or ban: the constraint that was created for the resource."""

    resource: str
    constraint: str
    left: str = ""
    """The node that the resource was moved away from, if no destination was given."""
    end: str = ""
    """The constraint's expiry time, or an empty string."""
    whole: str = ""
    """A notice for the user if the constraint applies to the enclosing clone."""

    @property
    def remedy(self) -> Remedy:
        """The advice for removing the constraint."""
        return remedy(CLEAR_COMMAND, self.resource, text="To remove the constraint, run {}")

    @property
    def text(self) -> str:
        """A message that describes the constraint and how to remove it."""
        if self.left:
            end = f" until {self.end}" if self.end else ""
            effect = f", which bans '{self.resource}' from {self.left}{end}"
        else:
            effect = f", which expires at {self.end}" if self.end else ""
        return f"{self.whole}{'; ' * bool(self.whole)}created constraint {self.constraint}{effect}. {self.remedy}"


class Relocated(Struct, frozen=True):
    """The result of a completed move: the resource's nodes, and whether a constraint had to be kept."""

    resource: str
    nodes: tuple[str, ...]
    is_held: bool
    is_preferred: bool = False
    """Whether the ban from the old node was replaced by a preference for the new node."""
    is_there: bool = True
    """Whether the resource reached its destination. If not, the constraint was removed."""


def move(copy: WorkingCopy, resource: str, node: str = "", end: str = "", *, force: bool = False) -> Constrained:
    """Move a resource to `node`, or away from its current node. Raises ActionError.

    `end` is the constraint's expiry time. `force` creates the constraint even if the resource already runs on `node`.
    """
    name = find_resource(copy, resource).get("id", "")
    here = placed_on(copy.cib, name)
    whole = parent_scope_notice(copy, name)
    if not node:
        return Constrained(
            name, ban(copy, name, _single_node(name, here, "to move it to"), end=end), here[0], end, whole
        )
    if here == [node] and not force:
        raise ActionError(
            1, f"'{name}' is already running on {node}. To pin it there, run 'crm resource move {name} {node} force'"
        )
    return Constrained(name, prefer(copy, name, node, end=end), end=end, whole=whole)


def check_move(copy: WorkingCopy, moved: Constrained, node: str) -> None:
    """Raise ActionError with the scheduler's reason if a move would not succeed.

    `copy` already contains the constraint. If `node` is empty, any destination is acceptable.
    """
    data = copy.document
    nodes = destinations_of(data, moved.resource)
    if nodes and (not node or node in nodes):
        return
    where = f"on {node}" if node else "anywhere else"
    state = unpack(data, process_zone(), as_run=is_of_pacekeeper(data.root))
    explanation = explain(schedule(state, int(time.time()), complete=True).cluster, moved.resource, node or None)
    reason = text_lines(explanation)[0]
    ways = (way for part in explanation.parts for way in remedies_for(part, on_one_node=bool(node)))
    details = tuple(dict.fromkeys(f"To change it: {way}" for way in ways if way.action != CLEAR_COMMAND))
    raise ActionError(1, f"'{moved.resource}' was not moved: it would not run {where}: {reason}", details)


CLEAR_COMMAND = "crm resource clear"
"""The command that removes move and ban constraints."""


def ban_from_node(copy: WorkingCopy, resource: str, node: str = "", end: str = "") -> Constrained:
    """Ban a resource from `node`, or from its current node. Raises ActionError."""
    name = find_resource(copy, resource).get("id", "")
    node = node or _single_node(name, placed_on(copy.cib, name), "to ban it from")
    return Constrained(name, ban(copy, name, node, end=end), end=end, whole=parent_scope_notice(copy, name))


def _single_node(resource: str, nodes: list[str], wanted: str) -> str:
    if len(nodes) != 1:
        raise ActionError(1, f"'{resource}' is running on {', '.join(nodes) or 'no node'}: specify the node {wanted}")
    return nodes[0]


def finish_move(
    backend: Backend,
    resource: str,
    on_progress: Callable[[PendingActions | OperationFailed], None],
    *,
    node: str = "",
    left: str = "",
    force: bool = False,
) -> Relocated:
    """Wait for a resource move to finish, then remove the location constraint that caused it.

    Keep the constraint if its removal would interrupt a resource. If the constraint to keep is a ban, replace it with a
    preference for the new node, so that a two-node cluster can still fail over. `node` is the destination, and `left`
    is the node that the resource is leaving. Raises ActionError, BackendError or LanguageError.
    """
    wait_until_idle(backend, on_progress)
    copy = read_copy(backend)
    name = find_resource(copy, resource).get("id", "")
    nodes = tuple(placed_on(copy.cib, name))
    if (node and node not in nodes) or not nodes or left in nodes:
        edit(backend, lambda copy: clear(copy, name), force)
        return Relocated(name, nodes, is_held=False, is_there=False)
    before = steps_of(copy.document)
    made = clear(copy, name)
    is_held = bool(interruptions(steps_of(copy.document), before))
    is_banned = f"cli-prefer-{name}" not in made
    if not is_held:
        edit(backend, lambda copy: clear(copy, name), force)
    elif is_banned and len(nodes) == 1:
        edit(backend, lambda copy: (clear(copy, name), prefer(copy, name, nodes[0])), force)
        return Relocated(name, nodes, is_held, is_preferred=True)
    return Relocated(name, nodes, is_held)
