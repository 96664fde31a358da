"""Reading the status section as typed values: node states, transient attributes, histories.

Each function finds what it reads by ids from the root down; its cost depends on what it returns.
"""

from __future__ import annotations

from typing import Literal

import msgspec

from cib.document import Document
from cib.tree.xml import Element, elements, finder
from cib.typed.transient import transient_values
from cib.values.scalars import is_true, leading_integer


class NodeStateView(msgspec.Struct, frozen=True):
    """The attributes of a `node_state`. Times are wall clock seconds; 0: it is not, 1: it is, since when is unknown."""

    id: str
    uname: str
    in_ccm: int
    crmd: int
    join: str
    expected: str


class RemoteStateView(msgspec.Struct, frozen=True):
    """The same of a remote, guest or bundle node."""

    name: str
    in_ccm: int | None = None
    """Since when something may run there; 0: nothing does. None: it was never seen."""
    life: int = 0
    in_maintenance: bool = False
    absent: str = ""
    """Why it is neither connected to nor fenced."""
    host: str = ""
    """Of a bundle's node that is up: where its container runs, and which resource that is."""
    container: str = ""
    unleased: bool = False
    """It has been in maintenance, and has not said since that it will stop what it runs when it is cut off."""


class HistoryEntryView(msgspec.Struct, frozen=True):
    """One recorded result."""

    resource: str
    entry: str
    operation: str
    interval_ms: int
    transition_key: str
    rc: int
    status: int
    call_id: int
    last_rc_change: int
    migrate_source: str = ""
    migrate_target: str = ""


class ShutdownLock(msgspec.Struct, frozen=True):
    """A resource is kept for the node that was shut down with it."""

    resource: str
    agent: tuple[str, str, str]
    """Class, provider and type."""
    since: int
    """Wall clock seconds."""


def node_states(document: Document, name: str | None = None) -> tuple[NodeStateView, ...]:
    """The states of all cluster nodes (remote nodes have none of these values), or of one, in the document's order."""
    status = document.section("status")
    if status is None:
        return ()
    return tuple(
        NodeStateView(
            element.get("id", ""),
            element.get("uname", element.get("id", "")),
            _since(element.get("in_ccm")),
            _since(element.get("crmd")),
            element.get("join", ""),
            element.get("expected", ""),
        )
        for element in elements(status)
        if name is None or name == element.get("uname", element.get("id"))
        if element.tag == "node_state" and not is_true(element.get("remote_node"))
    )


def remote_states(document: Document) -> tuple[RemoteStateView, ...]:
    """The states of all nodes that are no members."""
    status = document.section("status")
    return tuple(_remote_state(each) for each in _REMOTE(status)) if status is not None else ()


_REMOTE = finder("node_state[@remote_node = 'true']")


def remote_states_with(document: Document, what: Literal["host", "absent"]) -> tuple[RemoteStateView, ...]:
    """Those of them in which this is not empty: few among many."""
    status = document.section("status")
    return tuple(_remote_state(each) for each in _REMOTE_WITH[what](status)) if status is not None else ()


_REMOTE_WITH = {what: finder(f"node_state[@{what} != ''][@remote_node = 'true']") for what in ("host", "absent")}


def remote_state(document: Document, name: str) -> RemoteStateView | None:
    """That of one, whose id is its name; None where it has none."""
    status = document.section("status")
    element = document.child(status, "node_state", name) if status is not None else None
    return _remote_state(element) if element is not None and is_true(element.get("remote_node")) else None


def _remote_state(element: Element) -> RemoteStateView:
    since = element.get("in_ccm")
    return RemoteStateView(
        element.get("id", ""),
        None if since is None else _since(since),
        _number(element.get("life"), 0),
        element.get("node_in_maintenance", "0") not in ("", "0"),
        element.get("absent", ""),
        element.get("host", ""),
        element.get("container", ""),
        element.get("unleased") == "1",
    )


def transient_attributes(document: Document, node_id: str) -> dict[str, str]:
    """Name and value of each transient attribute of a node."""
    return transient_values(document, node_id)


def resource_history(document: Document, node_id: str, resource: str) -> tuple[HistoryEntryView, ...]:
    """What is recorded of one resource on a node."""
    element = _history(document, node_id, resource)
    return _entries(element) if element is not None else ()


def recorded_agent(document: Document, node_id: str, resource: str) -> tuple[str, str, str] | None:
    """Class, provider and type of the agent whose results are recorded of a resource on a node; None: of none."""
    element = _history(document, node_id, resource)
    return None if element is None else _agent(element)


def history_attributes(document: Document, node_id: str, resource: str) -> dict[str, str]:
    """Return the attributes of a resource's `lrm_resource` on a node, or none if it has no such element."""
    element = _history(document, node_id, resource)
    return {} if element is None else dict(element.items())


def erased_resources(document: Document, node_id: str) -> frozenset[str]:
    """Return the resources that may be active on a node, but whose history was erased."""
    marked = (each for each in _histories(document, node_id) if each.get("last-role"))
    return frozenset(each.get("id", "") for each in marked if not _entries(each))


def _agent(history: Element) -> tuple[str, str, str]:
    return history.get("class", ""), history.get("provider", ""), history.get("type", "")


def shutdown_lock(document: Document, node_id: str, resource: str) -> ShutdownLock | None:
    """The lock of one resource to a node; None: there is none."""
    element = _history(document, node_id, resource)
    return None if element is None else _lock(element)


def shutdown_locks(document: Document, node_id: str) -> tuple[ShutdownLock, ...]:
    """All locks to a node."""
    return tuple(lock for element in _histories(document, node_id) if (lock := _lock(element)))


def _lock(history: Element) -> ShutdownLock | None:
    since = _number(history.get("shutdown-lock"), 0)
    return ShutdownLock(history.get("id", ""), _agent(history), since) if since else None


def _history(document: Document, node_id: str, resource: str) -> Element | None:
    path = f"/cib/status/node_state[@id='{node_id}']/lrm[@id='{node_id}']/lrm_resources/lrm_resource[@id='{resource}']"
    return document.find(path)


def node_history(document: Document, node_id: str) -> tuple[HistoryEntryView, ...]:
    """Everything that is recorded of a node's operations."""
    return tuple(entry for element in _histories(document, node_id) for entry in _entries(element))


def _histories(document: Document, node_id: str) -> list[Element]:
    block = document.find(f"/cib/status/node_state[@id='{node_id}']/lrm[@id='{node_id}']/lrm_resources")
    return [] if block is None else [element for element in elements(block) if element.tag == "lrm_resource"]


def _entries(resource: Element) -> tuple[HistoryEntryView, ...]:
    name = resource.get("id", "")
    return tuple(
        HistoryEntryView(
            name,
            element.get("id", ""),
            element.get("operation", ""),
            _number(element.get("interval"), 0),
            element.get("transition-key", ""),
            _number(element.get("rc-code"), 0),
            _number(element.get("op-status"), 0),
            _number(element.get("call-id"), -1),
            _number(element.get("last-rc-change"), 0),
            migrate_source=element.get("migrate_source", ""),
            migrate_target=element.get("migrate_target", ""),
        )
        for element in elements(resource)
        if element.tag == "lrm_rsc_op"
    )


def _number(text: str | None, default: int) -> int:
    value = leading_integer(text)
    return default if value is None else value


def _since(text: str | None) -> int:
    """Feature sets before 3.18 write true, false, online and offline; later ones the time."""
    if text == "online" or is_true(text):
        return 1
    return max(0, _number(text, 0))
