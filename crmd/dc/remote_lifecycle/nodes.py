"""Filters each transition by the states of the remote nodes, and runs the writes and deadlines that end those
states.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from cib.configuration import ConfiguredRemote, has_bundles
from cib.requests import Request
from cib.typed_views.status_view import RemoteStateView, erased_resources
from cib.typed_views.status_view import remote_states as recorded_states
from cib.values.parameter_digests import WITH_REMOTE_NODES
from cib.values.version import ConfigurationVersion
from crmd.dc.action_execution import Execution
from crmd.dc.fencing_status import ClusterFencingStatus
from crmd.dc.join import Join
from crmd.dc.outbox import DcOutbox, Upkeep
from crmd.dc.remote import transition_filter
from crmd.dc.remote.session import TRANSITIONS, Answered, Link, NoAnswer, RetryStarted
from crmd.dc.remote.states import (
    BLOCKED,
    Block,
    Facts,
    History,
    Kind,
    Presence,
    State,
    classify,
    restriction,
    waits_for_lease,
)
from crmd.dc.remote_lifecycle.joins import RemoteJoins
from crmd.dc.remote_lifecycle.reachability import AFTER_CHANGE_MS, Reachability
from crmd.peer_messages import ForgetOrder
from crmd.recorded import remote_node_states
from crmd.recorded.cib_view import CibView
from crmd.recorded.live_migrations import expected_arrivals
from crmd.recorded.operation_history import may_run
from crmd.recorded.remote_connection_results import CONNECTION
from crmd.recorded.remote_node_states import state_of
from crmd.remote_messages import emptied_ms, silence_ms, takeover_ms
from crmd.timers import Timer, TimerOwner
from heartbeat.messages import ClusterSettings, NodesAwaited, Quorum
from ipc.status_notices import OTHER, REMOTE_UNREACHABLE, Notices, Topic, state_topic
from ipc.time_units import Milliseconds
from lrmd.messages import OcfExit
from pengine.graph import Graph

REMOTE_TIMER = Timer(TimerOwner.DC, "remote")
_FORGET_KEY = "stale-failure"
_NOT_YET_USED = "its first use waits until more than half of the nodes are up"
"""The reason with which a DC of release 1.2 marks a remote node as absent before the feature set is written."""


class _Observation(NamedTuple):
    """A snapshot of a remote node's connection and fencing state.

    A change to this state does not trigger a scheduler run automatically. The DC therefore compares successive
    snapshots and requests a run when they differ.
    """

    link: Link
    joining_through: frozenset[str]
    host: str | None
    accepts_orders: bool
    being_fenced: bool
    member_being_fenced: bool


class RemoteNodes:
    """The DC's component that tracks remote, guest and bundle nodes, and withholds actions that are unsafe for them."""

    def __init__(
        self,
        outbox: DcOutbox,
        me: str,
        cib: CibView,
        join: Join,
        execution: Execution,
        resets: ClusterFencingStatus,
        settings: ClusterSettings,
        started: Milliseconds,
    ) -> None:
        self._outbox = outbox
        self._cib = cib
        self._join = join
        self._execution = execution
        self._routes = execution.routes
        self._resets = resets
        self._settings = settings
        self._startup_end = started + settings.initdead_ms
        """The time until which a node that was never seen may still be booting."""
        self._declared_at: ConfigurationVersion | None = None
        """The version at the last attempt to write the feature set, so that a rejected write is not repeated."""
        self._reachability = Reachability(outbox, me, cib, join, execution)
        self._watched: dict[str, _Observation] = {}
        """The nodes that restricted the last graph, as they were at that time."""
        self._must_stop = False
        """Whether the loss of quorum requires this partition to stop its resources."""
        self._takeover_deadline: int | None = None
        """The time until which stops on remote nodes wait for a quorate partition to take the nodes over."""
        self._timer_at: int | None = None
        self.joins = RemoteJoins(outbox, cib, join, execution)
        self.states: dict[str, State] = {}
        """The state of each node at the last scheduler run."""
        self._notices: Notices = {}
        self._in_maintenance: list[str] = []
        """The remote nodes in maintenance whose connection a member was trying to restore at the last scheduler run."""

    @property
    def advice(self) -> Notices:
        """The status notices. In maintenance, the CIB records neither the loss of a connection nor its return."""
        lost = tuple(node for node in self._in_maintenance if self._routes.session(node).link is Link.LOST)
        if not lost:
            return self._notices
        text = f"No answer from {', '.join(lost)}. Start pacekeeper-remoted there before you end maintenance."
        return self._notices | {text: Topic(REMOTE_UNREACHABLE, lost)}

    # decisions

    def upkeep(self, quorum: Quorum) -> list[Request]:
        """Return the CIB updates that record the use of remote nodes, guests or bundles for a DC of release 1.2.

        Such a DC takes a CIB without the feature set `WITH_REMOTE_NODES` to mean that they have never run. It may then
        mark them as absent, so this also removes those marks. Write the updates before the scheduler runs.
        """
        document = self._cib.document
        version = document.version.configuration
        is_due = document.root.get("crm_feature_set") != WITH_REMOTE_NODES and version != self._declared_at
        if is_due and quorum.config_writes and (self._cib.remote_nodes() or has_bundles(document)):
            self._declared_at = version
            return [Request("modify", xml=f'<cib crm_feature_set="{WITH_REMOTE_NODES}"/>'.encode())]
        waiting = (each.name for each in self._reachability.absent() if each.absent == _NOT_YET_USED)
        return [request for node in waiting for request in remote_node_states.clear_absence(self._cib, node)]

    def admit(self, graph: Graph, now: Milliseconds, *, quorate: bool) -> Graph:
        """Return the transition graph without the actions that the state of a remote node makes unsafe for now.

        Also start the CIB writes and timers that will unblock those actions.
        """
        if changes := transition_filter.maintenance_changes(graph):
            self._outbox.write(Upkeep("the maintenance of remote nodes"), remote_node_states.maintenance(changes))
        facts = self._facts(graph, now)
        states = {node: classify(each) for node, each in facts.items()}
        restrictions = {
            node: restriction(state, facts[node], self._history(node))
            for node, state in states.items()
            if BLOCKED[state]
        }
        cluster_size = len(self._cib.node_names()) + len(self._cib.remote_nodes())
        allowed = transition_filter.without_blocked(graph, restrictions, cluster_size)

        for node, state in states.items():
            self._enter(node, state, facts[node], now)
        self.states = states
        self._reachability.lost = [node for node, each in facts.items() if each.graph_fences and self._is_lost(node)]
        self._watched = self._observe(restrictions) if allowed is not graph else {}
        self._notices = dict.fromkeys(self.joins.advice, OTHER) | dict(self._advice(facts))
        self._in_maintenance = [
            node
            for node, each in facts.items()
            if each.in_maintenance
            and (states[node], each.kind, each.presence) == (State.JOINING, Kind.REMOTE, Presence.UP)
        ]
        if facts:
            allowed = self._await_takeover(allowed, now, quorate=quorate)
            self._set_timer(now)
        return allowed

    def _enter(self, node: str, state: State, facts: Facts, now: Milliseconds) -> None:
        """Start the CIB writes, pings or timers that a remote node's state requires.

        Calling this again for the same state does not extend a deadline.
        """
        deadtime_ms = self._settings.deadtime_ms
        if state is not self.states.get(node):
            self._outbox.note("debug", "remote.state", f"{node} is in state {state.name}", node=node, state=state.name)
        if state is State.STALE_FAILURE:
            self._erase_failures(node, with_counts=not facts.joined)
            self._execution.request_scheduler_run(now)
        elif state is State.FENCED:
            self._execution.fencings.known_down(node, "off", self._resets.last_seen(node), now)
        elif state is State.LAST_ATTEMPT and facts.session.link is not Link.RETRYING:
            self._routes.apply(node, RetryStarted(now + silence_ms(deadtime_ms)))
            self._reachability.ping_by(node, now)
        elif state is State.NO_LEASE:
            self._routes.set_lease_deadline(node, None)
        elif waits_for_lease(state, facts) and facts.session.lease_deadline is None:
            stop_ms = max(self._settings.stop_grace_ms, self._execution.lost_stops.longest_ms(node))
            self._routes.set_lease_deadline(node, now + emptied_ms(deadtime_ms, stop_ms))

    def _erase_failures(self, node: str, *, with_counts: bool) -> None:
        """Erase a connection's failures, also on the members, which would report them to the next DC."""
        requests = []
        for member in self._failed_on_others(node):
            if self._join.joined(member):
                self._routes.send(member, ForgetOrder(self._execution.stamp(), _FORGET_KEY, node))
            requests += self._cib.delete_resource_history(member, node)
            if with_counts:
                requests += self._cib.clear_failures(member, node)
        self._outbox.write(Upkeep("outdated failures of a connection"), requests)

    def _await_takeover(self, graph: Graph, now: Milliseconds, *, quorate: bool) -> Graph:
        """After a loss of quorum, delay stopping the resources on remote nodes, so that a quorate partition can take
        those nodes over.

        The delay cannot make a resource run twice. Before the quorate partition starts a remote node's resources
        elsewhere, it must connect to the node, fence it, or wait until the node has stopped its own resources (lease
        expiry). With fencing, the members' own stops can wait too, because that partition fences the members first.
        """
        must_stop = not quorate and not self._cib.runs_without_quorum()
        if must_stop != self._must_stop:
            self._must_stop = must_stop
            # Without fencing, the quorate partition schedules nothing until stop-grace has expired.
            grace_ms = 0 if self._cib.options().stonith_enabled else self._settings.stop_grace_ms
            self._takeover_deadline = now + grace_ms + takeover_ms(self._settings.deadtime_ms) if must_stop else None
        if self._takeover_deadline is None:
            return graph
        remotes = {node for node, remote in self._cib.remote_nodes().items() if not remote.launcher}
        bundles = {node for node, host in self._routes.hosts().items() if host in remotes}
        return transition_filter.without_stops(
            graph, remotes | bundles, may_delay_others=self._cib.options().stonith_enabled
        )

    def check_watched(self, now: Milliseconds) -> None:
        """Request a scheduler run if actions were withheld because of a remote node's state, and that state has since
        changed.

        This is called after every event.
        """
        if not self._watched:
            return
        changed = [node for node, current in self._observe(self._watched).items() if current != self._watched[node]]
        for node in changed:
            del self._watched[node]
        if not self._watched:
            self._execution.abort(f"the state of {changed[0]} changed", now)
        elif changed:
            self._execution.request_scheduler_run(now)  # an abort would interrupt the connections to the other nodes

    # queries

    def may_withdraw_fencing(self, node: str) -> bool:
        """Return whether an answer to a ping should withdraw the fencing that the DC is about to request."""
        return self._is_lost(node) and not self._routes.session(node).has_answered

    def _is_lost(self, node: str) -> bool:
        """Return whether a remote node may be running resources, and is disconnected because it did not answer."""
        record = state_of(self._cib, node)
        return (
            _kind(record, self._cib.remote_nodes().get(node)) is Kind.REMOTE
            and _presence(record) is not Presence.DOWN
            and self._routes.session(node).owner is None
            and (bool(self._failed_on_others(node)) or node in self._reachability.excluded_members())
        )

    def _facts(self, graph: Graph, now: Milliseconds) -> dict[str, Facts]:
        remotes, options = self._cib.remote_nodes(), self._cib.options()
        records = {node: RemoteStateView(node) for node in remotes}
        records |= {each.name: each for each in recorded_states(self._cib.document)}
        if not records:
            return {}
        in_flight = (each.operation for each in self._execution.under_way())
        connecting = transition_filter.connected_by(graph) | {op.resource for op in in_flight if op.agent == CONNECTION}
        fenced, excluded = transition_filter.fenced_by(graph), self._reachability.excluded_members()
        return {
            node: Facts(
                kind=_kind(records[node], remotes.get(node)),
                presence=_presence(records[node]),
                session=self._routes.session(node),
                accepts_orders=observed.accepts_orders,
                being_fenced=observed.being_fenced,
                was_fenced=self._resets.has_ended(remote_node_states.recorded_join(records[node])),
                member_being_fenced=observed.member_being_fenced,
                graph_connects=node in connecting,
                graph_fences=node in fenced,
                failed_on_others=node in fenced and bool(self._failed_on_others(node)),
                has_excluded_members=node in excluded,
                was_shut_down=records[node].absent == remote_node_states.STOPPED_THERE,
                fencing_enabled=options.stonith_enabled,
                startup_fencing=options.startup_fencing,
                is_within_initdead=now < self._startup_end,
                has_lease=not records[node].unleased,
                in_maintenance=records[node].in_maintenance,
                launcher=remotes[node].launcher if node in remotes and self._left_running(records[node]) else "",
            )
            for node, observed in self._observe(records).items()
        }

    def _left_running(self, record: RemoteStateView) -> bool:
        return record.absent == remote_node_states.STOPPED_THERE and bool(self._execution.ledger.on_node(record.name))

    def _observe(self, nodes: Iterable[str]) -> dict[str, _Observation]:
        """Return the connection and fencing state of each given remote node, reading the CIB status section
        only once.
        """
        hosts = self._routes.hosts()
        member_being_fenced = any(self._resets.under_way(each.member.name) for each in self._join.members)
        return {
            node: _Observation(
                link=self._routes.session(node).link,
                joining_through=self._routes.session(node).joining_through,
                host=hosts.get(node),
                accepts_orders=self._routes.is_joined(hosts.get(node, node)),
                being_fenced=self._resets.under_way(node),
                member_being_fenced=member_being_fenced,
            )
            for node in nodes
        }

    def _history(self, node: str) -> History:
        recorded = frozenset(entry.resource for entry in self._cib.history(node))
        active = frozenset(name for name in recorded if may_run(self._cib.history(node, name)))
        arriving = frozenset(expected_arrivals(self._cib, node))
        return History(recorded, active, erased_resources(self._cib.document, node), arriving)

    def _failed_on_others(self, node: str) -> list[str]:
        """Return the members on which a remote node's connection resource last failed, except the one that
        now runs it.
        """
        owner = self._routes.session(node).owner
        histories = {member: self._cib.history(member, node) for member in self._cib.node_rows() if member != owner}
        return [
            member
            for member, history in histories.items()
            if may_run(history) and max(history, key=lambda entry: entry.call_id).rc == OcfExit.GENERIC
        ]

    def _advice(self, facts: dict[str, Facts]) -> Iterator[tuple[str, Topic]]:
        for each in self._reachability.absent():
            yield f"{each.name} is not connected: {each.absent}.", state_topic(each.name)
        awaited = []
        for node, state in self.states.items():
            if state is State.FOREIGN_OWNER:
                yield f"{node} answers, but {facts[node].session.refusal}.", state_topic(node)
            elif state is State.BOOTING:
                yield f"The cluster is {NodesAwaited((node,), self._settings.initdead_ms).text}.", state_topic(node)
            elif state is State.NO_LEASE and not facts[node].in_maintenance:
                yield (
                    (
                        f"{node} was lost in maintenance mode and will not stop its resources by itself. "
                        f"If you are sure that it is powered off, run: stonith_admin --confirm={node}"
                    ),
                    state_topic(node),
                )
            elif node in self._watched and Block.STARTS in BLOCKED[state]:
                awaited.append(node)
        if awaited:
            yield (
                (
                    f"Resources that may be active on {', '.join(awaited)} are not started elsewhere "
                    "until the node is connected or known to be down."
                ),
                Topic("remote-awaited", tuple(awaited)),
            )

    # pings and deadlines

    def reached(self, member: str, node: str, now: Milliseconds) -> None:
        """Handle a member's report that a remote node answered its ping."""
        link = self._routes.session(node).link
        # A last attempt that is due only to fail counts waits for the excluded members.
        awaits_excluded = link is Link.RETRYING and not self._failed_on_others(node)
        is_news = Answered in TRANSITIONS[link] and not awaits_excluded
        if is_news and node in self._reachability.lost and self._is_lost(node):
            text = f"the lost remote node {node} is reachable from {member}"
            self._outbox.note("notice", "remote.answered", text, node=node)
            self._routes.apply(node, Answered())
            self._execution.abort(text, now)
        self._reachability.reached(member, node, now)

    def configured(self, now: Milliseconds) -> None:
        """Ping unreachable remote nodes soon after a configuration change, which may have fixed an address or
        certificate.
        """
        if self._reachability.next_ping:
            for node in self._reachability.next_ping:
                self._reachability.ping_by(node, now + AFTER_CHANGE_MS)
            self._set_timer(now)

    def expired(self, now: Milliseconds) -> None:
        """Handle the expired timers of remote nodes, and send the pings that are due.

        The timers limit how long the DC waits for a node to be reconnected, to stop its own resources (lease expiry),
        or to be taken over by another partition.
        """
        self._timer_at = None
        for node, session in list(self._routes.sessions.items()):
            if _is_due(session.retry_deadline, now):
                self._routes.apply(node, NoAnswer())
                self._execution.abort(f"no cluster node can reach {node}", now)
            if _is_due(session.lease_deadline, now):
                self._lease_expired(node, now)
        if _is_due(self._takeover_deadline, now):
            self._takeover_deadline = None
            self._execution.request_scheduler_run(now)
        if _is_due(self._boot_deadline, now):
            self.states = {node: state for node, state in self.states.items() if state is not State.BOOTING}
            self._execution.abort("initdead has expired", now)
        self._reachability.send_due(now)
        self._set_timer(now)

    def _lease_expired(self, node: str, now: Milliseconds) -> None:
        self._routes.set_lease_deadline(node, None)
        if not self._cib.options().stonith_enabled and _presence(state_of(self._cib, node)) is not Presence.DOWN:
            text = f"the lease of remote node {node} has expired, so its resources are assumed to be stopped"
            self._outbox.note("warning", "remote.empty", text, node=node)
            self._outbox.write(Upkeep("an expired lease"), self._routes.mark_down(node, fenced=False))
            self._execution.abort(text, now)

    @property
    def _boot_deadline(self) -> int | None:
        return self._startup_end if State.BOOTING in self.states.values() else None

    def _set_timer(self, now: Milliseconds) -> None:
        self._reachability.schedule(now)
        deadlines = [self._takeover_deadline, self._boot_deadline, *self._reachability.next_ping.values()]
        for session in self._routes.sessions.values():
            deadlines += [session.lease_deadline, session.retry_deadline]
        earliest = min((at for at in deadlines if at is not None), default=None)
        if earliest is not None and earliest != self._timer_at:
            self._timer_at = earliest
            self._outbox.timer(REMOTE_TIMER, earliest)


def _is_due(deadline: int | None, now: int) -> bool:
    return deadline is not None and deadline <= now


def _kind(record: RemoteStateView, configured: ConfiguredRemote | None) -> Kind:
    if record.host:
        return Kind.BUNDLE
    if configured is None:
        return Kind.UNCONFIGURED
    return Kind.GUEST if configured.launcher else Kind.REMOTE


def _presence(record: RemoteStateView) -> Presence:
    if record.in_ccm is None:
        return Presence.NEVER_SEEN
    return Presence.UP if record.in_ccm else Presence.DOWN
