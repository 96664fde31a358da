"""Reads node states, transient attributes and operation histories from the status section as typed values.

Elements are looked up by id, so the cost depends only on the size of the result.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

import msgspec

from cib.document import Document
from cib.tree.xml import Element, elements, finder
from cib.values.scalars import is_true, leading_integer


class NodeStateView(msgspec.Struct, frozen=True):
    """The attributes of a cluster node's `node_state`.

    `in_ccm` and `crmd` are Unix times. 0 means offline, and 1 means online since an unknown time.
    """

    id: str
    uname: str
    in_ccm: int
    crmd: int
    join: str
    expected: str


class RemoteStateView(msgspec.Struct, frozen=True):
    """The `node_state` attributes of a remote, guest or bundle node."""

    name: str
    in_ccm: int | None = None
    """The time since which resources may be active on the node. 0 if none are, and None if it was never seen."""
    life: int = 0
    in_maintenance: bool = False
    absent: str = ""
    """The reason why the node is neither connected nor fenced."""
    host: str = ""
    """For a running bundle node, the host of its container. `container` is the container's resource id."""
    container: str = ""
    unleased: bool = False
    """Whether the node was in maintenance and has not yet confirmed that it will again stop resources when isolated."""


class HistoryEntryView(msgspec.Struct, frozen=True):
    """One recorded operation result from the status section."""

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
    exec_ms: int = 0


class ShutdownLock(msgspec.Struct, frozen=True):
    """A lock that reserves a resource for the node on which it ran before a clean shutdown."""

    resource: str
    agent: tuple[str, str, str]
    """Class, provider and type."""
    since: int
    """The Unix time when the lock began."""


def node_states(document: Document, name: str | None = None) -> tuple[NodeStateView, ...]:
    """Return the states of all cluster nodes, or of the named one, in document order. Remote nodes are excluded."""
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
    """Return the states of all remote, guest and bundle nodes."""
    status = document.section("status")
    return tuple(_remote_state(each) for each in _REMOTE(status)) if status is not None else ()


_REMOTE = finder("node_state[@remote_node = 'true']")


def remote_states_with(document: Document, what: Literal["host", "absent"]) -> tuple[RemoteStateView, ...]:
    """Return the states of the remote nodes whose attribute `what` is not empty."""
    status = document.section("status")
    return tuple(_remote_state(each) for each in _REMOTE_WITH[what](status)) if status is not None else ()


_REMOTE_WITH = {what: finder(f"node_state[@{what} != ''][@remote_node = 'true']") for what in ("host", "absent")}


def remote_state(document: Document, name: str) -> RemoteStateView | None:
    """Return the state of one remote node, or None if it has none. Its id equals its name."""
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


def resource_history(document: Document, node_id: str, resource: str) -> tuple[HistoryEntryView, ...]:
    """Return the operation history of one resource on a node."""
    element = _history(document, node_id, resource)
    return _entries(element) if element is not None else ()


def recorded_agent(document: Document, node_id: str, resource: str) -> tuple[str, str, str] | None:
    """Return the class, provider and type in a resource's history on a node, or None if it has no history."""
    element = _history(document, node_id, resource)
    return None if element is None else _agent(element)


def history_attributes(document: Document, node_id: str, resource: str) -> dict[str, str]:
    """Return the attributes of a resource's `lrm_resource` element on a node. The result is empty if there is none."""
    element = _history(document, node_id, resource)
    return {} if element is None else dict(element.items())


def without_results(document: Document, node_id: str, resources: Iterable[str]) -> dict[str, str]:
    """Return the given resources that have no operation result on a node, each with its `last-role` or "".

    The result is empty if the node has no `node_state`.
    """
    if document.find(path := f"/cib/status/node_state[@id='{node_id}']") is None:
        return {}
    block, found = document.find(f"{path}/lrm[@id='{node_id}']/lrm_resources"), {}
    for name in resources:
        history = None if block is None else document.child(block, "lrm_resource", name)
        if history is None or not len(history):
            found[name] = "" if history is None else history.get("last-role", "")
    return found


def erased_histories(document: Document) -> list[tuple[str, str]]:
    """Return the node name and resource of each history that consists only of a `last-role`, except connections."""
    found = _ERASED(document.root)
    return [
        (state.get("uname", ""), each.get("id", "")) for each in found for state in each.iterancestors("node_state")
    ]


_ERASED = finder("status/node_state/lrm/lrm_resources/lrm_resource[@last-role][not(*)][@type != 'remote']")


def erased_resources(document: Document, node_id: str) -> frozenset[str]:
    """Return the resources that may be active on a node, but whose history was erased."""
    marked = (each for each in _histories(document, node_id) if each.get("last-role"))
    return frozenset(each.get("id", "") for each in marked if not _entries(each))


def _agent(history: Element) -> tuple[str, str, str]:
    return history.get("class", ""), history.get("provider", ""), history.get("type", "")


def shutdown_lock(document: Document, node_id: str, resource: str) -> ShutdownLock | None:
    """Return a resource's shutdown lock on a node, or None."""
    element = _history(document, node_id, resource)
    return None if element is None else _lock(element)


def shutdown_locks(document: Document, node_id: str) -> tuple[ShutdownLock, ...]:
    """Return all shutdown locks on a node."""
    return tuple(lock for element in _histories(document, node_id) if (lock := _lock(element)))


def _lock(history: Element) -> ShutdownLock | None:
    since = _number(history.get("shutdown-lock"), 0)
    return ShutdownLock(history.get("id", ""), _agent(history), since) if since else None


def _history(document: Document, node_id: str, resource: str) -> Element | None:
    path = f"/cib/status/node_state[@id='{node_id}']/lrm[@id='{node_id}']/lrm_resources/lrm_resource[@id='{resource}']"
    return document.find(path)


def node_history(document: Document, node_id: str) -> tuple[HistoryEntryView, ...]:
    """Return the operation history of all resources on a node."""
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
            exec_ms=_number(element.get("exec-time"), 0),
        )
        for element in elements(resource)
        if element.tag == "lrm_rsc_op"
    )


def _number(text: str | None, default: int) -> int:
    value = leading_integer(text)
    return default if value is None else value


def _since(text: str | None) -> int:
    """Parse a membership timestamp. Feature sets before 3.18 store true, false, online or offline instead."""
    if text == "online" or is_true(text):
        return 1
    return max(0, _number(text, 0))
