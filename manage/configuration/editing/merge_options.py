"""Merge new values into an existing option set or node, by attribute name."""

from __future__ import annotations

from cib.tree.elements import Tree
from cib.tree.xml import Element, children, clone

_SETS = ("instance_attributes", "meta_attributes", "utilization", "cluster_property_set")


def merge(document: Tree, old: Element, new: Element) -> None:
    """Merge the values of `new` into `old`, overwriting values of the same name. Both are nodes or option sets.

    An attribute set without a rule is merged into the first matching set of `old`. An attribute set with a rule is
    replaced entirely.
    """
    for name, value in new.items():
        if name != "id":
            document.set_attribute(old, name, value)
    if old.tag in _SETS:
        _merge_pairs(document, old, new)
        return
    for child in children(new):
        _merge_set(document, old, child)


def _replace_content(document: Tree, old: Element, new: Element) -> None:
    for name in list(old.attrib):
        if name not in new.attrib:
            document.remove_attribute(old, name)
    for child in children(old):
        document.remove(child)
    for child in children(new):
        document.insert(old, clone(child))


def _has_rule(element: Element) -> bool:
    return any(child.tag == "rule" for child in children(element)) or "id-ref" in element.attrib


def _merge_set(document: Tree, old: Element, content: Element) -> None:
    if not _has_rule(content):
        for child in children(old):
            same_score = child.get("score") == content.get("score")
            if child.tag == content.tag and not _has_rule(child) and same_score:
                _merge_pairs(document, child, content)
                return
    else:
        for child in children(old):
            if child.tag == content.tag and _identity(child) == _identity(content):
                _replace_content(document, child, content)
                return
    document.insert(old, clone(content))


def _merge_pairs(document: Tree, old: Element, new: Element) -> None:
    for pair in children(new):
        if pair.tag == "rule":
            continue
        known = next((child for child in children(old) if _is_same(child, pair)), None)
        if known is None:
            made = clone(pair)
            if made.get("id", "").startswith(f"{new.get('id')}-"):
                made.set("id", f"{old.get('id')}-{made.get('name')}")
            document.insert(old, made)
        else:
            document.update_attributes(known, {"value": pair.get("value")})


def _is_same(known: Element, pair: Element) -> bool:
    """Return whether two nvpairs have the same name or the same id-ref."""
    if "id-ref" in pair.attrib or "id-ref" in known.attrib:
        return known.get("id-ref") == pair.get("id-ref")
    return bool(pair.get("name")) and known.get("name") == pair.get("name")


def _identity(content: Element) -> tuple[str, str]:
    return content.get("id", ""), content.get("id-ref", "")
