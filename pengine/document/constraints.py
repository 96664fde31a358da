"""Typed definitions of constraints, and the parser for the CIB's constraints section."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

import msgspec

from cib.tree.rules import parse_rule
from cib.values.rules import NodeCondition, Rule
from cib.values.scalars import score_or
from cib.values.xml_element_interface import Element
from pengine.document.cluster_state import NodeDefinition
from pengine.document.nvset_parser import SetReader
from pengine.document.parse_cache import ElementChanges, cached_reader


class SetDefinition(msgspec.Struct):
    """A constraint's `resource_set`, with its attributes as unparsed strings."""

    id: str
    members: tuple[str, ...]
    sequential: str | None = None
    score: str | None = None
    role: str | None = None
    action: str | None = None
    kind: str | None = None
    require_all: str | None = None
    ordering: str | None = None


class LocationDefinition(msgspec.Struct):
    """A location constraint with at most one rule."""

    id: str
    resource: str | None
    pattern: str | None
    node: str | None
    score: str | None
    role: str | None
    discovery: str | None
    rule: Rule | None
    sets: tuple[SetDefinition, ...]

    @property
    def named(self) -> tuple[str | None, ...]:
        """The resource ids that the constraint refers to directly, outside resource sets."""
        return (self.resource,)

    @property
    def is_plain(self) -> bool:
        """Whether the constraint is independent of time and of node attributes."""
        return self.rule is None


class ColocationDefinition(msgspec.Struct):
    """A colocation constraint."""

    id: str
    score: str | None
    dependent: str | None
    primary: str | None
    dependent_role: str | None
    primary_role: str | None
    node_attribute: str | None
    influence: str | None
    sets: tuple[SetDefinition, ...]

    @property
    def named(self) -> tuple[str | None, ...]:
        """The resource ids that the constraint refers to directly, outside resource sets."""
        return (self.dependent, self.primary)

    @property
    def is_plain(self) -> bool:
        """Whether the constraint is independent of time and of node attributes."""
        return self.node_attribute in (None, "#uname")


class OrderDefinition(msgspec.Struct):
    """An order constraint."""

    id: str
    kind: str | None
    score: str | None
    symmetrical: str | None
    require_all: str | None
    first: str | None
    then: str | None
    first_action: str | None
    then_action: str | None
    sets: tuple[SetDefinition, ...]

    @property
    def named(self) -> tuple[str | None, ...]:
        """The resource ids that the constraint refers to directly, outside resource sets."""
        return (self.first, self.then)

    @property
    def is_plain(self) -> bool:
        """Whether the constraint is independent of time and of node attributes."""
        return True


class TicketDefinition(msgspec.Struct):
    """A ticket constraint."""

    id: str
    ticket: str
    loss_policy: str | None
    resource: str | None
    role: str | None
    sets: tuple[SetDefinition, ...]

    @property
    def named(self) -> tuple[str | None, ...]:
        """The resource ids that the constraint refers to directly, outside resource sets."""
        return (self.resource,)

    @property
    def is_plain(self) -> bool:
        """Whether the constraint is independent of time and of node attributes."""
        return True


ConstraintDefinition = LocationDefinition | ColocationDefinition | OrderDefinition | TicketDefinition
Constraints = tuple[ConstraintDefinition, ...]


class ConstraintReader:
    """Parses the constraints section, caching each constraint separately."""

    __slots__ = ("_constraints", "_resolver", "_sections")

    def __init__(self, changes: ElementChanges | None, resolver: SetReader) -> None:
        self._resolver = resolver
        self._constraints: Callable[[Element], Constraints] = cached_reader(changes, self._read_constraint)
        self._sections: Callable[[Element], Constraints] = cached_reader(changes, self._read_section)

    def constraints(self, section: Element | None) -> Constraints:
        """Return the constraints in document order. A missing section counts as empty."""
        return self._sections(section) if section is not None else ()

    def _read_section(self, section: Element) -> Constraints:
        return tuple([definition for element in section for definition in self._constraints(element)])

    def _read_constraint(self, element: Element) -> Constraints:
        """Parse a constraint element. A location constraint yields one definition per rule."""
        if element.tag == "rsc_location":
            return tuple(_locations(element, self._resolver))
        if element.tag == "rsc_colocation":
            return (_colocation(element, self._resolver),)
        if element.tag == "rsc_order":
            return (_order(element, self._resolver),)
        if element.tag == "rsc_ticket":
            return (_ticket(element, self._resolver),)
        return ()


def ping_bans(nodes: Sequence[NodeDefinition]) -> Constraints:
    """Return location constraints that ban all resources from legacy ping nodes.

    These generated constraints are listed after the configured ones.
    """
    return tuple(
        LocationDefinition(
            id=f"pcmk__ping-ban-{node.id}",
            resource=None,
            pattern=".*",
            node=node.name,
            score="-INFINITY",
            role=None,
            discovery="never",
            rule=None,
            sets=(),
        )
        for node in nodes
        if node.kind == "ping"
    )


def _locations(element: Element, resolver: SetReader) -> Iterator[LocationDefinition]:
    """Parse a location constraint, yielding a separate `LocationDefinition` for each of its top-level rules.

    If the constraint has a `lifetime` element, its rules become an additional condition of every definition.
    """
    lifetime: list[Rule] = [
        parse_rule(resolver.resolve(item), resolver.zone, resolver.resolve)
        for child in element
        if child.tag == "lifetime"
        for item in child
        if item.tag == "rule"
    ]
    rules: list[Rule | None] = [
        parse_rule(resolver.resolve(child), resolver.zone, resolver.resolve) for child in element if child.tag == "rule"
    ]
    identifier = element.get("id") or ""
    for rule in rules or [None]:
        effective, node, score = rule, element.get("node"), element.get("score")
        if lifetime:
            alive = Rule(id=f"{identifier}-lifetime", conjunction="or", conditions=tuple(lifetime))
            effective = _with_lifetime(identifier, alive, rule, node, score)
            node = None
        yield LocationDefinition(
            id=identifier,
            resource=element.get("rsc"),
            pattern=element.get("rsc-pattern"),
            node=node,
            score=score,
            role=element.get("role"),
            discovery=element.get("resource-discovery"),
            rule=effective,
            sets=_sets(element, resolver),
        )


def _with_lifetime(identifier: str, alive: Rule, rule: Rule | None, node: str | None, score: str | None) -> Rule:
    if rule is not None:
        return Rule(
            id=rule.id,
            conditions=(alive, rule),
            score=rule.score,
            score_attribute=rule.score_attribute,
            role=rule.role,
            valid=rule.valid,
        )
    where = NodeCondition(attribute="#uname", operation="eq", value=node, valid=node is not None)
    return Rule(id=f"{identifier}-rule", conditions=(alive, where), score=score_or(score))


def _colocation(element: Element, resolver: SetReader) -> ColocationDefinition:
    return ColocationDefinition(
        id=element.get("id") or "",
        score=element.get("score"),
        dependent=element.get("rsc"),
        primary=element.get("with-rsc"),
        dependent_role=element.get("rsc-role"),
        primary_role=element.get("with-rsc-role"),
        node_attribute=element.get("node-attribute"),
        influence=element.get("influence"),
        sets=_sets(element, resolver),
    )


def _order(element: Element, resolver: SetReader) -> OrderDefinition:
    return OrderDefinition(
        id=element.get("id") or "",
        kind=element.get("kind"),
        score=element.get("score"),
        symmetrical=element.get("symmetrical"),
        require_all=element.get("require-all"),
        first=element.get("first"),
        then=element.get("then"),
        first_action=element.get("first-action"),
        then_action=element.get("then-action"),
        sets=_sets(element, resolver),
    )


def _ticket(element: Element, resolver: SetReader) -> TicketDefinition:
    return TicketDefinition(
        id=element.get("id") or "",
        ticket=element.get("ticket") or "",
        loss_policy=element.get("loss-policy"),
        resource=element.get("rsc"),
        role=element.get("rsc-role"),
        sets=_sets(element, resolver),
    )


def _sets(element: Element, resolver: SetReader) -> tuple[SetDefinition, ...]:
    sets: list[SetDefinition] = []
    for child in element:
        if child.tag != "resource_set":
            continue
        target = resolver.resolve(child)
        sets.append(
            SetDefinition(
                id=target.get("id") or "",
                members=tuple(reference.get("id") or "" for reference in target if reference.tag == "resource_ref"),
                sequential=target.get("sequential"),
                score=target.get("score"),
                role=target.get("role"),
                action=target.get("action"),
                kind=target.get("kind"),
                require_all=target.get("require-all"),
                ordering=target.get("ordering"),
            )
        )
    return tuple(sets)
