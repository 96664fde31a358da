"""Finds the masks that a change would store in place of real values.

A configuration may already contain masks. They do not prevent other changes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from cib.access.masking import Place, find_masks
from cib.document import Document
from cib.tree.elements import AttributesChanged, Inserted, JournalEntry
from cib.tree.xml import Element, is_comment, tag_of, to_line
from cib.values.validation_reports import Report
from ipc.access.secret_masking import MASK

MASKED = "secret.masked"


def new_masks(before: Element, after: Element) -> list[Report]:
    """Return an error for each mask that the `configuration` element `after` adds to `before`."""
    masks = find_masks(after)
    return _Masks(find_masks(before)).errors(masks) if masks else []


def masks_added_since(document: Document, mark: int) -> list[Report]:
    """Return an error for each mask that the configuration has gained since the journal position `mark`."""
    if not any(map(_may_add_mask, document.entries_since(mark))):
        return []
    undone = document.undo_for_redo(mark)
    before = _Masks(stored_masks(document))
    document.reverse(undone)
    return before.errors(stored_masks(document))


def stored_masks(document: Document) -> list[Place]:
    """Return the masks in a CIB's configuration. The status section holds agents' output, which may be masked."""
    return [place for section in document.root.iterchildren("configuration") for place in find_masks(section)]


def _may_add_mask(entry: JournalEntry) -> bool:
    if isinstance(entry, AttributesChanged):
        return any(MASK in value for value in entry.element.values())
    return isinstance(entry, Inserted) and MASK in to_line(entry.node)


class _Masks:
    """The masks of a configuration before a change.

    A mask is recognised afterwards by its element's ID, which survives a rename, or else by its object, which survives
    a reload that generates new IDs.
    """

    def __init__(self, masks: Sequence[Place]) -> None:
        self._by_id = {_by_id(place): _by_owner(place) for place in masks if place.attribute}
        self._by_owner = Counter(key for place in masks for key in _by_owner(place))

    def errors(self, masks: Sequence[Place]) -> list[Report]:
        """Return an error for each of the masks that is new."""
        left, others = self._by_owner.copy(), []
        for place in masks:
            if place.attribute and place.element.get("id") and _by_id(place) in self._by_id:
                left.subtract(self._by_id[_by_id(place)])
            else:
                others.append(place)
        errors = []
        for place in others:
            left.subtract(keys := _by_owner(place))
            if any(left[key] < 0 for key in keys):
                errors.append(mask_error(place))
        return errors


def _by_id(place: Place) -> tuple[str, ...]:
    return place.element.get("id", ""), place.name, place.value


def _by_owner(place: Place) -> list[tuple[str, ...]]:
    if is_comment(place.element):  # crm syntax splits comments into lines, and moves them into their object.
        return [(line.strip("# \t"),) for line in place.value.split("\n") if MASK in line]
    return [(place.owner.get("id", ""), place.name, place.value)]


def mask_error(place: Place) -> Report:
    """Return the error for a mask whose real value is unknown."""
    text = (
        f"{place.name} is masked as {MASK}, and a mask cannot be stored. Enter the real value, or export the "
        "configuration with 'crm configure save', which does not mask it"
    )
    return Report(MASKED, "error", text, tag_of(place.owner), place.owner.get("id", ""))
