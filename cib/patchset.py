"""The public interface to CIB patches: their data types, and functions to compute and apply them."""

from __future__ import annotations

from cib.document import Document
from cib.patches.apply import apply_patch
from cib.patches.diff import compare
from cib.patches.patch import Change, Create, Delete, Modify, Move, Patch

__all__ = ["Change", "Create", "Delete", "Modify", "Move", "Patch", "apply_patch", "diff"]


def diff(before: Document, after: Document) -> Patch:
    """Return the patch that turns the document `before` into `after`.

    If the configuration differs, the patch includes the digest of `after`.
    """
    changes = compare(before.root, after.root)
    patch = Patch(changes=changes, source=before.version, target=after.version)
    if not patch.changes_configuration:
        return patch
    return Patch(changes=changes, source=before.version, target=after.version, digest=after.digest())
