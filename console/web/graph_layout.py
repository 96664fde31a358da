"""Computes the SVG geometry of a component of the resource graph.

Boxes form one column, with order constraints on the left and all other links on the right. No line crosses a box,
and the drawing fits a phone.
"""

from __future__ import annotations

from collections import Counter

from msgspec import Struct

from console.view_models.resource_graph import GraphBox, GraphComponent, GraphEdge

WIDTH, MARGIN = 340, 60
BOX_HEIGHT, NOTE_HEIGHT, GAP = 46, 16, 18
NOTES_MAX = 3


class PlacedBox(Struct, frozen=True):
    """A box of the constraint diagram, with its vertical position and the lines of text that fit into it."""

    box: GraphBox
    y: int
    height: int
    notes: list[str]


class GraphLayout(Struct, frozen=True):
    """The layout of one connected part of the constraint diagram: its boxes, and an SVG path for each arrow."""

    boxes: list[PlacedBox]
    paths: list[tuple[GraphEdge, str]]
    height: int
    width: int = WIDTH
    margin: int = MARGIN


def lay_out(component: GraphComponent) -> GraphLayout:
    """Lay out one connected part of the constraint diagram.

    The boxes are stacked, with no gaps inside a resource group, and each arrow is drawn as an arc beside them.
    """
    placed, y, top = dict[str, PlacedBox](), 0, ""
    for box in component.boxes:
        y += 0 if box.top == top else GAP
        notes = box.notes
        if len(notes) > NOTES_MAX:
            notes = [*notes[: NOTES_MAX - 1], f"and {len(notes) - NOTES_MAX + 1} more"]
        placed[box.name] = PlacedBox(box, y, BOX_HEIGHT + NOTE_HEIGHT * len(notes), notes)
        y, top = y + placed[box.name].height, box.top

    # Spread the arcs along each side of a box, so that their arrowheads stay apart.
    totals = Counter((name, edge.kind == "order") for edge in component.edges for name in (edge.source, edge.target))
    used: Counter[tuple[str, bool]] = Counter()

    def anchor(name: str, is_left: bool) -> int:
        used[name, is_left] += 1
        return placed[name].y + placed[name].height * used[name, is_left] // (totals[name, is_left] + 1)

    paths = []
    for edge in sorted(component.edges, key=lambda each: placed[each.source].y + placed[each.target].y):
        is_left = edge.kind == "order"
        start, end = anchor(edge.source, is_left), anchor(edge.target, is_left)
        reach = 24 + 52 * abs(end - start) // (abs(end - start) + 120)
        x, bend = (MARGIN, MARGIN - reach) if is_left else (WIDTH - MARGIN, WIDTH - MARGIN + reach)
        paths.append((edge, f"M{x} {start} C{bend} {start} {bend} {end} {x} {end}"))
    return GraphLayout(list(placed.values()), paths, y + GAP)
