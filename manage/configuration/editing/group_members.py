"""Change the members of a group, clone or bundle."""

from __future__ import annotations

from cib.tree.elements import Tree
from cib.tree.xml import Element, children, parent_of
from manage.common.crm_syntax_errors import LanguageError
from manage.configuration.editing.editable_configuration import EditableConfiguration
from manage.configuration.editing.sections import CONTAINERS, RESOURCES, kind_of, kind_with_article, outermost


def set_members(copy: EditableConfiguration, container: Element, members: tuple[str, ...]) -> None:
    """Set the ordered members of a group, clone or bundle. Former members become top-level resources."""
    kind = kind_of(container)
    allowed = ("primitive",) if kind in ("group", "bundle") else ("primitive", "group")
    current = [child for child in children(container) if child.tag in RESOURCES]
    elements = []
    for name in members:
        element = copy.find(name)
        if element is None or element.tag not in allowed:
            what = "no such resource" if element is None else f"it is {kind_with_article(element)}"
            raise LanguageError(
                kind,
                f"'{name}' cannot be in {kind} '{container.get('id')}': {what}{copy.suggest(name, *allowed)}",
                word=name,
            )
        parent = parent_of(element)
        if parent is not None and parent is not container and parent.tag in CONTAINERS:
            raise LanguageError(
                kind,
                f"'{name}' is already in {kind_of(parent)} '{parent.get('id')}': remove it from there first",
                word=name,
            )
        elements.append(element)
    for child in current:
        if child not in elements:
            _to_top(copy.document, child)
    for element in elements:
        copy.document.remove(element)
    place = -1
    if container.tag == "bundle":
        place = next((n for n, c in enumerate(container) if c.tag == "meta_attributes"), -1)
    for element in elements:
        copy.document.insert(container, element, place)


def _to_top(document: Tree, element: Element) -> None:
    """Turn a member of a group, clone or bundle into a top-level resource, placed just before its former outermost
    parent.
    """
    container = outermost(element)
    if container is not element:
        document.remove(element)
        document.insert_before(container, element)


def free_members(document: Tree, container: Element) -> None:
    """Move all members of a group, clone or bundle to the top level, leaving the empty parent in place."""
    for child in children(container):
        if child.tag in RESOURCES:
            _to_top(document, child)
