"""Letting a resource run elsewhere, and taking the constraint back that did it once that changes nothing any more."""

from __future__ import annotations

import time
from collections.abc import Callable

from msgspec import Struct

from cib.catalogue.runners import is_of_pacekeeper
from manage.actions.editing import ActionError, edit, read_copy
from manage.actions.move_constraints import ban, clear, for_the_whole, prefer
from manage.actions.parameters import find_resource
from manage.actions.waiting import OperationFailed, StillToDo, wait_until_idle
from manage.backend import Backend
from manage.configuration.plan import destinations_of, interruptions, steps_of
from manage.configuration.working_copy import WorkingCopy
from manage.ground.remedy import Remedy, remedy
from manage.simulation.explanation import text_lines, ways_out
from manage.status.activity import placed_on
from pengine.explain.resource import explain
from pengine.local_zone import zone_here
from pengine.scheduler import schedule
from pengine.unpack import unpack


class Constrained(Struct, frozen=True):
    """A constraint was made for a resource."""

    resource: str
    constraint: str
    left: str = ""
    """The node that it was moved away from, where none was named for it to go to."""
    end: str = ""
    """When it ends by itself, if it does."""
    whole: str = ""
    """Says so where it is about the clone that the resource is in."""

    @property
    def remedy(self) -> Remedy:
        """What removes the constraint."""
        return remedy(CLEARING, self.resource, text="{} removes it")

    @property
    def text(self) -> str:
        """For people."""
        if self.left:
            end = f"{self.end}, or " if self.end else ""
            effect = f"'{self.resource}' cannot run on {self.left} until {end}"
        else:
            effect = f"it ends at {self.end}, or " if self.end else ""
        return f"{self.whole}{'; ' * bool(self.whole)}{self.constraint} was made: {effect}{self.remedy}"


class Relocated(Struct, frozen=True):
    """Where a resource that was moved runs now, and whether the constraint had to stay for that."""

    resource: str
    nodes: tuple[str, ...]
    is_held: bool
    is_preferred: bool = False
    """A preference for its node is there instead of the ban from its former one."""
    is_there: bool = True
    """Whether it is where it was to go; else the constraint is gone."""


def move(copy: WorkingCopy, resource: str, node: str = "", end: str = "", *, force: bool = False) -> Constrained:
    """Let a resource run on a node, or away from where it is. `end`: see `prefer`. Raises ActionError.

    With `force` also where it runs there already, so that it stays.
    """
    name = find_resource(copy, resource).get("id", "")
    here = placed_on(copy.cib, name)
    whole = for_the_whole(copy, name)
    if not node:
        return Constrained(name, ban(copy, name, _only(name, here, "to move it to"), end=end), here[0], end, whole)
    if here == [node] and not force:
        raise ActionError(1, f"'{name}' runs on {node} already: use force to keep it there by a constraint")
    return Constrained(name, prefer(copy, name, node, end=end), end=end, whole=whole)


def check_move(copy: WorkingCopy, moved: Constrained, node: str) -> None:
    """Refuse a move that would not let the resource run on the node, or where none is named on any other.

    `copy` has the constraint already. Raises ActionError with the reason.
    """
    data = copy.document
    nodes = destinations_of(data, moved.resource)
    if nodes and (not node or node in nodes):
        return
    where = f"on {node}" if node else "anywhere else"
    state = unpack(data, zone_here(), as_run=is_of_pacekeeper(data.root))
    explanation = explain(schedule(state, int(time.time()), complete=True).cluster, moved.resource, node or None)
    reason = text_lines(explanation)[0]
    ways = (way for part in explanation.parts for way in ways_out(part, on_one_node=bool(node)))
    details = tuple(dict.fromkeys(f"To change it: {way}" for way in ways if way.action != CLEARING))
    raise ActionError(1, f"'{moved.resource}' was not moved: it would not run {where}: {reason}", details)


CLEARING = "crm resource clear"
"""What removes a constraint that is only being made."""


def keep_from(copy: WorkingCopy, resource: str, node: str = "", end: str = "") -> Constrained:
    """Keep a resource from a node, or from where it is. Raises ActionError."""
    name = find_resource(copy, resource).get("id", "")
    node = node or _only(name, placed_on(copy.cib, name), "to ban it from")
    return Constrained(name, ban(copy, name, node, end=end), end=end, whole=for_the_whole(copy, name))


def _only(resource: str, nodes: list[str], wanted: str) -> str:
    if len(nodes) != 1:
        raise ActionError(1, f"'{resource}' runs {', '.join(nodes) or 'nowhere'}: name the node {wanted}")
    return nodes[0]


def settle(
    backend: Backend,
    resource: str,
    tell: Callable[[StillToDo | OperationFailed], None],
    *,
    node: str = "",
    left: str = "",
    force: bool = False,
) -> Relocated:
    """Wait until a move is done, and take back what it made, unless something would run elsewhere without it.

    `node` is where the resource was to go, `left` where it was not to stay.
    A ban that would have to stay becomes a preference: else a cluster of two could not help when the new node fails.
    Raises ActionError and what `edit` raises.
    """
    wait_until_idle(backend, tell)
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
