"""Where objects live in the configuration, what kind they are, and the order in which they are shown."""

from __future__ import annotations

from cib.catalogue.objects import DEFAULTS, OBJECTS, section_of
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

CONTAINERS = ("group", "clone", "master", "bundle")
RESOURCES = ("primitive", *CONTAINERS)

KIND_OF = {tag: kind.keyword for tag, kind in OBJECTS.items()}
"""Element to the word that begins its line."""
_RANK = {kind.keyword: kind.rank for kind in OBJECTS.values()} | DEFAULTS


def kind_of(element: Element) -> str:
    """The word that begins an object's line; the element's own name where it has no such word."""
    if element.tag == "meta_attributes":
        parent = parent_of(element)
        return tag_of(parent) if parent is not None else "rsc_defaults"
    return KIND_OF.get(tag_of(element), tag_of(element))


def a_kind(element: Element) -> str:
    """`a group`, `an order`."""
    kind = kind_of(element)
    return f"{'an' if kind[0] in 'aeiou' else 'a'} {kind}"


def object_id(element: Element) -> str:
    """What people call an object by: a node by its name, the fencing topology by its keyword, others by id."""
    if element.tag == "fencing-topology":
        return "fencing_topology"
    if element.tag == "node":
        return element.get("uname", "") or element.get("id", "")
    return element.get("id", "")


def show_rank(element: Element) -> int:
    """The place of an object's kind in what `show` prints."""
    return _RANK.get(kind_of(element), max(_RANK.values()) + 1)


def configuration_in(cib: Element) -> Element:
    """The `configuration` element of a document; an empty one for reading where it has none."""
    found = next(cib.iterchildren("configuration"), None)
    return new_element("configuration") if found is None else found


def section_for(document: Tree, element_tag: str, keyword: str = "") -> Element:
    """The section element for an object, made in its place where it is missing."""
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
    """All objects below `configuration` in document order; those inside containers follow their container."""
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
    """Whether an element of a configuration is one of `objects_of`."""
    parent = parent_of(element)
    above = None if parent is None else parent_of(parent)
    if parent is None or above is None or parent.tag == "fencing-topology":
        return False
    if parent.tag == "configuration":
        return element.tag == "fencing-topology" and bool(children(element))
    return above.tag == "configuration" or (element.tag in RESOURCES and parent.tag in CONTAINERS and is_object(parent))


def outermost(element: Element) -> Element:
    """The group, clone or bundle that a resource is in at last; else the element itself."""
    while (parent := parent_of(element)) is not None and parent.tag in CONTAINERS:
        element = parent
    return element


def objects_in(element: Element) -> list[Element]:
    """The resources that a container holds, at any depth; none for other objects."""
    found: list[Element] = []
    for child in children(element) if element.tag in CONTAINERS else ():
        if child.tag in RESOURCES:
            found += (child, *objects_in(child))
    return found


def primitives(document: Element) -> list[str]:
    """The ids of the primitives in the `configuration` of a document, or in that element itself."""
    parts = [document] if document.tag == "configuration" else children(document)
    configuration = next((part for part in parts if part.tag == "configuration"), None)
    if configuration is None:
        return []
    return [element.get("id", "") for element in descendants(configuration) if element.tag == "primitive"]
