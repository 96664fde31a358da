"""Cache parsed CIB elements until the XML that they depend on changes.

A *part* is a typed value parsed from one element, such as a resource, a constraint, an operation history or a whole
section. Its dependencies are recorded during parsing: nested parts and their dependencies, sections searched for an
`id-ref`, and the list of templates. A part is parsed again when its subtree or a dependency has changed, so no explicit
invalidation rules are needed.

If the new value equals the old one, the old object is kept. Callers can therefore compare parts by identity.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NoReturn

from cib.tree.elements import (
    AttributesChanged,
    Inserted,
    JournalEntry,
)
from cib.values.xml_element_interface import Element


class CachedPart[T]:
    """The cached result of parsing an XML element.

    To detect stale results, it records the CIB's change counter at the time of parsing, and the other elements that the
    parser read.
    """

    __slots__ = ("contents", "listings", "read_at", "value")

    def __init__(self, value: T, read_at: int, contents: tuple[Element, ...], listings: tuple[Element, ...]) -> None:
        self.value = value
        self.read_at = read_at
        self.contents = contents
        """The elements on whose entire subtree the value depends."""
        self.listings = listings
        """The elements on whose list of children (tags and ids) the value depends."""


class ElementChanges:
    """Tracks when each XML element of the CIB last changed, so that cached parse results can be invalidated.

    It also records which other elements the parser reads while it parses an element.

    Invariant: for every element whose subtree has changed, `_changed` holds the counter value of the latest change.
    `_relisted` holds the same for every element whose children were added, removed or given another ID.
    """

    __slots__ = (
        "_changed",
        "_closers",
        "_forgetters",
        "_relisted",
        "contents",
        "listings",
        "now",
        "readings",
        "replaced",
    )

    def __init__(self) -> None:
        self.now = 0
        """The change counter, incremented for each batch of changes."""
        self.contents: dict[Element, None] = {}
        self.listings: dict[Element, None] = {}
        self.readings = 0
        """The total number of elements parsed, as a measure of work."""
        self.replaced = 0
        """The change counter when a top-level section was last added or removed, which invalidates everything."""
        self._changed: dict[Element, int] = {}
        self._relisted: dict[Element, int] = {}
        self._forgetters: list[Callable[[Element], None]] = []
        self._closers: list[Callable[[], None]] = []

    def on_forget(self, forget: Callable[[Element], None], close: Callable[[], None]) -> None:
        """Register a cache's callbacks.

        `forget` is called for each element that is removed from the XML tree, and `close` when this tracker is closed.
        """
        self._forgetters.append(forget)
        self._closers.append(close)

    def close(self) -> None:
        """Clear all registered parse caches, to break the reference cycles between the caches and this change
        tracker.
        """
        for close in self._closers:
            close()
        for kept in (self._forgetters, self._closers, self._changed, self._relisted):
            kept.clear()

    def record(self, root: Element, entries: list[JournalEntry]) -> None:
        """Mark elements of the XML tree `root` as changed, according to `entries` from the document's change
        journal.
        """
        self.now += 1
        for entry in entries:
            if isinstance(entry, AttributesChanged):
                self._note_changed(entry.element)
                if dict(entry.before).get("id") != entry.element.get("id"):
                    self._note_listing(root, entry.element.getparent())
            elif isinstance(entry, Inserted):
                self._note_listing(root, entry.node.getparent())
            else:
                self._note_listing(root, entry.parent)
                self._forget(entry.node)

    def _note_changed(self, element: Element | None) -> None:
        while element is not None:
            self._changed[element] = self.now
            element = element.getparent()

    def _note_listing(self, root: Element, parent: Element | None) -> None:
        if parent is None:
            return
        self._relisted[parent] = self.now
        self._note_changed(parent)
        if parent is root:
            self.replaced = self.now

    def _forget(self, gone: Element) -> None:
        """Remove a deleted XML subtree from the parse caches. If the subtree is inserted again, it is parsed again."""
        for element in gone.iter():
            self._changed.pop(element, None)
            self._relisted.pop(element, None)
            for forget in self._forgetters:
                forget(element)

    @property
    def remembered(self) -> int:
        """The number of elements that are recorded as changed."""
        return len(self._changed)

    def changed_at(self, element: Element) -> int:
        """Return the change counter of the last change in an element's subtree, or 0 if it never changed."""
        return self._changed.get(element, 0)

    def is_valid[T](self, element: Element, part: CachedPart[T]) -> bool:
        """Return whether a cached value is still valid."""
        since = part.read_at
        if self.replaced > since or self._changed.get(element, 0) > since:
            return False
        if not part.contents and not part.listings:
            return True
        return all(self._changed.get(item, 0) <= since for item in part.contents) and all(
            self._relisted.get(item, 0) <= since for item in part.listings
        )


class PartCache[T]:
    """A cache of parsed values of one type, keyed by XML element."""

    __slots__ = ("_changes", "_parts", "_read")

    def __init__(self, changes: ElementChanges | None, read: Callable[[Element], T]) -> None:
        """Create a cache for the results of `read`, a function that parses an XML element.

        `changes` tracks modifications of the CIB. Pass None if the CIB is parsed only once, which disables caching.
        """
        self._changes = changes
        self._read = read
        self._parts: dict[Element, CachedPart[T]] = {}
        if changes is not None:
            changes.on_forget(self._forget, self._close)

    def get(self, element: Element) -> T:
        """Return the parsed value of an element, from the cache if it is still valid."""
        changes = self._changes
        if changes is None:
            return self._read(element)
        part = self._parts.get(element)
        if part is None or not changes.is_valid(element, part):
            part = self._parts[element] = self._read_part(changes, element, part)
        if part.contents:
            changes.contents.update(dict.fromkeys(part.contents))
        if part.listings:
            changes.listings.update(dict.fromkeys(part.listings))
        return part.value

    def _read_part(self, changes: ElementChanges, element: Element, before: CachedPart[T] | None) -> CachedPart[T]:
        changes.readings += 1
        contents, listings = changes.contents, changes.listings
        changes.contents, changes.listings = {}, {}
        try:
            value = self._read(element)
            if before is not None and before.value == value:
                value = before.value
            return CachedPart(value, changes.now, tuple(changes.contents), tuple(changes.listings))
        finally:
            changes.contents, changes.listings = contents, listings

    def _forget(self, element: Element) -> None:
        self._parts.pop(element, None)

    def _close(self) -> None:
        self._parts.clear()
        self._read = _closed


def _closed(element: Element) -> NoReturn:
    raise AssertionError(f"cannot read element {element.tag!s}: the document is closed")


def cached_reader[T](changes: ElementChanges | None, read: Callable[[Element], T]) -> Callable[[Element], T]:
    """Return a caching version of `read`, a function that parses an XML element.

    `changes` tracks modifications of the CIB. Pass None if the CIB is parsed only once, and `read` is returned
    unchanged.
    """
    if changes is None:
        return read
    return PartCache(changes, read).get
