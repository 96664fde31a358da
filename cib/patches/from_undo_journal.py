"""Builds a patch from a tree's undo journal, without comparing documents.

The cost depends only on the size of the change. The patch describes the net effect: an element that was created and
then filled is one `Create`, and an element that was created and then deleted does not appear.
"""

from __future__ import annotations

from collections.abc import Iterator

from cib.patches.patch import Attributes, Change, Create, Delete, Modify
from cib.tree.elements import AttributesChanged, Inserted, JournalEntry, Removed, Tree, attributes_of
from cib.tree.xml import Element, is_comment, serialise


def changes_of(tree: Tree, entries: list[JournalEntry]) -> tuple[Change, ...]:
    """Return the patch changes that correspond to the given journal entries."""
    recording = _Recording(tree)
    for entry in entries:
        recording.add(entry)
    return recording.changes()


class _Recording:
    """Converts undo journal entries into patch changes, keeping only their net effect."""

    def __init__(self, tree: Tree) -> None:
        self._tree = tree
        self._deleted: list[Change] = []
        self._created: dict[Element, None] = {}
        self._ever_created: set[Element] = set()
        self._before: dict[Element, Attributes] = {}
        self._vanished = False
        """Whether an inserted node was removed again. Its former position is then unknown."""

    def add(self, entry: JournalEntry) -> None:
        if isinstance(entry, AttributesChanged):
            self._before.setdefault(entry.element, entry.before)
        elif isinstance(entry, Inserted):
            self._created[entry.node] = None
            self._ever_created.add(entry.node)
        else:
            self._add_removal(entry)

    def _add_removal(self, entry: Removed) -> None:
        if entry.node in self._created:
            del self._created[entry.node]
            self._vanished = True
            return
        if self._inside_created(entry.parent):
            return
        shifted = is_comment(entry.node) and self._may_have_shifted(entry.parent)
        if entry.ambiguous or shifted or self._was_renamed(entry.node):
            self._rewrite_section(entry.path)
        else:
            self._deleted.append(Delete(entry.path, entry.position))

    def _may_have_shifted(self, parent: Element) -> bool:
        """Return whether insertions may have shifted the positions of the children of `parent`.

        This matters because a patch applies its deletions before its insertions.
        """
        return self._vanished or any(node.getparent() is parent for node in self._ever_created)

    def _was_renamed(self, node: Element) -> bool:
        """Return whether the node's id, and therefore its path, has changed."""
        before = self._before.get(node)
        return before is not None and dict(before).get("id") != node.get("id")

    def _inside_created(self, node: Element) -> bool:
        return node in self._ever_created or any(parent in self._ever_created for parent in node.iterancestors())

    def _rewrite_section(self, path: str) -> None:
        """Add the deletion and recreation of a whole CIB section to the patch.

        This is the fallback when elements without ids make the paths inside the section ambiguous. It gives the correct
        result whatever else changed in the section.
        """
        section_path = "/".join(path.split("/")[:3])
        section = self._tree.find(section_path)
        if section is None or section in self._ever_created:
            return
        self._deleted.append(Delete(section_path))
        self._created[section] = None
        self._ever_created.add(section)

    def changes(self) -> tuple[Change, ...]:
        modified = self._modified()
        for node in list(self._created):
            parent = node.getparent()
            if parent is not None and self._is_outermost(node) and self._is_ambiguous(parent):
                self._rewrite_section(self._tree.path(parent))
        created = [node for node in self._created if self._is_outermost(node)]
        still_there = [change for element, change in modified if not self._inside_created(element)]
        return (*self._deleted, *still_there, *self._creations(created))

    def _is_ambiguous(self, element: Element) -> bool:
        return self._tree.find(self._tree.path(element)) is not element

    def _is_outermost(self, node: Element) -> bool:
        parent = node.getparent()
        return parent is not None and self._tree.contains(node) and not self._inside_created(parent)

    def _creations(self, nodes: list[Element]) -> Iterator[Create]:
        """Yield a `Create` change for each new XML node.

        Each position is computed from that of the previous sibling, because looking up every position would take
        quadratic time.
        """
        positions: dict[Element | None, int] = {}
        for node in nodes:
            parent, before = node.getparent(), positions.get(node.getprevious())
            assert parent is not None
            positions[node] = self._tree.position(node) if before is None else before + 1
            yield Create(self._tree.path(parent), positions[node], serialise(node))

    def _modified(self) -> list[tuple[Element, Modify]]:
        found: list[tuple[Element, Modify]] = []
        for element, before in self._before.items():
            after = attributes_of(element)
            if after == before or not self._tree.contains(element) or self._inside_created(element):
                continue
            path = self._tree.path(element)
            if self._tree.find(path) is not element or dict(before).get("id") != element.get("id"):
                self._rewrite_section(path)
                continue
            found.append((element, modification(path, before, after)))
        return found


def modification(path: str, before: Attributes, after: Attributes) -> Modify:
    """Return the attribute change from `before` to `after`. If the order changed, it lists all attributes."""
    old = dict(before)
    new = dict(after)
    kept = [name for name, _ in before if name in new]
    displaced = [name for name, _ in after if name in old] != kept
    return Modify(
        path=path,
        result=after,
        changed=tuple((name, value) for name, value in after if displaced or old.get(name) != value),
        removed=tuple(name for name, _ in before if name not in new),
    )
