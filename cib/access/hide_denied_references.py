"""Hides the references, operation history and fail counts of elements that an ACL denies to a user.

If only the denied resource were hidden, the user would see an orphan and constraints with dangling references. So this
module also hides references to a denied element, groups and sets that have too few visible members, and the resource's
status. The ACL section is not filtered: a user who may read it can see which ids are denied.
"""

from __future__ import annotations

from collections.abc import Iterator

from cib.access.element_permissions import Mark, Marks
from cib.catalogue.object_kinds import OBJECTS
from cib.document import Document
from cib.tree.xml import Element, elements, finder, name_of
from cib.typed_views.claims import records_of
from cib.validation.id_integrity import REFERENCE_ATTRIBUTES, REFERENCES_BY_ID
from cib.values.attribute_names import (
    FAIL_COUNT,
    LAST_FAILURE,
    LEFT_RUNNING,
    NOT_READY,
    PROMOTION_SCORE,
    START_RETRIES,
    base_name,
)

_SKIPPED_SECTIONS = frozenset({"acls", "nodes", "status"})
"""Sections that contain no ids that could be referenced as resources."""
_BY_ID = REFERENCES_BY_ID | {"obj_ref"}
_NAMING = {"id-ref"}.union(*(names for tag, names in REFERENCE_ATTRIBUTES.items() if tag != "acl_permission"))
_referring = finder(
    "descendant::*["
    + " or ".join(
        [f"self::{name}" for name in (*sorted(_BY_ID), "fencing-level")] + [f"@{name}" for name in sorted(_NAMING)]
    )
    + "]"
)
"""Selects the few elements that can contain references, to avoid visiting all elements in Python."""
_MEMBERS = {tag: (kind.members, kind.least) for tag, kind in OBJECTS.items() if kind.members} | {
    "resource_set": ("resource_ref", 1)
}
"""Maps a container's tag to the tag of its members and their minimum number."""


def deny_references(document: Document, marks: Marks) -> None:
    """Also deny access to the elements that would reveal denied configuration by referring to it.

    `marks` maps each element to its ACL permissions.
    """
    configuration = document.section("configuration")
    denied = [element for element, mark in marks.items() if Mark.DENY in mark and not _is_in_skipped_section(element)]
    if configuration is None or not denied:
        return
    traces = _ReferenceHider(configuration, marks)
    traces.follow(denied)
    if traces.resources:
        for element in _node_records(document, traces.resources):
            traces.hide(element)


class _ReferenceHider:
    """Hides the elements that refer to denied elements, directly or transitively."""

    def __init__(self, configuration: Element, marks: Marks) -> None:
        self.resources: set[str] = set()
        """Ids of the primitives that are hidden from the user."""
        self._marks = marks
        self._references: dict[str, list[Element]] = {}
        for section in elements(configuration):
            for element in _referring(section) if section.tag not in _SKIPPED_SECTIONS else ():
                for identity in _named_by(element):
                    self._references.setdefault(identity, []).append(element)

    def follow(self, denied: list[Element]) -> None:
        """Hide from the user all elements that refer to an ACL-denied element or its descendants.

        If a parent element then has fewer visible children than it requires, hide the parent too.
        """
        waiting = list(denied)
        while waiting:
            around: dict[Element, None] = {}
            while waiting:
                element = waiting.pop()
                around.update((above, None) for above in element.iterancestors(*_MEMBERS))
                for identity in self._ids(element):
                    for reference in self._references.pop(identity, ()):
                        self.hide(reference)
                        waiting.append(reference)
            # Check each container once per round, because it may have thousands of members.
            waiting = [element for element in around if self._has_too_few_members(element)]
            for element in waiting:
                self.hide(element)

    def hide(self, element: Element) -> None:
        """Deny an element and all its descendants, overriding their own permissions."""
        for inside in element.iter("*"):
            self._marks.pop(inside, None)
        self._marks[element] = Mark.DENY

    def _ids(self, element: Element) -> Iterator[str]:
        """Yield the ids of a denied element and of the descendants that inherit the denial."""
        name, identity = name_of(element), element.get("id")
        if name in _SKIPPED_SECTIONS:
            return
        if identity is not None and name not in _BY_ID:
            if name == "primitive":
                self.resources.add(identity)
            yield identity
        for child in elements(element):
            if Mark.DENY in self._marks.get(child, Mark.DENY):
                yield from self._ids(child)

    def _has_too_few_members(self, element: Element) -> bool:
        """Return whether ACLs hide so many children of an element that fewer than the required number remain
        visible.
        """
        name, least = _MEMBERS[name_of(element)]
        members = [] if self._is_hidden(element) else list(element.iterdescendants(name))
        return bool(members) and sum(not self._is_hidden(member) for member in members) < least

    def _is_hidden(self, element: Element) -> bool:
        """Return whether an element and all its descendants are denied."""
        marks = (self._marks.get(each) for each in (element, *element.iterancestors()))
        nearest = next((mark for mark in marks if mark is not None), Mark(0))
        inside = (self._marks.get(each) for each in element.iterdescendants("*"))
        return Mark.DENY in nearest and all(mark is None or Mark.DENY in mark for mark in inside)


def _is_in_skipped_section(element: Element) -> bool:
    return any(above.tag in _SKIPPED_SECTIONS for above in element.iterancestors())


def _named_by(element: Element) -> Iterator[str]:
    """Yield the ids that an element refers to."""
    name = name_of(element)
    if name in _BY_ID:
        yield element.get("id", "")
    if name == "fencing-level":
        yield from (device.strip() for device in element.get("devices", "").split(","))
    for attribute in ("id-ref", *REFERENCE_ATTRIBUTES.get(name, ())):
        if identity := element.get(attribute):
            yield identity


def _node_records(document: Document, resources: set[str]) -> list[Element]:
    """Return the operation histories, claims and node attributes that belong to the given resources."""
    found = []
    status, nodes = document.section("status"), document.section("nodes")
    if status is not None:
        found = [each for each in status.iter("lrm_resource") if base_name(each.get("id", "")) in resources]
    for section in (status, nodes):
        pairs = section.iter("nvpair") if section is not None else ()
        found += [pair for pair in pairs if not resources.isdisjoint(_resources_in(pair))]
    return [*found, *records_of(document, resources)]


def _resources_in(pair: Element) -> list[str]:
    """Return the resources that a failure, promotion, `left-running` or `not-ready` attribute names."""
    attribute = pair.get("name", "")
    if attribute in (LEFT_RUNNING, NOT_READY):
        return [base_name(entry.partition("=")[0]) for entry in pair.get("value", "").replace(",", " ").split()]
    for prefix in (FAIL_COUNT, LAST_FAILURE, START_RETRIES, PROMOTION_SCORE):
        if attribute.startswith(prefix):
            return [base_name(attribute.removeprefix(prefix).partition("#")[0])]
    return []
