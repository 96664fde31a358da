"""Sort configuration objects for display and preserve their order in the CIB.

The order matters: resources are placed in document order, and a later set of defaults overrides an earlier one.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from cib.tree.elements import Tree
from cib.tree.xml import Element, children, parent_of, tag_of
from manage.configuration.editing.comments import comments_above
from manage.configuration.editing.sections import RESOURCES, configuration_in, kind_of, object_id, show_rank

Key = tuple[str, str, str]
_SECTIONS = ("nodes", "resources", "tags", "constraints", "fencing-topology", "crm_config", "rsc_defaults",
             "op_defaults", "acls", "alerts")  # fmt: skip
"""The sections in the order in which `show` prints them."""
_IN_THEIR_ORDER = ("property", "rsc_defaults", "op_defaults")


def as_shown(elements: Iterable[Element]) -> list[Element]:
    """Sort objects by type and name for `show`. Option sets keep their order, which determines precedence."""
    return sorted(
        elements, key=lambda each: (show_rank(each), "" if kind_of(each) in _IN_THEIR_ORDER else object_id(each))
    )


def as_loaded(objects: Sequence[Element]) -> list[Element]:
    """Sort objects so that loading them again reproduces the document order, with members before their parents."""
    chosen = frozenset(objects)
    found = [
        each for element in objects if parent_of(element) not in chosen for each in _members_first(element, chosen)
    ]
    return sorted(found, key=_section_rank)


def _members_first(element: Element, chosen: frozenset[Element]) -> list[Element]:
    members = [child for child in children(element) if child.tag in RESOURCES and child in chosen]
    return [*(each for member in members for each in _members_first(member, chosen)), element]


def _section_rank(element: Element) -> int:
    """Return the sort position of the CIB section that contains an element.

    Sorting by section rather than by object type keeps the order of the objects within a section.
    """
    while (parent := parent_of(element)) is not None and tag_of(element) not in _SECTIONS:
        element = parent
    return _SECTIONS.index(tag_of(element)) if tag_of(element) in _SECTIONS else len(_SECTIONS)


def keys_of(root: Element) -> list[Key]:
    """Return the keys of the top-level objects of a `configuration` element, in document order."""
    return [key_of(element) for section in children(root) for element in children(section)]


def arrange(document: Tree, wanted: Iterable[Key], only_complete: bool = False) -> None:
    """Reorder the objects of each section, with their comments, to match `wanted`. Unlisted objects go last.

    With `only_complete`, skip sections that contain unlisted objects.
    """
    places = {key: place for place, key in reversed(list(enumerate(wanted)))}
    for section in children(configuration_in(document.root)):
        present = children(section)
        if tag_of(section) == "fencing-topology" or (
            only_complete and not all(key_of(element) in places for element in present)
        ):
            continue
        ordered = sorted(present, key=lambda each: places.get(key_of(each), len(places)))
        if ordered != present:
            blocks = [(*comments_above(element), element) for element in ordered]
            for node in (node for block in blocks for node in block):
                document.remove(node)
                document.insert(section, node)


def key_of(element: Element) -> Key:
    """Return the (section, tag, ID) key of a top-level object."""
    section = parent_of(element)
    name = element.get("id") or element.get("id-ref", "")
    return "" if section is None else tag_of(section), tag_of(element), name
