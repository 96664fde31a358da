"""This controller's in-memory copy of the private attributes of all nodes.

A node's attributes form one versioned set, so two copies can be compared without a change log. Only the DC of the
node's own partition creates versions for an incarnation, and terms increase. The versions are therefore totally
ordered, even when partitions merge.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from crmd.peer_messages import PrivateSet, Term
from heartbeat.messages import Member

ATTRIBUTES_MAX = 1024
"""The maximum number of private attributes per node."""
BYTES_MAX = 256 * 1024
"""The maximum total size of a node's private attribute names and values."""
COUNTED_MAX = 64
"""The number of increments (`value++`) remembered per node, to detect those that are resent to a new DC."""
DELETED_MAX, DELETED_NAME_MAX = 4096, 256
"""The number of deleted attribute names that are remembered, and their maximum length."""


class PrivateAttributes:
    """The private attributes of all nodes, which are replicated in memory instead of through the CIB.

    A node's attributes are discarded whenever it joins, leaves or restarts.
    """

    def __init__(self) -> None:
        self._generations: dict[str, int] = {}
        self._sets: dict[str, PrivateSet] = {}
        self._deleted: dict[tuple[str, str], None] = {}

    @property
    def sets(self) -> tuple[PrivateSet, ...]:
        """The private attributes of each node.

        A node whose attributes were all deleted has an empty entry, so that the deletion is replicated too.
        """
        return tuple(self._sets.values())

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes that have at least one private attribute."""
        return tuple(node for node, each in self._sets.items() if each.values)

    @property
    def deleted(self) -> tuple[tuple[str, str], ...]:
        """The node and name of recently deleted attributes, some of which may have been set again."""
        return tuple(self._deleted)

    def note_deleted(self, node: str, name: str) -> None:
        """Remember that a private or transient node attribute was deleted.

        Resource agents expect a different query result for a deleted attribute than for one that never existed.
        """
        if len(name) > DELETED_NAME_MAX:
            return
        self._deleted.pop((node, name), None)
        self._deleted[node, name] = None
        if len(self._deleted) > DELETED_MAX:
            del self._deleted[next(iter(self._deleted))]

    def _keep(self, newer: PrivateSet) -> None:
        staying = dict(newer.values)
        for name in self.values_for(newer.node):
            if name not in staying:
                self.note_deleted(newer.node, name)
        self._sets[newer.node] = newer

    def values_for(self, node: str) -> dict[str, str]:
        """Return a node's private attributes by name."""
        return dict(self._sets[node].values) if node in self._sets else {}

    def values_named(self, name: str) -> dict[str, str]:
        """Return the values of one private attribute by node."""
        return {node: value for node, each in self._sets.items() for key, value in each.values if key == name}

    def has_counted(self, node: str, request: tuple[str, int]) -> bool:
        """Return whether a request to increment a private attribute was already applied.

        The request is identified by its member and request number.
        """
        return node in self._sets and request in self._sets[node].counted

    def view(self, members: Iterable[Member]) -> None:
        """Update the membership, and drop the attributes of nodes that left, joined or restarted."""
        self._generations = {member.name: member.generation for member in members}
        self._sets = {node: each for node, each in self._sets.items() if each.life == self._generations.get(node)}

    def merge(self, sets: Iterable[PrivateSet]) -> tuple[PrivateSet, ...]:
        """Merge private attributes received from another node.

        `sets` has one versioned entry per node. Store and return the entries that are newer than the local ones.
        """
        newer = []
        for each in sets:
            known = self._sets.get(each.node)
            if each.life == self._generations.get(each.node) and (known is None or known.version < each.version):
                self._keep(each)
                newer.append(each)
        return tuple(newer)

    def put(self, node: str, values: Mapping[str, str], term: Term, *counted: tuple[str, int]) -> PrivateSet:
        """Replace a node's private attributes with `values`, and return them with an incremented version number."""
        known = self._sets.get(node) or PrivateSet(node, self._generations.get(node), (0, 0, 0))
        view, round_ = max(known.version[:2], (term.view, term.round))
        version = (view, round_, known.version[2] + 1)
        made = PrivateSet(node, known.life, version, tuple(values.items()), (*known.counted, *counted)[-COUNTED_MAX:])
        self._keep(made)
        return made


def limit_error(node: str, present: Mapping[str, str], name: str, value: str | None) -> str:
    """Return an error message if setting an attribute would exceed the node's limits, or an empty string."""
    if value is None:
        return ""
    if name not in present and len(present) >= ATTRIBUTES_MAX:
        return (
            f"{node} already has {len(present)} private attributes and the limit is {ATTRIBUTES_MAX}; delete some first"
        )
    size = sum(len(key.encode()) + len(text.encode()) for key, text in {**present, name: value}.items())
    if size > BYTES_MAX:
        return f"the private attributes of {node} would take {size} bytes, but the limit is {BYTES_MAX}"
    return ""
