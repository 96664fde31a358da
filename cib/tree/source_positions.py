"""Finds the line and column of an element or attribute in an XML file, for error reports.

The parser records only the line where a start tag ends, and RELAX NG gives no position. This module therefore counts
the start tags in the text, which correspond in order to the elements of the tree.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from cib.tree.xml import Element, encoding_of, name_of
from cib.values.validation_reports import Report

_MARKUP = re.compile(
    r"<!--.*?-->|<!\[CDATA\[.*?\]\]>|<\?.*?\?>|</[^>]*>"
    r"|<(?P<name>[^\s/>!?]+)(?P<attributes>(?:[^\"'>]|\"[^\"]*\"|'[^']*')*)>",
    re.DOTALL,
)


def located(reports: Iterable[Report], root: Element, data: bytes, source: str) -> tuple[Report, ...]:
    """Return validation messages with file name, line and column added.

    `root` must have been parsed from `data`. A message whose position cannot be determined keeps its original line.
    """
    known = tuple(report.of_file(source) for report in reports)
    if not known:
        return ()
    numbers = _ElementIndex(root)
    wanted = {number: None for report in known if (number := numbers.index_of(report)) is not None}
    try:
        text = data.decode(encoding_of(root), errors="replace").removeprefix("\ufeff")  # The mark is not a column.
    except LookupError:
        # libxml2 knows encodings that Python does not.
        return known
    tags = _start_tags(text, set(wanted), numbers.count)
    return tuple(_with_place(report, text, tags.get(numbers.index_of(report))) for report in known)


_Place = tuple[str, str, int]
"""Name, id and line of an element."""


class _ElementIndex:
    """Finds the element that a validation message concerns, as a zero-based index in document order."""

    def __init__(self, root: Element) -> None:
        self.count = 0
        self._by_place: dict[_Place, int] = {}
        self._inside: dict[_Place, int] = {}
        for element in root.iter("*"):
            line, parent = element.sourceline or 0, element.getparent()
            # If two identical elements share a line, the second is the duplicate to report.
            for identity in {element.get("id", ""), element.get("id-ref", element.get("id", ""))}:
                self._by_place[name_of(element), identity, line] = self.count
            if parent is not None:
                self._inside.setdefault((name_of(parent), parent.get("id", ""), line), self.count)
            self.count += 1

    def index_of(self, report: Report) -> int | None:
        """Return the position, in document order, of the element that a validation message is about, or None.

        A message can name one element but carry the line number of a child, such as a broken reference. The child's
        position is then returned.
        """
        place = (report.element, report.id, report.line)
        return self._by_place.get(place, self._inside.get(place))


def _start_tags(text: str, wanted: set[int], count: int) -> dict[int | None, re.Match[str]]:
    """Find the positions of selected start tags in XML text. `wanted` selects the tags by their index in document
    order.

    `count` is the expected total number of start tags. If the text has a different number, the indexes are unreliable
    and an empty dict is returned.
    """
    found: dict[int | None, re.Match[str]] = {}
    number = 0
    for match in _MARKUP.finditer(text):
        if match.group("name") is None:
            continue
        if number in wanted:
            found[number] = match
        number += 1
    return found if number == count else {}


def _with_place(report: Report, text: str, tag: re.Match[str] | None) -> Report:
    if tag is None:
        return report
    offset = tag.start()
    if report.attribute:
        written = re.search(rf"(?<=\s){re.escape(report.attribute)}\s*=", tag.group("attributes"))
        if written is not None:
            offset = tag.start("attributes") + written.start()
    line = text.count("\n", 0, offset) + 1
    return report.at(line, offset - (text.rfind("\n", 0, offset) + 1) + 1)
