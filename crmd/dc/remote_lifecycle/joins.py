"""Handles the messages that members relay from remote and guest nodes.

A node joins each new DC, and joins again through each new owner. It first reports its resources and its operations in
flight. After that, the DC accepts the node's messages only from that owner.
"""

from __future__ import annotations

from crmd.dc.action_execution import Execution
from crmd.dc.join import Join
from crmd.dc.outbox import DcOutbox, JoinRecorded, Upkeep
from crmd.dc.remote import bundle_node_mapping
from crmd.dc.remote.session import Joined
from crmd.peer_messages import (
    Leased,
    OfRemote,
    OrderDone,
    Recorded,
    RemoteState,
    Results,
    Rival,
    Sought,
    Stopping,
    TryToReach,
    result_key,
)
from crmd.recorded import remote_node_states
from crmd.recorded.cib_view import CibView
from ipc.time_units import Milliseconds

JOINS_MS = 500
"""How long scheduling waits for the remote nodes of members that have just joined."""


class RemoteJoins:
    """Handles remote and guest nodes that join this DC by reporting their resource state through a cluster member."""

    def __init__(self, outbox: DcOutbox, cib: CibView, join: Join, execution: Execution) -> None:
        self._outbox = outbox
        self._cib = cib
        self._join = join
        self._execution = execution
        self._routes = execution.routes
        self._early: list[tuple[str, OfRemote]] = []
        """Messages that arrived before the state of the relaying member was recorded."""
        self._rivals: dict[str, str] = {}
        """By node, a member of another partition that tried to claim it."""
        self.wait_until = Milliseconds(0)
        """The time until which scheduling waits for pending joins."""

    @property
    def pending(self) -> bool:
        """Whether the DC is waiting for any remote or guest node to report its resource state."""
        return any(session.joining_through for session in self._routes.sessions.values())

    @property
    def advice(self) -> tuple[str, ...]:
        """Cluster status warnings about remote nodes whose connection another member has tried to take over."""
        return tuple(f"{_rival_warning(node, other)}." for node, other in self._rivals.items())

    def member_changed(self, member: str, connections: tuple[str, ...], now: Milliseconds) -> None:
        """Mark all remote nodes that were connected through `member` as disconnected, because `member` has joined or
        was lost.

        `connections` lists the remote nodes to which the member is still connected. The DC waits for those to report
        their state again.
        """
        self._early = [each for each in self._early if each[0] != member]
        for node, session in list(self._routes.sessions.items()):
            self._routes.cancel_join(node, member)
            if session.owner == member:
                self._execution.remote_lost(node, now)
        for node in connections:
            self._routes.expect_join(node, member)

    def members_recorded(self, now: Milliseconds) -> list[tuple[str, OfRemote]]:
        """Return the messages from remote nodes that were deferred until the cluster members' states were in the CIB.

        Each comes with the member that relayed it.
        """
        early, self._early = self._early, []
        self.wait_until = Milliseconds(now + JOINS_MS)
        return early

    def receive(self, member: str, relayed: OfRemote, now: Milliseconds) -> OrderDone | None:
        """Handle a message from a remote node that `member` has relayed to the DC.

        If it is the reply to a transition action, return it so that the caller can process it.
        """
        entry = self._join.find(member)
        if entry is None or not self._join.joined(member):
            return None
        if not entry.recorded:
            self._early.append((member, relayed))
            return None
        node, message = relayed.node, relayed.message
        session = self._routes.session(node)
        is_owner = session.owner == member
        match message:
            case RemoteState() if not session.is_stale((message.life, message.number)):
                self._accept(member, node, message, now)
            case Sought(left_empty=True) if is_owner and not self._execution.ledger.on_node(node):
                self._execution.remote_lost(node, now)
                absent = remote_node_states.absent(node, remote_node_states.STOPPED_THERE)
                self._outbox.write(
                    Upkeep("a remote node's shutdown"), self._routes.mark_down(node, fenced=False) + absent
                )
                self._execution.abort(f"{node} has shut down", now)
            case Sought():
                self._routes.expect_join(node, member)
                if is_owner:
                    self._execution.remote_lost(node, now)
                    self._execution.abort(f"the connection to {node} was lost", now)
            case TryToReach():
                for each in self._join.joined_members():
                    self._outbox.send(each, message)
            case Results(results) if is_owner:
                self._execution.receive_results(node, results, now)
            case OrderDone() if is_owner:
                return message
            case Stopping() if is_owner:
                self._outbox.write(Upkeep("a remote node's shutdown request"), self._cib.request_shutdown(node))
                self._execution.abort(f"{node} is shutting down", now)
            case Leased() if is_owner and (requests := remote_node_states.leased(self._cib, node)):
                self._outbox.write(Upkeep("a remote node's lease"), requests)
            case Rival(other) if is_owner and self._join.find(other) is None and self._rivals.get(node) != other:
                self._rivals[node] = other
                self._outbox.note("warning", "remote.rival", _rival_warning(node, other), node=node, rival=other)
                self._execution.request_scheduler_run(now)
        return None

    def _accept(self, member: str, node: str, state: RemoteState, now: Milliseconds) -> None:
        """Accept a remote node's join: route its actions through `member`, and record the resource state that it
        reported.
        """
        before = remote_node_states.state_of(self._cib, node)
        had_orders = bool(self._execution.resources_in_flight(node))
        self._execution.node_unavailable(node, now)
        unprobed = frozenset(each.resource for each in state.table.resources if each.unknown)
        has_answered = self._routes.session(node).has_answered
        self._routes.apply(node, Joined(member, (state.life, state.number), unprobed))
        if has_answered:
            self._execution.fencings.reset_backoff(node)
        self._execution.set_node_options(node, state)
        if (before.life, bool(before.in_ccm)) != (state.life, True):
            self._outbox.note("notice", "remote.joined", f"{node} has joined through {member}", node=node)
        parts = bundle_node_mapping.by_node(node, state.table, state.unrecorded, state.in_flight)
        # The node may be compromised, so it is trusted only about the bundles that the cluster has placed on it.
        foreign = [parts.pop(name) for name in sorted(parts.keys() - {node, *self._routes.bundle_nodes_on(node)})]
        if keys := tuple(result_key(result) for part in foreign for result in part.results):
            self._routes.send(node, Recorded(keys))
        own = parts[node].table(state.table)
        assert own is not None
        is_active = bool(state.table.active_order)
        marks = remote_node_states.joined(
            self._cib, node, state.life, stopping=state.stopping, runs_resources=is_active
        )
        histories = [
            *remote_node_states.history(self._cib, node, own),
            *self._execution.bundle_node_updates(node, state.table, parts),
        ]
        # A member that still has the node recorded as down would, as the next DC, start its resources elsewhere.
        # So would a member that knows of the fencing of the recorded generation.
        # After JoinRecorded, the next transition waits until every member has the write. A guest ends with its host.
        configured = self._cib.remote_nodes().get(node)
        has_restarted = bool(before.in_ccm) and before.life != state.life
        returns = (before.in_ccm == 0 or has_restarted) and configured is not None and not configured.launcher
        if marks or histories:
            purpose = JoinRecorded(()) if returns else Upkeep("record the state of a remote node in the CIB")
            self._outbox.write(purpose, [*marks, *histories])
        self._execution.take_over(parts, state.table, now)
        has_news = (
            self._execution.reprobing.is_due(node)
            or self._execution.ledger.changed
            or state.in_flight
            or state.stopping
            or state.start_state
        )
        if returns or histories or had_orders or has_news or (marks and before.in_ccm):
            self._execution.abort(f"{node} has joined", now)
        elif marks:
            self._execution.request_scheduler_run(now)


def _rival_warning(node: str, other: str) -> str:
    return f"The cluster is split: {other} is running outside this partition and has tried to connect to {node}"
