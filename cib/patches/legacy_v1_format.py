"""Applies format 1 patches, which Pacemaker produced up to feature set 3.0.8.

`diff-removed` and `diff-added` each contain the changed elements and their ancestors. A marker attribute identifies a
subtree that is removed or added as a whole. An unmarked element can have changed attributes. The format has no
positions, so added elements are appended. The digest detects a wrong order.
"""

from __future__ import annotations

from collections.abc import Iterator

from cib.errors import InvalidRequestError, PatchError
from cib.tree.digest import filtered_digest, on_disk_digest
from cib.tree.elements import Tree
from cib.tree.xml import Element, is_comment, name_of, parse_input, serialise
from cib.values.scalars import compare_versions
from cib.values.version import VERSION_ATTRIBUTES, CibVersion

_MARKER = "__crm_diff_marker__"
_FILTERED_SINCE = "3.0.5"
"""Before this feature set, patches used the digest of the on-disk format."""


def is_format1(diff: Element) -> bool:
    """Return whether a `diff` element is in format 1. Old patches have no `format` attribute."""
    return diff.tag == "diff" and diff.get("format", "1") == "1"


def versions_of(diff: Element) -> tuple[CibVersion | None, CibVersion | None]:
    """Return the patch's source and target versions. Each is None if the patch omits it."""
    source, target = (
        CibVersion.of(dict(part.attrib))
        if part is not None and any(part.get(name) for name in VERSION_ATTRIBUTES)
        else None
        for part in (diff.find("diff-removed"), diff.find("diff-added"))
    )
    return source, target


def apply_format1(tree: Tree, diff: Element) -> None:
    """Apply a format 1 patch and verify its digest. After a `PatchError`, the caller must roll back the tree."""
    removed, added = (_skeleton(diff, name) for name in ("diff-removed", "diff-added"))
    if removed is None and added is None:
        raise InvalidRequestError("a format 1 patch must contain a non-empty <diff-removed> or <diff-added>")
    for skeleton in (removed, added):
        if skeleton is not None and name_of(skeleton) != name_of(tree.root):
            raise PatchError(
                f"the patch is for <{name_of(skeleton)}>, but the document's root is <{name_of(tree.root)}>"
            )
    _change(tree, tree.root, removed, added)
    digest = diff.get("digest")
    old = compare_versions(diff.get("crm_feature_set", _FILTERED_SINCE), _FILTERED_SINCE) < 0
    if digest and (on_disk_digest if old else filtered_digest)(tree.root) != digest:
        raise PatchError("the digest of the patched document does not match the digest in the patch")


def _skeleton(diff: Element, name: str) -> Element | None:
    part = diff.find(name)
    return next(part.iterchildren("*"), None) if part is not None else None


def _change(tree: Tree, element: Element, removed: Element | None, added: Element | None) -> None:
    """Apply the removals and additions to an existing element and its descendants."""
    _change_attributes(tree, element, removed, added)
    coming = {_key(child): child for child in _children(added)}
    for child in _children(removed):
        present = _find(tree, element, child)
        if child.get(_MARKER) is not None:
            if present is not None:
                tree.remove(present)
            continue
        if present is None:
            raise PatchError(f"the patch cannot change {tree.path(element)}/{name_of(child)}: the path does not exist")
        _change(tree, present, child, coming.pop(_key(child), None))
    for child in coming.values():
        present = _find(tree, element, child)
        if child.get(_MARKER) is not None:
            new = parse_input(serialise(child), "patch")
            del new.attrib[_MARKER]
            tree.insert(element, new)
        elif present is None:
            raise PatchError(f"the patch cannot change {tree.path(element)}/{name_of(child)}: the path does not exist")
        else:
            _change(tree, present, None, child)
    _change_comments(tree, element, removed, added)


def _change_attributes(tree: Tree, element: Element, removed: Element | None, added: Element | None) -> None:
    """Apply the attribute changes of a format 1 patch to an element.

    The patch's `added` part lists the attributes after the change, and its `removed` part lists those that were deleted
    or changed. However, a deleted attribute may appear in both parts with its old value, and the CIB version attributes
    always appear in both.
    """
    new = _attributes(added)
    gone = {name for name, value in _attributes(removed).items() if new.get(name, value) == value}
    gone -= {"id", *VERSION_ATTRIBUTES}
    new = {name: value for name, value in new.items() if name not in gone}
    kept = {name: value for name, value in _attributes(element).items() if name not in gone}
    result = new if kept.keys() <= new.keys() else {**kept, **new}
    if list(result.items()) != list(_attributes(element).items()):
        tree.set_attributes(element, result.items())


def _change_comments(tree: Tree, element: Element, removed: Element | None, added: Element | None) -> None:
    """Update an element's comments, putting added ones at the positions of removed ones."""
    going, coming = _comments(removed), _comments(added)
    places: list[int] = []
    for comment in [node for node in element if is_comment(node) and node.text in going and node.text not in coming]:
        places.append(tree.position(comment) + len(places))
        tree.remove(comment)
    there = _comments(element)
    for text, comment in coming.items():
        if text not in there:
            tree.insert(element, comment, places.pop(0) if places else -1)


def _comments(element: Element | None) -> dict[str | None, Element]:
    return {node.text: node for node in list(element) if is_comment(node)} if element is not None else {}


def _children(element: Element | None) -> Iterator[Element]:
    return element.iterchildren("*") if element is not None else iter(())


def _key(element: Element) -> tuple[str, str | None]:
    return name_of(element), element.get("id")


def _find(tree: Tree, parent: Element, wanted: Element) -> Element | None:
    return tree.child(parent, *_key(wanted))


def _attributes(element: Element | None) -> dict[str, str]:
    return {str(name): str(value) for name, value in element.attrib.items()} if element is not None else {}
