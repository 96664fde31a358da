"""The events and status changes that a simulated transition produces."""

from __future__ import annotations

import msgspec

from pengine.document.cluster_state import HistoryEntry, ResourceHistory


class PseudoActionDone(msgspec.Struct):
    """A pseudo-action was completed. `node` is None unless the action belongs to a node."""

    task_key: str
    node: str | None


class ResourceActionDone(msgspec.Struct):
    """A resource operation was executed. `interval_ms` is 0 for a non-recurring operation."""

    resource: str
    task: str
    node: str
    interval_ms: int


class ClusterActionDone(msgspec.Struct):
    """A controller executed a cluster action, such as a shutdown or clearing a fail count."""

    task: str
    resource: str | None
    node: str


class NodeFenced(msgspec.Struct):
    """A node was fenced; `operation` is reboot, off or on."""

    node: str
    operation: str


class ResultOverridden(msgspec.Struct):
    """An injected exit code replaced the expected result of an action."""

    action_id: int
    rc: int


class AttributeWritten(msgspec.Struct):
    """A transient node attribute was set."""

    node_id: str
    node_name: str
    name: str
    value: str


class NodeDown(msgspec.Struct):
    """A node was marked as down, and its history and transient attributes were erased."""

    node_id: str
    node_name: str


class HistoryWritten(msgspec.Struct):
    """Entries were added to a resource's history on a node. `history` already includes them."""

    node_id: str
    node_name: str
    history: ResourceHistory
    entries: tuple[HistoryEntry, ...]


Event = PseudoActionDone | ResourceActionDone | ClusterActionDone | NodeFenced | ResultOverridden | AttributeWritten
Change = HistoryWritten | AttributeWritten | NodeDown
