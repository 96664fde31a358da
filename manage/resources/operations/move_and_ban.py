"""Creates the constraint that moves or bans a resource."""

from __future__ import annotations

from contextlib import AbstractContextManager

from msgspec import Struct

from cib.document import Document
from cib.tree.xml import Element
from ipc.change_intent import intending
from manage.common.action_error import ActionError
from manage.common.suggested_fix import Remedy, remedy
from manage.configuration.editing.temporary_marks import procedure_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.move_constraints import (
    ban,
    checked_node,
    move_constraints_of,
    node_of,
    parent_scope_notice,
    prefer,
)
from manage.resources.operations.resource_parameters import find_resource
from manage.state.command_outcomes.goals import Goal, Wanted
from manage.state.status.queries import partial_status, placed_on
from manage.state.status.resource_location import find_views


class Constrained(Struct, frozen=True):
    """The result of a move or ban: the constraint that was created for the resource."""

    resource: str
    constraint: str
    goal: Goal
    end: str = ""
    """The constraint's expiry time, or an empty string."""
    whole: str = ""
    """A notice for the user if the constraint applies to the enclosing clone."""

    @property
    def node(self) -> str:
        """The destination, if one was given."""
        return self.goal.node if self.goal.wanted is Wanted.MOVED_TO else ""

    @property
    def left(self) -> str:
        """The node that the resource is moved away from, if no destination was given."""
        return self.goal.node if self.goal.wanted is Wanted.MOVED_FROM else ""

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


def move(copy: WorkingCopy, resource: str, node: str = "", end: str = "", *, force: bool = False) -> Constrained:
    """Move a resource to `node`, or away from its current node. Raises ActionError.

    `end` is the constraint's expiry time. `force` creates the constraint even if the resource already runs on `node`.
    An unfinished move is replaced, so that repeating a killed command finishes it.
    """
    name = find_resource(copy, resource).get("id", "")
    here, whole = placed_on(copy.cib, name), parent_scope_notice(copy, name)
    unfinished = [each for each in move_constraints_of(copy, name) if procedure_of(each) == "move"]
    for each in unfinished:
        copy.document.remove(each)
    if not node:
        banned = [node_of(each) for each in unfinished if each.get("score") == "-INFINITY"]
        left = _single_node(name, banned or here, "to move it to")
        return Constrained(name, ban(copy, name, left, end=end), Goal(Wanted.MOVED_FROM, name, left), end, whole)
    if here == [node] and not (force or unfinished):
        raise ActionError(
            1, f"'{name}' is already running on {node}. To pin it there, run 'crm resource move {name} {node} force'"
        )
    goal = Goal(Wanted.MOVED_TO, name, checked_node(copy, node))
    return Constrained(name, prefer(copy, name, node, end=end), goal, end, whole)


def intending_move(cib: Element, resource: str, node: str) -> AbstractContextManager[None]:
    """Record the commits in a block as a move, with the node to which an undo returns the resource."""
    origin = origin_of(cib, resource)
    direction = f"to {node}" if node else f"away from {origin or 'its node'}"
    return intending(f"moved {resource} {direction}", moved=resource, moved_from=origin)


def origin_of(cib: Element, resource: str) -> str:
    """Return the only node on which a resource is promoted, or else runs. Return "" if there is no single node."""
    status = partial_status(Document(cib), [resource])
    parts = (part for view in find_views(status.resources, resource) for part in view.primitives())
    promoted = {node.name for part in parts if part.role == "Promoted" for node in part.nodes}
    nodes = list(promoted) or placed_on(cib, resource)
    return nodes[0] if len(nodes) == 1 else ""


CLEAR_COMMAND = "crm resource clear"
"""The command that removes move and ban constraints."""


def ban_from_node(copy: WorkingCopy, resource: str, node: str = "", end: str = "") -> Constrained:
    """Ban a resource from `node`, or from its current node. Raises ActionError."""
    name = find_resource(copy, resource).get("id", "")
    node = node or _single_node(name, placed_on(copy.cib, name), "to ban it from")
    goal = Goal(Wanted.BANNED, name, checked_node(copy, node))
    copy.intent = f"banned {name} from {goal.node}"
    return Constrained(name, ban(copy, name, node, end=end), goal, end, parent_scope_notice(copy, name))


def _single_node(resource: str, nodes: list[str], wanted: str) -> str:
    if len(nodes) != 1:
        raise ActionError(1, f"'{resource}' is running on {', '.join(nodes) or 'no node'}: specify the node {wanted}")
    return nodes[0]
