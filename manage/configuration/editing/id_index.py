"""An index of configuration elements by ID and by reference, which avoids a full search for each edit."""

from __future__ import annotations

from collections.abc import Iterable

from cib.tree.elements import AttributesChanged, JournalEntry, Tree
from cib.tree.xml import REFERENCES, Element, descendants, parent_of, tag_of
from cib.validation.id_integrity import REFERENCE_ATTRIBUTES
from manage.configuration.editing.sections import CONTAINERS, RESOURCES, configuration_in, is_object, object_id

_Key = tuple[str, str]
_ID, _NAME, _NAMING, _PATTERN = "id", "name", "naming", "pattern"


class NameIndex:
    """An index of configuration objects by ID, by name and by the objects that they refer to.

    It keeps itself up to date from the document's change journal, even after an undo.
    """

    def __init__(self, document: Tree) -> None:
        self._document = document
        self._seen = document.entries_since(0)
        self._elements: dict[_Key, dict[Element, None]] = {}
        self._keys: dict[Element, list[_Key]] = {}
        self._reindex(descendants(configuration_in(document.root)), are_there=True)

    def objects(self, name: str) -> list[Element]:
        """Return all objects with this name or ID, nodes last."""
        found = [each for each in {**self._find(_ID, name), **self._find(_NAME, name)} if is_object(each)]
        return sorted(in_order(found), key=lambda each: each.tag == "node") if found[1:] else found

    def all_with_id(self, identifier: str) -> Iterable[Element]:
        """Return all elements with this ID, unordered. This is faster than `objects`."""
        return self._find(_ID, identifier)

    def with_id(self, identifier: str) -> Element | None:
        """Return the first element that defines this ID, ignoring elements that only refer to it."""
        return next(iter(in_order([each for each in self._find(_ID, identifier) if each.tag not in REFERENCES])), None)

    def is_used(self, identifier: str, without: Element | None = None) -> bool:
        """Return whether an XML ID is already in use. Elements inside the object passed as `without` are ignored."""
        return any(without is None or not _is_own(each, without) for each in self._find(_ID, identifier))

    def referring_to(self, name: str) -> list[Element]:
        """Return the constraints and tags that refer to `name`."""
        found = (_in_section(each, "constraints", "tags") for each in self._find(_NAMING, name))
        return [each for each in found if each is not None]

    def is_referenced(self, name: str) -> bool:
        """Return whether any element refers to `name`."""
        return bool(self._find(_NAMING, name))

    def with_patterns(self) -> list[Element]:
        """Return the constraints that select resources with `rsc-pattern`."""
        return list(self._find(_PATTERN, ""))

    def _find(self, kind: str, value: str) -> dict[Element, None]:
        if self._document.last_entry is not (self._seen[-1] if self._seen else None):
            self._catch_up()
        return self._elements.get((kind, value), {})

    def _catch_up(self) -> None:
        seen, taken_back = self._seen, list[JournalEntry]()
        while seen and self._document.entry_before(len(seen)) is not seen[-1]:
            taken_back.append(seen.pop())
        new = self._document.entries_since(len(seen))
        seen += new
        for entry in (*taken_back, *new):
            if isinstance(entry, AttributesChanged):
                self._reindex([entry.element], are_there=self._document.contains(entry.element))
            else:
                self._reindex(descendants(entry.node), are_there=self._document.contains(entry.node))

    def _reindex(self, elements: Iterable[Element], *, are_there: bool) -> None:
        for element in elements:
            for key in self._keys.pop(element, ()):
                self._elements[key].pop(element, None)
            if are_there and (keys := _keys_of(element)):
                self._keys[element] = keys
                for key in keys:
                    self._elements.setdefault(key, {})[element] = None


def _keys_of(element: Element) -> list[_Key]:
    tag, identifier = tag_of(element), element.get("id")
    keys = [] if identifier is None else [(_ID, identifier)]
    if tag in REFERENCES:
        keys.append((_NAMING, identifier or ""))
    elif tag in ("node", "fencing-topology"):
        keys.append((_NAME, object_id(element)))
    elif tag in REFERENCE_ATTRIBUTES:
        keys += [(_NAMING, name) for each in REFERENCE_ATTRIBUTES[tag] if (name := element.get(each))]
        if element.get("rsc-pattern") is not None:
            keys.append((_PATTERN, ""))
    return keys


def _is_own(element: Element, holder: Element) -> bool:
    """Return whether an element is part of the object `holder`, excluding its member resources."""
    for each in (element, *element.iterancestors()):
        if each is holder:
            return True
        if each.tag in RESOURCES and holder.tag in CONTAINERS:
            break
    return False


def _in_section(element: Element, *sections: str) -> Element | None:
    """Return the top-level object that contains an element, if it is in one of the given sections."""
    while (parent := parent_of(element)) is not None:
        if parent.tag in sections:
            return element
        element = parent
    return None


def in_order(elements: list[Element]) -> list[Element]:
    """Return the elements in document order."""
    return sorted(elements, key=_place) if len(elements) > 1 else elements


def _place(element: Element) -> list[int]:
    parent = parent_of(element)
    return [] if parent is None else [*_place(parent), parent.index(element)]
