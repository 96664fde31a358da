"""Helpers for the sections, types, names and display order of configuration objects."""

from __future__ import annotations

from cib.catalogue.object_kinds import DEFAULTS, OBJECTS, section_of
from cib.tree.elements import Tree
from cib.tree.xml import Element, children, descendants, new_element, parent_of, tag_of

SECTION_ORDER = (
    "crm_config",
    "nodes",
    "resources",
    "constraints",
    "fencing-topology",
    "acls",
    "tags",
    "alerts",
    "rsc_defaults",
    "op_defaults",
)
REQUIRED_SECTIONS = SECTION_ORDER[:4]

CONTAINERS = ("group", "clone", "master", "bundle")
RESOURCES = ("primitive", *CONTAINERS)

KIND_OF = {tag: kind.keyword for tag, kind in OBJECTS.items()}
"""The crm keyword for each XML tag."""
_RANK = {kind.keyword: kind.rank for kind in OBJECTS.values()} | DEFAULTS


def kind_of(element: Element) -> str:
    """Return an object's crm keyword, or its XML tag if it has none."""
    if element.tag == "meta_attributes":
        parent = parent_of(element)
        return tag_of(parent) if parent is not None else "rsc_defaults"
    return KIND_OF.get(tag_of(element), tag_of(element))


def kind_with_article(element: Element) -> str:
    """Return an object's type with an article, such as `a group` or `an order`."""
    kind = kind_of(element)
    return f"{'an' if kind[0] in 'aeiou' else 'a'} {kind}"


def object_id(element: Element) -> str:
    """Return the name by which users refer to an object: a node's name, `fencing_topology`, or the ID."""
    if element.tag == "fencing-topology":
        return "fencing_topology"
    if element.tag == "node":
        return element.get("uname", "") or element.get("id", "")
    return element.get("id", "")


def show_rank(element: Element) -> int:
    """Return the sort position of an object's type in the output of `show`."""
    return _RANK.get(kind_of(element), max(_RANK.values()) + 1)


def configuration_in(cib: Element) -> Element:
    """Return a CIB's `configuration` element, or a detached empty one if it has none."""
    found = next(cib.iterchildren("configuration"), None)
    return new_element("configuration") if found is None else found


def section_for(document: Tree, element_tag: str, keyword: str = "") -> Element:
    """Return the section for an object type, creating it at the correct position if necessary."""
    root = configuration_in(document.root)
    if parent_of(root) is None:
        document.insert(document.root, root)
    name = section_of(element_tag) or keyword
    assert name in SECTION_ORDER, f"no section for {element_tag}"
    for section in children(root):
        if section.tag == name:
            return section
    place = SECTION_ORDER.index(name)
    for index, section in enumerate(root):
        if tag_of(section) in SECTION_ORDER[place + 1 :]:
            made = new_element(name)
            document.insert(root, made, index)
            return made
    return document.add(root, name)


def objects_of(root: Element) -> list[Element]:
    """Return all objects in a `configuration` element in document order, with members after their parent."""
    found: list[Element] = []
    for section in children(root):
        if section.tag == "fencing-topology":
            if children(section):
                found.append(section)
            continue
        for element in children(section):
            found += (element, *objects_in(element))
    return found


def is_object(element: Element) -> bool:
    """Return whether an element is a configuration object, as listed by `objects_of`."""
    parent = parent_of(element)
    above = None if parent is None else parent_of(parent)
    if parent is None or above is None or parent.tag == "fencing-topology":
        return False
    if parent.tag == "configuration":
        return element.tag == "fencing-topology" and bool(children(element))
    return above.tag == "configuration" or (element.tag in RESOURCES and parent.tag in CONTAINERS and is_object(parent))


def outermost(element: Element) -> Element:
    """Return a resource's outermost group, clone or bundle, or the element itself if it has none."""
    while (parent := parent_of(element)) is not None and parent.tag in CONTAINERS:
        element = parent
    return element


def objects_in(element: Element) -> list[Element]:
    """Return all resources nested in a group, clone or bundle."""
    found: list[Element] = []
    for child in children(element) if element.tag in CONTAINERS else ():
        if child.tag in RESOURCES:
            found += (child, *objects_in(child))
    return found


def primitives(document: Element) -> list[str]:
    """Return the IDs of all primitives in a `cib` or `configuration` element."""
    parts = [document] if document.tag == "configuration" else children(document)
    configuration = next((part for part in parts if part.tag == "configuration"), None)
    if configuration is None:
        return []
    return [element.get("id", "") for element in descendants(configuration) if element.tag == "primitive"]


def resource_default_names(configuration: Element) -> set[str]:
    """Return the names of the meta attributes that `rsc_defaults` sets, with or without a rule."""
    return {pair.get("name", "") for pair in configuration.iterfind("rsc_defaults/meta_attributes/nvpair")}
