"""Apply hypothetical node, ticket, quorum and operation events to a simulated CIB."""

from __future__ import annotations

from cib.tree.nvpairs import BOOTSTRAP_OPTIONS
from cib.tree.xml import Element, add_element
from cib.values.attribute_names import attribute_id, fail_count_name, last_failure_name
from cib.values.scalars import node_name_key
from cib.values.ticket_leases import LEASE
from ipc import exit_codes
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure
from manage.state.simulation.injected_events import (
    ACTIVATING,
    FAILING,
    GRANTING,
    OFFLINE,
    ONLINE,
    REVOKING,
    STANDBY,
    Injections,
    Modification,
    NodeModified,
    TicketModified,
)
from manage.state.simulation.status_updates import ORIGIN, StatusDocument, set_attribute, set_values
from pengine.constants import PRIMITIVE
from pengine.document.cluster_state import ResourceHistory
from pengine.document.operation_history import read_history
from pengine.simulation.events import AttributeWritten
from pengine.simulation.graph_execution import (
    DOWN,
    OperationFailure,
    counts_as_failure,
    fail_count_after,
    result_entries,
)
from pengine.working_set.cluster_model import Cluster, Resource

_UP = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
_NODE_STATES = {ONLINE: _UP, OFFLINE: DOWN, FAILING: {**_UP, "in_ccm": "false"}}
_TICKET_STATES = {
    GRANTING: ("granted", "true"),
    REVOKING: ("granted", "false"),
    STANDBY: ("standby", "true"),
    ACTIVATING: ("standby", "false"),
}
_REASON = "Simulated action result"
_WATCHDOG = "have-watchdog"


def inject(root: Element, cluster: Cluster, injections: Injections) -> tuple[list[Modification], list[str]]:
    """Apply simulated events, such as node failures, to the CIB `root`.

    `cluster` is the scheduler's model of the CIB before the events. Return the modifications made, in order, and a
    message for each event that could not be applied. An unknown node raises Failure before anything is changed.
    """
    return _Injector(root, cluster, injections).run()


class _Injector:
    def __init__(self, root: Element, cluster: Cluster, injections: Injections) -> None:
        self._root = root
        self._cluster = cluster
        self._injections = injections
        self._status = StatusDocument(root)
        self._nodes = {node.name.lower(): (node.name, node.id) for node in cluster.nodes}
        """The name and ID of each node, keyed by lower-case name."""
        self._done: list[Modification] = []
        self._problems: list[str] = []

    def run(self) -> tuple[list[Modification], list[str]]:
        self._check_nodes()
        injections = self._injections
        if injections.quorum:
            self._status.update(self._root, {"have-quorum": injections.quorum})
        if injections.watchdog:
            self._set_watchdog(injections.watchdog)
        for node in injections.nodes:
            self._done.append(node)
            self._modify_node(node)
        for ticket in injections.tickets:
            self._done.append(ticket)
            self._modify_ticket(ticket)
        for result in injections.results:
            self._done.append(result)
            self._inject_result(result.result)
        return self._done, self._problems

    def _check_nodes(self) -> None:
        """Raise Failure if a simulated node-down event or operation result names a node that is not in the CIB.

        Node-up and node-fail events may name an unknown node, because they add it to the CIB.
        """
        added = {item.node.lower() for item in self._injections.nodes if item.action != OFFLINE}
        asked = [item.node for item in self._injections.nodes if item.action == OFFLINE]
        asked += [item.result.node for item in self._injections.results]
        for name in asked:
            if name.lower() not in self._nodes and name.lower() not in added:
                known = ", ".join(sorted((node.name for node in self._cluster.nodes), key=node_name_key))
                raise Failure(exit_codes.NO_SUCH, f"there is no node '{name}' in the CIB; nodes: {known}")

    def _count_configuration(self) -> None:
        """Increment the CIB's epoch after a configuration change."""
        number = self._root.get("epoch", "0")
        self._root.set("epoch", str(int(number) + 1 if is_number(number) else 1))
        self._root.set("num_updates", "0")

    def _section(self, tag: str) -> Element:
        configuration = self._root.find("configuration")
        assert configuration is not None, "a valid CIB must have a configuration section"
        found = configuration.find(tag)
        return found if found is not None else add_element(configuration, tag)

    def _set_watchdog(self, value: str) -> None:
        section = self._section("crm_config")
        pair = next((pair for pair in section.iter("nvpair") if pair.get("name") == _WATCHDOG), None)
        if pair is None:
            sets = section.iterchildren("cluster_property_set")
            target = next((item for item in sets if item.get("id") == BOOTSTRAP_OPTIONS), None)
            if target is None:
                target = add_element(section, "cluster_property_set", id=BOOTSTRAP_OPTIONS)
            add_element(target, "nvpair", id=attribute_id(target.get("id", ""), _WATCHDOG), name=_WATCHDOG, value=value)
        elif not set_values(pair, {"value": value}):
            return
        self._count_configuration()

    def _modify_node(self, modification: NodeModified) -> None:
        name = modification.node
        if name.lower() not in self._nodes:
            self._add_node(name)
        state = self._status.node_state(*self._nodes[name.lower()])
        self._status.update(state, {**_NODE_STATES[modification.action], "crm-debug-origin": ORIGIN})
        if modification.action == OFFLINE:
            self._status.clear_node(state)

    def _add_node(self, name: str) -> None:
        add_element(self._section("nodes"), "node", id=name, uname=name)
        self._count_configuration()
        self._nodes[name.lower()] = (name, name)

    def _modify_ticket(self, modification: TicketModified) -> None:
        section = self._status.section
        tickets = section.find("tickets")
        if tickets is None:
            tickets = add_element(section, "tickets")
        name = modification.ticket
        ticket = next((item for item in tickets if item.get("id") == name), None)
        if ticket is None:
            ticket = add_element(tickets, "ticket_state", id=name)
        attribute, value = _TICKET_STATES[modification.action]
        ends_lease = attribute == "granted" and LEASE in ticket.attrib
        self._status.update(ticket, {attribute: value, **({LEASE: ""} if ends_lease else {})})

    def _inject_result(self, result: OperationFailure) -> None:
        resource = self._find_resource(result.resource)
        if resource is None:
            self._problems.append(f"Invalid resource name: {result.resource}")
            return
        name, identifier = self._nodes[result.node.lower()]
        state = self._status.node_state(name, identifier)
        if counts_as_failure(result.rc, result.interval_ms):
            self._count_failure(state, name, result)
        history = _history(state, result.resource, resource)
        entries = result_entries(
            history,
            history.id,
            result.task,
            result.interval_ms,
            result.rc,
            target_rc=0,
            now=self._cluster.now,
            reason=_REASON,
        )
        self._status.write_results(state, name, history, entries)

    def _find_resource(self, name: str) -> Resource | None:
        """Return the primitive with this name, with or without a clone instance number."""
        found = self._cluster.by_id.get(name)
        if found is None:
            known_as = (resource for resource in self._cluster.by_id.values() if resource.kind == PRIMITIVE)
            found = next((item for item in known_as if name in (item.history_id, item.base_id)), None)
        return found if found is not None and found.kind == PRIMITIVE else None

    def _count_failure(self, state: Element, node: str, result: OperationFailure) -> None:
        fatal = result.task == "stop" or (result.task == "start" and self._cluster.options.start_failure_is_fatal)
        counter = fail_count_name(result.resource, result.task, result.interval_ms)
        count = next((pair.get("value") for pair in state.iter("nvpair") if pair.get("name") == counter), None)
        self._set_attribute(state, node, counter, fail_count_after(count, fatal=fatal))
        date = last_failure_name(result.resource, result.task, result.interval_ms)
        self._set_attribute(state, node, date, str(self._cluster.now))

    def _set_attribute(self, state: Element, node: str, name: str, value: str) -> None:
        set_attribute(state, name, value)
        self._done.append(AttributeWritten(state.get("id", ""), node, name, value))


def _history(state: Element, name: str, resource: Resource) -> ResourceHistory:
    """Return a resource's operation history on a node, or a new empty history."""
    for element in state.iterfind("lrm/lrm_resources/lrm_resource"):
        if element.get("id") == name:
            return read_history(element)
    return ResourceHistory(name, resource.standard, resource.provider, resource.type, None, None, ())
