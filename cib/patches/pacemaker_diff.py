"""Computes a patch with the same changes, in the same order, as Pacemaker's `crm_diff`.

Such a patch has more moves than necessary and lists attributes that only changed position. Our own algorithm is used
where Pacemaker's patch could not be applied: for moved comments, and for children with ambiguous paths.

Source: patches produced by `crm_diff`.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Iterable

from cib.patches.diff import DocumentComparison, match_by_key
from cib.patches.patch import Attributes, Modify
from cib.tree.xml import Element, is_comment


class PacemakerComparison(DocumentComparison):
    """Compares documents as `crm_diff` does. If `ordered` is false, attribute order is ignored."""

    def __init__(self, *, ordered: bool = True) -> None:
        super().__init__()
        self._ordered = ordered

    def modified(self, path: str, before: Attributes, after: Attributes) -> Modify | None:
        """Return a change that lists the added, changed, reordered and removed attributes, or None."""
        old, new = dict(before), dict(after)
        listed = {name for name in new if old.get(name) != new[name]}
        if self._ordered:
            old_places = {name: place for place, name in enumerate(old)}
            new_places = {name: place for place, name in enumerate(new)}
            same = [(old_places[name], new_places[name]) for name in old if name in new and name not in listed]
            names = list(new)
            listed |= {names[place] for place in displaced(same, (), ())}
        removed = tuple(name for name in old if name not in new)
        if not listed and not removed:
            return None
        return Modify(path, after, tuple((name, value) for name, value in after if name in listed), removed)

    def match(self, old_nodes: list[Element], new_nodes: list[Element]) -> dict[int, int]:
        """Pair new children with old ones. A comment is paired only if it did not move, since it has no unique path."""
        pairs = match_by_key(old_nodes, new_nodes)
        pairs = {new: old for new, old in pairs.items() if not is_comment(new_nodes[new])}
        for place, (before, after) in enumerate(zip(old_nodes, new_nodes, strict=False)):
            if is_comment(before) and is_comment(after) and before.text == after.text:
                pairs[place] = place
        while True:
            staying = self.staying(pairs, len(old_nodes))
            moving = [new for new in pairs if is_comment(new_nodes[new]) and new not in staying]
            if not moving:
                return pairs
            for new in moving:
                del pairs[new]

    def staying(self, pairs: dict[int, int], old_count: int) -> set[int]:
        """Return the new positions of the children that kept their place, ignoring added, removed and moved
        siblings.
        """
        gone = set(range(old_count)).difference(pairs.values())
        come = set(range(max(pairs, default=-1) + 1)).difference(pairs)
        return set(pairs) - displaced([(pairs[new], new) for new in sorted(pairs)], gone, come)


def displaced(pairs: Iterable[tuple[int, int]], gone: Iterable[int], come: Iterable[int]) -> set[int]:
    """Compare the old and new versions of a list, and return the new positions of the items that were reordered. All
    other items have the same relative order in both versions.

    `pairs` holds the (old position, new position) of each item that is in both versions, in order. `gone` and `come`
    hold the positions of removed and added items.

    An item has moved if its two positions differ. Positions are counted without the removed and added items, and
    without the later of the two positions of each item that is already known to have moved.
    """
    old_passed, new_passed = sorted(gone), sorted(come)
    found: set[int] = set()
    for old, new in pairs:
        before, after = old - bisect_left(old_passed, old), new - bisect_left(new_passed, new)
        if before == after:
            continue
        found.add(new)
        if before > after:
            insort(old_passed, old)
        else:
            insort(new_passed, new)
    return found
