"""Computes the patch between two documents by comparing them.

Children are matched by tag and id, and comments by text. The longest subsequence of children that keep their order
stays in place, and the others are moved.
"""

from __future__ import annotations

from bisect import bisect_left

from cib.patches.from_undo_journal import modification
from cib.patches.patch import Attributes, Change, Create, Delete, Modify, Move
from cib.tree.elements import AttributesChanged, Inserted, Tree, attributes_of
from cib.tree.xml import Element, is_comment, name_of, path_step, serialise

_Key = tuple[str, str | None]


def compare(before: Element, after: Element, unchanged: Element | None = None) -> tuple[Change, ...]:
    """Return the changes that turn `before` into `after`. Both must be root elements with the same tag.

    `unchanged` is a subtree of `before` that is excluded from the comparison, so `after` needs only a placeholder
    element there.
    """
    return DocumentComparison(unchanged).changes(before, after)


def compare_by_journal(before: Element, tree: Tree) -> tuple[Change, ...]:
    """Return the changes between the document `before` and `tree`, an edited copy of it.

    Only the elements listed in the copy's undo journal are compared. For a replaced element, the result contains only
    the parts that differ, whereas `cib.patches.from_undo_journal.changes_of` reports the whole element.
    """
    return _JournalComparison(Touched(tree)).changes(before, tree.root)


class Touched:
    """The set of elements that a tree's undo journal shows as possibly changed."""

    def __init__(self, tree: Tree) -> None:
        self._around: set[Element] = set()
        """Changed elements and their ancestors."""
        self._new: set[Element] = set()
        """Inserted or renamed elements, whose whole subtrees must be compared."""
        for entry in tree.entries_since(0):
            element: Element | None
            if isinstance(entry, AttributesChanged):
                element = entry.element
                if dict(entry.before).get("id") != element.get("id"):
                    self._new.add(element)
            elif isinstance(entry, Inserted):
                self._new.add(entry.node)
                element = entry.node.getparent()
            else:
                element = entry.parent
            while element is not None and element not in self._around:
                self._around.add(element)
                element = element.getparent()

    def __contains__(self, element: Element) -> bool:
        return element in self._around or self.is_new(element)

    def is_new(self, element: Element) -> bool:
        """Return whether the element or an ancestor was inserted or given a new id."""
        return element in self._new or not self._new.isdisjoint(element.iterancestors())


class DocumentComparison:
    """Computes the patch changes between two documents.

    Subclasses can override how children are matched and how differences are expressed.
    """

    def __init__(self, unchanged: Element | None = None) -> None:
        self._unchanged = unchanged

    def changes(self, before: Element, after: Element) -> tuple[Change, ...]:
        """Return the changes that turn `before` into `after`.

        Deletions come first, in the order of the old document. The other changes follow in the order of the new
        document.
        """
        deleted, others = self._element(before, after, path_step(after))
        return (*deleted, *others)

    def modified(self, path: str, before: Attributes, after: Attributes) -> Modify | None:
        """Return the change between two ordered attribute lists, or None if the difference can be ignored."""
        return modification(path, before, after)

    def match(self, old_nodes: list[Element], new_nodes: list[Element]) -> dict[int, int]:
        """Map the position of each new child to the position of the matching old child."""
        return _without_moved_comments(match_by_key(old_nodes, new_nodes), new_nodes)

    def staying(self, pairs: dict[int, int], _old_count: int) -> set[int]:
        """Return the new positions of the children that need not move, because their relative order is unchanged."""
        return _longest_ordered(pairs)

    def _element(self, before: Element, after: Element, path: str) -> tuple[list[Change], list[Change]]:
        """Compare two versions of an element.

        Return the deletions in its subtree and, separately, all other changes.
        """
        others: list[Change] = []
        old, new = attributes_of(before), attributes_of(after)
        change = self.modified(path, old, new) if old != new else None
        if change is not None:
            others.append(change)
        if len(before) == 0 and len(after) == 0:
            return [], others
        deleted, inner = self._children(before, after, path)
        return deleted, others + inner

    def _children(self, before: Element, after: Element, path: str) -> tuple[list[Change], list[Change]]:
        old_nodes, new_nodes = list(before), list(after)
        pairs = self.match(old_nodes, new_nodes)
        staying = self.staying(pairs, len(old_nodes))
        kept: dict[int, list[Change]] = {}
        others: list[Change] = []
        for position, node in enumerate(new_nodes):
            partner = pairs.get(position)
            differs = partner is not None and self._differ(old_nodes[partner], node)
            if partner is None or (differs and _is_replaced(old_nodes[partner], node)):
                others.append(Create(path, position, serialise(node)))
                continue
            kept[partner] = []
            if differs:
                kept[partner], inner = self._element(old_nodes[partner], node, f"{path}{path_step(node)}")
                others += inner
            if position not in staying:
                others.append(Move(f"{path}{path_step(node)}", position))
        return self._deleted(old_nodes, kept, path), others

    def _deleted(self, old_nodes: list[Element], kept: dict[int, list[Change]], path: str) -> list[Change]:
        """Return the patch's deletions for an element: its removed children, and the deletions inside the remaining
        ones.
        """
        deleted: list[Change] = []
        already = 0
        for index, node in enumerate(old_nodes):
            if index in kept:
                deleted += kept[index]
                continue
            if is_comment(node):
                deleted.append(Delete(f"{path}/comment", index - already))
            else:
                deleted.append(Delete(f"{path}{path_step(node)}"))
            already += 1
        return deleted

    def _differ(self, before: Element, after: Element) -> bool:
        return not (is_comment(after) or before is self._unchanged or serialise(before) == serialise(after))


class _JournalComparison(DocumentComparison):
    def __init__(self, touched: Touched) -> None:
        super().__init__()
        self._touched = touched

    def _differ(self, before: Element, after: Element) -> bool:
        if after not in self._touched:
            return False
        if self._touched.is_new(after) or _is_replaced(before, after):
            return super()._differ(before, after)
        return True  # The recursion finds any difference without serialising the whole subtree.


def _is_replaced(before: Element, after: Element) -> bool:
    """Return whether a patch must delete and recreate an element, because patch paths cannot distinguish its children
    from each other.
    """
    return _paths_are_ambiguous(before) or _paths_are_ambiguous(after)


def _key(node: Element) -> _Key:
    return ("<!--", node.text or "") if is_comment(node) else (name_of(node), node.get("id"))


def match_by_key(old_nodes: list[Element], new_nodes: list[Element]) -> dict[int, int]:
    """Pair the new children of an element with the old ones, and return a map from new position to old position.

    Elements are paired by tag and id, and comments by their text. Duplicates are paired in document order.
    """
    waiting: dict[_Key, list[int]] = {}
    for index, node in enumerate(old_nodes):
        waiting.setdefault(_key(node), []).append(index)
    for indexes in waiting.values():
        indexes.reverse()
    pairs: dict[int, int] = {}
    for position, node in enumerate(new_nodes):
        candidates = waiting.get(_key(node))
        if candidates:
            pairs[position] = candidates.pop()
    return pairs


def _without_moved_comments(pairs: dict[int, int], new_nodes: list[Element]) -> dict[int, int]:
    """Remove moved comments from the matched (old, new) children.

    A patch cannot move a comment, because a path cannot distinguish sibling comments.
    """
    staying = _longest_ordered(pairs)
    return {new: old for new, old in pairs.items() if new in staying or not is_comment(new_nodes[new])}


def _longest_ordered(pairs: dict[int, int]) -> set[int]:
    """Return the new positions of the largest set of children whose relative order is the same before and after."""
    tails: list[int] = []
    ends: list[int] = []
    previous: dict[int, int | None] = {}
    for new in sorted(pairs):
        old = pairs[new]
        place = bisect_left(tails, old)
        previous[new] = ends[place - 1] if place else None
        if place == len(tails):
            tails.append(old)
            ends.append(new)
        else:
            tails[place] = old
            ends[place] = new
    staying: set[int] = set()
    current = ends[-1] if ends else None
    while current is not None:
        staying.add(current)
        current = previous[current]
    return staying


def _paths_are_ambiguous(parent: Element) -> bool:
    seen: set[_Key] = set()
    for child in parent:
        if is_comment(child):
            continue
        key = _key(child)
        if key in seen:
            return True
        seen.add(key)
    return False
