"""List the constraints of a resource in the format of `crm_resource -a` and `-A`."""

from __future__ import annotations

from msgspec import Struct, field

from cib.tree.location_constraints import node_locations
from cib.tree.xml import Element
from manage.common.xml_result import XmlTag
from manage.configuration.editing.resource_references import constraints_of
from manage.configuration.editing.working_copy import WorkingCopy


class _Entry(Struct, frozen=True):
    """One constraint in the listing, in both text and XML form."""

    text: str
    tag: str
    attributes: dict[str, str]


class _List(Struct, frozen=True):
    """A titled section of the listing. Each entry can have nested sections."""

    title: str
    entries: list[tuple[_Entry, list[_List]]] = field(default_factory=list)


def listing(copy: WorkingCopy, name: str, recursive: bool) -> str:
    """Return a text listing of a resource's location and colocation constraints."""
    return "".join(f"{line}\n" for line in _lines(_lists(copy, name, recursive), 0))


def add_listing(below: XmlTag, copy: WorkingCopy, name: str, recursive: bool) -> None:
    """Add a resource's location and colocation constraints to an XML element, as a flat list."""
    _add(below, _lists(copy, name, recursive))


def _lists(copy: WorkingCopy, name: str, recursive: bool) -> list[_List]:
    # Visited resources stay marked, so a second path to the same resource is reported as a loop.
    found = [
        _locations(copy, name),
        _colocations(copy, name, True, recursive, {name}),
        _colocations(copy, name, False, recursive, {name}),
    ]
    return [each for each in found if each.entries]


def _locations(copy: WorkingCopy, name: str) -> _List:
    found = _List("Locations:")
    for location in node_locations(constraints_of(copy.root)):
        if location.resource == name:
            text = f"Node {location.node} (score={location.score}, id={location.id}, rsc={name})"
            attributes = {"node": location.node, "rsc": name, "id": location.id, "score": location.score}
            found.entries.append((_Entry(text, "rsc_location", attributes), []))
    return found


def _colocations(copy: WorkingCopy, name: str, dependents: bool, recursive: bool, walked: set[str]) -> _List:
    found = _List(f"Resources colocated with {name}:" if dependents else f"Resources {name} is colocated with:")
    for element, other in _colocated(copy, name, dependents):
        if other in walked:
            found.entries.append((_colocation(element, other, loop=True), []))
            continue
        below = [_locations(copy, other)]
        if recursive:
            walked.add(other)
            below.append(_colocations(copy, other, dependents, recursive, walked))
        found.entries.append((_colocation(element, other), [each for each in below if each.entries]))
    return found


def _colocated(copy: WorkingCopy, name: str, dependents: bool) -> list[tuple[Element, str]]:
    """Return each colocation of a resource together with the other resource's name, sorted by that name."""
    mine, theirs = ("with-rsc", "rsc") if dependents else ("rsc", "with-rsc")
    found = [
        (element, element.get(theirs, ""))
        for element in constraints_of(copy.root)
        if element.tag == "rsc_colocation" and element.get(mine) == name
    ]
    return sorted(found, key=lambda pair: pair[1])


def _colocation(element: Element, other: str, *, loop: bool = False) -> _Entry:
    identifier, score = element.get("id", ""), element.get("score", "INFINITY")
    role = element.get("with-rsc-role", "")
    needs = f"needs role {role}, " if role and role != "Started" else ""
    text = f"{other} (id={identifier} - loop)" if loop else f"{other} (score={score}, {needs}id={identifier})"
    attributes = {"id": identifier, "rsc": element.get("rsc", ""), "with-rsc": element.get("with-rsc", "")}
    attributes["score"] = score
    attributes["node-attribute"] = element.get("node-attribute", "#uname")
    attributes.update({key: element.get(key, "") for key in ("rsc-role", "with-rsc-role") if element.get(key)})
    return _Entry(text, "rsc_colocation", attributes)


def _lines(lists: list[_List], depth: int) -> list[str]:
    pad, bullet = "  " * depth, "* " if depth else ""
    lines: list[str] = []
    for each in lists:
        lines.append(f"{pad}{bullet}{each.title}")
        for entry, below in each.entries:
            lines.append(f"{pad}  * {entry.text}")
            lines += _lines(below, depth + 2)
    return lines


def _add(parent: XmlTag, lists: list[_List]) -> None:
    for each in lists:
        for entry, below in each.entries:
            parent.add(entry.tag, **{key.replace("-", "__"): value for key, value in entry.attributes.items()})
            _add(parent, below)
