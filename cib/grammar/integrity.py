"""What our grammars do not say: ids are unique, references lead somewhere, numbers can be counted up.

All of them make a document invalid, as in Pacemaker, whose grammars type ids and references as XML ids.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeAlias

from cib.catalogue.objects import OBJECTS
from cib.tree.schema_versions import NONE, Version, version_of
from cib.values.attribute_names import VERSION_ATTRIBUTES
from cib.values.element import Element, name_of
from cib.values.reports import REPORTS_MAX, Report

Reference: TypeAlias = tuple[Element, str, str]
"""An element, the attribute by which it names another, and the id that it names."""

_FREE_IDS = frozenset({"node", "obj_ref", "acl_target"})
"""Elements whose id is plain text."""
REFERENCES_BY_ID = frozenset({"resource_ref", "role", "role_ref"})
"""Elements whose id names another element."""
REFERENCE_ATTRIBUTES: dict[str, tuple[str, ...]] = {
    **{tag: kind.refers_by for tag, kind in OBJECTS.items() if kind.refers_by},
    "acl_permission": ("reference",),
    "read": ("ref",),
    "write": ("ref",),
    "deny": ("ref",),
}
REFERRING = frozenset({"id", "id-ref"}.union(*REFERENCE_ATTRIBUTES.values()))
"""Every attribute that names another element in some."""


NUMBER_MAX = 2_000_000_000
"""Greatest number of a version triple that is taken from outside; Pacemaker counts in 32 bits with a sign."""

_TAGS_MAY_NAME_ANYTHING: Version = (3, 3)


def integrity(root: Element, claim: str = "") -> tuple[Report, ...]:
    """Return ids that are used twice, references that lead nowhere, in document order.

    `claim` is the version to judge by, where it is not the one that the document claims. Of more than REPORTS_MAX the
    first are returned.
    """
    configuration = root.find("configuration")
    if configuration is None:
        return ()
    return (*version_problems(root), *_inside(version_of(claim or root.get("validate-with", "")), configuration))[
        :REPORTS_MAX
    ]


def version_problems(root: Element) -> list[Report]:
    """Return the numbers of the version triple that no program could count up."""
    found: list[Report] = []
    for name in VERSION_ATTRIBUTES:
        digits = root.get(name, "0").strip().lstrip("+0")
        if len(digits) > len(str(NUMBER_MAX)) or int(digits or "0") > NUMBER_MAX:
            text = f"attribute '{name}' has the value '{digits[:40]}', expected a number of at most {NUMBER_MAX}"
            found.append(_report("version.too_great", text, root, name, digits[:40]))
    return found


def names_in(element: Element, version: Version) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the ids that an element and what is in it have, and those that they name."""
    owned, references = _names(version, element)
    return tuple(identity for _, identity in owned), tuple(wanted for _, _, wanted in references)


def references_in(element: Element, version: Version) -> list[Reference]:
    """Return by what an element and what is in it name others."""
    return _names(version, element)[1]


def missing_references(root: Element, references: Iterable[Reference], claim: str) -> tuple[Report, ...]:
    """Return those of some references to which nothing in a document answers; `claim` is as its `validate-with`."""
    configuration, wanted = root.find("configuration"), list(references)
    if configuration is None or not wanted or claim == NONE:
        return ()
    owners = {identity for _, identity in _names(version_of(claim), configuration)[0]}
    return tuple(_dangling(*reference) for reference in wanted if reference[2] not in owners)[:REPORTS_MAX]


def _names(version: Version, top: Element) -> tuple[list[tuple[Element, str]], list[Reference]]:
    """Return which elements have which ids, and by which attributes they name others."""
    by_id = REFERENCES_BY_ID if version >= _TAGS_MAY_NAME_ANYTHING else REFERENCES_BY_ID | {"obj_ref"}
    owned: list[tuple[Element, str]] = []
    references: list[Reference] = []
    for element in top.iter("*"):
        name, identity = name_of(element), element.get("id")
        if identity is not None:
            if name in by_id:
                references.append((element, "id", identity))
            elif name not in _FREE_IDS:
                owned.append((element, identity))
        reference = element.get("id-ref")
        if reference is not None:
            references.append((element, "id-ref", reference))
        for attribute in REFERENCE_ATTRIBUTES.get(name, ()):
            wanted = element.get(attribute)
            if wanted is not None:
                references.append((element, attribute, wanted))
    return owned, references


def _inside(version: Version, configuration: Element) -> list[Report]:
    owned, references = _names(version, configuration)
    owners: dict[str, Element] = {}
    reports: list[Report] = []
    for element, identity in owned:
        owner = owners.setdefault(identity, element)
        if owner is not element:
            reports.append(_duplicate(element, identity, owner))
    reports += [_dangling(*reference) for reference in references if reference[2] not in owners]
    return sorted(reports, key=lambda report: report.line)


def _duplicate(element: Element, identity: str, owner: Element) -> Report:
    place = f" in line {owner.sourceline}" if owner.sourceline else ""
    text = f"the id '{identity}' is taken: {_with_article(owner)}{place} has it already"
    return _report("id.duplicate", text, element, "id", identity)


def _dangling(element: Element, attribute: str, wanted: str) -> Report:
    text = f"attribute '{attribute}' names '{wanted}', but nothing has that id"
    return _report("reference.missing", text, element, attribute, wanted)


def _report(code: str, text: str, element: Element, attribute: str = "", value: str = "") -> Report:
    holder = element.getparent() if name_of(element) in REFERENCES_BY_ID else element
    identity = (holder if holder is not None else element).get("id", "")
    name = name_of(holder) if holder is not None else name_of(element)
    return Report(code, "error", text, name, identity, element.sourceline or 0, attribute=attribute, value=value)


def _with_article(element: Element) -> str:
    name = name_of(element)
    return f"an {name}" if name[0] in "aeiou" else f"a {name}"
