"""Reads location constraints that name a node directly. Rule-based constraints are left to the scheduler."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from cib.tree.xml import Element


class NodeLocation(NamedTuple):
    """A location constraint for one node. The fields are unparsed attribute values, and are empty if absent."""

    id: str
    node: str
    score: str
    resource: str
    """Empty if the constraint uses a pattern or resource sets."""
    pattern: str
    role: str


def node_location(constraint: Element) -> NodeLocation | None:
    """Parse a location constraint that names a node. Return None for any other constraint."""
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
    """Return the location constraints that name a node, in order."""
    return filter(None, map(node_location, constraints))
