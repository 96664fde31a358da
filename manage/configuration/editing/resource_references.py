"""Find the references to a resource, and update them when it is renamed or deleted."""

from __future__ import annotations

import re

from msgspec import Struct

from cib.catalogue.object_kinds import CONSTRAINTS, OBJECTS
from cib.tree.elements import Tree
from cib.tree.xml import REFERENCES, Element, children, descendants, new_element, parent_of, tag_of
from cib.validation.id_integrity import REFERENCE_ATTRIBUTES
from cib.values.regex_matcher import posix_pattern
from cib.values.regex_parser import PatternError
from manage.configuration.editing.sections import configuration_in

PERMISSIONS = ("acl_permission", "read", "write", "deny")
_REFERENCE_ELEMENTS = ("resource_ref", "obj_ref")
_MARKS = {
    "rsc": ("rsc-role", "role"),
    "with-rsc": ("with-rsc-role",),
    "first": ("first-action",),
    "then": ("then-action", "first-action"),
    "id": ("role", "action"),
}
"""The attributes that hold the role or action of each kind of reference. Set members use the set's attributes."""


class Reference(Struct, frozen=True):
    """An attribute by which a constraint, tag or permission refers to an object."""

    element: Element
    attribute: str

    @property
    def name(self) -> str:
        """The ID of the referenced object."""
        return self.element.get(self.attribute, "")

    @property
    def is_listed(self) -> bool:
        """Whether the reference is an entry in a resource set or tag."""
        return self.attribute == "id"

    @property
    def mark(self) -> str:
        """The role or action that qualifies the reference, or an empty string."""
        holder = parent_of(self.element) if self.is_listed else self.element
        assert holder is not None
        return next((value for each in _MARKS.get(self.attribute, ()) if (value := holder.get(each))), "")

    def replace_with(self, document: Tree, names: list[str]) -> None:
        """Make the reference point to the objects in `names`.

        `names` must hold exactly one ID, unless the reference is an entry of a resource set or tag. A resource set that
        becomes empty is removed.
        """
        if len(names) == 1:
            document.set_attribute(self.element, self.attribute, names[0])
            return
        holder = parent_of(self.element)
        assert holder is not None
        for name in names:
            document.insert_before(self.element, new_element(tag_of(self.element), {"id": name}))
        document.remove(self.element)
        if holder.tag == "resource_set" and not children(holder):
            document.remove(holder)


def references_of(element: Element) -> list[Reference]:
    """Return the references in a constraint, tag or permission, in order."""
    own = [Reference(element, each) for each in REFERENCE_ATTRIBUTES.get(tag_of(element), ()) if element.get(each)]
    return [*own, *(Reference(each, "id") for each in element.iter(*_REFERENCE_ELEMENTS))]


def constraints_of(root: Element) -> list[Element]:
    """Return all constraints in a `configuration` element."""
    return [element for section in children(root) if section.tag == "constraints" for element in children(section)]


def tags_of(root: Element) -> list[Element]:
    """Return all tags in a `configuration` element."""
    return [element for section in children(root) if section.tag == "tags" for element in children(section)]


def permissions_of(root: Element) -> list[Element]:
    """Return all ACL permissions in a `configuration` element."""
    return [element for section in root.iterchildren("acls") for element in section.iter(*PERMISSIONS)]


def tag_and_template_members(root: Element) -> dict[str, list[str]]:
    """Return the resources that each tag and template expands to in a constraint."""
    found: dict[str, list[str]] = {each.get("id", ""): [] for each in root.iterfind("resources/template")}
    for primitive in root.iterfind("resources//primitive[@template]"):
        found.setdefault(primitive.get("template", ""), []).append(primitive.get("id", ""))
    return found | {tag.get("id", ""): [each.name for each in references_of(tag)] for tag in tags_of(root)}


def matches(constraint: Element, name: str) -> bool:
    """Return whether a constraint's `rsc-pattern` selects the resource `name`."""
    pattern = constraint.get("rsc-pattern")
    try:
        return pattern is not None and posix_pattern(pattern.removeprefix("!")).is_in(name) != pattern.startswith("!")
    except PatternError:
        return False


def refers_to(element: Element, identifier: str) -> bool:
    """Return whether a constraint, tag or primitive refers to the given object."""
    return any(reference.name == identifier for reference in references_of(element))


def rename_references(document: Tree, old: str, new: str) -> None:
    """Change all references to `old` so that they refer to `new`."""
    root = configuration_in(document.root)
    in_xpath = re.compile(rf"""(@(?:id|rsc|with-rsc|first|then|template)\s*=\s*(['"])){re.escape(old)}(?=\2)""")
    for element in descendants(root):
        for name in REFERENCE_ATTRIBUTES.get(tag_of(element), ()):
            if element.get(name) == old:
                document.set_attribute(element, name, new)
        if element.tag in REFERENCES and element.get("id") == old:
            document.set_attribute(element, "id", new)
        elif element.tag == "fencing-level":
            devices = element.get("devices", "").split(",")
            if old in devices:
                document.set_attribute(
                    element, "devices", ",".join(new if device == old else device for device in devices)
                )
        elif element.tag in PERMISSIONS and (xpath := element.get("xpath")):
            document.set_attribute(element, "xpath", in_xpath.sub(lambda found: found[1] + new, xpath))
    for pair in root.iterfind("resources//meta_attributes/nvpair[@name='container']"):
        if pair.get("value") == old:
            document.set_attribute(pair, "value", new)


def drop_references(document: Tree, identifier: str) -> list[str]:
    """Remove a deleted object from constraints, tags and ACLs, and return a notice for each change."""
    root, notices = configuration_in(document.root), list[str]()
    for element in [*constraints_of(root), *tags_of(root), *permissions_of(root)]:
        if parent_of(element) is None or not refers_to(element, identifier):
            continue
        name = f"{tag_of(element)} {element.get('id')}"
        if _drop_from(document, element, identifier):
            document.remove(element)
            notices.append(f"{name} removed: it referred to {identifier}")
            notices += drop_references(document, element.get("id", ""))
        else:
            notices.append(f"{name} adjusted: it no longer refers to {identifier}")
    return notices


def _drop_from(document: Tree, element: Element, identifier: str) -> bool:
    """Remove the references to an object from a constraint, tag or ACL.

    Return True if too little remains to keep the element.
    """
    for reference in references_of(element):
        if reference.name == identifier:
            if not reference.is_listed:
                return True
            reference.replace_with(document, [])
    return not children(element) if element.tag == "tag" else simplify(document, element)


def simplify(document: Tree, element: Element) -> bool:
    """Rewrite a constraint whose resource sets have only two resources left as a plain two-resource constraint.

    Return True if too few resources remain for the constraint to have a meaning.
    """
    sets = [child for child in children(element) if child.tag == "resource_set"]
    members = [child for content in sets for child in children(content)]
    if element.tag in CONSTRAINTS and OBJECTS[tag_of(element)].least == 1:
        return not members
    if len(members) < 2:
        return True
    parallel = any(
        content.get("sequential") == "false" and len(children(content)) > 1 for content in sets
    )  # the members of a parallel set have no order among them, so it stays a set
    if len(members) > 2 or parallel:
        return False
    first, second = members
    if element.tag == "rsc_colocation" and len(sets) == 1:
        # Within one set, each member is placed with the one before it.
        first, second = second, first
    names = ("rsc", "with-rsc", "-role") if element.tag == "rsc_colocation" else ("first", "then", "-action")
    for name, member in zip(names[:2], (first, second), strict=True):
        content = parent_of(member)
        assert content is not None
        document.set_attribute(element, name, member.get("id", ""))
        mark = content.get("role" if element.tag == "rsc_colocation" else "action")
        if mark:
            document.set_attribute(element, name + names[2], mark)
    for content in sets:
        document.remove(content)
    return False
