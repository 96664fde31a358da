"""Parses the RELAX NG schema files into patterns, and implements the datatypes that they use."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from re import fullmatch

import schemas
from cib.tree.xml import Element, parse_bundled
from cib.validation.relax_ng_patterns import (
    EMPTY,
    NOT_ALLOWED,
    TEXT,
    AttributePattern,
    ChoicePattern,
    Data,
    ElementPattern,
    Pattern,
    Value,
    choice,
    group,
    interleave,
    one_or_more,
)
from cib.values.scalars import is_name, whole_number


def _is_number(text: str, signs: str) -> bool:
    digits = text.strip()
    if digits[:1] in signs:
        digits = digits[1:]
    return digits.isascii() and digits.isdecimal()


_TYPES: dict[str, tuple[Callable[[str], bool], str]] = {
    "NCName": (lambda text: is_name(text.strip()), "a name (letters, digits, '.', '-', '_')"),
    "integer": (lambda text: _is_number(text, "+-"), "a whole number"),
    "nonNegativeInteger": (lambda text: _is_number(text, "+"), "a number of 0 or more"),
    "positiveInteger": (lambda text: _is_number(text, "+") and text.strip().strip("+0") != "", "a number of 1 or more"),
    "boolean": (lambda text: text.strip() in ("true", "false", "1", "0"), "true or false"),
    "string": (lambda text: True, "text"),
    "token": (lambda text: True, "text"),
}


def fits(pattern: Pattern, text: str) -> bool:
    """Return whether an attribute value matches a pattern."""
    if isinstance(pattern, ChoicePattern):
        return fits(pattern.left, text) or fits(pattern.right, text)
    if isinstance(pattern, Value):
        return pattern.text == " ".join(text.split())
    if isinstance(pattern, Data):
        if text in pattern.banned or not _TYPES[pattern.kind][0](text):
            return False
        if pattern.most and whole_number(text) > pattern.most:
            return False
        return not pattern.regex or _fits_expression(pattern, text)
    return pattern is TEXT


def _fits_expression(pattern: Data, text: str) -> bool:
    return fullmatch(pattern.regex, text if pattern.kind == "string" else " ".join(text.split())) is not None


def described(pattern: Pattern) -> list[str]:
    """Return a description of the values that a pattern allows, with one entry per alternative."""
    if isinstance(pattern, ChoicePattern):
        return [*described(pattern.left), *described(pattern.right)]
    if isinstance(pattern, Value):
        return [pattern.text]
    if isinstance(pattern, Data):
        if pattern.banned:
            return [f"anything but {', '.join(pattern.banned)}"]
        if pattern.most:
            return [f"a number from 1 to {pattern.most}"]
        return [f"text that matches {pattern.regex}" if pattern.regex else _TYPES[pattern.kind][1]]
    return ["text"]


class Grammar:
    """The definitions of one schema version, from its main file and the files that it includes.

    Files are read on demand, because most documents need only some of them.
    """

    def __init__(self, name: str) -> None:
        self._defines: dict[str, Element] = {}
        self._unread = [name]
        self._define = cache(self._read_define)
        self.start = self._define("cib")

    def _read_define(self, name: str) -> Pattern:
        while name not in self._defines:
            self._read_file(self._unread.pop(0))
        return self._sequence(self._defines[name])

    def _read_file(self, name: str) -> None:
        """Load a schema file. Existing definitions are kept, because an including file overrides an included one."""
        root = parse_bundled(schemas.read(name))
        for element in root:
            if element.tag == "include":
                self._unread.append(element.attrib["href"])
            for define in (element, *element):
                if define.tag == "define":
                    self._defines.setdefault(define.attrib["name"], define)

    def _sequence(self, parent: Element) -> Pattern:
        return self._combined(parent, group)

    def _combined(self, parent: Element, combine: Callable[[Pattern, Pattern], Pattern]) -> Pattern:
        result: Pattern | None = None
        for child in parent:
            if child.tag == "anyName":
                continue
            pattern = self._read(child)
            result = pattern if result is None else combine(result, pattern)
        return EMPTY if result is None else result

    def _read(self, element: Element) -> Pattern:
        match element.tag:
            case "ref":
                return self._define(element.attrib["name"])
            case "group":
                return self._sequence(element)
            case "choice":
                return self._combined(element, choice)
            case "interleave":
                return self._combined(element, interleave)
            case "optional":
                return choice(self._sequence(element), EMPTY)
            case "oneOrMore":
                return one_or_more(self._sequence(element))
            case "zeroOrMore":
                return choice(one_or_more(self._sequence(element)), EMPTY)
            case "empty":
                return EMPTY
            case "text":
                return TEXT
            case "notAllowed":
                return NOT_ALLOWED
            case "attribute":
                return self._attribute(element)
            case "element":
                return self._element(element)
            case "value":
                return _value(element)
            case "data":
                return _data(element)
            case _:
                raise AssertionError(f"unsupported RELAX NG element {element.tag!r}")

    def _attribute(self, element: Element) -> Pattern:
        pattern = AttributePattern()
        pattern.name = element.get("name")
        content = self._sequence(element)
        pattern.content = TEXT if content is EMPTY else content
        pattern.nullable = False
        return pattern

    def _element(self, element: Element) -> Pattern:
        pattern = ElementPattern()
        pattern.name = element.get("name")
        pattern.content = cache(lambda: self._sequence(element))
        pattern.nullable = False
        return pattern


def _value(element: Element) -> Pattern:
    value = Value()
    value.text, value.nullable = element.text or "", False
    return value


def _data(element: Element) -> Pattern:
    data = Data()
    parameters = {each.attrib["name"]: each.text or "" for each in element.findall("param")}
    data.kind, data.nullable = element.attrib["type"], False
    data.regex = parameters.get("pattern", "")
    data.most = int(parameters.get("maxInclusive", "0"))
    data.banned = tuple([value.text or "" for each in element.findall("except") for value in each])
    return data


@cache
def cib_grammar(claim: str) -> Grammar:
    """Return the parsed schema for a version, such as `pacemaker-3.9`."""
    return Grammar(schemas.file_of(claim))
