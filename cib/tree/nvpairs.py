"""Reads nvpair sets into dictionaries for the daemons, resolving id references.

Sets with a rule are skipped, because their effect depends on the node and the time. The scheduler evaluates those
itself.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from cib.values.scalars import score_or
from cib.values.xml_element_interface import Element

SetKind = str
BOOTSTRAP_OPTIONS = "cib-bootstrap-options"
"""The id of the cluster property set that takes precedence over all others."""


def values_of(parents: Iterable[Element], kind: SetKind, preferred: str = "") -> dict[str, str]:
    """Merge the values of all nvpair sets with the tag `kind` under `parents`. Earlier parents take precedence.

    Within a parent, precedence is as in Pacemaker: the set with the `preferred` id, then higher scores, then later sets
    in the document.
    """
    values: dict[str, str] = {}
    for parent in parents:
        for found in _ordered(list(parent.iterchildren(kind)), preferred):
            for name, value in _pairs(found):
                values.setdefault(name, value)
    return values


def _ordered(sets: Sequence[Element], preferred: str) -> list[Element]:
    resolved = [(_resolved(found), found) for found in sets]
    usable = [original for original, _ in resolved if original is not None and original.find("rule") is None]
    usable.reverse()
    usable.sort(key=lambda found: (found.get("id") != preferred or not preferred, -score_or(found.get("score"))))
    return usable


def _pairs(found: Element) -> list[tuple[str, str]]:
    pairs: list[tuple[str, str]] = []
    for pair in found.iterchildren("nvpair"):
        original = _resolved(pair)
        if original is None:
            continue
        name, value = pair.get("name") or original.get("name"), original.get("value")
        if name is not None and value is not None:
            pairs.append((name, value))
    return pairs


def _resolved(element: Element) -> Element | None:
    reference = element.get("id-ref")
    if reference is None:
        return element
    root, parent = element, element.getparent()
    while parent is not None:
        root, parent = parent, parent.getparent()
    return next((found for found in root.iter(str(element.tag)) if found.get("id") == reference), None)
