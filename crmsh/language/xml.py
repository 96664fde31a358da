"""The one adapter to lxml: elements as the mapping between configuration lines and XML needs them.

The shell keeps the configuration as elements because a line is a view of an element: what the language cannot express
must survive untouched. Everything outside `language` and `configuration` gets typed values or text.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from copy import deepcopy

from lxml import etree

Element = etree._Element  # noqa: SLF001 - lxml has no public name for it

_PARSER = etree.XMLParser(resolve_entities=False, no_network=True, remove_blank_text=True, huge_tree=True)


class MalformedXml(ValueError):
    """Text that is not well-formed XML; the message has line and column."""


def parse_xml(data: bytes | str, source: str = "") -> Element:
    """Parse a document or a fragment. White space between elements is dropped. Raises MalformedXml."""
    try:
        return etree.fromstring(data.encode() if isinstance(data, str) else data, _PARSER)
    except etree.XMLSyntaxError as error:
        where = f"{source}:" if source else ""
        line, column = error.position
        raise MalformedXml(f"{where}{line}:{column}: {(error.msg or 'not XML').split(', line')[0]}") from None


def to_text(element: Element, declaration: bool = False) -> str:
    """An element with two-space indentation, ending in a newline."""
    copy = clone(element)
    etree.indent(copy)
    text = etree.tostring(copy, encoding="unicode")
    return ('<?xml version="1.0" ?>\n' if declaration else "") + text + "\n"


def to_line(element: Element) -> str:
    """An element on one line."""
    return etree.tostring(element, encoding="unicode", with_tail=False)


def to_canonical(element: Element) -> str:
    """A text that two elements share if they say the same; the order of attributes says nothing."""
    return etree.tostring(element, method="c14n", with_comments=True).decode()


def to_bytes(element: Element) -> bytes:
    """An element as `parse_xml` makes the same of it again."""
    # In ASCII a comment would have its letters as references, which nothing resolves there.
    return etree.tostring(element, encoding="utf-8", with_tail=False)


def clone(element: Element) -> Element:
    """An independent copy."""
    copy = deepcopy(element)
    copy.tail = None
    return copy


def make(tag: str, attributes: dict[str, str] | None = None) -> Element:
    """A new element."""
    return etree.Element(tag, attributes or {})


def make_comment(text: str) -> Element:
    """A comment with any text: what XML forbids in one is written in another way, which `text_of_comment` reads."""
    allowed = _FORBIDDEN.sub("\ufffd", text).replace("--", f"-{_DASH}")
    return etree.Comment(f"{allowed[:-1]}{_DASH}" if allowed.endswith("-") else allowed)


def text_of_comment(comment: Element) -> str:
    """What a comment says."""
    return (comment.text or "").replace(_DASH, "-")


_DASH = "&#45;"
_FORBIDDEN = re.compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


def is_comment(node: Element) -> bool:
    """Whether a node is a comment, or an instruction, instead of an element."""
    return not isinstance(node.tag, str)


def add(parent: Element, tag: str, attributes: dict[str, str] | None = None) -> Element:
    """A new last child."""
    return etree.SubElement(parent, tag, attributes or {})


def tag_of(element: Element) -> str:
    """The element's name, `#comment` for a comment."""
    return element.tag if isinstance(element.tag, str) else "#comment"


def children(element: Element) -> list[Element]:
    """Child elements, without comments and instructions."""
    return list(element.iterchildren("*"))


def descendants(element: Element) -> Iterator[Element]:
    """The element and everything below it, without comments."""
    return element.iter("*")


def attributes_of(element: Element) -> dict[str, str]:
    """All attributes in document order."""
    return {str(name): str(value) for name, value in element.attrib.items()}


def parent_of(element: Element) -> Element | None:
    """The parent, None for a root."""
    return element.getparent()


def remove(element: Element) -> None:
    """Take an element out of its parent."""
    parent = element.getparent()
    assert parent is not None, "a root cannot be removed"
    parent.remove(element)


_IDS = etree.XPath("descendant-or-self::*/@id", smart_strings=False)


def ids_in(element: Element) -> set[str]:
    """The ids of an element and of everything below it, whatever they are for."""
    found = _IDS(element)
    assert isinstance(found, list)
    return {str(identifier) for identifier in found}


def find_by_id(root: Element, identifier: str) -> Element | None:
    """The first element with that `id` that is an object, not a reference to one."""
    for element in descendants(root):
        if element.get("id") == identifier and element.tag not in REFERENCES:
            return element
    return None


REFERENCES = frozenset({"resource_ref", "obj_ref", "role", "role_ref"})
"""Elements whose `id` names something else."""
