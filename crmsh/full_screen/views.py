"""Tables and texts that can be scrolled and filtered. Drawing formats only the visible lines."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from crmsh.full_screen.text import HEADING, SELECTED, Line, Span, padded, wrapped
from manage.frontend.cluster_snapshot import Snapshot

_GAP = 2
_COLUMN_MIN = 12


class TableRow(NamedTuple):
    """A row of a table, with the rows that appear when it is expanded."""

    key: str
    """Identifies the row across updates."""
    name: str
    """The resource or node to which details and actions apply. Empty if the row only summarises its children."""
    cells: tuple[Span, ...]
    children: tuple[TableRow, ...] = ()

    def matches(self, pattern: str) -> bool:
        return any(pattern in cell.text.lower() for cell in self.cells)


class View(ABC):
    """The scrollable part of the screen."""

    def __init__(self, title: str, hints: str) -> None:
        self.title, self.hints = title, hints
        self.pattern = ""
        self.height = 1
        """The number of lines that were available at the last drawing."""
        self._top = self._total = 0

    @property
    def position(self) -> str:
        """The range of visible lines, or "" if all are visible."""
        return f"{self._top + 1}-{self._top + self.height}/{self._total}" if self._total > self.height else ""

    def set_filter(self, pattern: str) -> None:
        self.pattern, self._top = pattern, 0
        self._changed()

    def _window(self, total: int, height: int) -> slice:
        self._total, self.height = total, max(height, 1)
        self._top = max(0, min(self._top, total - self.height))
        return slice(self._top, self._top + self.height)

    @abstractmethod
    def _changed(self) -> None:
        """Apply a change of the content or the filter."""

    @abstractmethod
    def move(self, lines: int) -> None:
        """Move down, or up if `lines` is negative."""

    @abstractmethod
    def draw(self, width: int, height: int) -> list[Line]:
        """Return the visible lines."""


class TextView(View):
    """Wrapped paragraphs. If `load` is set, the worker thread calls it after each change of the cluster."""

    def __init__(self, title: str, hints: str, load: Callable[[Snapshot], list[Span]] | None = None) -> None:
        super().__init__(title, hints)
        self.load = load
        self.highlight: Callable[[Span], Line] = lambda line: [line]
        self._paragraphs = [Span("Loading...")]
        self._lines: list[Span] = []
        self._width = 0

    def show(self, paragraphs: list[Span]) -> None:
        self._paragraphs = paragraphs
        self._changed()

    def _changed(self) -> None:
        self._width = 0

    def move(self, lines: int) -> None:
        self._top = max(0, min(self._top + lines, self._total - self.height))

    def draw(self, width: int, height: int) -> list[Line]:
        if width != self._width:
            matching = (each for each in self._paragraphs if self.pattern.lower() in each.text.lower())
            self._lines = [Span(line, style) for text, style in matching for line in wrapped(text, width)]
            self._width = width
        title = [[Span(self.title, HEADING)]] if self.title else []
        return [*title, *map(self.highlight, self._lines[self._window(len(self._lines), height - len(title))])]


class TableView(View):
    """Aligned rows with a cursor. Once the user has moved the cursor, it follows its row when the order changes."""

    def __init__(self, headings: tuple[str, ...], hints: str, empty: str) -> None:
        super().__init__("", hints)
        self._headings, self._empty = headings, empty
        self._rows: Sequence[TableRow] = ()
        self._expanded: set[str] = set()
        self.listed: list[tuple[str, TableRow, TableRow]] = []
        """The tree marker, row and top-level row of each line."""
        self._widths = [len(each) for each in headings]
        self._cursor, self._followed = 0, ""

    @property
    def selected(self) -> TableRow | None:
        return self.listed[self._cursor][1] if self.listed else None

    def show(self, rows: Sequence[TableRow]) -> None:
        self._rows = rows
        self._changed()

    def move(self, lines: int) -> None:
        self._cursor = max(0, min(self._cursor + lines, len(self.listed) - 1))
        self._followed = self.selected.key if self.selected else ""
        if abs(lines) > 1:
            self._top += lines

    def expand(self, wanted: bool | None = None) -> None:
        """Expand or collapse the top-level row at the cursor. By default, toggle it."""
        if self.listed:
            self._followed = key = self.listed[self._cursor][2].key
            if wanted != (key in self._expanded):
                self._expanded ^= {key}
            self._changed()

    def expand_all(self) -> None:
        """Expand all rows, or collapse them if all are expanded."""
        keys = {row.key for row in self._rows if row.children}
        self._expanded = set() if keys <= self._expanded else keys
        self._changed()

    def _listing(self) -> Iterator[tuple[str, TableRow, TableRow]]:
        pattern = self.pattern.lower()
        for row in self._rows:
            children = row.children if row.key in self._expanded else ()
            if pattern and not row.matches(pattern):
                children = tuple(each for each in row.children if each.matches(pattern))
                if not children:
                    continue
            elif pattern and pattern not in row.name.lower():
                children = children or tuple(each for each in row.children if pattern in each.name.lower())
            yield "- " if children else "+ " if row.children else "  ", row, row
            yield from (("    ", each, row) for each in children)

    def _changed(self) -> None:
        self.listed = list(self._listing())
        places = (place for place, (_, row, _) in enumerate(self.listed) if row.key == self._followed)
        self._cursor = next(places, 0)
        texts = [self._texts(marker, row) for marker, row, _ in self.listed]
        self._widths = [max(map(len, column)) for column in zip(self._titles, *texts, strict=True)]

    @property
    def _titles(self) -> list[str]:
        return [f"  {self._headings[0]}", *self._headings[1:]]

    @staticmethod
    def _texts(marker: str, row: TableRow) -> list[str]:
        return [marker + row.cells[0].text, *(cell.text for cell in row.cells[1:])]

    def _fitted_widths(self, width: int) -> list[int]:
        """Narrow the widest columns until they fit. The last column gets the remaining space, if that is useful."""
        widths = [min(each, width) for each in self._widths[:-1]]
        while (rest := width - sum(widths) - _GAP * len(widths)) < -_GAP and max(widths) > _COLUMN_MIN:
            widths[widths.index(max(widths))] -= 1
        return [*widths, rest] if rest >= min(2 * _COLUMN_MIN, self._widths[-1]) or not widths else widths

    def draw(self, width: int, height: int) -> list[Line]:
        widths = self._fitted_widths(width - 1)

        def cells(texts: list[str]) -> list[str]:
            first, *others = map(padded, texts, widths, strict=False)
            return [first, *(" " * _GAP + each for each in others)]

        self._top = min(max(self._top, self._cursor - height + 2), self._cursor)
        lines = [[Span(" " + "".join(cells(self._titles)).rstrip(), HEADING)]]
        for marker, row, _ in self.listed[self._window(len(self.listed), height - 1)]:
            texts = cells(self._texts(marker, row))
            if row is self.selected:
                lines.append([Span(padded(">" + "".join(texts), width), SELECTED)])
            else:
                texts[-1] = texts[-1].rstrip()
                lines.append([Span(" "), *map(Span, texts, (cell.style for cell in row.cells), strict=False)])
        if not self.listed:
            lines.append([Span(f"   Nothing matches '{self.pattern}'." if self.pattern else f"   {self._empty}")])
        return lines
