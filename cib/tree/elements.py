"""The element tree of a CIB, with indexed lookup by path and an undo journal.

Every change must go through the methods of `Tree`, which maintain the index and the journal. The cost of a change then
does not depend on the size of the document.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache

import msgspec

from cib.tree.xml import Element, exchange_elements, is_comment, name_of, new_element, path_step

_STEP = re.compile(r"/([^/\[]+)(?:\[@id='(.*?)'\])?(?=/|$)")
_INDEX_FROM = 12
"""The number of children from which an index is faster than a linear search."""

Attributes = tuple[tuple[str, str], ...]


class AttributesChanged(msgspec.Struct, frozen=True, eq=False):
    """A journal entry for an attribute change. `before` holds the previous attributes in order."""

    element: Element
    before: Attributes


class Inserted(msgspec.Struct, frozen=True, eq=False):
    """A journal entry for an inserted element or comment."""

    node: Element


class Removed(msgspec.Struct, frozen=True, eq=False):
    """An undo journal entry for a removed element or comment.

    It records the former parent and the former next sibling, which is None for a last child.
    """

    node: Element
    parent: Element
    following: Element | None
    path: str
    position: int
    """The index among its siblings. It is recorded only for comments, which have no id."""
    ambiguous: bool
    """Whether `path` resolves to a different node because of an earlier sibling with the same tag and id."""


JournalEntry = AttributesChanged | Inserted | Removed


class _Children:
    """An index of one element's children by tag and id. For duplicates, the first child is indexed."""

    __slots__ = ("by_key", "count", "unique")

    def __init__(self, parent: Element) -> None:
        self.by_key: dict[tuple[str, str | None], Element] = {}
        self.count = 0
        self.unique = True
        for child in parent:
            self.count += 1
            if not is_comment(child) and self.by_key.setdefault((name_of(child), child.get("id")), child) is not child:
                self.unique = False


class Tree:
    """An element tree with a child index and an undo journal. All changes must use its methods."""

    __slots__ = ("_children", "_journal", "root", "watcher")

    def __init__(self, root: Element) -> None:
        self.root = root
        self._children: dict[Element, _Children] = {}
        self._journal: list[JournalEntry] = []
        self.watcher: Callable[[Element], None] | None = None
        """A callback for each element that is inserted or whose attributes or children change, including on undo."""

    # Lookup

    def child(self, parent: Element, name: str, identity: str | None) -> Element | None:
        """Return the first child with this tag and id. An `identity` of None matches a child without an id."""
        index = self._children.get(parent)
        if index is None:
            if len(parent) < _INDEX_FROM:
                for child in parent:
                    if child.tag == name and child.get("id") == identity:
                        return child
                return None
            index = self._children[parent] = _Children(parent)
        return index.by_key.get((name, identity))

    def first_child(self, parent: Element, name: str) -> Element | None:
        """Return the first child element of this name, whatever its id."""
        return parent.find(name)

    def find(self, path: str) -> Element | None:
        """Return the element at a patch path (/cib/status/node_state[@id='n1']/…), None where a step is missing."""
        steps = split_path(path)
        if not steps or steps[0][0] != self.root.tag:
            return None
        element: Element | None = self.root
        for name, identity in steps[1:]:
            if element is None:
                return None
            element = self.child(element, name, identity)
        return element

    def path(self, node: Element) -> str:
        """Return the patch path of an element, or of a comment (whose last step is `/comment`)."""
        steps: list[str] = []
        current: Element | None = node
        while current is not None:
            steps.append("/comment" if is_comment(current) else path_step(current))
            current = current.getparent()
        return "".join(reversed(steps))

    def position(self, node: Element) -> int:
        """Return the index of `node` among its siblings, counting comments."""
        parent = node.getparent()
        assert parent is not None
        index = self._children.get(parent)
        if index is not None and node.getnext() is None:
            return index.count - 1
        return parent.index(node)

    def contains(self, node: Element) -> bool:
        """Return whether the node is attached to this tree."""
        return _is_in(node, self.root)

    # Editing

    def set_attribute(self, element: Element, name: str, value: str) -> None:
        if element.get(name) != value:
            self._note_attributes(element, identity=name == "id")
            element.set(name, value)

    def remove_attribute(self, element: Element, name: str) -> None:
        """Remove an attribute; it may be absent."""
        if element.get(name) is not None:
            self._note_attributes(element, identity=name == "id")
            del element.attrib[name]

    def update_attributes(self, element: Element, changed: Mapping[str, str | None]) -> None:
        """Set several attributes other than `id`. A value of None removes the attribute."""
        wanted = {name: value for name, value in changed.items() if element.get(name) != value}
        if wanted:
            self._note_attributes(element, identity=False)
        for name, value in wanted.items():
            if value is None:
                del element.attrib[name]
            else:
                element.set(name, value)

    def set_attributes(self, element: Element, attributes: Iterable[tuple[str, str]]) -> None:
        """Replace all attributes of an element, in the given order."""
        wanted = tuple(attributes)
        self._note_attributes(element, identity=dict(wanted).get("id") != element.get("id"))
        _write_attributes(element, wanted)

    def insert(self, parent: Element, node: Element, position: int = -1) -> None:
        """Insert a detached node as a child of `parent` at `position`, or last if that is -1."""
        assert node.getparent() is None
        self._attach(parent, node, position)
        self._journal.append(Inserted(node))

    def add(self, parent: Element, name: str, attributes: Mapping[str, str] | None = None) -> Element:
        """Create an element, append it to `parent` and return it."""
        element = new_element(name, attributes)
        self.insert(parent, element)
        return element

    def insert_before(self, following: Element, node: Element) -> None:
        """Insert a detached node before `following`."""
        parent = following.getparent()
        assert parent is not None
        assert node.getparent() is None
        following.addprevious(node)
        self._note_child(parent, node, is_last=False)
        self._journal.append(Inserted(node))

    def replace(self, old: Element, new: Element) -> None:
        """Replace `old` with the detached node `new`."""
        parent, following = old.getparent(), old.getnext()
        assert parent is not None
        self.remove(old)
        self._put(parent, new, following)

    def remove(self, node: Element) -> None:
        """Remove a node and its descendants from the tree."""
        parent = node.getparent()
        assert parent is not None, "the root element cannot be removed"
        path = self.path(node)
        comment = is_comment(node)
        entry = Removed(
            node=node,
            parent=parent,
            following=node.getnext(),
            path=path,
            position=parent.index(node) if comment else -1,
            ambiguous=self.find(self.path(parent) if comment else path) is not (parent if comment else node),
        )
        self._detach(parent, node)
        self._journal.append(entry)

    def exchange(self, old: Element, new: Element) -> None:
        """Swap `old` with `new`, an element of another tree. The swap is not recorded in the journal."""
        inside = [parent for parent in self._children if _is_in(parent, old)]
        for parent in inside:
            del self._children[parent]
        exchange_elements(old, new)

    # the journal

    def mark(self) -> int:
        """Return the current journal position, for `undo_to` and `entries_since`."""
        return len(self._journal)

    def entries_since(self, mark: int) -> list[JournalEntry]:
        """Return the undo journal entries after the position `mark`, oldest first."""
        return self._journal[mark:]

    @property
    def last_entry(self) -> JournalEntry | None:
        """The newest entry of the undo journal, or None if the journal is empty."""
        return self._journal[-1] if self._journal else None

    def entry_before(self, mark: int) -> JournalEntry | None:
        """Return the undo journal entry just before the position `mark`, or None.

        Callers can use this to detect a rollback. If two calls return the same object, no change before `mark` was
        undone in between.
        """
        return self._journal[mark - 1] if 0 < mark <= len(self._journal) else None

    def clear_journal(self) -> None:
        """Clear the journal, so that the changes made so far can no longer be undone."""
        self._journal.clear()

    def undo_to(self, mark: int) -> None:
        """Undo all changes after the journal position `mark`, restoring even the order of attributes."""
        while len(self._journal) > mark:
            entry = self._journal.pop()
            if isinstance(entry, AttributesChanged):
                if dict(entry.before).get("id") != entry.element.get("id"):
                    self._invalidate_sibling_index(entry.element)
                _write_attributes(entry.element, entry.before)
                self._notify(entry.element)
            elif isinstance(entry, Inserted):
                parent = entry.node.getparent()
                assert parent is not None
                self._detach(parent, entry.node)
            else:
                self._reattach(entry)

    def undo_for_redo(self, mark: int) -> list[JournalEntry]:
        """Undo all changes after the journal position `mark`.

        Return journal entries that can be passed to `reverse` to redo the changes.
        """
        end = self.mark()
        self.reverse(self._journal[mark:])
        taken_back = self._journal[end:]
        del self._journal[mark:]
        return taken_back

    def reverse(self, entries: list[JournalEntry]) -> None:
        """Apply the inverse of the given journal entries, recording the steps as new changes."""
        for entry in reversed(entries):
            if isinstance(entry, AttributesChanged):
                self.set_attributes(entry.element, entry.before)
            elif isinstance(entry, Inserted):
                self.remove(entry.node)
            else:
                self._put(entry.parent, entry.node, entry.following)

    # Internals

    def _put(self, parent: Element, node: Element, following: Element | None) -> None:
        if following is None:
            self.insert(parent, node)
        else:
            self.insert_before(following, node)

    def _note_attributes(self, element: Element, *, identity: bool) -> None:
        if identity:
            self._invalidate_sibling_index(element)
        self._journal.append(AttributesChanged(element, attributes_of(element)))
        self._notify(element)

    def _notify(self, *elements: Element) -> None:
        if self.watcher is not None:
            for element in elements:
                self.watcher(element)

    def _invalidate_sibling_index(self, element: Element) -> None:
        parent = element.getparent()
        if parent is not None:
            self._children.pop(parent, None)

    def _attach(self, parent: Element, node: Element, position: int) -> None:
        index = self._children.get(parent)
        is_last = position < 0 or (index is not None and position >= index.count)
        if is_last:
            parent.append(node)
        else:
            parent.insert(position, node)
        self._note_child(parent, node, is_last=is_last)

    def _note_child(self, parent: Element, node: Element, *, is_last: bool) -> None:
        self._notify(parent, node)
        index = self._children.get(parent)
        if index is None:
            return
        index.count += 1
        if not is_comment(node) and index.by_key.setdefault((name_of(node), node.get("id")), node) is not node:
            index.unique = False
            if not is_last:
                del self._children[parent]  # The node may now be the first with its tag and id.

    def _reattach(self, entry: Removed) -> None:
        if entry.following is None:
            self._attach(entry.parent, entry.node, -1)
            return
        entry.following.addprevious(entry.node)
        self._children.pop(entry.parent, None)
        self._notify(entry.parent, entry.node)

    def _detach(self, parent: Element, node: Element) -> None:
        if self._children:
            for below in node.iter():
                self._children.pop(below, None)
        parent.remove(node)
        self._notify(parent)
        index = self._children.get(parent)
        if index is None:
            return
        if not index.unique:
            del self._children[parent]
            return
        index.count -= 1
        if not is_comment(node):
            index.by_key.pop((name_of(node), node.get("id")), None)


def _is_in(node: Element, ancestor: Element) -> bool:
    return node is ancestor or ancestor in node.iterancestors()


def attributes_of(element: Element) -> Attributes:
    """Return the attributes of an element in their order."""
    return tuple(element.items())


def _write_attributes(element: Element, attributes: Attributes) -> None:
    present = element.items()
    if [name for name, _ in present] == [name for name, _ in attributes]:
        # Usually only one or two values differ.
        for (name, value), (_, before) in zip(attributes, present, strict=True):
            if value != before:
                element.set(name, value)
        return
    element.attrib.clear()
    for name, value in attributes:
        element.set(name, value)


@lru_cache(1024)
def split_path(path: str) -> tuple[tuple[str, str | None], ...]:
    """Split a patch path into (tag, id) steps. Return an empty tuple if it is malformed."""
    steps: list[tuple[str, str | None]] = []
    position = 0
    while position < len(path):
        match = _STEP.match(path, position)
        if match is None:
            return ()
        steps.append((match.group(1), match.group(2)))
        position = match.end()
    return tuple(steps)
