"""Compare configuration objects by meaning, ignoring differences that crm syntax and JSON do not express."""

from __future__ import annotations

import re

from cib.tree.xml import Element, children, finder, tag_of, to_line
from manage.configuration.editing.attribute_precedence import SET_TAGS
from manage.configuration.editing.comments import comment_lines, comment_lines_above
from manage.configuration.editing.sections import RESOURCES

_REFERRING = finder("descendant::*[@id-ref] | acls//* | tags/tag/obj_ref")
_NAMED = frozenset({*RESOURCES, "resource_ref", "obj_ref", "role", "role_ref"})
"""The nested elements whose ID is a name that the user chose."""
_UNORDERED = ("nvpair", "fencing-level")


def significant_ids(configuration: Element) -> frozenset[str]:
    """Return the IDs that matter when configurations are compared: those that an id-ref, a tag or an ACL refers to.

    The IDs of other nested elements can differ without changing the meaning.
    """
    found: set[str] = set()
    for each in _REFERRING(configuration):
        names = ("id",) if each.tag == "obj_ref" else ("id-ref", "reference", "ref")
        found.update(each.get(name, "") for name in names)
        found.update(re.findall(r"""@id\s*=\s*["']([^"']+)""", each.get("xpath", "")))
    return frozenset(found - {""})


def are_equivalent(one: Element | None, other: Element | None, significant: frozenset[str]) -> bool:
    """Return whether two versions of an object mean the same and have the same comments.

    None stands for an absent object, which is equivalent to an empty attribute set.
    """
    if one is None or other is None:
        return all(each is None or _is_void(each, significant) for each in (one, other))
    if to_line(one) == to_line(other):
        return comment_lines_above(one) == comment_lines_above(other)
    return comment_lines(one) == comment_lines(other) and _form(one, significant) == _form(other, significant)


def _is_void(element: Element, significant: frozenset[str]) -> bool:
    is_list = element.tag in (*SET_TAGS, "operations", "fencing-topology")
    return is_list and not children(element) and "id-ref" not in element.attrib and element.get("id") not in significant


def _form(element: Element, significant: frozenset[str]) -> object:
    """Return a normalised form of an element for comparison. Elements with the same meaning have equal forms."""
    attributes = dict(element.items())
    if element.tag not in _NAMED and attributes.get("id") not in significant:
        attributes.pop("id", None)
    by_tag: dict[str, list[Element]] = {}
    for child in children(element):
        if not _is_void(child, significant):
            by_tag.setdefault(tag_of(child), []).append(child)
    parts = {tag: _forms(tag, found, significant) for tag, found in by_tag.items()}
    return element.tag, attributes, parts, comment_lines(element) if element.tag in RESOURCES else ()


def _forms(tag: str, siblings: list[Element], significant: frozenset[str]) -> list[object]:
    if tag in SET_TAGS and all(each.keys() in ([], ["id"]) and each.get("id") not in significant for each in siblings):
        pairs = [pair for each in siblings for pair in children(each)]
        # Without rules, scores and repeated names, the division into sets has no effect.
        if len({pair.get("name") for pair in pairs} - {None}) == len(pairs):
            tag, siblings = "nvpair", pairs
    if tag in _UNORDERED:
        names = ("name", "target", "target-pattern", "target-attribute", "target-value")
        siblings = sorted(siblings, key=lambda each: [each.get(name, "") for name in names])
    return [_form(each, significant) for each in siblings]
