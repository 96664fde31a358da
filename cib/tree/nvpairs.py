"""Reads nvpair sets into dictionaries for the daemons, resolving id references.

A set with a rule is skipped unless the caller lists it as active, because its effect depends on the node and the time.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from cib.values.scalars import score_or
from cib.values.xml_element_interface import Element

SetKind = str
BOOTSTRAP_OPTIONS = "cib-bootstrap-options"
"""The id of the cluster property set that takes precedence over all others."""


def values_of(
    parents: Iterable[Element], kind: SetKind, preferred: str = "", active: Collection[str] = ()
) -> dict[str, str]:
    """Merge the values of all nvpair sets with the tag `kind` under `parents`. Earlier parents take precedence.

    Within a parent, precedence is as in Pacemaker: the set with the `preferred` id, then higher scores, then later sets
    in the document. A set with a rule is used only if its id is in `active`.
    """
    values: dict[str, str] = {}
    for parent in parents:
        for found in _ordered(list(parent.iterchildren(kind)), preferred, active):
            for name, value in _pairs(found):
                values.setdefault(name, value)
    return values


def _ordered(sets: Sequence[Element], preferred: str, active: Collection[str]) -> list[Element]:
    resolved = [found for found in map(_resolved, sets) if found is not None]
    usable = [found for found in resolved if found.find("rule") is None or found.get("id", "") in active]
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
