"""Parses a request's XML input and finds the elements that its section or XPath selects."""

from __future__ import annotations

import re

from cib.document import Document
from cib.errors import InvalidRequestError, NotFoundError
from cib.requests import Request
from cib.tree.xml import Element, name_of, parse_input, select_elements
from cib.values.section_names import CONFIGURATION_SECTIONS, SECTIONS

_PLAIN_PATH = re.compile(r"(?:/[A-Za-z_][\w.-]*(?:\[@id='[^'\]]*'\])?)+$")
_ALWAYS_DIRECT = frozenset({("status", "node_state"), ("nodes", "node")})
"""Elements that are always direct children of their section, and so can be found through the index."""


def input_of(request: Request) -> Element:
    """Parse the request's XML. If it is a whole CIB and the request names a section, return only that section."""
    element = parse_input(request.xml, request.op)
    if element.tag != "cib" or request.section in ("", "cib", "all") or request.xpath:
        return element
    inner = element.find(f".//{request.section}") if request.section in SECTIONS else None
    if inner is None:
        raise InvalidRequestError(f"the input of {request.op} has no section '{request.section}'")
    return detached(inner)


def detached(element: Element) -> Element:
    """Remove an element from its parent, if any, and return it."""
    parent = element.getparent()
    if parent is not None:
        parent.remove(element)
    return element


def section_of(document: Document, request: Request) -> Element:
    """Return the element of the request's section; raises `NotFoundError`."""
    section = document.section(request.section)
    if section is None:
        known = request.section in SECTIONS
        problem = "does not exist" if known else f"is unknown, expected one of {', '.join(sorted(SECTIONS))}"
        raise NotFoundError(f"section '{request.section}' {problem}")
    return section


def create_section(document: Document, name: str) -> Element | None:
    """Create a missing section and return its empty element. Return None if the name is unknown."""
    if name not in SECTIONS:
        return None
    parent = document.root
    if name in CONFIGURATION_SECTIONS:
        configuration = document.root.find("configuration")
        if configuration is None:
            return None
        parent = configuration
    section = parse_input(f"<{name}/>".encode(), "create")
    document.insert(parent, section)
    return section


def matches(document: Document, request: Request) -> list[Element]:
    """Return the elements that the request's XPath matches, in document order.

    A simple path of tags and ids is resolved through the index, so its cost does not depend on the document's size.
    """
    if not request.multiple and _PLAIN_PATH.match(request.xpath):
        found = document.find(request.xpath)
        if found is not None:
            return [found]
    return select_elements(document.root, request.xpath)


def target_in(document: Document, start: Element, wanted: Element) -> Element | None:
    """Return the first element at or below `start` with the name and the id of `wanted`."""
    name, identity = name_of(wanted), wanted.get("id")
    if name_of(start) == name and start.get("id") == identity:
        return start
    if (name_of(start), name) in _ALWAYS_DIRECT:
        return document.child(start, name, identity)
    for element in start.iterdescendants(name):
        if element.get("id") == identity:
            return element
    return None
