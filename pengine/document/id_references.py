"""Resolve `id-ref` attributes, by which an element refers to another element anywhere in the CIB."""

from __future__ import annotations

from collections.abc import Iterable

from cib.values.xml_element_interface import Element
from pengine.document.parse_cache import ElementChanges


class References:
    """An index of the CIB's elements by id, kept separately for each top-level section."""

    __slots__ = ("_all", "_changes", "_sections")

    def __init__(self, sections: Iterable[Element], changes: ElementChanges | None) -> None:
        """Create an index, by ID, of the elements in the CIB's top-level `sections`.

        `sections` is iterated again for every lookup. Pass the `cib` element itself to include sections that are added
        or replaced later.
        """
        self._all = sections
        self._changes = changes
        self._sections: dict[Element, tuple[int, dict[str, Element]]] = {}
        """For each section, the change counter at which it was indexed, and the first element with each id."""
        if changes is not None:
            changes.on_forget(self._forget, self._sections.clear)

    def resolve(self, element: Element) -> Element:
        """Return the element that this element's `id-ref` points to.

        If nothing is referenced, return `element` itself.
        """
        reference = element.get("id-ref")
        if reference is None:
            return element
        for section in self._all:
            if self._changes is not None:
                # Any change in a searched section can change the result, so record a dependency on the section.
                self._changes.contents[section] = None
            found = self._ids(section).get(reference)
            if found is not None:
                return found
        return element

    def _ids(self, section: Element) -> dict[str, Element]:
        known = self._sections.get(section)
        if known is not None and (self._changes is None or self._changes.changed_at(section) <= known[0]):
            return known[1]
        ids: dict[str, Element] = {}
        for candidate in section.iter():
            identifier = candidate.get("id")
            if identifier is not None:
                ids.setdefault(identifier, candidate)
        self._sections[section] = (0 if self._changes is None else self._changes.now, ids)
        return ids

    def _forget(self, element: Element) -> None:
        self._sections.pop(element, None)
