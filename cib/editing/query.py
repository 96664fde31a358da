"""Queries a CIB by section or XPath expression.

Source: Pacemaker's CIB operation query.
"""

from __future__ import annotations

import copy

from cib.document import Document
from cib.editing.request_targets import section_of
from cib.errors import NotFoundError
from cib.requests import Request
from cib.tree.xml import Element, add_element, is_comment, new_element, select, select_elements, serialise, shell_of


def query(document: Document, request: Request) -> bytes:
    """Return the XML that a query matches, on one line. Raise `NotFoundError` if nothing matches.

    A single element is returned directly. Multiple matches are wrapped in an `xpath-query` element.
    """
    if not request.xpath:
        section = section_of(document, request)
        return serialise(shell_of(section) if request.no_children else section)
    found = [item for item in select(document.root, request.xpath) if isinstance(item, tuple) or not is_comment(item)]
    if not found:
        raise NotFoundError(f"{request.xpath} matches nothing")
    if request.node_path:
        return serialise(_paths(document, found))
    if len(found) == 1 and not isinstance(found[0], tuple):
        return serialise(_shown(found[0], request))
    collection = new_element("xpath-query")
    for item in found:
        if isinstance(item, tuple):
            collection.set(item[0], item[1])
        else:
            collection.append(copy.deepcopy(_shown(item, request)))
    return serialise(collection)


def found_by(document: Document, request: Request) -> list[Element]:
    """Return the elements that a query matches. Raise `NotFoundError` if there are none."""
    if not request.xpath:
        return [section_of(document, request)]
    found = select_elements(document.root, request.xpath)
    if not found:
        raise NotFoundError(f"{request.xpath} matches nothing")
    return found


def _shown(element: Element, request: Request) -> Element:
    return shell_of(element) if request.no_children else element


def _paths(document: Document, found: list[Element | tuple[str, str]]) -> Element:
    collection = new_element("xpath-query")
    for item in found:
        if not isinstance(item, tuple):
            add_element(collection, "xpath-query-path", id=document.path(item))
    return collection
