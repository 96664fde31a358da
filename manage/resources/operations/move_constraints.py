"""Create and remove the `cli-prefer-` and `cli-ban-` location constraints.

Their names and structure match Pacemaker's crm_resource --move, --ban and --clear.
"""

from __future__ import annotations

import datetime
import re

from msgspec import Struct

from cib.tree.xml import Element, children, descendants
from ipc import exit_codes
from manage.common.action_error import ActionError
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.suggested_fix import Remedy, advise
from manage.configuration.editing.resource_hierarchy import Nesting
from manage.configuration.editing.sections import section_for
from manage.configuration.editing.temporary_marks import COMMANDS, RESTART_SUFFIX, Procedure, procedure_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.procedures import rolling_restart_record
from manage.procedures.temporary_stops import end_temporary_stops, temporary_stops

_PREFER, _BAN = "cli-prefer-", "cli-ban-"
_DURATION = re.compile(r"P(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$")

_SHORT = re.compile(r"(\d{1,6})([smhdw])(?:ec|in)?", re.ASCII)
_UNITS = {"s": "seconds", "m": "minutes", "h": "hours", "d": "days", "w": "weeks"}


def lifetime_end(text: str, now: datetime.datetime) -> str:
    """Convert a duration (PT5M or 5m) or a date to a constraint's UTC expiry time. Raises ActionError."""
    match = _DURATION.match(text)
    if match and any(match.groups()):
        weeks, days, hours, minutes, seconds = (int(part or 0) for part in match.groups())
        span = datetime.timedelta(weeks=weeks, days=days, hours=hours, minutes=minutes, seconds=seconds)
        return f"{(now + span).strftime('%Y-%m-%d %H:%M:%S')}Z"
    months = re.match(r"P(?:(\d+)Y)?(?:(\d+)M)?$", text)
    if months and any(months.groups()):
        years, count = int(months.group(1) or 0), int(months.group(2) or 0)
        span = datetime.timedelta(days=years * 365 + count * 30)
        return f"{(now + span).strftime('%Y-%m-%d %H:%M:%S')}Z"
    if short := _SHORT.fullmatch(text):
        span = datetime.timedelta(**{_UNITS[short[2]]: int(short[1])})
        return f"{(now + span).strftime('%Y-%m-%d %H:%M:%S')}Z"
    try:
        end = datetime.datetime.fromisoformat(text.replace("Z", "+00:00"))
    except ValueError:
        expected = "a duration such as PT5M, PT1H or P1D, or a date"
        raise ActionError(exit_codes.INVALID_PARAMETER, f"'{text}' is not a lifetime: expected {expected}") from None
    return f"{end.astimezone(datetime.UTC).strftime('%Y-%m-%d %H:%M:%S')}Z"


def checked_node(copy: WorkingCopy, node: str) -> str:
    """Return a node's name as the configuration spells it. Raises ActionError."""
    if (found := copy.find_node(node)) is not None:
        return found.get("uname") or node
    if node not in (known := copy.all_node_names()):
        raise ActionError(exit_codes.NO_SUCH, f"node '{node}' is not known{did_you_mean(node, known)}")
    return node


def _drop(copy: WorkingCopy, identifiers: list[str]) -> list[str]:
    dropped = []
    section = section_for(copy.document, "rsc_location")
    for element in children(section):
        if element.get("id") in identifiers:
            copy.document.remove(element)
            dropped.append(element.get("id", ""))
    return dropped


def _constrain(copy: WorkingCopy, identifier: str, resource: str, node: str, score: str, role: str, end: str) -> None:
    section = section_for(copy.document, "rsc_location")
    named, add = Nesting.of(copy.root).constraint_target(resource), copy.document.add
    if not end:
        add(
            section,
            "rsc_location",
            {"id": identifier, "rsc": named, "role": role, "node": node, "score": score},
        )
        return
    element = add(section, "rsc_location", {"id": identifier, "rsc": named, "role": role})
    rule_id, expression_id, lifetime_id = (f"{identifier}-{part}" for part in ("rule", "expr", "lifetime"))
    if identifier.startswith(_PREFER):
        rule_id, expression_id, lifetime_id = (
            f"cli-prefer-{part}-{resource}" for part in ("rule", "expr", "lifetime-end")
        )
    rule = add(element, "rule", {"id": rule_id, "score": score, "boolean-op": "and"})
    add(
        rule,
        "expression",
        {"id": expression_id, "attribute": "#uname", "operation": "eq", "value": node, "type": "string"},
    )
    add(rule, "date_expression", {"id": lifetime_id, "operation": "lt", "end": end})


def prefer(copy: WorkingCopy, resource: str, node: str, role: str = "Started", end: str = "") -> str:
    """Create a `cli-prefer-` constraint for a node, remove any ban from that node, and return the new ID."""
    node = checked_node(copy, node)
    made = move_constraints_of(copy, resource)
    others = [each.get("id", "") for each in made if each.get("id", "").startswith(_PREFER) or node_of(each) == node]
    _drop(copy, [f"cli-prefer-{resource}", f"cli-ban-{resource}-on-{node}", *others])
    _constrain(copy, f"cli-prefer-{resource}", resource, node, "INFINITY", role, end)
    return f"cli-prefer-{resource}"


def ban(copy: WorkingCopy, resource: str, node: str, role: str = "Started", end: str = "") -> str:
    """Create a `cli-ban-` constraint for a node and return its ID."""
    node = checked_node(copy, node)
    identifier = f"cli-ban-{resource}-on-{node}"
    _drop(copy, [identifier])
    _constrain(copy, identifier, resource, node, "-INFINITY", role, end)
    return identifier


def ban_for_restart(copy: WorkingCopy, resource: str, node: str) -> str:
    """Ban a resource from a node temporarily, in order to restart it there, and return the constraint's ID.

    Existing bans are not affected. Remove the constraint with `lift_ban`. If the caller dies first, the constraint
    remains like any other ban, and `crm resource clear` removes it.
    """
    identifier = f"{_BAN}{resource}-on-{node}{RESTART_SUFFIX}"
    _drop(copy, [identifier])
    _constrain(copy, identifier, resource, node, "-INFINITY", "Started", "")
    return identifier


def lift_ban(copy: WorkingCopy, identifier: str) -> None:
    """Remove one ban."""
    _drop(copy, [identifier])


def clear(copy: WorkingCopy, resource: str, node: str = "") -> list[str]:
    """Remove a resource's move and ban constraints, optionally for one node only. Return their IDs."""
    if node:
        node = checked_node(copy, node)
    return _drop(
        copy, [each.get("id", "") for each in move_constraints_of(copy, resource) if node in ("", node_of(each))]
    )


def clear_leftovers(copy: WorkingCopy, resource: str, node: str = "") -> list[str]:
    """Like `clear`, but without a node also end the temporary stops of the resource and its members.

    Return a description of each removed item.
    """
    nesting = Nesting.of(copy.root)
    names = () if node else (resource, *nesting.members(resource), *nesting.primitives(resource))
    stops = [f"the temporary stop of {each.resource}" for each in end_temporary_stops(copy, names)]
    return [*clear(copy, resource, node), *stops]


def clear_preferences(copy: WorkingCopy, resource: str) -> None:
    """Remove a resource's `cli-prefer-` constraints, and keep its bans."""
    names = (each.get("id", "") for each in move_constraints_of(copy, resource))
    _drop(copy, [name for name in names if name.startswith(_PREFER)])


def move_constraints_of(copy: WorkingCopy, resource: str) -> list[Element]:
    """Return the constraints that `move` and `ban` created for a resource or its enclosing clone.

    They are found even if the resource has since been renamed.
    """
    names = (resource, Nesting.of(copy.root).constraint_target(resource))
    return [each for each in _move_constraints(copy) if each.get("rsc") in names]


def _move_constraints(copy: WorkingCopy) -> list[Element]:
    """Return all move and ban constraints, except the bans with which an unfinished rolling restart protects data."""
    run = rolling_restart_record.read(copy.document)
    in_use = set(rolling_restart_record.bans(copy.document, run.key).values()) if run else set()
    return [
        each
        for each in children(section_for(copy.document, "rsc_location"))
        if each.get("id", "").startswith((_PREFER, _BAN)) and each.get("id") not in in_use
    ]


def parent_scope_notice(copy: WorkingCopy, resource: str) -> str:
    """Return a notice if a move or ban applies to the resource's parent, otherwise an empty string."""
    why = Nesting.of(copy.root).why_hidden(resource)
    return f"{why}, so the constraint applies to that parent resource" if why else ""


def node_of(element: Element) -> str:
    """Return the node that a move or ban constraint refers to."""
    if element.get("node"):
        return element.get("node", "")
    return next(
        (e.get("value", "") for e in descendants(element) if e.tag == "expression" and e.get("attribute") == "#uname"),
        "",
    )


class MoveConstraint(Struct, frozen=True):
    """A constraint that a move or ban created, or the temporary stop of an unfinished procedure."""

    constraint: str
    """The constraint's ID, or "" for a stop."""
    resource: str
    procedure: Procedure | None = None
    """The procedure that has not removed this item, because it is still running or was killed."""
    node: str = ""
    is_for_promotion: bool = False
    """Whether the constraint applies only to the Promoted role."""
    end: str = ""
    """When the constraint expires, or "" if it has no lifetime."""

    @property
    def is_ban(self) -> bool:
        """Whether the constraint excludes its node. Otherwise it prefers that node."""
        return self.constraint.startswith(_BAN)

    @property
    def text(self) -> str:
        if self.procedure is None:
            subject = f"the promoted role of {self.resource}" if self.is_for_promotion else self.resource
            node, until = self.node or "some nodes", f" until {self.end}" if self.end else ""
            effect = f"is banned from {node}" if self.is_ban else f"is pinned to {node} by a move"
            return f"{subject} {effect}{until} (constraint {self.constraint})"
        state = f"has the constraint {self.constraint} from" if self.constraint else "was stopped by"
        return f"{self.resource} {state} an unfinished '{COMMANDS[self.procedure]}'"

    @property
    def remedy(self) -> Remedy:
        """The advice for removing the item."""
        if self.procedure is not None:
            instruction = "If that command is no longer running, repeat it or undo it"
            risk = "This also removes the resource's other moves and bans."
            return advise(instruction, "crm resource clear", self.resource, risk=risk)
        if self.constraint.startswith(rolling_restart_record.BAN_PREFIX):
            instruction = "When all replicas are in sync, delete this ban of an aborted rolling restart"
            risk = "Promoting an instance that is not in sync loses data."
            return advise(instruction, "crm configure delete", self.constraint, risk=risk)
        instruction = f"When the {'ban' if self.is_ban else 'move'} is no longer needed, clear it"
        return advise(f"{instruction}, which may move the resource", "crm resource clear", self.resource)


def leftovers(copy: WorkingCopy) -> list[MoveConstraint]:
    """Return everything that `crm resource clear` removes."""
    return [
        *map(_described, _move_constraints(copy)),
        *(MoveConstraint("", each.resource, each.mark.procedure) for each in temporary_stops(copy.cib)),
    ]


def _described(element: Element) -> MoveConstraint:
    return MoveConstraint(
        element.get("id", ""),
        element.get("rsc", ""),
        procedure_of(element),
        node_of(element),
        element.get("role") in ("Promoted", "Master"),
        next((each.get("end", "") for each in descendants(element) if each.tag == "date_expression"), ""),
    )
