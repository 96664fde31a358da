"""Detects contradictory constraints that leave a resource without a node, and requirements that cannot be met.

Only unconditional constraints are checked: locations without rules, and colocations of two resources. The combined
effect of rules, sets and scores needs the scheduler (`crm_simulate`, `crm_resource --why`).
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from cib.configuration import ClusterOptions
from cib.document import Document
from cib.tree.location_constraints import node_locations
from cib.tree.xml import Element, name_of
from cib.values.scalars import boolean_or
from cib.values.validation_reports import Report

_NEVER, _ALWAYS = ("-INFINITY",), ("INFINITY", "+INFINITY")
_ROLES = ("role", "rsc-role", "with-rsc-role")


def check_placement(document: Document, options: ClusterOptions) -> Iterable[Report]:
    """Yield warnings about constraints that contradict each other, grouped by kind and in document order."""
    resources, constraints = document.section("resources"), document.section("constraints")
    if resources is None or constraints is None:
        return
    if not options.stonith_enabled:
        yield from _check_requirements(document)
    for loop in colocation_loops(constraints):
        names = ", ".join(each.get("rsc", "") for each in loop)
        others = ", ".join(each.get("id", "") for each in loop)
        text = (
            f"colocation loop among {names} (constraints {others}): each resource is placed relative to "
            f"another. Remove one constraint, for example with 'crm configure delete {loop[0].get('id')}'"
        )
        yield replace(_report("constraint.loop", text, loop[0]), resources=tuple(each.get("rsc", "") for each in loop))
    yield from _check_pairs(constraints)
    if boolean_or(options.values.get("symmetric-cluster"), default=True):
        yield from _check_bans(document, resources, constraints)


def _report(code: str, text: str, element: Element) -> Report:
    return Report(code, "warning", text, name_of(element), element.get("id", ""), element.sourceline or 0)


def _check_requirements(document: Document) -> Iterable[Report]:
    for section in (document.section("resources"), document.section("rsc_defaults")):
        for holder in section.iterdescendants("meta_attributes") if section is not None else ():
            for pair in holder.iterchildren("nvpair"):
                value = pair.get("value", "")
                if pair.get("name") == "requires" and value in ("fencing", "unfencing"):
                    text = (
                        f"the meta attribute requires={value} is treated as requires=quorum because fencing is disabled"
                    )
                    yield _report("requires.fencing", text, pair)


def _plain_colocations(constraints: Element) -> list[Element]:
    """Return the colocation constraints between two resources that specify neither a role nor a node attribute."""
    found = constraints.iterchildren("rsc_colocation")
    return [
        each
        for each in found
        if each.get("with-rsc") is not None
        and each.get("node-attribute", "#uname") == "#uname"
        and not any(each.get(role) for role in _ROLES)
    ]


def _check_pairs(constraints: Element) -> Iterable[Report]:
    """Report pairs of resources that are both required and forbidden to run on the same node."""
    together: dict[frozenset[str | None], Element] = {}
    apart: dict[frozenset[str | None], Element] = {}
    for colocation in _plain_colocations(constraints):
        pair = frozenset({colocation.get("rsc"), colocation.get("with-rsc")})
        if colocation.get("score") in _ALWAYS:
            together.setdefault(pair, colocation)
        elif colocation.get("score") in _NEVER:
            apart.setdefault(pair, colocation)
    for pair, colocation in together.items():
        if len(pair) > 1 and (other := apart.get(pair)) is not None:
            text = (
                f"'{colocation.get('rsc')}' must run with '{colocation.get('with-rsc')}', but constraint "
                f"'{other.get('id')}' forbids that, so one of them can never run. Remove one of the two "
                f"constraints, for example with 'crm configure delete {other.get('id')}'"
            )
            yield _report("constraint.contradiction", text, colocation)


def _check_bans(document: Document, resources: Element, constraints: Element) -> Iterable[Report]:
    """Report resources, and pairs of colocated resources, that are banned from every node."""
    nodes = document.section("nodes")
    names = {each.get("uname", "") for each in nodes.iterchildren("node")} if nodes is not None else set()
    if not names or _has_guests(resources):
        return
    banned: dict[str, set[str]] = {}
    for location in node_locations(constraints):
        if location.resource and location.score in _NEVER and not location.role:
            banned.setdefault(location.resource, set()).add(location.node)
    nowhere = {resource for resource, there in banned.items() if names <= there}
    for element in resources.iterdescendants("primitive", "group", "clone", "master", "bundle"):
        if element.get("id") in nowhere:
            text = (
                "the resource can never run: -INFINITY location constraints ban it from all nodes "
                f"({', '.join(sorted(names))}). Remove one of the bans"
            )
            yield _report("constraint.nowhere", text, element)
    for colocation in _plain_colocations(constraints):
        one, other = colocation.get("rsc", ""), colocation.get("with-rsc", "")
        mandatory = colocation.get("score") in _ALWAYS and not {one, other} & nowhere
        if mandatory and names <= banned.get(one, set()) | banned.get(other, set()):
            text = (
                f"'{one}' and '{other}' must run together, but on every node a location constraint bans one "
                "of them. Remove one of the bans"
            )
            yield _report("constraint.contradiction", text, colocation)


def _has_guests(resources: Element) -> bool:
    """Return whether resources define remote, guest or bundle nodes, which the `nodes` section need not list."""
    remote = any(each.get("type") == "remote" for each in resources.iterdescendants("primitive"))
    named = any(each.get("name") == "remote-node" for each in resources.iterdescendants("nvpair"))
    return remote or named or resources.find("bundle") is not None


# Colocation loops


def colocation_loops(constraints: Element) -> list[list[Element]]:
    """Return the cycles among mandatory two-resource colocations without roles, each as a list of constraints."""
    following: dict[str, list[tuple[str, Element]]] = {}
    for colocation in constraints.iterchildren("rsc_colocation"):
        one, other = colocation.get("rsc"), colocation.get("with-rsc")
        with_role = colocation.get("rsc-role") or colocation.get("with-rsc-role")
        if one and other and one != other and not with_role and colocation.get("score") in ("INFINITY", "+INFINITY"):
            following.setdefault(one, []).append((other, colocation))
    return _cycles(following)


def _cycles(after: dict[str, list[tuple[str, Element]]]) -> list[list[Element]]:
    found: list[list[Element]] = []
    done: set[str] = set()
    for start in after:
        if start not in done:
            found += _cycles_from(start, after, done)
    return found


def _cycles_from(start: str, after: dict[str, list[tuple[str, Element]]], done: set[str]) -> list[list[Element]]:
    """Return the cycles found by a depth-first search from the resource `start`."""
    found: list[list[Element]] = []
    path: list[Element] = []
    names = [start]
    pending = [iter(after[start])]
    while pending:
        step = next(pending[-1], None)
        if step is None:
            pending.pop()
            done.add(names.pop())
            if path:
                path.pop()
            continue
        then, order = step
        if then in names:
            found.append([*path[names.index(then) :], order])
        elif then not in done:
            path.append(order)
            names.append(then)
            pending.append(iter(after.get(then, ())))
    return found
