"""The marks that distinguish a temporary stop, state or constraint from an operator's.

A mark is part of the element that it describes. It is therefore written and deleted with that element, needs no
further ACL permission, and means nothing to the daemons of any version.
"""

from __future__ import annotations

import re
from typing import Literal, cast

from msgspec import Struct

from cib.tree.xml import Element
from manage.configuration.editing.comments import comment_lines

Procedure = Literal["apply", "restart", "move", "sbd", "remove"]
COMMANDS: dict[Procedure, str] = {
    "apply": "crm configure",
    "restart": "crm resource restart",
    "move": "crm resource move",
    "sbd": "crm sbd",
    "remove": "crm cluster remove",
}
STOP_INFIX = "-stopped-by-"
RESTART_SUFFIX = "-for-restart"
MOVE_COMMENT = "# temporary: crm resource move"
"""A move is marked by a comment, because ACLs and other tools refer to its constraint by ID."""
_UNSET = "unset"
_STOP = re.compile(rf"(.+){STOP_INFIX}(apply|restart|sbd|remove)-was-([A-Za-z]+)")


class StopMark(Struct, frozen=True):
    """The content of the ID of a temporary `target-role` nvpair."""

    pair_id: str
    """The nvpair's own ID."""
    procedure: Procedure
    previous: str
    """The target role to restore, or "" if none was set."""

    @classmethod
    def of(cls, pair: Element) -> StopMark | None:
        if (found := _STOP.fullmatch(pair.get("id", ""))) is None:
            return None
        return cls(found[1], cast("Procedure", found[2]), "" if found[3] == _UNSET else found[3])

    @property
    def marked_id(self) -> str:
        is_role = self.previous.isascii() and self.previous.isalpha()
        return f"{self.pair_id}{STOP_INFIX}{self.procedure}-was-{self.previous if is_role else _UNSET}"


def inherited_mark(value: str) -> str:
    """Return the part of an nvpair's ID that marks a value as copied from a former group, clone or bundle.

    The mark includes the value, so it becomes void if another tool changes the value.
    """
    return f"-inherited-{re.sub('[^A-Za-z0-9]', '_', value)}"


def is_inherited(pair: Element) -> bool:
    """Return whether a value was copied from a former parent, and no operator has set it since."""
    return f"{inherited_mark(pair.get('value', ''))}-{pair.get('name')}" in pair.get("id", "")


def procedure_of(constraint: Element) -> Procedure | None:
    """Return the procedure that owns a move or ban constraint, or None if the constraint is meant to last."""
    if constraint.get("id", "").endswith(RESTART_SUFFIX):
        return "restart"
    return "move" if MOVE_COMMENT in comment_lines(constraint) else None
