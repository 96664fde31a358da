"""Has members ping the remote nodes that are absent or lost, or that they failed to connect to.

A failed start excludes a member from holding the connection. Without these pings, a brief network fault would exclude
the member permanently, and the node could be fenced when it loses its owner.
"""

from __future__ import annotations

from cib.typed_views.status_view import RemoteStateView, remote_states_with
from cib.values.attribute_names import fail_count_name
from crmd.dc.action_execution import Execution
from crmd.dc.join import Join
from crmd.dc.outbox import DcOutbox, Upkeep
from crmd.peer_messages import TryToReach
from crmd.recorded import remote_node_states
from crmd.recorded.cib_view import CibView
from crmd.recorded.remote_node_states import STOPPED_THERE, state_of
from ipc.time_units import Milliseconds

SHORT_INTERVAL_MS = 3000
"""The ping interval for a node that was shut down, or that has no owner."""
LONG_INTERVAL_MS = 30_000
"""The ping interval for a node that has an owner, or that failed to authenticate."""
AFTER_CHANGE_MS = 300
"""The delay of the next ping after a configuration change."""


class Reachability:
    """Schedules pings to the remote nodes that are offline or that a member failed to connect to."""

    def __init__(self, outbox: DcOutbox, me: str, cib: CibView, join: Join, execution: Execution) -> None:
        self._outbox = outbox
        self._me = me
        self._cib = cib
        self._join = join
        self._execution = execution
        self._sent = 0
        self.next_ping: dict[str, int] = {}
        self.lost: list[str] = []
        """The nodes that the last graph fences for their loss."""

    def absent(self) -> list[RemoteStateView]:
        """Return the remote nodes that the CIB marks as absent.

        The cluster neither connects to nor fences such nodes.
        """
        remotes = self._cib.remote_nodes()
        states = remote_states_with(self._cib.document, "absent") if remotes else ()
        return [each for each in states if each.name in remotes]

    def excluded_members(self) -> dict[str, list[str]]:
        """Map each remote node to the members on which its connection resource failed to start.

        Nodes with a `reconnect_interval` are omitted: the administrator has chosen when to try again.
        """
        counts = {
            fail_count_name(node, "start", 0): node
            for node, each in self._cib.remote_nodes().items()
            if not (each.launcher or each.has_reconnect_interval)
        }
        found: dict[str, list[str]] = {}
        for member in self._join.joined_members() if counts else ():
            for name in filter(counts.__contains__, self._cib.transient(member)):
                found.setdefault(counts[name], []).append(member)
        return found

    def schedule(self, now: Milliseconds) -> None:
        """Update the ping schedule, `next_ping`, so that it lists exactly the remote nodes that need to be pinged."""
        urgent = {node: self._execution.routes.session(node).owner is None for node in self.excluded_members()}
        urgent |= {each.name: each.absent == STOPPED_THERE for each in self.absent()}
        urgent |= dict.fromkeys(self.lost, True)
        latest = {node: now + (SHORT_INTERVAL_MS if soon else LONG_INTERVAL_MS) for node, soon in urgent.items()}
        self.next_ping = {node: min(at, self.next_ping.get(node, at)) for node, at in latest.items()}

    def ping_by(self, node: str, deadline: int) -> None:
        """Schedule a node's next ping no later than the deadline."""
        self.next_ping[node] = min(deadline, self.next_ping.get(node, deadline))

    def send_due(self, now: Milliseconds) -> None:
        """Ask cluster members to ping each remote node whose ping is due.

        All members ping a lost node. Any other node is pinged by the members that previously failed to connect to it.
        If no member has failed, the members take turns.
        """
        remotes, members, excluded = self._cib.remote_nodes(), self._join.joined_members(), self.excluded_members()
        for node in [node for node, at in self.next_ping.items() if at <= now]:
            del self.next_ping[node]
            if node in remotes and members:
                self._sent += 1
                chosen = members if node in self.lost else excluded.get(node)
                for member in chosen or (members[self._sent % len(members)],):
                    self._outbox.send(member, TryToReach(node, remotes[node].address, self._me, 0))

    def reached(self, member: str, node: str, now: Milliseconds) -> None:
        """Allow a remote node's connection resource to start again, after the node answered a member's ping."""
        if member in self.excluded_members().get(node, ()):
            self._outbox.write(Upkeep("a connection's fail count"), self._cib.clear_failures(member, node))
            self._execution.abort(f"{member} can reach {node} again", now)
        if state_of(self._cib, node).absent:
            self._outbox.write(Upkeep("a remote node's return"), remote_node_states.clear_absence(self._cib, node))
            self._execution.abort(f"{node} is reachable again", now)
