"""Locations, colocations, orders and tickets."""

from __future__ import annotations

from itertools import pairwise

from cib.tree.xml import Element, add_element, children, new_element, tag_of
from manage.language.build import Context, present
from manage.language.constraint_items import (
    colocation_from,
    location_sets_from,
    order_from,
    score_text,
    ticket_from,
)
from manage.language.kinds.kind import LineKind
from manage.language.kinds.rules import build_rule, parse_rule, read_rule, write_rule
from manage.language.objects import (
    Colocation,
    ConstraintMember,
    Location,
    Order,
    ResourceSet,
    Ticket,
)
from manage.language.read import NotExpressible, only
from manage.language.syntax_tree import SyntaxTree
from manage.language.transform import branches_of, identifier_of, role_of, setting_of, text_of, tokens_of
from manage.language.write import Writer, score_word


def _set_member(element: Element, name: str, mark_name: str, member: ConstraintMember) -> None:
    element.set(name, member.resource)
    if member.mark:
        element.set(mark_name, member.mark)


def _add_resource_set(parent: Element, content: ResourceSet, mark: str) -> None:
    attributes = present(
        id=content.id, require_all=content.require_all, sequential=content.sequential, **{mark: content.mark}
    )
    element = add_element(parent, "resource_set", attributes)
    for member in content.members:
        add_element(element, "resource_ref", {"id": member})


def _read_member(element: Element, name: str, mark: str) -> ConstraintMember:
    if name not in element.attrib:
        raise NotExpressible(f"{tag_of(element)} without {name}")
    return ConstraintMember(element.get(name, ""), element.get(mark, ""))


def _read_resource_sets(element: Element, mark: str) -> tuple[ResourceSet, ...]:
    sets = tuple(_read_resource_set(child, mark) for child in children(element) if child.tag == "resource_set")
    for one, other in pairwise(sets):
        if one.mark == other.mark and _is_plain(one) and _is_plain(other):
            raise NotExpressible("two sets that a line would make one")
    return sets


def _is_plain(content: ResourceSet) -> bool:
    """Whether a set stands in a line without brackets, so that only a change of the mark ends it."""
    return content.sequential in ("", "true") and content.require_all in ("", "true")


def _read_resource_set(element: Element, mark: str) -> ResourceSet:
    only(element, "id", "sequential", "require-all", mark, tags=("resource_ref",))
    members = tuple(child.get("id", "") for child in children(element))
    if not members or "id-ref" in element.attrib:
        raise NotExpressible("empty resource_set")
    if any(element.get(name, "") not in ("", "true", "false") for name in ("sequential", "require-all")):
        raise NotExpressible("another word for true or false")
    return ResourceSet(
        members,
        element.get(mark, ""),
        element.get("sequential", ""),
        element.get("require-all", ""),
        element.get("id", ""),
    )


def _plain_sets_only(sets: tuple[ResourceSet, ...]) -> None:
    """A line of one or two plain members would be read as another element."""
    if sets and sum(len(content.members) for content in sets) < 2:
        raise NotExpressible("one member in a set")


def _write_member(writer: Writer, member: ConstraintMember) -> str:
    return writer.style.reference(member.resource) + (f":{member.mark}" if member.mark else "")


def _write_resource_sets(writer: Writer, sets: tuple[ResourceSet, ...], ambiguous: frozenset[int]) -> str:
    """Sets in words; a mark in front where the words alone would be two plain members (`ambiguous` counts)."""
    words: list[str] = []
    plain = all(content.sequential in ("", "true") and content.require_all in ("", "true") for content in sets)
    if plain and sum(len(content.members) for content in sets) in ambiguous:
        words.append("_rsc_set_")
    for content in sets:
        members = [_write_member(writer, ConstraintMember(member, content.mark)) for member in content.members]
        words += _bracketed(content, members)
    return " ".join(words)


def _bracketed(content: ResourceSet, members: list[str]) -> list[str]:
    sequential, require_all = content.sequential == "false", content.require_all == "false"
    if require_all:
        return ["[", *members, *([] if sequential else ["sequential=true"]), "]"]
    if sequential:
        return ["(", *members, ")"]
    return members


def _write_members(writer: Writer, members: tuple[ConstraintMember, ...], sets: tuple[ResourceSet, ...]) -> str:
    if members:
        return " ".join(_write_member(writer, member) for member in members)
    return _write_resource_sets(writer, sets, frozenset({2}))


def _parse_location(head: str, tree: SyntaxTree) -> Location:
    target = branches_of(tree)[0]
    role = role_of(tree)
    score = node = ""
    for child in branches_of(tree)[1:]:
        if child.data == "location_node":
            score, node = score_text(tokens_of(child, "SCORE")[0], or_attribute=False), text_of(child, "NODE_NAME")
            role = role or role_of(child)
    return Location(
        identifier_of(tree),
        resource=text_of(target, "RESOURCE"),
        pattern=text_of(target, "REGEX")[1:-1],
        sets=location_sets_from(target) if tokens_of(target, "LBRACE") else (),
        role=role,
        discovery=setting_of(tree, "DISCOVERY_SETTING"),
        score=score,
        node=node,
        rules=tuple(parse_rule(child) for child in branches_of(tree) if child.data in ("rule", "rule_reference")),
    )


def _build_location(thing: Location, context: Context) -> Element:
    element = new_element(
        "rsc_location",
        present(
            id=thing.id,
            rsc=thing.resource,
            rsc_pattern=thing.pattern,
            role=thing.role,
            resource_discovery=thing.discovery,
            score=thing.score,
            node=thing.node,
        ),
    )
    for content in thing.sets:
        _add_resource_set(element, content, "role")
    for rule in thing.rules:
        element.append(build_rule(rule, context))
    return element


def _read_location(element: Element) -> Location:
    names = ("id", "rsc", "rsc-pattern", "role", "resource-discovery", "score", "node")
    only(element, *names, tags=("rule", "resource_set"))
    thing = Location(
        element.get("id", ""),
        element.get("rsc", ""),
        element.get("rsc-pattern", ""),
        _read_resource_sets(element, "role"),
        element.get("role", ""),
        element.get("resource-discovery", ""),
        element.get("score", ""),
        element.get("node", ""),
        tuple(read_rule(child) for child in children(element) if child.tag == "rule"),
    )
    targets = bool(thing.resource) + bool(thing.pattern) + bool(thing.sets)
    if targets != 1 or bool(thing.node) == bool(thing.rules) or (bool(thing.node) != bool(thing.score)):
        raise NotExpressible("rsc_location")
    return thing


def _write_location(writer: Writer, thing: Location) -> list[str]:
    if thing.sets:
        target = f"{{ {_write_resource_sets(writer, thing.sets, frozenset())} }}"
    else:
        target = f"/{thing.pattern}/" if thing.pattern else writer.style.reference(thing.resource)
    words = [writer.head("location", thing.id), target]
    if thing.role:
        words.append(writer.option("role", thing.role))
    if thing.discovery:
        words.append(writer.option("resource-discovery", thing.discovery))
    if thing.node:
        words += [writer.style.score(f"{score_word(thing.score)}:"), writer.style.reference(thing.node)]
    return [" ".join(words), *(write_rule(writer, rule) for rule in thing.rules)]


def _parse_colocation(head: str, tree: SyntaxTree) -> Colocation:
    return colocation_from(identifier_of(tree), tree)


def _build_colocation(thing: Colocation, context: Context) -> Element:
    element = new_element(
        "rsc_colocation", present(id=thing.id, score=thing.score, node_attribute=thing.node_attribute)
    )
    if thing.members:
        first, second = thing.members
        _set_member(element, "rsc", "rsc-role", first)
        _set_member(element, "with-rsc", "with-rsc-role", second)
    for content in thing.sets:
        _add_resource_set(element, content, "role")
    return element


def _read_colocation(element: Element) -> Colocation:
    names = ("id", "score", "rsc", "with-rsc", "rsc-role", "with-rsc-role", "node-attribute")
    only(element, *names, tags=("resource_set",))
    if "score" not in element.attrib:
        raise NotExpressible("rsc_colocation without a score")
    sets = _read_resource_sets(element, "role")
    members = (
        () if sets else (_read_member(element, "rsc", "rsc-role"), _read_member(element, "with-rsc", "with-rsc-role"))
    )
    _plain_sets_only(sets)
    return Colocation(element.get("id", ""), element.get("score", ""), members, sets, element.get("node-attribute", ""))


def _write_colocation(writer: Writer, thing: Colocation) -> list[str]:
    words = [
        writer.head("colocation", thing.id),
        writer.style.score(f"{score_word(thing.score)}:"),
        _write_members(writer, thing.members, thing.sets),
    ]
    if thing.node_attribute:
        words.append(writer.option("node-attribute", thing.node_attribute))
    return [" ".join(words)]


def _parse_order(head: str, tree: SyntaxTree) -> Order:
    return order_from(identifier_of(tree), tree)


def _build_order(thing: Order, context: Context) -> Element:
    element = new_element("rsc_order", present(id=thing.id, kind=thing.kind, symmetrical=thing.symmetrical))
    if thing.members:
        first, then = thing.members
        _set_member(element, "first", "first-action", first)
        _set_member(element, "then", "then-action", then)
    for content in thing.sets:
        _add_resource_set(element, content, "action")
    return element


def _read_order(element: Element) -> Order:
    names = ("id", "kind", "first", "then", "first-action", "then-action", "symmetrical")
    only(element, *names, tags=("resource_set",))
    sets = _read_resource_sets(element, "action")
    members = (
        () if sets else (_read_member(element, "first", "first-action"), _read_member(element, "then", "then-action"))
    )
    _plain_sets_only(sets)
    return Order(element.get("id", ""), element.get("kind", ""), members, sets, element.get("symmetrical", ""))


def _write_order(writer: Writer, thing: Order) -> list[str]:
    words = [writer.head("order", thing.id)]
    if thing.kind:
        words.append(writer.style.score(f"{thing.kind}:"))
    words.append(_write_members(writer, thing.members, thing.sets))
    if thing.symmetrical:
        words.append(writer.option("symmetrical", thing.symmetrical))
    return [" ".join(words)]


def _parse_ticket(head: str, tree: SyntaxTree) -> Ticket:
    return ticket_from(identifier_of(tree), tree)


def _build_ticket(thing: Ticket, context: Context) -> Element:
    element = new_element("rsc_ticket", present(id=thing.id, ticket=thing.ticket, loss_policy=thing.loss_policy))
    for member in thing.members:
        _set_member(element, "rsc", "rsc-role", member)
    for content in thing.sets:
        _add_resource_set(element, content, "role")
    return element


def _read_ticket(element: Element) -> Ticket:
    only(element, "id", "ticket", "rsc", "rsc-role", "loss-policy", tags=("resource_set",))
    sets = _read_resource_sets(element, "role")
    members = () if sets else (_read_member(element, "rsc", "rsc-role"),)
    return Ticket(element.get("id", ""), element.get("ticket", ""), members, sets, element.get("loss-policy", ""))


def _write_ticket(writer: Writer, thing: Ticket) -> list[str]:
    words = [writer.head("rsc_ticket", thing.id), writer.style.score(f"{thing.ticket}:")]
    if thing.members:
        words += [_write_member(writer, member) for member in thing.members]
    else:
        words.append(_write_resource_sets(writer, thing.sets, frozenset({1})))
    if thing.loss_policy:
        words.append(writer.option("loss-policy", thing.loss_policy))
    return [" ".join(words)]


KINDS = (
    LineKind(
        Location, ("location",), ("rsc_location",), _parse_location, _build_location, _read_location, _write_location
    ),
    LineKind(
        Colocation,
        ("colocation",),
        ("rsc_colocation",),
        _parse_colocation,
        _build_colocation,
        _read_colocation,
        _write_colocation,
    ),
    LineKind(Order, ("order",), ("rsc_order",), _parse_order, _build_order, _read_order, _write_order),
    LineKind(Ticket, ("rsc_ticket",), ("rsc_ticket",), _parse_ticket, _build_ticket, _read_ticket, _write_ticket),
)
