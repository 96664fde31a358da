"""The `Report` type, a structured error or warning about a CIB."""

from __future__ import annotations

from typing import Literal

import msgspec

Severity = Literal["error", "warning"]

REPORTS_MAX = 25
"""Validation stops after this many errors in one document."""


class Report(msgspec.Struct):
    """An error or warning about a CIB element, with its position in the source. Treat it as immutable."""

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
    """The file name, if any."""
    attribute: str = ""
    """The name of the invalid attribute, if the element has it."""
    column: int = 0
    """Column in that line, from 1; 0 when it is not known (`cib.tree.source_positions` finds it)."""
    resources: tuple[str, ...] = ()
    """The resources in a constraint loop, or the primitive that cannot be promoted."""
    value: str = ""
    """The value from the document that `text` quotes. ACL filtering depends on it."""

    def at(self, line: int, column: int = 0) -> Report:
        """Return a copy of the report with a different line and column."""
        return msgspec.structs.replace(self, line=line, column=column)

    def of_file(self, source: str) -> Report:
        """Return a copy of the report with the file name set."""
        return msgspec.structs.replace(self, source=source)

    def sentence(self) -> str:
        """Format the report as one line with the position, the element and the problem."""
        numbers = [str(number) for number in (self.line, self.column) if number]
        if self.source:
            place = f"{':'.join([self.source, *numbers])}: "
        else:
            place = f"line {', column '.join(numbers)}: " if numbers else ""
        subject = f"{self.element} '{self.id}': " if self.id else f"{self.element}: " if self.element else ""
        return f"{place}{subject}{self.text}"
