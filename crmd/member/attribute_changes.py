"""Remembers the latest change of each transient and private node attribute, so that partitions can be merged.

Attribute updates need no quorum, so each side of a partition can acknowledge some. Neither side's values are then
complete, and comparing them does not show which side changed an attribute. Each controller therefore records the
changes that it sees. `crmd.dc.attribute_merge` combines these records when members join.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from cib.patches.patch import Delete, Modify, Patch
from cib.typed_views.transient_node_attributes import transient_values
from cib.values.attribute_names import SHUTDOWN
from crmd.member.membership import KnownMembership
from crmd.peer_messages import AttributeChange, AttributeVersion, Term
from crmd.recorded.cib_view import CibView
from crmd.recorded.operation_history import may_run
from crmd.recorded.remote_node_states import state_of

DELETIONS_MAX = 4096
"""The number of deletions that are remembered."""

_NODE_STATE = re.compile(r"/cib/status/node_state\[@id='([^']*)'\](/.*)?")


class _RecordedNode(NamedTuple):
    """The parts of a `node_state` entry that are compared after a CIB patch."""

    values: dict[str, str]
    remote_join: tuple[str | None, str | None] | None
    """For a remote node, the time of its join and its daemon's generation."""


class AttributeChanges:
    """The latest known change of each node attribute, including deletions."""

    def __init__(self, me: str, cib: CibView, membership: KnownMembership) -> None:
        self._me = me
        self._cib = cib
        self._membership = membership
        self._changes: dict[str, dict[tuple[str, bool], AttributeChange]] = {}
        """The changes by node, and then by attribute name and `is_private`."""
        self._deletions: dict[tuple[str, str, bool], None] = {}
        """The keys of the changes that are deletions, oldest first."""
        self._recorded: dict[str, _RecordedNode] = {}
        self._first_generation = 0

    @property
    def latest(self) -> tuple[AttributeChange, ...]:
        """The latest change of each attribute."""
        return tuple(change for changes in self._changes.values() for change in changes.values())

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes whose attributes have changed."""
        return tuple(self._changes)

    def first_generation(self) -> int:
        """Return the local node's generation at this controller's first join. Each long pause begins a later one."""
        self._first_generation = self._first_generation or self._membership.last_seen(self._me)
        return self._first_generation

    def applied_to(self, node: str, values: Mapping[str, str], *, is_private: bool) -> dict[str, str]:
        """Return `values` with the latest changes of a node's private or transient attributes applied."""
        changes = self._changes.get(node, {}).values()
        merged = {**values, **{each.name: each.value for each in changes if each.is_private == is_private}}
        return {name: value for name, value in merged.items() if value is not None}

    def is_absent(self, node: str) -> bool:
        """Return whether `node` is a cluster node outside the current view."""
        return node not in self._membership.names and not self._cib.is_remote(node)

    # Records from other controllers

    def merge(self, changes: Iterable[AttributeChange]) -> None:
        """Store the changes that are newer than the known ones."""
        for change in changes:
            known = self._find(change.node, change.name, is_private=change.is_private)
            if known is None or (known.version, known.life) < (change.version, change.life):
                self._store(change)

    def reset(self, changes: Iterable[AttributeChange]) -> None:
        """Replace all known changes."""
        self._changes = {}
        self._deletions = {}
        self.merge(changes)

    # Changes in this partition

    def record(
        self, node: str, name: str, value: str | None, term: Term, *, is_private: bool
    ) -> AttributeChange | None:
        """Record and return a change that the DC of `term` has made.

        Return None if the change must end with this partition. Without quorum, a partition has no say about the nodes
        that it cannot reach. For example, an isolated primary must not reset the promotion score of its successor.
        """
        if not (self._membership.quorum.quorate or self._is_in_partition(node)):
            return None
        known = self._find(node, name, is_private=is_private)
        is_absent = self.is_absent(node)
        if self._cib.is_remote(node):
            life = state_of(self._cib, node).in_ccm or 0
        else:
            life = self._membership.last_seen(node)
        before = known.version if known is not None else AttributeVersion()
        position = (0, 0, before.position[2] + 1) if is_private else self._cib.document.version
        version = AttributeVersion(before.overrides + is_absent, term.view, term.round, position)
        change = AttributeChange(node, name, value, is_private, life, version, was_missed=is_absent)
        self._store(change)
        return change

    def on_cib_patched(self, patch: Patch, term: Term) -> None:
        """Record the changes of transient attributes in a patch that the local CIB has applied."""
        node_ids = _changed_node_ids(patch)
        present = self._read_nodes(node_ids)
        for node in {**self._recorded, **present} if node_ids is None else present:
            before = self._recorded.pop(node, _RecordedNode({}, None))
            after = present.get(node, _RecordedNode({}, None))
            if node in present:
                self._recorded[node] = after
            if before.remote_join != after.remote_join:
                self._forget(node)
                continue
            for name in {**before.values, **after.values}:
                if before.values.get(name) != after.values.get(name) and name != SHUTDOWN:
                    self.record(node, name, after.values.get(name), term, is_private=False)

    def on_cib_replaced(self, term: Term) -> None:
        """Read the attributes of a CIB that has replaced the local one.

        A member receives no patches until it has the DC's CIB. Its record is therefore corrected for the attributes
        that have changed since the DC acknowledged the join.
        """
        self._recorded = self._read_nodes(None)
        if term.dc == self._me:
            return
        for change in self.latest:
            value = self._recorded[change.node].values.get(change.name) if change.node in self._recorded else None
            if not (change.is_private or change.is_unwritten) and value != change.value:
                self.record(change.node, change.name, value, term, is_private=False)

    def mark_unwritten(self) -> None:
        """Set `is_unwritten` on exactly the changes of transient attributes that the local CIB lacks."""
        for node, changes in self._changes.items():
            values = self._recorded[node].values if node in self._recorded else {}
            for key, change in changes.items():
                changes[key] = replace(
                    change, is_unwritten=not change.is_private and values.get(change.name) != change.value
                )

    def _is_in_partition(self, node: str) -> bool:
        """Return whether `node` is a member, or a remote node whose connection or container runs on a member."""
        members = self._membership.names
        if not self._cib.is_remote(node):
            return node in members
        is_connected = any(may_run(self._cib.history(member, node)) for member in members)
        return is_connected or state_of(self._cib, node).host in members

    def _read_nodes(self, node_ids: set[str] | None) -> dict[str, _RecordedNode]:
        """Return the recorded nodes with these IDs, or all recorded nodes, by name."""
        document = self._cib.document
        status = document.section("status")
        if status is None:
            return {}
        if node_ids is None:
            states = list(status.iterchildren("node_state"))
        else:
            found = (document.child(status, "node_state", each) for each in sorted(node_ids))
            states = [state for state in found if state is not None]
        return {
            state.get("uname") or self._cib.name_of(state.get("id", "")): _RecordedNode(
                transient_values(document, state.get("id", "")),
                (state.get("in_ccm"), state.get("life")) if state.get("remote_node") else None,
            )
            for state in states
        }

    def _find(self, node: str, name: str, *, is_private: bool) -> AttributeChange | None:
        return self._changes.get(node, {}).get((name, is_private))

    def _store(self, change: AttributeChange) -> None:
        self._changes.setdefault(change.node, {})[change.name, change.is_private] = change
        key = (change.node, change.name, change.is_private)
        self._deletions.pop(key, None)
        if change.value is None:
            self._deletions[key] = None
        if len(self._deletions) > DELETIONS_MAX:
            node, name, is_private = oldest = next(iter(self._deletions))
            del self._deletions[oldest]
            del self._changes[node][name, is_private]

    def _forget(self, node: str) -> None:
        for name, is_private in self._changes.pop(node, {}):
            self._deletions.pop((node, name, is_private), None)


def _changed_node_ids(patch: Patch) -> set[str] | None:
    """Return the IDs of the nodes whose attributes a patch may have changed, or None if these may be any nodes."""
    found = set()
    for change in patch.changes:
        if (match := _NODE_STATE.fullmatch(change.path)) is None:
            if not isinstance(change, Modify) and (change.path == "/cib" or change.path.startswith("/cib/status")):
                return None
        elif match[2] is None and isinstance(change, Delete):
            return None
        elif match[2] is None or match[2].startswith("/transient_attributes"):
            found.add(match[1])
    return found
