"""The record of the resources that a stopped node left running, and its conversion to claims.

A member that leaves resources running lists them in a *mark*, the permanent node attribute `left-running`. The mark is
acknowledged before the node announces its leave. It is removed when the node is fenced, or has rejoined and been
probed. Administrators can also set it by hand.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from cib.configuration import ConfiguredNode, resources
from cib.document import Document
from cib.typed_views.claims import Claim
from cib.values.attribute_names import LEFT_RUNNING, base_name

_PROMOTED = "promoted"


class LeftResource(msgspec.Struct, frozen=True):
    """A resource that keeps running while its node's cluster software is stopped."""

    id: str
    """The resource's name as used in operations."""
    promoted: bool = False
    score: str = ""
    """The resource's promotion score on the node, if any. It would otherwise be lost when the node leaves."""


class LeftRunningMark(msgspec.Struct, frozen=True):
    """The CIB record of the resources that a node left running when its cluster software stopped."""

    node: str
    resources: tuple[LeftResource, ...]


def to_text(listed: Iterable[LeftResource]) -> str:
    """Format resources as the value of the left-running attribute, such as `vip,fs,db=promoted/100`."""
    return ",".join(
        each.id + (f"={_PROMOTED if each.promoted else ''}/{each.score}" if each.promoted or each.score else "")
        for each in listed
    )


def from_text(text: str) -> tuple[LeftResource, ...]:
    """Parse the node attribute that lists the resources left running on a stopped node, such as `vip,db=promoted/100`.

    Parsing is lenient, because administrators can set the attribute by hand. A malformed entry still counts as a
    running resource.
    """
    found = []
    for word in text.replace(",", " ").split():
        name, _, rest = word.partition("=")
        role, _, score = rest.partition("/")
        if name:
            found.append(LeftResource(name, role.lower() == _PROMOTED, score))
    return tuple(found)


def marks(nodes: Iterable[ConfiguredNode]) -> tuple[LeftRunningMark, ...]:
    """Return the CIB's record, for each configured node, of the resources that it left running when it shut down."""
    read = (LeftRunningMark(node.uname, from_text(node.attributes.get(LEFT_RUNNING, ""))) for node in nodes)
    return tuple(mark for mark in read if mark.resources)


def claims_in_mark(document: Document, mark: LeftRunningMark) -> list[Claim]:
    """Return the claims for the resources in a mark. The agents are taken from the configuration."""
    agents = {each.id: (each.standard, each.provider, each.type) for each in resources(document)}
    return [
        Claim(mark.node, each.id, *agents.get(base_name(each.id), ("", "", "")), promoted=each.promoted)
        for each in mark.resources
    ]
