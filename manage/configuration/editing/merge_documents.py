"""Merge a working copy's changes, object by object, into a CIB that has changed concurrently."""

from __future__ import annotations

from collections import Counter
from itertools import pairwise

from msgspec import Struct

from cib.document import Document
from cib.patches.diff import Touched
from cib.tree.elements import Tree
from cib.tree.xml import Element, children, clone, descendants, to_canonical, to_line
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.configuration.editing.comments import copy_comments_above
from manage.configuration.editing.object_sort_order import arrange, key_of, keys_of
from manage.configuration.editing.sections import RESOURCES, configuration_in, section_for
from manage.configuration.editing.three_way_merge import ConflictingEdits, MergeSide, merge_three_way
from manage.configuration.editing.working_copy import WorkingCopy

Key = tuple[str, str, str]
"""The section, tag and ID of a top-level object."""
Objects = dict[Key, Element]


class MergeConflict(Struct, frozen=True):
    """A configuration object that two writers changed in conflicting ways.

    It holds the original version and each writer's version. A version is None if the object does not exist in it.
    """

    key: Key
    was: Element | None
    theirs: Element | None
    yours: Element | None

    @property
    def name(self) -> str:
        """The object's tag and ID, for messages."""
        return f"{self.key[1]} {self.key[2]}".strip()

    def resolved(self, winner: MergeSide) -> Element | None:
        """Return the merged object, resolving the conflicting parts in favour of `winner`."""
        try:
            merge_three_way(self.was, self.theirs, self.yours)
        except ConflictingEdits:
            return merge_three_way(self.was, self.theirs, self.yours, winner=winner)
        return self.theirs if winner == "theirs" else self.yours  # The conflict involves another object.


class Conflict(Failure):
    """Another writer changed the same objects after the working copy was read. `objects` names them."""

    def __init__(self, objects: list[str]) -> None:
        text = f"conflicting changes were committed while you were editing: {', '.join(objects)}"
        super().__init__(exit_codes.TRY_AGAIN, text)
        self.objects = objects


def rebased(copy: WorkingCopy, current: Element) -> Document:
    """Apply the working copy's edits on top of the current CIB, and return the resulting document.

    The document's change journal records the edits. Raises Conflict if another writer changed the same objects.
    """
    document, clashes = merged(copy, current)
    if clashes:
        raise Conflict([clash.name for clash in clashes])
    return document


def merged(copy: WorkingCopy, current: Element) -> tuple[Document, list[MergeConflict]]:
    """Return the current CIB with the working copy's changes applied, and the list of conflicts.

    A conflicting object keeps its version from the current CIB.
    """
    document, yours = Document(clone(current)), Tree(clone(copy.root))
    root = configuration_in(document.root)
    before, after, now = top_objects(configuration_in(copy.base)), top_objects(yours.root), top_objects(root)
    moved = _merge_moved_resources(before, (yours, after), (document, now))
    touched = Touched(copy.document)
    untouched = {key for key, element in top_objects(copy.root).items() if element not in touched}
    clashes, mine = list[MergeConflict](), list[MergeConflict]()
    for key in {**before, **after}:
        old, new, there = before.get(key), after.get(key), now.get(key)
        if key in untouched or _is_alike(old, new):
            continue
        each = MergeConflict(key, old, there, new)
        try:
            made = None if key in moved else merge_three_way(old, there, new)
        except ConflictingEdits:
            clashes.append(each)
            continue
        put_object(document, key, there, made, new)
        mine.append(each)
    clashes += _revert_duplicates(document, mine)
    arrange(document, _reordered(keys_of(configuration_in(copy.base)), keys_of(copy.root)), only_complete=True)
    if copy.cib.get("validate-with") != copy.base.get("validate-with"):
        document.set_attribute(document.root, "validate-with", copy.cib.get("validate-with", ""))
    return document, clashes


def _reordered(before: list[Key], after: list[Key]) -> list[Key]:
    """Return the keys of the sections whose order changed, other than by removing or appending objects.

    All other sections keep their current order, which another writer may have changed.
    """
    places = {key: place for place, key in enumerate(before)}
    sections = {
        first[0]
        for first, second in pairwise(after)
        if first[0] == second[0] and places.get(first, len(before)) > places.get(second, len(before))
    }
    return [key for key in after if key[0] in sections]


def _merge_moved_resources(before: Objects, yours: tuple[Tree, Objects], theirs: tuple[Tree, Objects]) -> set[Key]:
    """Merge the resources that one side of a merge edited while the other side moved them into a group or clone.

    The edits are applied at the new position. Return the keys of these resources.
    """
    found: set[Key] = set()
    for key, old in before.items():
        if key[1] not in RESOURCES:
            continue
        for (tree, there), (_, others) in ((yours, theirs), (theirs, yours)):
            if key in there or key not in others or canonical_xml(others[key]) == canonical_xml(old):
                continue
            for element in tree.root.iter(key[1]):
                if element.get("id") == key[2] and canonical_xml(element) == canonical_xml(old):
                    tree.replace(element, clone(others[key]))
                    found.add(key)
                    break
    return found


def _revert_duplicates(document: Tree, mine: list[MergeConflict]) -> list[MergeConflict]:
    """Undo the working copy's changes that left a resource in two different groups after a merge.

    Return the undone changes as merge conflicts.
    """
    root = configuration_in(document.root)
    count = Counter(element.get("id", "") for element in root.iter(*RESOURCES))
    twice = {name for name, number in count.items() if number > 1}
    if not twice:
        return []
    found = [each for each in mine if each.yours is not None and _has_any(each.yours, twice)]
    now = top_objects(root)
    for each in found:
        put_object(document, each.key, now.get(each.key), each.theirs, each.theirs)
    return found


def _has_any(element: Element, names: set[str]) -> bool:
    return any(part.get("id") in names for part in descendants(element) if part.tag in RESOURCES)


def top_objects(root: Element) -> Objects:
    """Return the top-level objects by key. The fencing topology is treated as one object."""
    found: Objects = {}
    for section in children(root):
        if section.tag == "fencing-topology":
            found["", "fencing-topology", ""] = section
            continue
        for element in children(section):
            found[key_of(element)] = element
    return found


def canonical_xml(element: Element | None) -> str:
    """Return an object's canonical XML, which is independent of attribute order."""
    return "" if element is None else to_canonical(element)


def _is_alike(one: Element | None, other: Element | None) -> bool:
    """Return whether two objects are equivalent, trying the faster exact comparison first."""
    if one is None or other is None:
        return one is other
    return to_line(one) == to_line(other) or canonical_xml(one) == canonical_xml(other)


def put_object(document: Tree, key: Key, there: Element | None, wanted: Element | None, model: Element | None) -> None:
    """Add, replace or delete a top-level configuration object.

    `there` is the existing element, or None to add the object. `wanted` is the new element, or None to delete the
    object. The comments above the object are copied from the element `model`.
    """
    made = None if wanted is None else clone(wanted)
    if there is not None:
        copy_comments_above(document, there, model)
        if made is None:
            document.remove(there)
        else:
            document.replace(there, made)
    elif made is not None and key[0]:
        document.insert(section_for(document, "", key[0]), made)
        copy_comments_above(document, made, model)
    elif made is not None:
        document.replace(section_for(document, "", key[1]), made)
