"""Explains why a document fails schema validation: the element, the line, the value found and the values allowed.

libxml2 validates quickly, but its messages do not help users to fix the error. This slower validator runs only on
documents that libxml2 has rejected.
"""

from __future__ import annotations

from collections.abc import Iterable
from difflib import get_close_matches

from cib.validation.relax_ng import Grammar, described, fits
from cib.validation.relax_ng_patterns import (
    NOT_ALLOWED,
    After,
    AttributePattern,
    ChoicePattern,
    ElementPattern,
    GroupPattern,
    Interleave,
    OneOrMore,
    Pattern,
    close_tag,
    consume_attribute,
    end_tag,
    open_tag,
)
from cib.values.validation_reports import REPORTS_MAX, Report
from cib.values.xml_element_interface import Element, name_of
from ipc.text.formatting import join_words

ELEMENTS_MAX = 20_000
"""The maximum number of elements examined per document, to bound the cost."""


def explain(grammar: Grammar, root: Element) -> tuple[Report, ...]:
    """Return readable descriptions of a document's schema errors, in document order.

    The search is limited, so the result can be empty even for an invalid document.
    """
    explanation = _Explanation()
    explanation.element(root, grammar.start)
    return tuple(explanation.reports)


class _Explanation:
    """Validates a document against the schema and collects errors, continuing after each one."""

    def __init__(self) -> None:
        self.reports: list[Report] = []
        self._seen = 0
        self._opened: dict[tuple[Pattern, str], Pattern] = {}

    @property
    def _enough(self) -> bool:
        return len(self.reports) >= REPORTS_MAX or self._seen >= ELEMENTS_MAX

    def element(self, element: Element, pattern: Pattern) -> Pattern:
        """Validate an element against a RELAX NG pattern, and return the pattern that the element's following siblings
        must match.
        """
        if self._enough:
            return pattern
        self._seen += 1
        name = name_of(element)
        opened = self._open(pattern, name)
        if opened is NOT_ALLOWED:
            self._unknown_element(element, pattern)
            return pattern
        if name == "status":
            # The status section is unconstrained and can be large.
            return end_tag(opened, lenient=True)
        opened = self._attributes(element, opened)
        closed = close_tag(opened)
        if closed is NOT_ALLOWED:
            self._missing_attribute(element, opened)
            closed = close_tag(opened, lenient=True)
        for child in element.iterchildren("*"):
            closed = self.element(child, closed)
        ended = end_tag(closed)
        if ended is NOT_ALLOWED:
            if not self._enough:
                self._missing_element(element, opened, closed)
            ended = end_tag(closed, lenient=True)
        return ended

    def _open(self, pattern: Pattern, name: str) -> Pattern:
        opened = self._opened.get((pattern, name))
        if opened is None:
            opened = self._opened[pattern, name] = open_tag(pattern, name)
        return opened

    def _attributes(self, element: Element, opened: Pattern) -> Pattern:
        for key, text in element.attrib.items():
            if self._enough:
                break
            name, value = str(key), str(text)
            following = consume_attribute(opened, name, lambda pattern, value=value: fits(pattern, value))  # type: ignore[misc]
            if following is NOT_ALLOWED:
                self._wrong_attribute(element, opened, name, value)
            else:
                opened = following
        return opened

    # Error messages

    def _report(self, element: Element, code: str, text: str, attribute: str = "", value: str = "") -> None:
        identity = element.get("id", "") or element.get("id-ref", "")
        line = element.sourceline or 0
        self.reports.append(
            Report(code, "error", text, name_of(element), identity, line, attribute=attribute, value=value)
        )

    def _unknown_element(self, element: Element, pattern: Pattern) -> None:
        parent = element.getparent()
        where = f"in <{name_of(parent)}>" if parent is not None else "as the root element"
        allowed = _element_names(pattern)
        if name_of(element) in allowed:
            text = f"this element is not allowed at this position {where}"
        elif allowed:
            text = (
                f"this element is not allowed {where} at this position; allowed: "
                f"{join_words(allowed)}{_suggestion(name_of(element), allowed)}"
            )
        else:
            text = f"no further element is allowed {where}"
        self._report(element, "schema.element", text)

    def _wrong_attribute(self, element: Element, opened: Pattern, name: str, value: str) -> None:
        known = [each for each in _open_attributes(opened) if each.name == name]
        if not known:
            allowed = sorted({each.name for each in _open_attributes(opened) if each.name})
            others = (
                f"other allowed attributes: {join_words(allowed)}"
                if allowed
                else ("the element accepts no further attributes")
            )
            text = f"attribute '{name}' is not allowed here; {others}{_suggestion(name, allowed)}"
            self._report(element, "schema.attribute", text, name)
            return
        expected = list(dict.fromkeys(words for each in known for words in described(each.content)))
        text = f"attribute '{name}' has the value '{value}', expected {join_words(expected, 'or')}"
        text += _suggestion(value, expected)
        self._report(element, "schema.value", text, name, value)

    def _missing_attribute(self, element: Element, opened: Pattern) -> None:
        # If a required attribute is present, its invalid value was already reported.
        needed = [
            tuple(name for name in each if name not in element.attrib) for each in _needed(opened, attributes=True)
        ]
        if not all(needed):
            return
        if len(needed) == 1:
            text = f"attribute {_quoted(needed[0])} is missing"
        else:
            text = f"an attribute is missing: {' or '.join(_quoted(each) for each in needed)}"
        self._report(element, "schema.attribute.missing", text)

    def _missing_element(self, element: Element, opened: Pattern, pattern: Pattern) -> None:
        needed = " or ".join(_tags(each) for each in _needed(pattern, attributes=False))
        instead = self._completing_attributes(element, opened)
        if instead:
            text = f"an attribute is missing: {' or '.join(_quoted((name,)) for name in instead)} (or {needed} inside)"
            self._report(element, "schema.attribute.missing", text)
        else:
            self._report(element, "schema.element.missing", f"a child element is missing: {needed}")

    def _completing_attributes(self, element: Element, opened: Pattern) -> list[str]:
        """Return each attribute that would make the element valid if it alone were added."""
        found: list[str] = []
        for name in dict.fromkeys(each.name for each in _open_attributes(opened) if each.name is not None):
            pattern = close_tag(consume_attribute(opened, name, lambda _: True))
            for child in element.iterchildren("*"):
                pattern = end_tag(self._open(pattern, name_of(child)), lenient=True)
            if end_tag(pattern) is not NOT_ALLOWED:
                found.append(name)
        return found


def _element_names(pattern: Pattern) -> list[str]:
    """Return the sorted names of the elements that the schema pattern allows next."""
    names: set[str] = set()
    waiting = [pattern]
    while waiting:
        current = waiting.pop()
        if isinstance(current, ElementPattern):
            names.add(current.name or "any")
        elif isinstance(current, ChoicePattern | Interleave):
            waiting += [current.left, current.right]
        elif isinstance(current, GroupPattern):
            waiting += [current.left, current.right] if current.left.nullable else [current.left]
        elif isinstance(current, OneOrMore):
            waiting.append(current.inner)
        elif isinstance(current, After):
            waiting.append(current.left)
    return sorted(names)


def _open_attributes(pattern: Pattern) -> list[AttributePattern]:
    """Return the attributes that the schema pattern still allows in the current start tag."""
    found: list[AttributePattern] = []
    waiting = [pattern]
    while waiting:
        current = waiting.pop()
        if isinstance(current, AttributePattern):
            found.append(current)
        elif isinstance(current, ChoicePattern | Interleave | GroupPattern):
            waiting += [current.right, current.left]
        elif isinstance(current, OneOrMore):
            waiting.append(current.inner)
        elif isinstance(current, After):
            waiting.append(current.left)
    return found


_ALTERNATIVES_MAX = 8
_Names = tuple[str, ...]


def _needed(pattern: Pattern, *, attributes: bool) -> list[_Names]:
    """Return the minimal sets of missing attributes (or elements) that would satisfy the pattern."""
    found = _alternatives(pattern, attributes=attributes)
    return [each for each in found if not any(set(other) < set(each) for other in found)]


def _alternatives(pattern: Pattern, *, attributes: bool) -> list[_Names]:
    if isinstance(pattern, AttributePattern):
        return [(pattern.name or "any",)] if attributes else [()]
    if isinstance(pattern, ElementPattern):
        return [()] if attributes else [(pattern.name or "any",)]
    if isinstance(pattern, After):
        return _alternatives(pattern.left, attributes=attributes)
    if isinstance(pattern, OneOrMore):
        return _alternatives(pattern.inner, attributes=attributes)
    if isinstance(pattern, ChoicePattern):
        return _few(
            [*_alternatives(pattern.left, attributes=attributes), *_alternatives(pattern.right, attributes=attributes)]
        )
    if isinstance(pattern, GroupPattern | Interleave):
        left = _alternatives(pattern.left, attributes=attributes)
        right = _alternatives(pattern.right, attributes=attributes)
        return _few([(*one, *two) for one in left for two in right])
    return [] if pattern is NOT_ALLOWED else [()]


def _few(alternatives: Iterable[_Names]) -> list[_Names]:
    return sorted(dict.fromkeys(alternatives), key=len)[:_ALTERNATIVES_MAX]


def _quoted(names: _Names) -> str:
    return join_words([f"'{name}'" for name in names])


def _tags(names: _Names) -> str:
    return join_words([f"<{name}>" for name in names])


def _suggestion(word: str, known: list[str]) -> str:
    close = get_close_matches(word, known, n=1)
    return f" (did you mean '{close[0]}'?)" if close else ""
