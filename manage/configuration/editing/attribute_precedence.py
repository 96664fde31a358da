"""Determine which attribute set takes precedence, and find values that are always overridden."""

from __future__ import annotations

from collections.abc import Iterable

from cib.document import Document
from cib.tree.nvpairs import BOOTSTRAP_OPTIONS
from cib.tree.xml import Element, children, descendants, find_by_id
from cib.values.scalars import score_or
from cib.values.validation_reports import Report

SET_TAGS = ("cluster_property_set", "instance_attributes", "meta_attributes", "utilization")


def has_rule(content: Element) -> bool:
    """Return whether an attribute set is conditional on a rule."""
    return any(child.tag == "rule" for child in children(content))


def in_order(holder: Element, tag: str) -> list[Element]:
    """Return an element's attribute sets of one type, highest precedence first.

    cib-bootstrap-options comes first. Then higher scores win, and the last set wins a tie. Source: Pacemaker Explained,
    "Using Multiple Sets", and the behaviour of its scheduler for equal scores.
    """
    sets = [child for child in reversed(children(holder)) if child.tag == tag]
    return sorted(sets, key=lambda each: (each.get("id") != BOOTSTRAP_OPTIONS, -score_or(each.get("score"))))


def override_notices(holder: Element, tag: str, name: str, value: str) -> list[str]:
    """Return a notice for each attribute set that overrides the given value, always or under a rule."""
    found: list[str] = []
    for content in in_order(holder, tag):
        reference = content.get("id-ref")
        source = content if reference is None else find_by_id(holder.getroottree().getroot(), reference)
        pairs = [] if source is None else children(source)
        other = next((pair.get("value") for pair in pairs if pair.get("name") == name), None)
        if source is None or other is None:
            continue
        is_sometimes = has_rule(source)
        if other != value:
            when = " while its rule applies" if is_sometimes else ""
            found.append(f"{name}={other} in the set '{source.get('id')}' overrides {name}={value}{when}")
        if not is_sometimes:
            break
    return found


def check_overridden(document: Document) -> Iterable[Report]:
    """Warn about each value that has no effect, because another attribute set of the same element always
    overrides it.
    """
    for section in (document.section(name) for name in ("crm_config", "rsc_defaults", "op_defaults", "resources")):
        for holder in descendants(section) if section is not None else ():
            for tag in SET_TAGS:
                yield from _overridden_values(in_order(holder, tag))


def _overridden_values(sets: list[Element]) -> Iterable[Report]:
    decided: dict[str, tuple[str, str]] = {}
    for content in sets if len(sets) > 1 else ():
        if has_rule(content):
            continue
        for pair in children(content):
            name, value = pair.get("name"), pair.get("value")
            if pair.tag != "nvpair" or name is None or value is None:
                continue
            deciding, other = decided.setdefault(name, (content.get("id", ""), value))
            if other != value:
                text = f"{name}={value} has no effect: {name}={other} in the set '{deciding}' overrides it"
                yield Report("value.in-vain", "warning", text, str(content.tag), content.get("id", ""))
