"""Detects ordering loops, in which resources wait for each other and none can start.

The graph has one vertex for the beginning and one for the end of each start and promotion. A group orders its members,
a parent finishes when its children do, and an order constraint links one action's end to another's beginning. Optional
and Serialize constraints are included, because they apply whenever both resources start, as they do at cluster startup.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterator
from itertools import pairwise, product

import msgspec

from cib.tree.xml import Element
from cib.values.scalars import boolean_or

ActionEvent = tuple[str, str]
"""A graph vertex: a resource id and `start` or `promote`. A trailing dot denotes the end of the action."""
_ACTIONS = ("start", "promote")
_CONTAINERS = frozenset({"group", "clone", "master"})
_RESOURCES = _CONTAINERS | {"primitive", "bundle"}
_SERIAL = "serialize"


class Wait(msgspec.Struct, frozen=True):
    """An edge of the ordering graph.

    `then`, the beginning or end of an action, must wait for an action of `resource`.
    """

    resource: str
    then: ActionEvent
    cause: Element | None
    """The order constraint or group that causes the wait. None for an implicit ordering."""


Waits = dict[ActionEvent, list[Wait]]


def _waits(resources: Element, constraints: Element, tags: Element | None) -> Waits:
    waits: Waits = {}
    for resource in resources.iterdescendants(*_RESOURCES):
        _add_implicit_edges(waits, resource)
    named = _Names(resources, constraints, tags)
    for order in constraints.iterchildren("rsc_order"):
        for first, action, then, then_action in _pairs(order, named):
            if not named.has_no_order(first, then) and action in _ACTIONS and then_action in _ACTIONS:
                _add(waits, (first, f"{action}."), (then, then_action), order)
    return waits


def started_before(
    resources: Element, constraints: Element, tags: Element | None, names: set[str]
) -> set[tuple[str, str]]:
    """Return (resource, name) for each resource that must start, directly or indirectly, before one of `names`."""
    earlier: dict[ActionEvent, set[ActionEvent]] = {}
    for event, waits in _waits(resources, constraints, tags).items():
        for wait in waits:
            earlier.setdefault(wait.then, set()).add(event)
    found: set[tuple[str, str]] = set()
    for name in names:
        seen: set[ActionEvent] = set()
        pending = [(name, "start")]
        while pending:
            new = earlier.get(pending.pop(), set()) - seen
            seen |= new
            pending += new
        found.update((resource, name) for resource, step in seen if step == "start.")
    return found


def ordering_loops(resources: Element, constraints: Element, tags: Element | None) -> list[list[Wait]]:
    """Return the ordering loops as lists of edges. Removing the first constraint of each list breaks all loops."""
    if constraints.find("rsc_order") is None:
        return []
    waits = _waits(resources, constraints, tags)
    found: list[list[Wait]] = []
    while loop := _loop(waits):
        found.append(loop)
        broken = loop[0].cause
        waits = {before: [wait for wait in each if wait.cause is not broken] for before, each in waits.items()}
    return found


def _add(waits: Waits, before: ActionEvent, then: ActionEvent, cause: Element | None = None) -> None:
    waits.setdefault(before, []).append(Wait(before[0], then, cause))


def _add_implicit_edges(waits: Waits, resource: Element) -> None:
    """Add a resource's implicit orderings, which need no constraint, to the ordering graph.

    Each action begins before it ends, and a start precedes a promote. An action of a group or clone begins before its
    members' actions and ends after them. The members of an ordered group start in sequence.
    """
    name = resource.get("id", "")
    _add(waits, (name, "start"), (name, "start."))
    _add(waits, (name, "start."), (name, "promote"))
    _add(waits, (name, "promote"), (name, "promote."))
    if resource.tag not in _CONTAINERS:
        return
    members = [each.get("id", "") for each in resource.iterchildren(*_RESOURCES)]
    for member in members:
        for action in _ACTIONS:
            _add(waits, (name, action), (member, action))
            _add(waits, (member, f"{action}."), (name, f"{action}."))
    if resource.tag == "group" and _is_ordered(resource):
        for one, other in pairwise(members):
            _add(waits, (one, "start."), (other, "start"), resource)


def _is_ordered(group: Element) -> bool:
    pairs = [pair for holder in group.iterchildren("meta_attributes") for pair in holder.iterchildren("nvpair")]
    return all(boolean_or(pair.get("value"), default=True) for pair in pairs if pair.get("name") == "ordered")


class _Names:
    """Resolves the ids in constraints to resources and resource sets."""

    def __init__(self, resources: Element, constraints: Element, tags: Element | None) -> None:
        self._constraints = constraints
        self._members: dict[str, list[str]] = {}
        self._inside = {
            (holder.get("id", ""), each.get("id", ""))
            for holder in resources.iterdescendants(*_CONTAINERS)
            for each in holder.iterdescendants(*_RESOURCES)
        }
        for primitive in resources.iterdescendants("primitive"):
            if template := primitive.get("template"):
                self._members.setdefault(template, []).append(primitive.get("id", ""))
        for tag in tags.iterchildren("tag") if tags is not None else ():
            self._members[tag.get("id", "")] = [each.get("id", "") for each in tag.iterchildren("obj_ref")]

    def resources(self, identifier: str) -> list[str]:
        """Return the resources that an id refers to, expanding tags and templates."""
        return self._members.get(identifier, [identifier])

    def has_no_order(self, first: str, then: str) -> bool:
        """Return whether an ordering is ignored because it puts a resource after itself or its own ancestor."""
        return first == then or (first, then) in self._inside

    def set(self, found: Element) -> Element:
        """Return a resource set, following its `id-ref` if it has one."""
        reference = found.get("id-ref")
        sets = self._constraints.iterdescendants("resource_set") if reference is not None else ()
        return next((each for each in sets if each.get("id") == reference), found)


class _Stage(msgspec.Struct, frozen=True):
    """One step of an order constraint: a resource set, or the `first` or `then` resources."""

    members: list[str]
    action: str
    is_ordered: bool
    """Whether the members start sequentially."""


def _stages(order: Element, named: _Names) -> Iterator[_Stage]:
    is_serial = (order.get("kind") or "").lower() == _SERIAL
    if order.get("first") is not None:
        action = order.get("first-action") or "start"
        yield _Stage(named.resources(order.get("first", "")), action, is_serial)
        yield _Stage(named.resources(order.get("then", "")), order.get("then-action") or action, is_serial)
    for found in map(named.set, order.iterchildren("resource_set")):
        members = [one for each in found.iterchildren("resource_ref") for one in named.resources(each.get("id", ""))]
        kind = found.get("kind")
        one_by_one = is_serial if kind is None else kind.lower() == _SERIAL
        is_ordered = one_by_one or boolean_or(found.get("sequential"), default=True)
        yield _Stage(members, found.get("action") or "start", is_ordered)


def _pairs(order: Element, named: _Names) -> Iterator[tuple[str, str, str, str]]:
    """Yield (first resource, first action, then resource, then action) for each ordering in a constraint."""
    before = _Stage([], "start", is_ordered=False)
    for stage in _stages(order, named):
        for one, other in pairwise(stage.members if stage.is_ordered else ()):
            yield one, stage.action, other, stage.action
        for one, other in product(before.members, stage.members):
            yield one, before.action, other, stage.action
        before = stage


def _loop(waits: Waits) -> list[Wait]:
    """Find one ordering loop that contains an order constraint.

    Return the edges of the shortest loop through that constraint, omitting implicit orderings, or an empty list if
    there is no loop.
    """
    left = _blocked_events(waits)
    for before in waits:
        for wait in waits[before] if before in left else ():
            if _is_order(wait.cause) and (way := _shortest_path(waits, wait.then, before)) is not None:
                return [each for each in (wait, *way) if each.cause is not None]
    return []


def _is_order(cause: Element | None) -> bool:
    return cause is not None and cause.tag == "rsc_order"


def _blocked_events(waits: Waits) -> set[ActionEvent]:
    """Return the events (beginnings and ends of actions) that can never occur, because they are part of an ordering
    loop or wait for one.
    """
    awaited = Counter(wait.then for each in waits.values() for wait in each)
    left = {*waits, *awaited}
    coming = [moment for moment in waits if not awaited[moment]]
    while coming:
        moment = coming.pop()
        left.discard(moment)
        for wait in waits.get(moment, ()):
            awaited[wait.then] -= 1
            if not awaited[wait.then]:
                coming.append(wait.then)
    return left


def _shortest_path(waits: Waits, start: ActionEvent, end: ActionEvent) -> list[Wait] | None:
    """Return the shortest path between two action events in the ordering graph, or None if there is none."""
    ways: dict[ActionEvent, list[Wait]] = {start: []}
    pending = deque([start])
    while pending and end not in ways:
        here = pending.popleft()
        for wait in waits.get(here, ()):
            if wait.then not in ways:
                ways[wait.then] = [*ways[here], wait]
                pending.append(wait.then)
    return ways.get(end)


def describe_loop(loop: list[Wait]) -> str:
    """Return the warning text for an ordering loop, naming its resources and constraints."""
    names = ", ".join(dict.fromkeys(wait.resource for wait in loop))
    causes = [wait.cause for wait in loop if wait.cause is not None]
    whys = dict.fromkeys(f"{'group ' * (each.tag == 'group')}{each.get('id')}" for each in causes)
    waits = "wait for each other, so none of them can start" if "," in names else "waits for itself and cannot start"
    if len(loop) == 1 and loop[0].then[0] != names:
        waits = f"cannot start because it is ordered before its own parent {loop[0].then[0]}"
    return f"ordering loop: {names} {waits} (caused by {', '.join(whys)}). Change or remove one order constraint"
