"""Record simulated and injected events in the status section of a CIB.

As in a real cluster, each update increments the CIB version.
"""

from __future__ import annotations

from cib.tree.xml import Element, add_element
from cib.values.attribute_names import attribute_id
from ipc.text.integer_parsing import is_number
from pengine.document.cluster_state import HistoryEntry, ResourceHistory
from pengine.simulation.events import AttributeWritten, Change, HistoryWritten, NodeDown
from pengine.simulation.graph_execution import DOWN

ORIGIN = "crm_simulate"
"""The `crm-debug-origin` of simulated entries."""


def write_changes(root: Element, changes: list[Change]) -> None:
    """Write the results of a simulated transition into its input CIB."""
    status = StatusDocument(root)
    for change in changes:
        if isinstance(change, HistoryWritten):
            state = status.node_state(change.node_name, change.node_id)
            status.write_results(state, change.node_name, change.history, change.entries)
        elif isinstance(change, AttributeWritten):
            # This shares one version increment with its operation result.
            set_attribute(status.node_state(change.node_name, change.node_id), change.name, change.value)
        elif isinstance(change, NodeDown):
            state = status.node_state(change.node_name, change.node_id)
            status.update(state, {**DOWN, "crm-debug-origin": ORIGIN})
            status.clear_node(state)


def drop_restart_digests(root: Element, changes: list[Change]) -> None:
    """Remove the outdated restart digests of rewritten history entries, which would cause another restart."""
    histories = (each for each in changes if isinstance(each, HistoryWritten))
    written = {(each.node_name, entry.id) for each in histories for entry in each.entries}
    for entry in root.iterfind("status//lrm_rsc_op[@op-restart-digest]") if written else ():
        if (entry.get("on_node"), entry.get("id")) in written:
            del entry.attrib["op-restart-digest"]


class StatusDocument:
    """Edits the status section of a simulated CIB and updates its version."""

    def __init__(self, root: Element) -> None:
        self._root = root
        self._histories: dict[Element, dict[str, list[Element]]] = {}
        """The `lrm_resource` elements by ID, for each node's `lrm_resources` element."""
        found = root.find("status")
        self.section = found if found is not None else add_element(root, "status")

    def count(self) -> None:
        """Increment the CIB's `num_updates`."""
        number = self._root.get("num_updates", "0")
        self._root.set("num_updates", str(int(number) + 1 if is_number(number) else 1))

    def node_state(self, name: str, identifier: str) -> Element:
        """Return a node's `node_state` element, creating it if necessary."""
        for state in self.section.iterchildren("node_state"):
            if state.get("uname", "").lower() == name.lower():
                return state
        self.count()
        return add_element(self.section, "node_state", id=identifier, uname=name)

    def update(self, element: Element, values: dict[str, str]) -> None:
        """Set attributes of an element, and increment the CIB version if any changed."""
        if set_values(element, values):
            self.count()

    def clear_node(self, state: Element) -> None:
        """Remove the history and the transient attributes of a node."""
        for tag in ("lrm", "transient_attributes"):
            found = state.findall(tag)
            for element in found:
                state.remove(element)
            if found:
                self.count()

    def write_results(
        self, state: Element, node: str, history: ResourceHistory, entries: tuple[HistoryEntry, ...]
    ) -> None:
        """Add or replace entries in a resource's operation history, as one CIB update."""
        element = self._history_element(state, history)
        for entry in entries:
            values = entry_values(entry, node)
            present = next((item for item in element if item.get("id") == entry.id), None)
            set_values(present if present is not None else add_element(element, "lrm_rsc_op"), values)
        self.count()

    def _history_element(self, state: Element, history: ResourceHistory) -> Element:
        listing = _child(_child(state, "lrm", id=state.get("id", "")), "lrm_resources")
        if listing not in self._histories:
            self._histories[listing] = {}
            for item in state.iterfind("lrm/lrm_resources/lrm_resource"):
                self._histories[listing].setdefault(item.get("id", ""), []).append(item)
        found = self._histories[listing].setdefault(history.id, [])
        if len(found) != 1:  # With duplicate histories, start a new one.
            values = {"id": history.id, "class": history.standard, "provider": history.provider, "type": history.type}
            given = {name: value for name, value in values.items() if value is not None}
            found.append(add_element(listing, "lrm_resource", given))
        return found[-1]


def entry_values(entry: HistoryEntry, node: str) -> dict[str, str]:
    """Return the XML attributes of an operation history entry."""
    values = {
        "id": entry.id,
        "operation_key": entry.key,
        "operation": entry.task,
        "crm-debug-origin": ORIGIN,
        "crm_feature_set": entry.feature_set,
        "transition-key": entry.transition_key,
        "transition-magic": entry.transition_magic,
        "exit-reason": entry.exit_reason or "",
        "on_node": node,
        "call-id": str(entry.call_id),
        "rc-code": str(entry.rc),
        "op-status": str(entry.status),
        "interval": str(entry.interval_ms),
        "last-rc-change": str(entry.last_change),
        "exec-time": "0",
        "queue-time": "0",
        "op-digest": entry.digest,
        "migrate_source": entry.migrate_source,
        "migrate_target": entry.migrate_target,
    }
    return {name: value for name, value in values.items() if value is not None}


def set_attribute(state: Element, name: str, value: str) -> None:
    """Set a transient node attribute."""
    identifier = state.get("id", "")
    transient = _child(state, "transient_attributes", id=identifier)
    for pair in transient.iter("nvpair"):
        if pair.get("name") == name:
            pair.set("value", value)
            return
    values = _child(transient, "instance_attributes", id=f"status-{identifier}")
    add_element(values, "nvpair", id=attribute_id(values.get("id", ""), name), name=name, value=value)


def set_values(element: Element, values: dict[str, str]) -> bool:
    """Set XML attributes, and return whether any changed."""
    changed = [name for name, value in values.items() if element.get(name) != value]
    for name in changed:
        element.set(name, values[name])
    return bool(changed)


def _child(parent: Element, tag: str, **values: str) -> Element:
    found = parent.find(tag)
    return found if found is not None else add_element(parent, tag, **values)
