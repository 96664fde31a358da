"""Applies a user-supplied patch in either of Pacemaker's formats."""

from __future__ import annotations

from cib.errors import CibError, PatchError
from cib.patches.apply import apply_changes, check_versions
from cib.patches.legacy_v1_format import apply_format1, is_format1, versions_of
from cib.patches.patch import Patch
from cib.tree.digest import filtered_digest
from cib.tree.elements import Tree
from cib.tree.xml import parse_input
from cib.values.version import VERSION_ATTRIBUTES, CibVersion


def apply_input(tree: Tree, data: bytes, *, with_versions: bool) -> None:
    """Apply a patch supplied by a user. The CIB version is not incremented automatically, so it changes only if the
    patch sets it.

    Raise `PatchError` if the patch does not apply. With `with_versions`, raise `OldDataError` if the CIB is newer than
    the patch's source version. On error, the tree is unchanged.
    """
    diff = parse_input(data, "patch")
    old = is_format1(diff)
    patch = Patch(()) if old else Patch.from_xml(data)
    source, target = versions_of(diff) if old else (patch.source, patch.target)
    if with_versions:
        current = CibVersion.of({name: tree.root.get(name, "0") for name in VERSION_ATTRIBUTES})
        check_versions(current, source, target)
    mark = tree.mark()
    try:
        if old:
            apply_format1(tree, diff)
            return
        apply_changes(tree, patch.changes)
        if patch.digest and filtered_digest(tree.root) != patch.digest:
            raise PatchError("the digest of the patched document does not match the digest in the patch")
    except CibError:
        tree.undo_to(mark)
        raise
