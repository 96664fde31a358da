"""Assigns numeric node IDs and never reuses one.

The configuration stores the highest ID, because scripts and backups may still refer to a removed node. If a replacement
configuration drops that record, any controller that has seen it restores it as DC. Existing IDs never change. With
Corosync, a node gets its Corosync ID.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from cib.configuration import LAST_NODE_ID, highest_node_number, kept_node_number, known_node_id
from cib.document import Document
from cib.property_requests import set_property
from cib.requests import Request


class NodeNumbers:
    """Tracks the highest known node ID, and the assigned IDs that are not in the CIB yet."""

    def __init__(self) -> None:
        self._highest = 0
        self._given: dict[str, str] = {}
        self._found: dict[str, str] = {}
        """The result of the last search for each node's ID, which is quicker to verify than to repeat."""
        self.corosync_ids: Mapping[str, int] = {}
        """The node IDs in Corosync's node list."""

    def observe(self, document: Document) -> None:
        """Update the highest known ID from the configuration."""
        self._highest = max(self._highest, highest_node_number(document))

    def assign(self, document: Document, names: Iterable[str]) -> None:
        """Assign an ID to each of these nodes that has none."""
        self.observe(document)
        for name in names:
            if known_node_id(document, name) is None and name not in self._given:
                self._given[name] = self._from_ring(document, name) or self._next()

    def _from_ring(self, document: Document, name: str) -> str:
        """Return the node's Corosync ID, or an empty string if it has none or another node already uses that ID."""
        number = self.corosync_ids.get(name)
        if number is None or str(number) in self._given.values():
            return ""
        paths = (f"/cib/configuration/nodes/node[@id='{number}']", f"/cib/status/node_state[@id='{number}']")
        return "" if any(document.find(path) is not None for path in paths) else str(number)

    def _next(self) -> str:
        self._highest = max((self._highest, *self.corosync_ids.values())) + 1
        return str(self._highest)

    def id_of(self, document: Document, name: str) -> str:
        """Return a node's ID, or its name if it has no ID."""
        known, nodes = self._found.get(name), document.section("nodes")
        node = document.child(nodes, "node", known) if known and nodes is not None else None
        if node is None or node.get("uname") != name:
            known = known_node_id(document, name)
        if known is not None:
            self._found[name] = known
            self._given.pop(name, None)
            return known
        return self._given.get(name) or self._from_ring(document, name) or name

    def to_keep(self, document: Document) -> list[Request]:
        """Return the request that stores the highest assigned node ID in the configuration, if the stored value is
        lower.
        """
        self.observe(document)
        if self._highest <= kept_node_number(document):
            return []
        return [set_property(LAST_NODE_ID, str(self._highest))]
