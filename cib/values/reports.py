"""A report: one thing that is wrong with a document, as a value; text is made from it at the edge."""

from __future__ import annotations

from typing import Literal

import msgspec

Severity = Literal["error", "warning"]

REPORTS_MAX = 25
"""More errors of one document are not looked for."""


class Report(msgspec.Struct):
    """What is wrong, with which element, and where it stands. It is never changed."""

    code: str
    """Stable dotted name: `schema.attribute.unknown`, `reference.missing`."""
    severity: Severity
    text: str
    """One sentence that names the value that was found and what is expected."""
    element: str = ""
    id: str = ""
    line: int = 0
    """Line in the file that was read; 0 when the element did not come from a file."""
    source: str = ""
    """The file, where there is one."""
    attribute: str = ""
    """The attribute that is wrong, where it is one that stands there."""
    column: int = 0
    """Column in that line, from 1; 0 when it is not known (`cib.tree.places` finds it)."""
    resources: tuple[str, ...] = ()
    """The resources in a loop of constraints."""
    value: str = ""
    """The value from the document that `text` quotes. ACL filtering depends on it."""

    def at(self, line: int, column: int = 0) -> Report:
        """Return this report about another place in the same file."""
        return msgspec.structs.replace(self, line=line, column=column)

    def of_file(self, source: str) -> Report:
        """Return this report about something in a file."""
        return msgspec.structs.replace(self, source=source)

    def sentence(self) -> str:
        """The report as one line: place, element, what is wrong."""
        numbers = [str(number) for number in (self.line, self.column) if number]
        if self.source:
            place = f"{':'.join([self.source, *numbers])}: "
        else:
            place = f"line {', column '.join(numbers)}: " if numbers else ""
        subject = f"{self.element} '{self.id}': " if self.id else f"{self.element}: " if self.element else ""
        return f"{place}{subject}{self.text}"
