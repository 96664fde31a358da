"""Moving and banning resources by constraints, and taking those constraints away again.

Source: Pacemaker's crm_resource --move, --ban and --clear (names and form of the constraints).
"""

from __future__ import annotations

import datetime
import re

from msgspec import Struct

from cib.tree.xml import Element, children, descendants
from ipc import exit_codes
from manage.actions.editing import ActionError
from manage.configuration.nesting import Nesting
from manage.configuration.sections import section_for
from manage.configuration.working_copy import WorkingCopy
from manage.ground.errors import did_you_mean
from manage.ground.remedy import Remedy, advise

_PREFER, _BAN = "cli-prefer-", "cli-ban-"
_DURATION = re.compile(r"P(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$")

_SHORT = re.compile(r"(\d{1,6})([smhdw])(?:ec|in)?", re.ASCII)
_UNITS = {"s": "seconds", "m": "minutes", "h": "hours", "d": "days", "w": "weeks"}


def lifetime_end(text: str, now: datetime.datetime) -> str:
    """The end of a duration from now (PT5M, or 5m as elsewhere), or the time itself, as constraints have it.

    Raises ActionError.
    """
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


def _checked_node(copy: WorkingCopy, node: str) -> str:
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
    named, add = Nesting.of(copy.root).nameable(resource), copy.document.add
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
    """Let a resource run on a node (`cli-prefer-…`); a ban from that node goes. Returns the constraint's id."""
    node = _checked_node(copy, node)
    made = _made_for(copy, resource)
    others = [each.get("id", "") for each in made if each.get("id", "").startswith(_PREFER) or node_of(each) == node]
    _drop(copy, [f"cli-prefer-{resource}", f"cli-ban-{resource}-on-{node}", *others])
    _constrain(copy, f"cli-prefer-{resource}", resource, node, "INFINITY", role, end)
    return f"cli-prefer-{resource}"


def ban(copy: WorkingCopy, resource: str, node: str, role: str = "Started", end: str = "") -> str:
    """Keep a resource from a node (`cli-ban-…-on-…`). Returns the constraint's id."""
    node = _checked_node(copy, node)
    identifier = f"cli-ban-{resource}-on-{node}"
    _drop(copy, [identifier])
    _constrain(copy, identifier, resource, node, "-INFINITY", role, end)
    return identifier


def ban_for_now(copy: WorkingCopy, resource: str, node: str) -> str:
    """As `ban`, beside whatever ban there is; for `lift`. If it is left behind, it counts as left of a ban."""
    identifier = f"{_BAN}{resource}-on-{node}-for-restart"
    _drop(copy, [identifier])
    _constrain(copy, identifier, resource, node, "-INFINITY", "Started", "")
    return identifier


def lift(copy: WorkingCopy, identifier: str) -> None:
    """Remove one ban."""
    _drop(copy, [identifier])


def clear(copy: WorkingCopy, resource: str, node: str = "") -> list[str]:
    """Remove what move and ban made for a resource (with `node`: of that node only). Returns the ids removed."""
    if node:
        node = _checked_node(copy, node)
    return _drop(copy, [each.get("id", "") for each in _made_for(copy, resource) if node in ("", node_of(each))])


def _made_for(copy: WorkingCopy, resource: str) -> list[Element]:
    """What move and ban made for a resource, also under a name that it had then, or for a part of it that is cloned."""
    names = (resource, Nesting.of(copy.root).nameable(resource))
    constraints = children(section_for(copy.document, "rsc_location"))
    return [each for each in constraints if each.get("rsc") in names and each.get("id", "").startswith((_PREFER, _BAN))]


def for_the_whole(copy: WorkingCopy, resource: str) -> str:
    """What is to be said where a move or ban holds for more than what was named; else empty."""
    why = Nesting.of(copy.root).why_hidden(resource)
    return f"{why}: the constraint is about that" if why else ""


def node_of(element: Element) -> str:
    """The node that a constraint of move or ban is about."""
    if element.get("node"):
        return element.get("node", "")
    return next(
        (e.get("value", "") for e in descendants(element) if e.tag == "expression" and e.get("attribute") == "#uname"),
        "",
    )


class MoveConstraint(Struct, frozen=True):
    """A constraint that move or ban left."""

    constraint: str
    resource: str

    @property
    def text(self) -> str:
        """What it is."""
        return f"constraint {self.constraint} is left of a move or ban"

    @property
    def remedy(self) -> Remedy:
        """What removes it."""
        return advise("Remove the constraint, which may move the resource", "crm resource clear", self.resource)


def leftovers(copy: WorkingCopy) -> list[MoveConstraint]:
    """The constraints that move and ban left."""
    return [
        MoveConstraint(element.get("id", ""), element.get("rsc", ""))
        for element in children(section_for(copy.document, "rsc_location"))
        if element.get("id", "").startswith((_PREFER, _BAN))
    ]
