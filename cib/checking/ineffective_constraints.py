"""Finds the parts of a constraint that the schema allows, but that have no meaning in that kind of constraint."""

from __future__ import annotations

from collections.abc import Iterator

from cib.checking.ineffective_settings import INEFFECTIVE
from cib.tree.xml import Element, name_of
from cib.values.scalars import is_false, is_true
from cib.values.validation_reports import Report

_SET_ATTRIBUTES = {
    "action": ("rsc_order",),
    "kind": ("rsc_order",),
    "ordering": ("rsc_colocation",),
    "role": ("rsc_location", "rsc_colocation", "rsc_ticket"),
}
"""The kinds of constraint in which each attribute of a resource set has an effect."""


def check_ineffective_parts(constraint: Element) -> Iterator[Report]:
    """Yield a warning for each part of a constraint that the scheduler ignores."""
    identifier = constraint.get("id", "")
    for reason in dict.fromkeys((*_in_sets(constraint), *_in_roles(constraint), *_in_options(constraint))):
        text = f"{reason}. Correct the constraint with 'crm configure edit {identifier}'"
        yield Report(INEFFECTIVE, "warning", text, name_of(constraint), identifier, constraint.sourceline or 0)


def _in_sets(constraint: Element) -> Iterator[str]:
    for content in constraint.iterchildren("resource_set"):
        for name, kinds in _SET_ATTRIBUTES.items():
            if content.get(name) not in (None, "start", "Started") and constraint.tag not in kinds:
                yield f"the cluster ignores {name}={content.get(name)} in a resource set of this kind of constraint"
        if is_false(content.get("require-all")) and constraint.tag != "rsc_order":
            yield "the cluster ignores require-all=false, or [ ], because only an order constraint supports it"


def _in_roles(constraint: Element) -> Iterator[str]:
    if constraint.tag != "rsc_location":
        return
    for part in (constraint, *constraint.iterchildren("resource_set", "rule")):
        role = part.get("role", "")
        if role.lower() in ("unpromoted", "slave"):
            yield f"role={role} also applies to the promoted instance, because every instance starts unpromoted"
        elif role.lower() == "stopped":
            yield f"role={role} does not select a node, because a stopped resource runs nowhere"
    if constraint.find("rule/rule[@role]") is not None:
        yield "the cluster ignores the role of a nested rule"


def _in_options(constraint: Element) -> Iterator[str]:
    influence = constraint.get("influence")
    if influence is not None and not (is_true(influence) or is_false(influence)):
        yield f"the cluster ignores influence={influence}, expected true or false"
    if constraint.tag != "rsc_location" and constraint.find("lifetime") is not None:
        yield "the cluster ignores the lifetime, because only location constraints can depend on time"
