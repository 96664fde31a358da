"""Arranges a directed graph in layers, using the Sugiyama algorithm of the grandalf library."""

from __future__ import annotations

from functools import lru_cache

from grandalf.graphs import Edge, Graph, Vertex, graph_core
from grandalf.layouts import SugiyamaLayout, VertexViewer
from msgspec import Struct

MARGIN, COLUMN_GAP, LAYER_GAP, LANE_WIDTH = 12, 20, 56, 12
Pair = tuple[str, str]


class Slot(Struct, frozen=True):
    """A position in a layer: its horizontal centre, and the layer's upper and lower edge."""

    x: int
    top: int
    bottom: int


class Layers(Struct, frozen=True):
    """The positions of all boxes and links, in pixels."""

    boxes: dict[str, Slot]
    routes: dict[Pair, list[Slot]]
    """For each pair of linked boxes, with the upper one first: a slot in every layer from one to the other."""
    width: int
    height: int


@lru_cache(maxsize=256)  # Pages are rendered again after each change of the cluster's status.
def arrange(sizes: tuple[tuple[str, int, int], ...], links: tuple[Pair, ...]) -> Layers:
    """Place boxes, given as (name, width, height), so that links point down. In a loop, earlier links take priority."""
    vertices = {name: Vertex(name) for name, _, _ in sizes}
    for name, width, height in sizes:
        vertices[name].view = VertexViewer(width, height)
    edges = {pair: Edge(vertices[pair[0]], vertices[pair[1]]) for pair in _without_loops(links)}
    slots, chains, right = dict[Vertex, Slot](), dict[Edge, dict[int, Vertex]](), 0
    for part in Graph(list(vertices.values()), list(edges.values())).C:
        # Graph stores a part's edges in arbitrary order, which would give a different drawing each time.
        layout = SugiyamaLayout(graph_core(list(part.sV), [edge for edge in edges.values() if edge in part.sE]))
        layout.xspace, layout.dw, layout.dh = COLUMN_GAP, LANE_WIDTH, 0
        layout.init_all(inverted_edges=[], optimize=True)
        layout.draw()
        slots |= _slots(layout.layers, right + MARGIN)
        chains |= layout.ctrls
        right = max(slot.x + vertex.view.w // 2 for vertex, slot in slots.items())
    routes = {
        pair: sorted((slots[each] for each in (chains[edge].values() if edge in chains else edge.v)), key=_top)
        for pair, edge in edges.items()
    }
    bottom = max(slot.bottom for slot in slots.values())
    return Layers({name: slots[vertex] for name, vertex in vertices.items()}, routes, right + MARGIN, bottom + MARGIN)


def _top(slot: Slot) -> int:
    return slot.top


def _slots(layers: list[list[Vertex]], left: int) -> dict[Vertex, Slot]:
    """Shift grandalf's coordinates to begin at `left`, and separate any neighbours that its heuristic overlaps."""
    shift = left - min(each.view.xy[0] - each.view.w / 2 for layer in layers for each in layer)
    slots, top = {}, MARGIN
    for layer in layers:
        free, bottom = left, top + max(each.view.h for each in layer)
        for each in layer:
            x = max(round(each.view.xy[0] + shift), free + each.view.w // 2)
            slots[each], free = Slot(x, top, bottom), x + each.view.w // 2 + COLUMN_GAP
        top = bottom + LAYER_GAP
    return slots


def _without_loops(links: tuple[Pair, ...]) -> list[Pair]:
    """Reverse each link that would close a loop, and remove duplicates."""
    below = {name: {name} for pair in links for name in pair}
    kept = []
    for one, other in links:
        upper, lower = (other, one) if one in below[other] else (one, other)
        kept.append((upper, lower))
        for reachable in below.values():
            if upper in reachable:
                reachable.update(below[lower])
    return list(dict.fromkeys(kept))
