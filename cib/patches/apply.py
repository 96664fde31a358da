"""Applies a patch to a CIB atomically.

Source: Pacemaker's patchsets of format 2 (order of changes, positions, version checks).
"""

from __future__ import annotations

from cib.errors import OldDataError, PatchError
from cib.patches.patch import Change, Create, Delete, Modify, Move, Patch, read_fragment
from cib.tree.digest import filtered_digest
from cib.tree.elements import Tree
from cib.tree.xml import Element, is_comment
from cib.values.version import VERSION_ATTRIBUTES, CibVersion
from ipc.text.integer_parsing import is_number


def apply_patch(tree: Tree, patch: Patch, *, with_digest: bool = True) -> None:
    """Apply a patch, recording it in the tree's undo journal. The digest is verified only if `with_digest` is true.

    Raise `OldDataError` if the document is newer than the patch's source version. Raise `PatchError` if it is older, a
    path is missing, or the resulting digest is wrong. On error, the tree is unchanged.
    """
    current = CibVersion.of({name: tree.root.get(name, "0") for name in VERSION_ATTRIBUTES})
    check_versions(current, patch.source, patch.target)
    mark = tree.mark()
    try:
        apply_changes(tree, patch.changes)
        _set_target(tree, patch)
        if with_digest and patch.digest and filtered_digest(tree.root) != patch.digest:
            raise PatchError("the digest of the patched document does not match the digest in the patch")
    except PatchError:
        tree.undo_to(mark)
        raise


def check_versions(current: CibVersion, source: CibVersion | None, target: CibVersion | None) -> None:
    """Raise `PatchError` or `OldDataError` unless a patch from `source` to `target` applies to version `current`."""
    if source is None or target is None:
        return
    if current < source:
        raise PatchError(f"the patch requires version {source}, but the document is at {current}")
    if current > source:
        raise OldDataError(f"the patch requires version {source}, but the document is already at {current}")
    if target <= source:
        raise OldDataError(f"the patch's target version {target} is not newer than its source version {source}")


def _set_target(tree: Tree, patch: Patch) -> None:
    if patch.source is None or patch.target is None:
        if not is_number(updates := tree.root.get("num_updates", "0").strip()):
            raise PatchError(f"the patch results in num_updates={updates!r}, which is not a number")
        tree.set_attribute(tree.root, "num_updates", str(int(updates) + 1))
        return
    for name, number in zip(VERSION_ATTRIBUTES, patch.target, strict=True):
        if tree.root.get(name, "0") != str(number):
            tree.set_attribute(tree.root, name, str(number))


def apply_changes(tree: Tree, changes: tuple[Change, ...]) -> None:
    """Apply a patch's changes to the tree. After a `PatchError`, the caller must roll back the partial result."""
    placed: list[tuple[int, Element, Element, bool]] = []
    for change in changes:
        if isinstance(change, Delete):
            _delete(tree, change)
        elif isinstance(change, Modify):
            tree.set_attributes(_found(tree, change.path, "modify"), change.result)
        elif isinstance(change, Create):
            placed.append(
                (change.position, _found(tree, change.path, "create an element in"), read_fragment(change.xml), False)
            )
        else:
            placed.append((change.position, *_move_to_end(tree, change), True))
    # Positions refer to the final sibling order, so insert in ascending order.
    placed.sort(key=lambda place: place[0])
    last: dict[Element, tuple[int, Element]] = {}
    for position, parent, node, moved in placed:
        if moved and node.getparent() is not None:
            tree.remove(node)
        before = last.get(parent)
        # Inserting by position scans from the first child, which is quadratic for a run of new siblings.
        if moved or before is None or before[0] != position - 1:
            tree.insert(parent, node, position)
        elif (following := before[1].getnext()) is None:
            tree.insert(parent, node)
        else:
            tree.insert_before(following, node)
        last[parent] = position, node


def _found(tree: Tree, path: str, verb: str) -> Element:
    element = tree.find(path)
    if element is None:
        raise PatchError(f"the patch cannot {verb} {path}: the path does not exist")
    return element


def _move_to_end(tree: Tree, change: Move) -> tuple[Element, Element]:
    """Move an element behind its last sibling, where it cannot affect the positions at which a patch places the other
    siblings.
    """
    node = _found(tree, change.path, "move")
    parent = node.getparent()
    if parent is None:
        raise PatchError("a patch cannot move the root element")
    tree.remove(node)
    tree.insert(parent, node)
    return parent, node


def _delete(tree: Tree, change: Delete) -> None:
    if change.path.endswith("/comment"):
        parent = tree.find(change.path.removesuffix("/comment"))
        if parent is not None and 0 <= change.position < len(parent) and is_comment(parent[change.position]):
            tree.remove(parent[change.position])
        return
    node = tree.find(change.path)
    # Deleting a missing element is not an error, because the result is the same.
    if node is not None:
        if node.getparent() is None:
            raise PatchError("a patch cannot delete the root element")
        tree.remove(node)
