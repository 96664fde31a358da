"""Parse the CIB's nodes section."""

from __future__ import annotations

from collections.abc import Callable

from cib.values.scalars import score_or
from cib.values.xml_element_interface import Element
from pengine.document.cluster_state import NodeDefinition
from pengine.document.nvset_parser import SetReader
from pengine.document.parse_cache import ElementChanges, cached_reader

_KINDS = ("member", "remote", "ping")
Nodes = tuple[NodeDefinition, ...]


class NodeReader:
    """Parses the nodes section, caching each node separately."""

    __slots__ = ("_nodes", "_sections", "_sets")

    def __init__(self, changes: ElementChanges | None, sets: SetReader) -> None:
        self._sets = sets
        self._nodes: Callable[[Element], NodeDefinition] = cached_reader(changes, self._read_node)
        self._sections: Callable[[Element], Nodes] = cached_reader(changes, self._read_section)

    def nodes(self, section: Element | None) -> Nodes:
        """Return the nodes in document order. A missing section counts as empty."""
        return self._sections(section) if section is not None else ()

    def _read_section(self, section: Element) -> Nodes:
        nodes: list[NodeDefinition] = []
        for element in section:
            if element.tag != "node" or element.get("id") is None:
                continue
            if _kind(element) not in _KINDS:
                break
            nodes.append(self._nodes(element))
        return tuple(nodes)

    def _read_node(self, element: Element) -> NodeDefinition:
        identifier = element.get("id") or ""
        return NodeDefinition(
            id=identifier,
            name=element.get("uname") or identifier,
            kind=_kind(element),
            score=score_or(element.get("score")),
            attributes=self._sets.block(element, "instance_attributes"),
            utilization=self._sets.block(element, "utilization"),
        )


def _kind(element: Element) -> str:
    return (element.get("type") or "member").lower()
