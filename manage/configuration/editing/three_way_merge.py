"""Three-way merge of two independent changes to one configuration element."""

from __future__ import annotations

from typing import Literal

from cib.tree.xml import Element, children, clone, is_comment, new_element, tag_of, text_of_comment, to_canonical

_MEMBERS = ("primitive", "group")
_PAIRS = ("cluster_property_set", "meta_attributes", "utilization")
_MERGEABLE = (*_PAIRS, "group", "clone", "master", "primitive", "template", "node")
"""Elements whose children can be merged independently.

A resource's parameters cannot, because values such as an address and its netmask belong together. The same is true of
operation lists, rules and constraints.
"""
_PAIRS_OF_NODES = "instance_attributes"

Key = tuple[str, str]
MergeSide = Literal["", "theirs", "yours"]


def merge_three_way(
    old: Element | None, theirs: Element | None, yours: Element | None, around: str = "", winner: MergeSide = ""
) -> Element | None:
    """Merge two independently changed versions of the XML element `old`.

    A version is None if the element does not exist in it. `around` is the tag of the parent element.

    If the versions conflict, `winner` selects the side that takes precedence, for the conflicting part only. Without a
    winner, a conflict raises `ConflictingEdits`.
    """
    try:
        return _merge(old, theirs, yours, around, winner)
    except ConflictingEdits:
        if not winner:
            raise
    won = theirs if winner == "theirs" else yours
    return None if won is None else clone(won)


def _merge(
    old: Element | None, theirs: Element | None, yours: Element | None, around: str, winner: MergeSide
) -> Element | None:
    if _same(yours, old):
        return None if theirs is None else clone(theirs)
    if _same(theirs, old) or _same(theirs, yours):
        return None if yours is None else clone(yours)
    if old is not None and (theirs is None or yours is None) and _holds_independent_pairs(old, around):
        return _merge_deleted_set(old, theirs, yours, around, winner)
    if theirs is None or yours is None or tag_of(theirs) != tag_of(yours):
        raise ConflictingEdits
    tag = tag_of(theirs)
    if tag not in _MERGEABLE and not _holds_independent_pairs(theirs, around):
        raise ConflictingEdits
    if old is None:
        if tag not in (*_PAIRS, _PAIRS_OF_NODES):
            raise ConflictingEdits  # Both sides added a different element.
        old = new_element(tag)
    if _comments(yours) != _comments(old) or any(part.tag == "rule" for part in (*children(theirs), *children(yours))):
        raise ConflictingEdits
    woven = clone(theirs)
    _merge_attributes(woven, dict(old.items()), dict(yours.items()), winner)
    _merge_children(woven, old, theirs, yours, winner)
    return woven


def _holds_independent_pairs(element: Element, around: str) -> bool:
    return element.tag in _PAIRS or (element.tag, around) == (_PAIRS_OF_NODES, "node")


def _merge_deleted_set(
    old: Element, theirs: Element | None, yours: Element | None, around: str, winner: MergeSide
) -> Element | None:
    """Merge an attribute set that one side deleted and the other changed. Values that were added are kept."""
    emptied = clone(old)
    for part in children(emptied):
        emptied.remove(part)
    found = _merge(old, emptied if theirs is None else theirs, emptied if yours is None else yours, around, winner)
    return found if found is not None and children(found) else None


class ConflictingEdits(Exception):
    """Both sides of a merge changed the same item in different ways."""


def _same(one: Element | None, other: Element | None) -> bool:
    if one is None or other is None:
        return one is other
    return to_canonical(one) == to_canonical(other)


def _comments(element: Element) -> list[str]:
    return [text_of_comment(part) for part in element if is_comment(part)]


def _merge_attributes(woven: Element, old: dict[str, str], yours: dict[str, str], winner: MergeSide) -> None:
    for name in {**old, **yours}:
        if old.get(name) == yours.get(name):
            continue
        if woven.get(name) not in (old.get(name), yours.get(name)) and winner != "yours":
            if not winner:
                raise ConflictingEdits
            continue
        if name in yours:
            woven.set(name, yours[name])
        else:
            woven.attrib.pop(name, None)


def _merge_children(woven: Element, old: Element, theirs: Element, yours: Element, winner: MergeSide) -> None:
    before, there, here = _by_key(old), _by_key(theirs), _by_key(yours)
    parts = {
        key: merge_three_way(before.get(key), there.get(key), here.get(key), tag_of(woven), winner)
        for key in {**there, **here, **before}
    }
    for part in children(woven):
        woven.remove(part)
    members = {key for key, part in parts.items() if part is not None and key[0] in _MEMBERS}
    for key in dict.fromkeys([*_order(members, list(before), list(there), list(here), winner), *parts]):
        part_ = parts[key]  # A part that one side removed may survive from the other.
        if part_ is not None:
            woven.append(part_)


def _order(members: set[Key], old: list[Key], theirs: list[Key], yours: list[Key], winner: MergeSide) -> list[Key]:
    """Return the order of an element's children after a three-way merge.

    `members` are the resources that remain in a group or clone. Their order is the start order, so it is a conflict if
    both sides changed it and the result would depend on which side is preferred.
    """

    def start_order(keys: list[Key]) -> list[Key]:
        return [key for key in dict.fromkeys(keys) if key in members]

    from_yours = _with_members(yours, theirs, members)
    from_theirs = _with_members(theirs, yours, members)
    if theirs == old:
        return from_yours
    if start_order(yours) != start_order(old):
        if start_order(theirs) == start_order(old):
            return from_yours + theirs
        if not winner and start_order(yours + theirs) != start_order(theirs + yours):
            raise ConflictingEdits
    return from_yours + theirs if winner == "yours" and yours != old else from_theirs + yours


def _with_members(order: list[Key], other: list[Key], members: set[Key]) -> list[Key]:
    """Return `order` with the members that only `other` has, each before the member that follows it there."""
    result = list(order)
    place = len(result)
    for key in reversed([each for each in other if each in members]):
        if key in result:
            place = result.index(key)
        else:
            result.insert(place, key)
    return result


def _by_key(element: Element) -> dict[Key, Element]:
    """Index an element's children, nvpairs by name and others by ID. Raises `ConflictingEdits` for duplicates
    and id-refs.
    """
    found: dict[Key, Element] = {}
    for part in children(element):
        key = tag_of(part), part.get("name" if part.tag == "nvpair" else "id", "")
        if key in found or "id-ref" in part.attrib:
            raise ConflictingEdits
        found[key] = part
    return found
