"""The wrapper around lxml: safe parsing, Pacemaker-compatible serialisation, and XPath.

All input is untrusted. Document type declarations, entities and network access are disabled, and size and depth are
limited.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from copy import deepcopy
from typing import cast

from lxml import etree

from cib.errors import InvalidRequestError, ParseError
from cib.tree.xpath_cost import CostGuard, CostlyExpression, is_costly
from cib.values.xml_element_interface import described as described
from cib.values.xml_element_interface import name_of as name_of  # Re-exported.
from ipc.size_limits import LARGEST_MIB, MIB
from ipc.text.control_characters import CONTROL

Element = etree._Element  # noqa: SLF001 - lxml has no public name for the type of its elements

MAX_BYTES = LARGEST_MIB * MIB
"""The largest document that can be parsed. Input from other processes is limited earlier, by `ipc.size_limits`."""

MAX_DEPTH = 200
"""Deepest nesting that is read; a CIB needs about 12. libxml2 itself stops at 256."""
_LEVEL_BYTES_MIN = len("<a></a>")
"""The minimum size of one nesting level. Short documents therefore need no depth check."""


def parse(data: bytes, source: str = "the input", max_bytes: int = MAX_BYTES) -> Element:
    """Parse XML and return its root element, without text nodes and processing instructions.

    Text can be dropped because a CIB stores all data in attributes. Pacemaker also drops it before validation. Raise
    `ParseError`, with the line and column, for invalid input.
    """
    if len(data) > max_bytes:
        raise ParseError(source, 0, 0, f"the size of {len(data)} bytes exceeds the limit of {max_bytes}")
    try:
        root = etree.fromstring(data, _SMALL_PARSER if len(data) <= _SMALL_BYTES else _parser())
    except etree.XMLSyntaxError as error:
        line, column = error.position
        hint = "; if the file's encoding is UTF-16, save it as UTF-8" if data.startswith((b"<\0", b"\0<")) else ""
        raise ParseError(source, line or 0, column or 0, _first_line(error.msg) + hint) from error
    if root.getroottree().docinfo.internalDTD is not None:
        raise ParseError(source, 1, 1, "a document type declaration is not allowed in a CIB")
    if len(data) > MAX_DEPTH * _LEVEL_BYTES_MIN:
        _refuse_depth(root, source)
    if _may_have_text(data) and root.xpath("boolean(//text())"):
        strip_text(root)
    return root


def _parser() -> etree.XMLParser:
    return etree.XMLParser(
        resolve_entities=False,
        no_network=True,
        load_dtd=False,
        remove_blank_text=True,
        remove_pis=True,
        huge_tree=False,
    )


_SMALL_BYTES = 64 * 1024
_SMALL_PARSER = _parser()
"""A shared parser for small inputs. Threads use it in turn, which is faster than creating a parser each time."""
_TEXT = re.compile(rb">\s*[^<\s]|>\s+</|<!\[|<\?|\0")
"""Matches possible text content. The parser keeps whitespace only when it is an element's sole content."""


def _may_have_text(data: bytes) -> bool:
    """Return whether raw XML may contain text nodes, using a quick search of its bytes.

    Searching the parsed tree would double the parse time of small inputs. The result is also True if the input may use
    another encoding, because the byte search could then miss text.
    """
    return len(data) > _SMALL_BYTES or _TEXT.search(data) is not None


def parse_cib(data: bytes, source: str = "the input", max_bytes: int = MAX_BYTES) -> Element:
    """Parse a CIB and return its root. Raise `ParseError` if the XML is malformed or the root is not `cib`."""
    root = parse(data, source, max_bytes)
    if root.tag != "cib":
        raise ParseError(source, root.sourceline or 0, 1, f"the root element is <{name_of(root)}>, expected <cib>")
    return root


def parse_bundled(data: bytes) -> Element:
    """Parse a trusted XML file shipped with Pacekeeper, keeping its text and stripping namespaces from tags."""
    root = etree.fromstring(data, etree.XMLParser(remove_comments=True))
    for element in root.iter():
        element.tag = etree.QName(element).localname
    return root


class MalformedXml(ValueError):
    """Text that is not well-formed XML; the message has line and column."""


_TEXT_PARSER = etree.XMLParser(resolve_entities=False, no_network=True, remove_blank_text=True, huge_tree=True)


def parse_xml(data: bytes | str, source: str = "") -> Element:
    """Parse any XML document or fragment, keeping all text except whitespace between elements.

    Raise `MalformedXml` on a syntax error.
    """
    try:
        return etree.fromstring(data.encode() if isinstance(data, str) else data, _TEXT_PARSER)
    except etree.XMLSyntaxError as error:
        where = f"{source}:" if source else ""
        line, column = error.position
        raise MalformedXml(f"{where}{line}:{column}: {_first_line(error.msg)}") from None


def parse_input(data: bytes, what: str) -> Element:
    """Parse a request's XML input. Raise `InvalidRequestError` if it is empty, or `ParseError` if it is malformed."""
    if not data.strip():
        raise InvalidRequestError(f"{what} needs an XML element as input")
    return parse(data, f"the input of {what}")


def _refuse_depth(root: Element, source: str) -> None:
    too_deep = root.xpath("(//*[count(ancestor::*) >= $limit])[1]", limit=MAX_DEPTH) if _deep(root) else []
    if isinstance(too_deep, list) and too_deep:
        raise ParseError(source, 0, 0, _TOO_DEEP)


def _deep(root: Element) -> bool:
    # Searching for a path of the maximum length is cheap, and no normal document has one.
    return bool(root.xpath("boolean(/" + "*/" * MAX_DEPTH + "*)"))


def encoding_of(root: Element) -> str:
    """Return the encoding in which the document of this element was read, as Python names it."""
    return root.getroottree().docinfo.encoding or "utf-8"


def strip_text(root: Element) -> None:
    """Remove all text between the elements below `root`. Comments are kept."""
    for node in root.iter():
        if isinstance(node.tag, str):
            node.text = None
        node.tail = None


def _first_line(message: str | None) -> str:
    """Return the first line of a parser error without its trailing position, which is reported separately."""
    if message and any(sign in message for sign in _TOO_LONG):
        return "a value or a comment is longer than the limit of 10,000,000 bytes"
    if message and "Excessive depth" in message:
        return _TOO_DEEP
    return _PARSER_OPTION.sub("", _PLACE.sub("", (message or "not well-formed").splitlines()[0]))


_TOO_LONG = ("Buffer size limit", "length too long", "too big found", "Huge input lookup", "Text node too long")
_TOO_DEEP = f"elements are nested deeper than {MAX_DEPTH}"
_PARSER_OPTION = re.compile(r",? (?:use|try|see) (?:XML_PARSE_HUGE|xmlCtxtSet).*")
"""Matches libxml2's advice to change a parser option, which users cannot follow."""
_PLACE = re.compile(r", line \d+, column \d+$")


def serialise(element: Element) -> bytes:
    """Serialise an element on one line, without an XML declaration."""
    return etree.tostring(element, encoding="utf-8", with_tail=False)


def serialise_pretty(element: Element) -> bytes:
    """Serialise an element with two-space indentation, as Pacemaker writes cib.xml."""
    return etree.tostring(element, encoding="utf-8", pretty_print=True, with_tail=False)


def to_text(element: Element, declaration: bool = False) -> str:
    """Return an element as a string with two-space indentation and a final newline.

    Control characters in values become character references, which a terminal displays and a parser restores.
    """
    copy = clone(element)
    etree.indent(copy)
    text = etree.tostring(copy, encoding="unicode")
    if not text.isascii():  # XML forbids the dangerous ASCII characters, or lxml has escaped them.
        # A reference has no meaning in a comment or a processing instruction.
        pattern = rf"(?s)(<!--.*?-->|<\?.*?\?>|\n)|{CONTROL}"
        text = re.sub(pattern, lambda found: found[1] or f"&#{ord(found[0])};", text)
    return ('<?xml version="1.0" ?>\n' if declaration else "") + text + "\n"


def to_line(element: Element) -> str:
    """Return an element as a one-line string."""
    return etree.tostring(element, encoding="unicode", with_tail=False)


def to_canonical(element: Element) -> str:
    """Return an element as canonical XML (C14N), for comparisons that ignore attribute order."""
    return etree.tostring(element, method="c14n", with_comments=True).decode()


def clone(element: Element) -> Element:
    """Return a deep copy of an element."""
    copy = deepcopy(element)
    copy.tail = None
    return copy


def shell_of(element: Element) -> Element:
    """Return a new element with the name and the attributes of `element` and no children."""
    shell = etree.Element(element.tag)
    for name, value in element.attrib.items():
        shell.set(name, value)
    return shell


def without_status(cib: Element) -> Element:
    """Return a copy of a CIB that contains only the configuration."""
    copy = shell_of(cib)
    copy.extend([deepcopy(each) for each in cib.iterchildren("configuration")])
    return copy


def shell_text(element: Element, **changed: str) -> bytes:
    """Serialise an element without its children, overriding the `changed` attributes.

    This is five times faster than `serialise(shell_of(element))`.
    """
    attributes = {**dict(element.items()), **changed}
    if _NOT_PLAIN.search("".join([name + value for name, value in attributes.items()])) or element.nsmap:
        shell = shell_of(element)
        for name, value in changed.items():
            shell.set(name, value)
        return serialise(shell)
    text = "".join([f' {name}="{value}"' for name, value in attributes.items()])
    return f"<{name_of(element)}{text}/>".encode()


_NOT_PLAIN = re.compile(r'[&<>"\t\n\r{]')
"""Matches characters that need escaping in an attribute, and the `{` that starts a namespaced name."""


def new_element(name: str, attributes: Mapping[str, str] | None = None, /, **more: str) -> Element:
    """Create an XML element. Keyword arguments become attributes, and underscores in their names are not converted."""
    return etree.Element(name, {**attributes, **more} if attributes else more)


def add_element(parent: Element, name: str, attributes: Mapping[str, str] | None = None, /, **more: str) -> Element:
    """Append a new element to `parent` and return it."""
    return etree.SubElement(parent, name, {**attributes, **more} if attributes else more)


def is_attribute_name(name: str) -> bool:
    """Return whether `name` is a valid name for an XML attribute without a namespace."""
    try:
        return etree.QName(name).localname == name
    except ValueError:
        return False


def make_comment(text: str) -> Element:
    """Create an XML comment from arbitrary text, escaping forbidden sequences. See `text_of_comment`."""
    allowed = _FORBIDDEN.sub("\ufffd", text).replace("--", f"-{_DASH}")
    return etree.Comment(f"{allowed[:-1]}{_DASH}" if allowed.endswith("-") else allowed)


def text_of_comment(comment: Element) -> str:
    """Return a comment's text, reversing the escaping of `make_comment`."""
    return (comment.text or "").replace(_DASH, "-")


_DASH = "&#45;"
_FORBIDDEN = re.compile("[\0-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")


def replace_element(old: Element, new: Element) -> None:
    """Replace `old`, which must have a parent, with `new`."""
    parent = old.getparent()
    assert parent is not None
    parent.replace(old, new)


def exchange_elements(one: Element, other: Element) -> None:
    """Swap two elements that belong to different documents.

    Use this to replace a large element without leaving it detached from any document. Detached subtrees are slow,
    because lxml scans the whole subtree whenever Python frees an object that refers into it.
    """
    there, place = other.getparent(), etree.Element("place")
    assert there is not None
    there.replace(other, place)
    replace_element(one, other)
    there.replace(place, one)


def remove_element(element: Element) -> None:
    """Remove an element from its parent."""
    parent = element.getparent()
    assert parent is not None
    parent.remove(element)


def is_comment(node: Element) -> bool:
    return not isinstance(node.tag, str)


def elements(parent: Element) -> Iterator[Element]:
    """Iterate over the child elements, without comments."""
    return parent.iterchildren("*")


def tag_of(element: Element) -> str:
    """Return an element's tag, or `#comment` for a comment."""
    return element.tag if isinstance(element.tag, str) else "#comment"


def children(element: Element) -> list[Element]:
    """Return the child elements, without comments and processing instructions."""
    return list(element.iterchildren("*"))


def descendants(element: Element) -> Iterator[Element]:
    """Iterate over an element and its descendants, without comments."""
    return element.iter("*")


def parent_of(element: Element) -> Element | None:
    return element.getparent()


_IDS = etree.XPath("descendant-or-self::*/@id", smart_strings=False)


def ids_in(element: Element) -> set[str]:
    """Return the values of all `id` attributes in a subtree, including those that are references."""
    found = _IDS(element)
    assert isinstance(found, list)
    return {str(identifier) for identifier in found}


def find_by_id(root: Element, identifier: str) -> Element | None:
    """Return the first element that defines this id, skipping elements that only refer to it."""
    for element in descendants(root):
        if element.get("id") == identifier and element.tag not in REFERENCES:
            return element
    return None


REFERENCES = frozenset({"resource_ref", "obj_ref", "role", "role_ref"})
"""Elements whose `id` is a reference to another element."""


_ANYWHERE = re.compile(r"""//(?=[A-Za-z_][\w.-]*(?:\[@[\w.-]+=(?:'[^']*'|"[^"]*")\])+(?:/|$))""")
"""Matches an XPath that starts with `//tag[@name='value']`."""


def _optimised(expression: str) -> str:
    """Rewrite a leading `//x` as `/descendant::x` where that is equivalent. libxml2 runs it three times faster."""
    return f"/descendant::{expression[2:]}" if _ANYWHERE.match(expression) else expression


def _refuse_costly(root: Element, expression: str) -> None:
    """Raise `CostlyExpression` if the XPath could block this process's event loop."""
    if CostGuard.on and is_costly(expression, lambda: sum(1 for _ in root.iter())):
        etree.XPath(expression)  # A syntax error raises here, and is treated as no match.
        raise CostlyExpression(expression)


def select(root: Element, expression: str) -> list[Element | tuple[str, str]]:
    """Return the matches of an XPath 1.0 expression: elements, or (name, value) pairs for attributes.

    As in Pacemaker, a syntax error or a result that is not a node set matches nothing. Raise `CostlyExpression` if the
    expression is too expensive.
    """
    try:
        _refuse_costly(root, expression)
        found = root.getroottree().xpath(_optimised(expression))
    except etree.XPathError, ValueError:
        return []
    if not isinstance(found, list):
        return []
    result: list[Element | tuple[str, str]] = []
    for item in found:
        if isinstance(item, etree._Element):  # noqa: SLF001 - see Element
            result.append(item)
        elif isinstance(item, str):
            name = getattr(item, "attrname", None)
            result.append((str(name) if name else "text", str(item)))
    return result


def select_elements(root: Element, expression: str) -> list[Element]:
    """Return the elements that an XPath expression matches, in document order."""
    return [item for item in select(root, expression) if not isinstance(item, tuple) and not is_comment(item)]


def finder(expression: str) -> Callable[[Element], list[Element]]:
    """Compile a trusted XPath into a function that returns the matching elements for a context element."""
    compiled = etree.XPath(expression)

    def find(element: Element) -> list[Element]:
        found = compiled(element)
        assert isinstance(found, list), "the expression must select elements"
        return cast("list[Element]", found)

    return find


def select_marked(root: Element, expression: str) -> list[Element]:
    """Return the elements that an XPath matches, or whose attributes or text it matches.

    `/` selects the root element, and a syntax error matches nothing. Raise `CostlyExpression` if the expression is too
    expensive.
    """
    if expression.strip() == "/":
        return [root]
    try:
        _refuse_costly(root, expression)
        found = root.getroottree().xpath(expression)
    except etree.XPathError, ValueError:
        return []
    marked: list[Element] = []
    for item in found if isinstance(found, list) else []:
        element = item if isinstance(item, etree._Element) else getattr(item, "getparent", lambda: None)()  # noqa: SLF001 - see Element
        if element is not None and not is_comment(element):
            marked.append(element)
    return marked


def path_step(element: Element) -> str:
    """Return the XPath step that identifies an element in a CIB patch: its tag, plus its id if it has one."""
    identity = element.get("id")
    return f"/{name_of(element)}[@id='{identity}']" if identity is not None else f"/{name_of(element)}"


class RelaxNg:
    """A RELAX NG schema compiled by libxml2. The file may include others from its directory."""

    def __init__(self, path: str) -> None:
        self._validator = etree.RelaxNG(file=path)

    def accepts(self, root: Element) -> bool:
        """Return whether a tree conforms to the schema."""
        return bool(self._validator.validate(root))

    def first_error(self) -> tuple[int, str]:
        """Return the line and message of libxml2's first error in the last validation."""
        for entry in self._validator.error_log:
            return entry.line, entry.message
        return 0, "the document does not conform to the schema"
