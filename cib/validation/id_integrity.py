"""Validity checks beyond the schema: unique ids, resolvable references, and version numbers within range.

A violation makes the document invalid, as in Pacemaker, whose schemas use the XML ID and IDREF types.
"""

from __future__ import annotations

from collections.abc import Iterable

from cib.catalogue.object_kinds import OBJECTS
from cib.tree.schema_versions import NONE, Version, version_of
from cib.values.attribute_names import VERSION_ATTRIBUTES
from cib.values.validation_reports import REPORTS_MAX, Report
from cib.values.xml_element_interface import Element, name_of

type Reference = tuple[Element, str, str]
"""A referring element, its referring attribute, and the id of the target."""

_FREE_IDS = frozenset({"node", "obj_ref", "acl_target"})
"""Elements whose id is free text and need not be unique."""
REFERENCES_BY_ID = frozenset({"resource_ref", "role", "role_ref"})
"""Elements whose id is a reference to another element."""
REFERENCE_ATTRIBUTES: dict[str, tuple[str, ...]] = {
    **{tag: kind.refers_by for tag, kind in OBJECTS.items() if kind.refers_by},
    "acl_permission": ("reference",),
    "read": ("ref",),
    "write": ("ref",),
    "deny": ("ref",),
}
REFERRING = frozenset({"id", "id-ref"}.union(*REFERENCE_ATTRIBUTES.values()))
"""All attribute names that can hold a reference."""


NUMBER_MAX = 2_000_000_000
"""The largest version component accepted in input. Pacemaker uses signed 32-bit integers."""

_TAGS_MAY_NAME_ANYTHING: Version = (3, 3)


def integrity(root: Element, claim: str = "") -> tuple[Report, ...]:
    """Report duplicate ids and dangling references in document order, up to REPORTS_MAX.

    `claim` overrides the schema version in the document's `validate-with`.
    """
    configuration = root.find("configuration")
    if configuration is None:
        return ()
    return (*version_problems(root), *_inside(version_of(claim or root.get("validate-with", "")), configuration))[
        :REPORTS_MAX
    ]


def version_problems(root: Element) -> list[Report]:
    """Return a validation error for each CIB version attribute, such as `epoch`, that is too large to be incremented
    safely.
    """
    found: list[Report] = []
    for name in VERSION_ATTRIBUTES:
        digits = root.get(name, "0").strip().lstrip("+0")
        if len(digits) > len(str(NUMBER_MAX)) or int(digits or "0") > NUMBER_MAX:
            text = f"attribute '{name}' has the value '{digits[:40]}', expected a number of at most {NUMBER_MAX}"
            found.append(_report("version.too_great", text, root, name, digits[:40]))
    return found


def names_in(element: Element, version: Version) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the ids defined and the ids referenced by an element and its descendants."""
    owned, references = _names(version, element)
    return tuple(identity for _, identity in owned), tuple(wanted for _, _, wanted in references)


def references_in(element: Element, version: Version) -> list[Reference]:
    """Return the references made by an element and its descendants."""
    return _names(version, element)[1]


def missing_references(root: Element, references: Iterable[Reference], claim: str) -> tuple[Report, ...]:
    """Report each of `references` whose target is not in the document. `claim` is the schema name."""
    configuration, wanted = root.find("configuration"), list(references)
    if configuration is None or not wanted or claim == NONE:
        return ()
    owners = {identity for _, identity in _names(version_of(claim), configuration)[0]}
    return tuple(_dangling(*reference) for reference in wanted if reference[2] not in owners)[:REPORTS_MAX]


def _names(version: Version, top: Element) -> tuple[list[tuple[Element, str]], list[Reference]]:
    """Return the (element, id) definitions and the references in a subtree."""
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
    text = f"the id '{identity}' is already in use by {_with_article(owner)}{place}"
    return _report("id.duplicate", text, element, "id", identity)


def _dangling(element: Element, attribute: str, wanted: str) -> Report:
    text = f"attribute '{attribute}' refers to '{wanted}', which does not exist"
    return _report("reference.missing", text, element, attribute, wanted)


def _report(code: str, text: str, element: Element, attribute: str = "", value: str = "") -> Report:
    holder = element.getparent() if name_of(element) in REFERENCES_BY_ID else element
    identity = (holder if holder is not None else element).get("id", "")
    name = name_of(holder) if holder is not None else name_of(element)
    return Report(code, "error", text, name, identity, element.sourceline or 0, attribute=attribute, value=value)


def _with_article(element: Element) -> str:
    name = name_of(element)
    return f"an {name}" if name[0] in "aeiou" else f"a {name}"
