"""View models for the list of constraints."""

from __future__ import annotations

from msgspec import Struct

from cib.tree.xml import Element
from manage.configuration.editing.resource_references import constraints_of
from manage.configuration.editing.sections import kind_of
from manage.configuration.editing.show import formatter_for
from manage.frontend.cluster_snapshot import Snapshot
from manage.resources.operations.move_constraints import leftovers

ROWS_MAX = 500
_NAMING = ("first", "then", "rsc", "with-rsc")


class Constraint(Struct, frozen=True):
    """One row in the list of constraints."""

    id: str
    kind: str
    """The constraint type: location, colocation, order or rsc_ticket."""
    resources: tuple[str, ...]
    """The resources that the constraint refers to."""
    text: str
    """The constraint in crm syntax."""
    is_left_over: bool
    """Whether a move or ban created the constraint."""


class Constraints(Struct, frozen=True):
    """The matching constraints and their number."""

    constraints: list[Constraint]
    total: int


def constraints(snapshot: Snapshot, text: str = "", limit: int | None = None) -> Constraints:
    """Return up to `limit` constraints whose ID, type, node or resources contain `text`. Raises Failure."""
    copy = snapshot.copy
    fitting = [
        each
        for each in constraints_of(copy.root)
        if text.lower() in " ".join((each.get("id", ""), kind_of(each), each.get("node", ""), *_named(each))).lower()
    ]
    left = {each.constraint for each in leftovers(copy)}
    formatted = formatter_for(copy)
    rows = [
        Constraint(each.get("id", ""), kind_of(each), _named(each), formatted([each]), each.get("id") in left)
        for each in fitting[:limit]
    ]
    return Constraints(rows, len(fitting))


def _named(constraint: Element) -> tuple[str, ...]:
    names = (*(constraint.get(name) for name in _NAMING), *(each.get("id") for each in constraint.iter("resource_ref")))
    return tuple(dict.fromkeys(name for name in names if name))
