"""Routes action requests to each node's executor, and updates the routes from the results of connection resources.

The DC reaches a member directly, a remote or guest node through its owner, and a bundle node through its host.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from cib.requests import Request
from cib.typed_views.status_view import remote_state, remote_states_with
from cib.values.attribute_names import fail_count_name, last_failure_name
from crmd.claims.ledger import Ledger
from crmd.dc.join import Join
from crmd.dc.outbox import DcOutbox
from crmd.dc.remote import bundle_node_mapping
from crmd.dc.remote.session import Closed, Event, NoAnswer, Refused, Session
from crmd.peer_messages import ToMachine, ToRemote, WasFenced
from crmd.recorded import remote_node_states
from crmd.recorded.cib_view import CibView
from crmd.recorded.operation_history import may_run
from crmd.recorded.remote_connection_results import (
    CONNECTION,
    CONNECTS,
    ConnectionEnd,
    ConnectionOutcome,
    connection_outcome,
    is_of_bundle,
)
from crmd.recorded.remote_node_states import Container, state_of
from lrmd.messages import Finished, OcfExit, Operation, ResourceTable
from pengine.graph import BUNDLE_HOST

_NO_SESSION = Session()


class Routes:
    """Tracks how the DC reaches each remote, guest and bundle node: through which member, or in which container."""

    def __init__(self, outbox: DcOutbox, cib: CibView, join: Join, ledger: Ledger) -> None:
        self._ledger = ledger
        self._outbox = outbox
        self._cib = cib
        self._join = join
        self.sessions: dict[str, Session] = {}
        self._containers: dict[str, Container | None] = {}
        """Changes made in this term, which the CIB may not show yet."""

    # sessions

    def session(self, node: str) -> Session:
        """Return the DC's connection state for a remote or guest node."""
        return self.sessions.get(node, _NO_SESSION)

    def apply(self, node: str, event: Event) -> None:
        """Update the DC's connection state for a remote node in response to an event."""
        self.sessions[node] = self.session(node).after(event)

    def expect_join(self, node: str, member: str) -> None:
        """Record that `member` is connected to a remote node and will relay that node's resource state to the DC."""
        self.sessions[node] = self.session(node).expecting(member)

    def cancel_join(self, node: str, member: str) -> None:
        """Stop expecting `member` to relay a remote node's resource state to the DC."""
        self.sessions[node] = self.session(node).not_expecting(member)

    def set_lease_deadline(self, node: str, deadline: int | None) -> None:
        """Set or clear the time by which a disconnected remote node is assumed to have stopped its own resources."""
        self.sessions[node] = replace(self.session(node), lease_deadline=deadline)

    # bundle nodes

    def container(self, node: str) -> Container | None:
        """Return the container of a bundle node that is up, or None for any other node."""
        if node in self._containers:
            return self._containers[node]
        state = state_of(self._cib, node)
        return Container(state.host, state.container) if state.host else None

    def bundle_nodes_on(self, host: str) -> list[str]:
        """Return the bundle nodes on a host."""
        return [name for name, found in self.hosts().items() if found == host]

    def hosts(self) -> dict[str, str]:
        """Return the host of each bundle node that is up."""
        hosts = {each.name: each.host for each in remote_states_with(self._cib.document, "host")}
        hosts.update((name, each.host if each else "") for name, each in self._containers.items())
        return {name: host for name, host in hosts.items() if host}

    def found_in(self, node: str, container: Container) -> list[Request]:
        """Mark a bundle node as up, and return the writes that record it."""
        self._containers[node] = container
        return remote_node_states.in_container(self._cib, node, container)

    def held_by(self, table: ResourceTable) -> list[Request]:
        """Mark bundle nodes as up if a joining member reports their connection resources as running.

        Return the CIB updates, because the CIB chosen during the join may not show these nodes as up.
        """
        requests = []
        for state in (each for each in table.resources if each.agent == CONNECTION):
            singles = (each for each in state.history if not each.operation.interval_ms)
            last = max(singles, key=lambda each: each.call_id, default=None)
            if last is None or not is_of_bundle(last.operation) or self.container(state.resource) is not None:
                continue
            if last.operation.action in (*CONNECTS, "monitor") and last.exit_code == OcfExit.OK:
                requests += self.found_in(state.resource, _container_of(last.operation))
        return requests

    def restore_erased(self) -> list[Request]:
        """Return the writes that record connected nodes and bundle nodes again, if a client has erased their state."""
        cib, requests = self._cib, []
        for node, session in self.sessions.items():
            if session.owner and session.join_id and remote_state(cib.document, node) is None:
                requests += remote_node_states.joined(
                    cib, node, session.join_id[0], stopping=False, runs_resources=True
                )
        for node, container in self._containers.items():
            if container is not None and remote_state(cib.document, node) is None:
                requests += remote_node_states.in_container(cib, node, container)
        return requests

    # action requests

    def accepts_requests(self, node: str) -> bool:
        """Return whether the node's executor has reported its state and is reachable."""
        if self._join.find(node) is not None:
            return self._join.joined(node)
        container = self.container(node)
        return self.is_joined(node if container is None else container.host)

    def is_joined(self, node: str) -> bool:
        """Return whether a node has joined this DC. For a remote node, check the member that runs its connection."""
        return self._join.joined(self.session(node).owner or node)

    def send(self, node: str, message: ToMachine) -> None:
        """Send a message to a node's executor.

        A message to a remote node is dropped if no member is connected to it.
        """
        if self._join.find(node) is None and (container := self.container(node)) is not None:
            node, message = container.host, bundle_node_mapping.for_host(message, node, container.resource)
        session = self.session(node)
        if session.owner is not None and session.join_id is not None:
            self._outbox.send(session.owner, ToRemote(node, session.join_id, message))
        elif self._join.find(node) is not None and not isinstance(message, WasFenced):
            self._outbox.send(node, message)

    # results

    def mark_down(self, node: str, *, fenced: bool) -> list[Request]:
        """Mark a remote, guest or bundle node as down and return the CIB updates.

        If the node is still connected, order it to stop all its resources.
        """
        self._ledger.node_down(node, is_certain=fenced or self.container(node) is not None)
        if self.container(node) is not None:
            self._containers[node] = None
        elif node in self.sessions:
            self.send(node, WasFenced())
            self.apply(node, Closed())
        # Bundle connections have no link of their own, so they do not fail with their host.
        inside = [request for each in self.bundle_nodes_on(node) for request in self.mark_down(each, fenced=fenced)]
        return [*remote_node_states.empty(self._cib, node, fenced=fenced), *inside]

    def disconnected_by(self, member: str, results: Iterable[Finished]) -> Iterator[str]:
        """Yield the remote nodes that lost their connection to `member`, according to its operation results.

        Connections that were stopped cleanly are not included.
        """
        for result in results:
            node = result.operation.resource
            if result.operation.agent == CONNECTION and self.session(node).owner == member:
                told = connection_outcome(result)
                if told is not None and told.news is not ConnectionEnd.RELEASED:
                    yield node

    def after_result(self, member: str, result: Finished) -> list[Request]:
        """Update a remote or bundle node's state after an operation on its connection or container resource.

        Return the CIB updates to write together with the result.
        """
        operation = result.operation
        if operation.agent != CONNECTION:
            # Any stop may be a container's, because the operations of a deleted bundle have no bundle attributes.
            has_stopped = operation.action == "stop" and result.succeeded
            return self._ended_with(Container(member, operation.resource)) if has_stopped else []
        node, told = operation.resource, connection_outcome(result)
        if is_of_bundle(operation):
            is_found = operation.action == "monitor" and not operation.interval_ms and self.container(node) is None
            if (operation.action in CONNECTS or is_found) and result.succeeded:
                container = _container_of(operation)
                # Call ids from the previous host would look newer than those from the new host.
                ended = self.mark_down(node, fenced=False) if self.container(node) not in (None, container) else []
                return [*ended, *self.found_in(node, container)]
            is_released = told is not None and told.news is ConnectionEnd.RELEASED
            return self.mark_down(node, fenced=False) if is_released and not self._may_still_run(node) else []
        if operation.action == "migrate_to":
            self.cancel_join(node, member)  # The member will not report the end of this link.
        return [] if told is None else self._connection_ended(member, node, told, result.exit_reason)

    def _connection_ended(self, member: str, node: str, told: ConnectionOutcome, reason: str) -> list[Request]:
        self.cancel_join(node, member)
        has_other_owner = self.session(node).owner not in (None, member)
        match told.news:
            case ConnectionEnd.ELSEWHERE:
                return self._restrict_to(member, node, told.reached_by)
            case ConnectionEnd.RELEASED if not has_other_owner:
                self.apply(node, Closed())
                return remote_node_states.released(self._cib, node)
            case ConnectionEnd.STRANGER if not has_other_owner:
                self.apply(node, Closed())
                return remote_node_states.absent(node, reason)
            case ConnectionEnd.OWNED:
                self.apply(node, Refused(reason))
            case ConnectionEnd.UNREACHED:
                self.apply(node, NoAnswer())
        return []

    def _may_still_run(self, node: str) -> bool:
        """Return whether a bundle node's container may be running. Its history must be kept until it has stopped."""
        container = self.container(node)
        if container is None:
            return False
        history = self._cib.history(container.host, container.resource)
        return not history or may_run(history)

    def _ended_with(self, container: Container) -> list[Request]:
        nodes = (node for node in self.bundle_nodes_on(container.host) if self.container(node) == container)
        return [request for node in nodes for request in self.mark_down(node, fenced=False)]

    def _restrict_to(self, member: str, node: str, reached_by: tuple[str, ...]) -> list[Request]:
        """Return fail count updates that keep a remote node's connection resource off the members that could not reach
        the node.

        Every member has already tested whether it can reach the node. Without these updates, the scheduler would try to
        start the connection on each member in turn. The remote node could then stay disconnected for so long that it
        stops its own resources.
        """
        joined = (each.member.name for each in self._join.members if self._join.joined(each.member.name))
        requests = [request for other in reached_by for request in self._cib.clear_failures(other, node)]
        for excluded in dict.fromkeys((member, *(name for name in joined if name not in reached_by))):
            requests += self._cib.set_transient(excluded, fail_count_name(node, "start", 0), "INFINITY")
            requests += self._cib.set_transient(excluded, last_failure_name(node, "start", 0), str(self._cib.wall))
        return requests


def _container_of(connection: Operation) -> Container:
    return Container(connection.meta[BUNDLE_HOST], connection.meta["CRM_meta_container"])
