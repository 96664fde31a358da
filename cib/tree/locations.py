"""Reading the locations that name a node, for whoever checks or shows them. Rules are the policy engine's matter."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from cib.tree.xml import Element


class NodeLocation(NamedTuple):
    """A score on one node. Texts are as they stand; empty: there is none."""

    id: str
    node: str
    score: str
    resource: str
    """Empty where a pattern or sets say what is meant."""
    pattern: str
    role: str


def node_location(constraint: Element) -> NodeLocation | None:
    """Return what a constraint says of a node; None where it is of another kind, or has rules instead."""
    if constraint.tag != "rsc_location" or not constraint.get("node"):
        return None
    return NodeLocation(
        id=constraint.get("id", ""),
        node=constraint.get("node", ""),
        score=constraint.get("score", ""),
        resource=constraint.get("rsc", ""),
        pattern=constraint.get("rsc-pattern", ""),
        role=constraint.get("role", ""),
    )


def node_locations(constraints: Iterable[Element]) -> Iterator[NodeLocation]:
    """Return those among the constraints, in their order."""
    return filter(None, map(node_location, constraints))
