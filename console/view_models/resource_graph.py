"""The graph of resources and constraints, split into connected components and limited in size.

It shows the configuration that the viewer may read, not the scheduler's interpretation of it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from msgspec import Struct, field
from msgspec.structs import replace

from cib.tree.xml import Element
from cib.values.scalars import score_or
from console.view_models.constraint_edges import ConstraintEdges, GraphEdge
from manage.configuration.editing.resource_references import constraints_of, references_of
from manage.configuration.editing.sections import kind_of
from manage.configuration.editing.show import Formatter, formatter_for
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.resources import Row, rows, unloaded_row

BOXES_MAX = 200
COMPONENT_BOXES_MAX = 40
COMPONENT_CONSTRAINTS_MAX = 80
COMPONENT_EDGES_MAX = 120


class GraphBox(Struct):
    """A box in the constraint diagram. It represents a top-level resource, a tag or a resource set."""

    name: str
    kind: str
    row: Row | None = None
    members: list[Row] = field(default_factory=list)
    """The members of a group."""
    is_match: bool = False
    """Whether the filter selects this box. Only such a group lists its members."""
    notes: list[str] = field(default_factory=list)
    """Labels for the constraints that an arrow cannot express: locations, tickets and roles."""
    constraints: list[Element] = field(default_factory=list)


class GraphComponent(Struct, frozen=True):
    """A connected part of the constraint diagram."""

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
    """Build the constraint diagram. `text` limits it to the matching resources and their direct neighbours."""
    boxes, edges, owners = _read_graph(snapshot)
    formatted = formatter_for(snapshot.copy)
    matches = _matches(owners, text) if text else list(boxes)
    if text:
        for name in matches:
            boxes[name].is_match = True
        edges = _edges_near(set(matches), boxes, edges)
    neighbours: dict[str, list[str]] = defaultdict(list)
    for edge in edges:
        neighbours[edge.source].append(edge.target)
        neighbours[edge.target].append(edge.source)
    components, visited, room, omitted = list[GraphComponent](), set[str](), BOXES_MAX, 0
    for start in sorted(matches, key=lambda name: not neighbours[name]):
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


def _matches(owners: Mapping[str, str], text: str) -> list[str]:
    """Return the box of the resource named `text`, or else the boxes of all resources whose name contains it."""
    if text in owners:
        return [owners[text]]
    return list(dict.fromkeys(box for name, box in owners.items() if text.lower() in name.lower()))


def _edges_near(names: set[str], boxes: Mapping[str, GraphBox], edges: list[GraphEdge]) -> list[GraphEdge]:
    """Return the arrows that touch the named boxes, or a resource set to which those boxes are connected."""

    def touching(chosen: set[str]) -> list[GraphEdge]:
        return [edge for edge in edges if edge.source in chosen or edge.target in chosen]

    sets = {name for edge in touching(names) for name in (edge.source, edge.target) if boxes[name].row is None}
    return touching(names | sets)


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
        boxes,
        edges[:COMPONENT_EDGES_MAX],
        formatted(constraints[:COMPONENT_CONSTRAINTS_MAX]),
        is_truncated or len(edges) > COMPONENT_EDGES_MAX or len(constraints) > COMPONENT_CONSTRAINTS_MAX,
    )


def _read_graph(snapshot: Snapshot) -> tuple[dict[str, GraphBox], list[GraphEdge], dict[str, str]]:
    """Return all boxes and arrows, and the name of the box that represents each resource."""
    boxes, edges, top, root = dict[str, GraphBox](), list[GraphEdge](), "", snapshot.copy.root
    for row in _configured_rows(root) if snapshot.is_outline else rows(snapshot.listing):
        if row.depth:
            boxes[top].members.append(row)
        else:
            top, boxes[row.id] = row.id, GraphBox(row.id, row.kind, row)
    owners = {
        inner.get("id", ""): outer.get("id", "")
        for section in root.iter("resources")
        for outer in section
        if outer.get("id") in boxes
        for inner in outer.iter("primitive", "group")
    }
    kinds = {each.get("id", ""): str(each.tag) for each in root.iter("tag", "template")}
    for constraint in constraints_of(root):
        names = [each.name for each in references_of(constraint)]
        drawn = ConstraintEdges(constraint, names)
        extra = drawn.junctions if names else {constraint.get("id", ""): f"{kind_of(constraint)} constraint"}
        kinds |= extra
        for name in dict.fromkeys(owners.get(name, name) for name in (*names, *extra)):
            box = boxes.setdefault(name, GraphBox(name, kinds.get(name, "unknown or hidden")))
            box.constraints.append(constraint)
            subject = constraint.get("rsc", name)
            if owners.get(subject, subject) == name:
                box.notes.extend(_notes(constraint))
        for edge in drawn.edges:
            source, target = owners.get(edge.source, edge.source), owners.get(edge.target, edge.target)
            if source != target and source in boxes and target in boxes:
                edges.append(replace(edge, source=source, target=target))
    return boxes, edges, {name: name for name in boxes} | owners


def _configured_rows(root: Element) -> Iterator[Row]:
    """Yield a row without a state for each top-level resource and group member."""
    for section in root.iter("resources"):
        for top in section.iterchildren("primitive", "group", "clone", "master", "bundle"):
            yield unloaded_row(top.get("id", ""), str(top.tag))
            for member in top.iterchildren("primitive") if top.tag == "group" else ():
                yield unloaded_row(member.get("id", ""), "primitive", 1)


def _notes(constraint: Element) -> Iterator[str]:
    if constraint.tag == "rsc_ticket":
        yield f"Ticket: {constraint.get('ticket', '')}"
    elif (wanted := constraint.get("with-rsc-role", "Started")) != "Started":
        verb = "Avoids" if score_or(constraint.get("score", "0")) < 0 else "With"
        yield f"{verb} {constraint.get('with-rsc')}:{wanted}"
    elif constraint.tag == "rsc_location":
        node, role = constraint.get("node"), constraint.get("role", "Started")
        label = "Location" if role == "Started" else f"{role} role"
        yield f"{label}: {constraint.get('score', '')} on {node}" if node else f"{label}: by rule"
