"""Move pending changes onto the current CIB, and resolve their conflicts one object at a time."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from cib.document import Document
from cib.tree.xml import Element, clone, new_element, parent_of, tag_of
from manage.configuration.editing.changed_objects import own_text
from manage.configuration.editing.merge_documents import Key, MergeConflict, merged, put_object, top_objects
from manage.configuration.editing.sections import CONTAINERS, configuration_in, kind_of, object_id, objects_in
from manage.configuration.editing.three_way_merge import MergeSide
from manage.configuration.editing.working_copy import WorkingCopy


class ObjectConflict(Struct, frozen=True):
    """The two possible results for an object that two writers changed. Both include all compatible changes.

    Each result lists the object, followed by the members that the other result lacks. It is empty if the object is
    removed.
    """

    kind: str
    name: str
    theirs: list[Element]
    yours: list[Element]


Chooser = Callable[[ObjectConflict], MergeSide]


def rebase(copy: WorkingCopy, current: Element, choose: Chooser) -> WorkingCopy:
    """Return a working copy of the CIB `current` with the pending changes of `copy`, which is not modified."""
    if current is copy.base:
        return copy
    document, clashes = merged(copy, current)
    for clash in clashes:
        wanted = _resolve(clash, choose)
        there = top_objects(configuration_in(document.root)).get(clash.key)
        put_object(document, clash.key, there, wanted, clash.yours)
        if wanted is not None and clash.key[0] == "resources":
            _remove_elsewhere(document, clash.key, {object_id(each) for each in (wanted, *objects_in(wanted))})
    result = WorkingCopy.between(current, document.root)
    result.is_running, result.confirmed_removals = copy.is_running, set(copy.confirmed_removals)
    result.intent = copy.intent
    return result


def conflicts_of(copy: WorkingCopy, current: Element) -> list[ObjectConflict]:
    """Return the conflicts between the pending changes and the CIB `current`."""
    found: list[ObjectConflict] = []

    def collect(conflict: ObjectConflict) -> MergeSide:
        found.append(conflict)
        return "theirs"

    rebase(copy, current, collect)
    return found


def _resolve(clash: MergeConflict, choose: Chooser) -> Element | None:
    theirs, yours = (_in_section(clash.key[0], each) for each in (clash.resolved("theirs"), clash.resolved("yours")))
    return _choose_version(theirs, yours, choose)


def _in_section(section: str, element: Element | None) -> Element | None:
    """Copy an object into an empty section. Only the section distinguishes `rsc_defaults` from `op_defaults`."""
    if element is None:
        return None
    new_element(section or "configuration").append(copy := clone(element))
    return copy


def _choose_version(theirs: Element | None, yours: Element | None, choose: Chooser) -> Element | None:
    """Choose between two versions of an object, and then separately for each member that both contain."""
    chosen = yours if theirs is None else theirs
    if chosen is None:
        return None
    there, here = _members(theirs), _members(yours)
    if theirs is None or yours is None or own_text(theirs) != own_text(yours):
        conflict = ObjectConflict(kind_of(chosen), object_id(chosen), _listed(theirs, here), _listed(yours, there))
        chosen = yours if choose(conflict) == "yours" else theirs
    if chosen is None:
        return None
    result = clone(chosen)
    for name, member in _members(result).items():
        if name in there and name in here and (version := _choose_version(there[name], here[name], choose)) is not None:
            result.replace(member, version)
    return result


def _members(element: Element | None) -> dict[str, Element]:
    nested = [] if element is None else objects_in(element)
    return {object_id(each): each for each in nested if parent_of(each) is element}


def _listed(element: Element | None, shared: dict[str, Element]) -> list[Element]:
    if element is None:
        return []
    own = (member for name, member in _members(element).items() if name not in shared)
    return [element, *(each for member in own for each in (member, *objects_in(member)))]


def _remove_elsewhere(document: Document, key: Key, names: set[str]) -> None:
    """Remove the named resources from all objects except `key`, and any group or clone that this leaves empty."""
    for other, top in top_objects(configuration_in(document.root)).items():
        resources = [top, *objects_in(top)]
        if other[0] != "resources" or other == key or names.isdisjoint(map(object_id, resources)):
            continue
        for each in reversed(resources):
            is_empty = tag_of(each) in CONTAINERS and each.tag != "bundle" and not objects_in(each)
            if is_empty or object_id(each) in names:
                document.remove(each)
