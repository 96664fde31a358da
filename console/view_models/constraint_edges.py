"""Converts order and colocation constraints to the arrows of the resource graph."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise, product
from typing import Literal

from msgspec import Struct

from cib.tree.xml import Element
from cib.values.scalars import INFINITY, is_false, score_or

EdgeKind = Literal["order", "colocation", "anti-colocation", "set"]
_VERBS = {"order": "before", "colocation": "with", "anti-colocation": "avoids", "set": "includes"}


class GraphEdge(Struct, frozen=True):
    """An arrow from the earlier to the later resource, or from a colocated resource to the one that it depends on."""

    kind: EdgeKind
    source: str
    target: str
    is_optional: bool
    text: str


class ConstraintEdges:
    """The arrows of one constraint. `names` are the resources that it refers to."""

    def __init__(self, constraint: Element, names: list[str]) -> None:
        self._constraint, self._id = constraint, constraint.get("id", "")
        self.edges: list[GraphEdge] = []
        self.junctions: dict[str, str] = {}
        """The name and label of each extra box, which is needed where arrows between resources would mislead."""
        sets, score = constraint.findall("resource_set"), score_or(constraint.get("score", "INFINITY"))
        if constraint.tag == "rsc_order":
            kind = constraint.get("kind", "Mandatory" if score else "Optional")
            self._is_optional = kind == "Optional"
            if kind != "Serialize":
                self._add("order", self._ordered_pairs(sets) if sets else pairwise(names))
            if not self.edges:
                self._add_set("One at a time" if kind == "Serialize" else "In any order", names)
        elif constraint.tag == "rsc_colocation":
            self._is_optional = abs(score) < INFINITY
            if sets:
                self._add_set("Anti-colocation set" if score < 0 else "Colocation set", names)
            else:
                self._add("anti-colocation" if score < 0 else "colocation", pairwise(names))

    def _add(self, kind: EdgeKind, pairs: Iterator[tuple[str, str]]) -> None:
        for source, target in pairs:
            subject = "" if kind == "set" else f"{source} "
            text = f"{self._id}: {subject}{_VERBS[kind]} {target}{' (optional)' * self._is_optional}"
            self.edges.append(GraphEdge(kind, source, target, self._is_optional, text))

    def _add_set(self, label: str, names: list[str]) -> None:
        self.junctions[self._id] = label
        self._add("set", product([self._id], names))

    def _ordered_pairs(self, sets: list[Element]) -> Iterator[tuple[str, str]]:
        """Yield the (first, then) pairs within each sequential set, and between consecutive sets."""
        earlier, needs_all, previous = list[str](), True, ""
        for each in sets:
            members = [member.get("id", "") for member in each.iterfind("resource_ref")]
            is_sequential = not is_false(each.get("sequential"))
            first = members[:1] if is_sequential else members
            if not needs_all or min(len(earlier), len(first)) > 1:
                self.junctions[previous] = "Waits for all" if needs_all else "Waits for any one"
                yield from product(earlier, [previous])
                earlier = [previous]
            yield from product(earlier, first)
            yield from pairwise(members if is_sequential else ())
            needs_all = not is_false(each.get("require-all", self._constraint.get("require-all")))
            earlier, previous = members[-1:] if is_sequential and needs_all else members, each.get("id", self._id)
