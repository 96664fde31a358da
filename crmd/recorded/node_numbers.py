"""Ids of nodes: numbers, each given once.

The highest one is kept in the configuration, so that no node gets the id of one that was removed: scripts and backups
may still mean that one. Whoever replaces the configuration takes it away; every controller that has seen it puts it
back as DC. An id that is stored stays, whatever it is. On Corosync a node gets the id that it has there.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from cib.configuration import LAST_NODE_ID, highest_node_number, kept_node_number, known_node_id
from cib.document import Document
from cib.requests import Request
from cib.settings import set_property


class NodeNumbers:
    """Owns the highest number that this controller knows of, and those that it gave and the CIB has not yet."""

    def __init__(self) -> None:
        self._highest = 0
        self._given: dict[str, str] = {}
        self.of_ring: Mapping[str, int] = {}
        """The ids in Corosync's list of nodes."""

    def look(self, document: Document) -> None:
        """The configuration is another one."""
        self._highest = max(self._highest, highest_node_number(document))

    def give(self, document: Document, names: Iterable[str]) -> None:
        """Give a number to each of these nodes that has no id yet."""
        self.look(document)
        for name in names:
            if known_node_id(document, name) is None and name not in self._given:
                self._given[name] = self._from_ring(document, name) or self._next()

    def _from_ring(self, document: Document, name: str) -> str:
        """Empty where it has none, or where another node is known by it: two must never share a state."""
        number = self.of_ring.get(name)
        if number is None or str(number) in self._given.values():
            return ""
        paths = (f"/cib/configuration/nodes/node[@id='{number}']", f"/cib/status/node_state[@id='{number}']")
        return "" if any(document.find(path) is not None for path in paths) else str(number)

    def _next(self) -> str:
        self._highest = max((self._highest, *self.of_ring.values())) + 1
        return str(self._highest)

    def id_of(self, document: Document, name: str) -> str:
        """The id of a node; its name, where it has none."""
        known = known_node_id(document, name)
        if known is not None:
            self._given.pop(name, None)
            return known
        return self._given.get(name) or self._from_ring(document, name) or name

    def to_keep(self, document: Document) -> list[Request]:
        """What the configuration has to say so that no number is given twice."""
        self.look(document)
        if self._highest <= kept_node_number(document):
            return []
        return [set_property(LAST_NODE_ID, str(self._highest))]
