"""Build the XML output of the command-line tools, including the `pacemaker-result` root element."""

from __future__ import annotations

import re

from ipc.exit_codes import text_of
from ipc.text.xml_escaping import escape_xml_text, quote_xml_attribute

API_VERSION = "2.42"
NOT_IN_XML = "[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]"
"""Matches the characters that XML cannot represent. They can come from arguments and from the output of agents."""


class XmlTag:
    """A lightweight XML element for building tool output."""

    __slots__ = ("attributes", "below", "name", "raw", "text")

    def __init__(self, name: str, /, text: str = "", **attributes: object) -> None:
        self.name, self.text = name, text
        self.raw = ""
        """Text to write unescaped, in a CDATA section."""
        self.attributes = {
            key.rstrip("_").replace("__", "-"): attribute_text(value)
            for key, value in attributes.items()
            if value is not None
        }
        self.below: list[XmlTag] = []

    def add(self, name: str, /, text: str = "", **attributes: object) -> XmlTag:
        """Append a child element and return it."""
        child = XmlTag(name, text, **attributes)
        self.below.append(child)
        return child

    def lines(self, depth: int = 0) -> list[str]:
        """Serialise the element as indented lines, one per tag."""
        pad = "  " * depth
        pairs = (f" {name}={quote_xml_attribute(value)}" for name, value in self.attributes.items())
        head = self.name + "".join(pairs)
        if self.raw:
            safe = self.raw.replace("]]>", "]]]]><![CDATA[>")
            return [f"{pad}<{head}><![CDATA[{safe}]]></{self.name}>"]
        if not self.below:
            return [f"{pad}<{head}>{escape_xml_text(self.text)}</{self.name}>" if self.text else f"{pad}<{head}/>"]
        inner = [line for child in self.below for line in child.lines(depth + 1)]
        return [f"{pad}<{head}>", *inner, f"{pad}</{self.name}>"]


def attribute_text(value: object) -> str:
    """Format an attribute's value. Booleans are written in lower case."""
    return str(value).lower() if isinstance(value, bool) else str(value)


def envelope(request: str) -> XmlTag:
    """The outermost element of every tool's XML output."""
    return XmlTag("pacemaker-result", api__version=API_VERSION, request=request)


def finish(root: XmlTag, code: int, errors: list[str] | tuple[str, ...] = ()) -> str:
    """Append the exit status and errors to the result element, and return the complete XML text."""
    status = root.add("status", code=code, message=text_of(code))
    if errors:
        below = status.add("errors")
        for error in errors:
            below.add("error", error)
    return re.sub(NOT_IN_XML, "\ufffd", "\n".join(root.lines())) + "\n"
