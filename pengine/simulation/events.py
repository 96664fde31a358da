"""What happens when a transition graph is carried out on paper: events, for people, and changes of the status."""

from __future__ import annotations

import msgspec

from pengine.document.state import HistoryEntry, ResourceHistory


class PseudoActionDone(msgspec.Struct):
    """A point of the graph was passed; `node` only where the point belongs to one."""

    task_key: str
    node: str | None


class ResourceActionDone(msgspec.Struct):
    """A node was told to do an operation of a resource; `interval_ms` is 0 where it does not recur."""

    resource: str
    task: str
    node: str
    interval_ms: int


class ClusterActionDone(msgspec.Struct):
    """The controller of a node did something itself, for a resource or not."""

    task: str
    resource: str | None
    node: str


class NodeFenced(msgspec.Struct):
    """A node was fenced; `operation` is reboot, off or on."""

    node: str
    operation: str


class ResultPretended(msgspec.Struct):
    """The result of an action of the graph is not the expected one, as was asked for."""

    action_id: int
    rc: int


class AttributeWritten(msgspec.Struct):
    """A transient attribute of a node got a value."""

    node_id: str
    node_name: str
    name: str
    value: str


class NodeDown(msgspec.Struct):
    """A node is down: of its state only that is left."""

    node_id: str
    node_name: str


class HistoryWritten(msgspec.Struct):
    """The history of a resource on a node got new entries; `history` holds them already."""

    node_id: str
    node_name: str
    history: ResourceHistory
    entries: tuple[HistoryEntry, ...]


Event = PseudoActionDone | ResourceActionDone | ClusterActionDone | NodeFenced | ResultPretended | AttributeWritten
Change = HistoryWritten | AttributeWritten | NodeDown
