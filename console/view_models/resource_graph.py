"""The graph of resources and constraints, split into connected components and limited in size.

It shows the configuration that the viewer may read, not the scheduler's interpretation of it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from graphlib import CycleError, TopologicalSorter
from itertools import pairwise
from typing import Literal

from msgspec import Struct, field

from cib.tree.xml import Element
from cib.values.scalars import is_false, score_or
from console.cluster_snapshot import Snapshot
from console.view_models.resources import Row, rows, unloaded_row
from manage.configuration.resource_references import constraints_of, references_of
from manage.configuration.sections import kind_of
from manage.configuration.show import Formatter, formatter_for

BOXES_MAX = 200
COMPONENT_BOXES_MAX = 40
COMPONENT_CONSTRAINTS_MAX = 80
COMPONENT_EDGES_MAX = 120
EdgeKind = Literal["order", "colocation", "anti-colocation", "set"]


class GraphBox(Struct):
    """A box in the constraint diagram. It represents a resource, a tag or a constraint with resource sets."""

    name: str
    kind: str
    top: str
    """The enclosing group, or the box's own name."""
    row: Row | None = None
    notes: list[str] = field(default_factory=list)
    """Labels for the location and ticket constraints of the resource."""
    constraints: list[Element] = field(default_factory=list)


class GraphEdge(Struct, frozen=True):
    """An arrow in the constraint diagram.

    For an order constraint, it points from the earlier to the later resource. For a colocation, it points from the
    dependent resource to its primary.
    """

    constraint: str
    kind: EdgeKind
    source: str
    target: str


class GraphComponent(Struct, frozen=True):
    """A connected part of the constraint diagram: boxes linked by constraints or group membership.

    They are listed in start order, if one is defined.
    """

    boxes: list[GraphBox]
    edges: list[GraphEdge]
    definitions: str
    """The constraints in crm syntax, which are the text alternative to the drawing."""
    is_truncated: bool


class ResourceGraph(Struct, frozen=True):
    """The constraint diagram, as a list of connected parts. `omitted` counts the parts left out to limit its size."""

    components: list[GraphComponent]
    omitted: int


def resource_graph(snapshot: Snapshot, text: str = "") -> ResourceGraph:
    """Build the constraint diagram for the resources whose name contains `text`, and everything connected to them.

    If a connected part is too large, the resources nearest to the match are kept.
    """
    boxes, edges = _read_graph(snapshot)
    formatted = formatter_for(snapshot.copy)
    neighbours: dict[str, list[str]] = defaultdict(list)
    for one, other in (*((box.name, box.top) for box in boxes.values()), *((e.source, e.target) for e in edges)):
        neighbours[one].append(other)
        neighbours[other].append(one)
    matches = (name for name in boxes if text.lower() in name.lower())
    components, visited, room, omitted = list[GraphComponent](), set[str](), BOXES_MAX, 0
    for start in sorted(matches, key=lambda name: (name != text, not boxes[name].constraints)):
        if start in visited:
            continue
        names = _breadth_first(start, neighbours, visited)
        included = set(names[:COMPONENT_BOXES_MAX])
        room -= len(included)
        if room < 0:
            omitted += 1
            continue
        members = [box for name, box in boxes.items() if name in included]
        links = [edge for edge in edges if edge.source in included and edge.target in included]
        components.append(_component(formatted, members, links, is_truncated=len(names) > len(included)))
    return ResourceGraph(components, omitted)


def _breadth_first(start: str, neighbours: Mapping[str, list[str]], visited: set[str]) -> list[str]:
    found = [start]
    visited.add(start)
    for name in found:
        new = [other for other in dict.fromkeys(neighbours[name]) if other not in visited]
        visited.update(new)
        found.extend(new)
    return found


def _component(
    formatted: Formatter, boxes: list[GraphBox], edges: list[GraphEdge], *, is_truncated: bool
) -> GraphComponent:
    constraints = list(dict.fromkeys(each for box in boxes for each in box.constraints))
    return GraphComponent(
        _in_start_order(boxes, edges),
        edges[:COMPONENT_EDGES_MAX],
        formatted(constraints[:COMPONENT_CONSTRAINTS_MAX]),
        is_truncated or len(edges) > COMPONENT_EDGES_MAX or len(constraints) > COMPONENT_CONSTRAINTS_MAX,
    )


def _in_start_order(boxes: list[GraphBox], edges: list[GraphEdge]) -> list[GraphBox]:
    """Sort the diagram's boxes into start order, keeping groups together.

    If the order constraints form a loop, keep the order of the configuration.
    """
    tops = {box.name: box.top for box in boxes}
    sorter: TopologicalSorter[str] = TopologicalSorter(dict.fromkeys(tops.values(), ()))
    for edge in edges:
        if edge.kind == "order" and tops[edge.source] != tops[edge.target]:
            sorter.add(tops[edge.target], tops[edge.source])
    try:
        ordered = list(sorter.static_order())
    except CycleError:
        return boxes
    return sorted(boxes, key=lambda box: ordered.index(box.top))


def _read_graph(snapshot: Snapshot) -> tuple[dict[str, GraphBox], list[GraphEdge]]:
    boxes, edges, top = dict[str, GraphBox](), list[GraphEdge](), ""
    for row in _configured_rows(snapshot.copy.root) if snapshot.is_outline else rows(snapshot.listing):
        top = top if row.depth else row.id
        boxes[row.id] = GraphBox(row.id, row.kind, top, row)
    root = snapshot.copy.root
    # A clone or bundle has one box, which also stands for the resources inside it.
    owners = {
        inner.get("id", ""): outer.get("id", "")
        for outer in root.iter("clone", "master", "bundle")
        for inner in outer.iter("primitive", "group")
    }
    kinds = {each.get("id", ""): str(each.tag) for each in root.iter("tag", "template")}
    for constraint in constraints_of(root):
        names = [owners.get(each.name, each.name) for each in references_of(constraint)]
        links = list(_edges(constraint, names))
        if not names or any(edge.kind == "set" for edge in links):
            names.append(constraint.get("id", ""))
            kinds[names[-1]] = f"{kind_of(constraint)} constraint"
        for name in dict.fromkeys(names):
            box = boxes.setdefault(name, GraphBox(name, kinds.get(name, "unknown or hidden"), name))
            box.constraints.append(constraint)
            box.notes.extend(_notes(constraint))
        edges += links
    return boxes, edges


def _configured_rows(root: Element) -> Iterator[Row]:
    """Yield a row without a state for each top-level resource and group member."""
    for section in root.iter("resources"):
        for top in section.iterchildren("primitive", "group", "clone", "master", "bundle"):
            yield unloaded_row(top.get("id", ""), str(top.tag))
            for member in top.iterchildren("primitive") if top.tag == "group" else ():
                yield unloaded_row(member.get("id", ""), "primitive", 1)


def _edges(constraint: Element, names: list[str]) -> Iterator[GraphEdge]:
    """Yield the diagram's arrows for one order or colocation constraint.

    If the constraint has two resources or one simple sequence, the arrows connect the resources directly. A constraint
    with more complex resource sets gets its own box, and the arrows connect each resource to that box.
    """
    identifier, sets = constraint.get("id", ""), constraint.findall("resource_set")
    if constraint.tag == "rsc_order" and all(map(_is_sequence, (constraint, *sets))):
        yield from (GraphEdge(identifier, "order", *pair) for pair in pairwise(names))
    elif constraint.tag == "rsc_colocation" and not sets:
        kind: EdgeKind = "anti-colocation" if score_or(constraint.get("score", "0")) < 0 else "colocation"
        yield from (GraphEdge(identifier, kind, *pair) for pair in pairwise(names))
    elif constraint.tag in ("rsc_order", "rsc_colocation"):
        yield from (GraphEdge(identifier, "set", identifier, name) for name in names)


def _is_sequence(element: Element) -> bool:
    is_unordered = is_false(element.get("sequential")) or is_false(element.get("require-all"))
    return not is_unordered and element.get("kind") != "Serialize"


def _notes(constraint: Element) -> Iterator[str]:
    if constraint.tag == "rsc_ticket":
        yield f"Ticket: {constraint.get('ticket', '')}"
    elif constraint.tag == "rsc_location":
        node, role = constraint.get("node"), constraint.get("role", "Started")
        label = "Location" if role == "Started" else f"{role} role"
        yield f"{label}: {constraint.get('score', '')} on {node}" if node else f"{label}: by rule"
