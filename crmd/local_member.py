"""The part of the controller that runs on every member: membership, CIB replica, executor, fencer and clients.

It owns the components that live as long as the controller, and defines the order in which they learn of a change. It
treats a local DC exactly like a remote one.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import count
from typing import assert_never

import msgspec

from cib.replica import Replica
from cib.replication.dry_run import WriteConditions
from cib.typed_views.unmanaged_resources import unmanaged_among
from crmd.dc.outbox import Happened
from crmd.events import (
    ClientAsked,
    ControllerSettings,
    FromLink,
    LinkEnded,
    Paused,
    RunNodeTask,
    ToClient,
    ToHeartbeat,
)
from crmd.local_cib_replica import CibEffect, LocalReplica, dc_role, member_role
from crmd.member.attribute_changes import AttributeChanges
from crmd.member.dc_follower import OFFER_TIMER, Follower, LetGo
from crmd.member.election import (
    ALL_TO_ALL_MAX,
    Candidacy,
    Election,
    ElectionEffect,
)
from crmd.member.fence_device_queries import DeviceQueries
from crmd.member.fence_device_tests import FencingChecks
from crmd.member.ha_cf_changes import LocalFiles
from crmd.member.lease_requests import LeaseRequests
from crmd.member.local_executor import LocalExecutor, NodeEffect
from crmd.member.local_fencer import FencingOver, LocalFencer
from crmd.member.local_resource_stop import LEAVE_TIMER, LOCAL_STOP_TIMER
from crmd.member.lost_peer import LostPeer
from crmd.member.membership import KnownMembership, describe_view
from crmd.member.power_off_recorder import PowerOffRecorder
from crmd.member.reachability_probes import PING_TIMER, Pings
from crmd.member.remote_connections import LINK_BEAT_TIMER, Connections
from crmd.messages import (
    CheckFencing,
    FenceHistory,
    NodeTask,
    QueryDevices,
    QueryNode,
    QueryPrivate,
    UpdateAttribute,
)
from crmd.node_shutdown import NodeShutdown
from crmd.outbox import Outbox
from crmd.peer_messages import (
    NO_TERM,
    CancelOrder,
    CibHere,
    Dampened,
    DcStatus,
    FencerEnvelope,
    FetchCib,
    FilesOrder,
    ForgetOrder,
    Forward,
    ForwardAnswer,
    JoinAck,
    LeaveOrder,
    Order,
    PrivateChanged,
    Reached,
    Recorded,
    ReplicaEnvelope,
    StartStateSettled,
    ToRemote,
    TryToReach,
    Vote,
)
from crmd.recorded.cib_view import CibView
from crmd.serving.private_attribute_requests import PRIVATE_TIMER, PrivateRequests
from crmd.serving.requests import ToolRequests, ToolWrite
from crmd.states import FsaInput, State
from crmd.timers import Timer, TimerOwner
from heartbeat.messages import (
    PeerState,
    Quorum,
    Reset,
    SelfReset,
    ViewInstalled,
    Welcome,
)
from ipc.log.record import Level
from ipc.time_units import Milliseconds
from lrmd.messages import Ran
from stonith.events import WatchdogPromise
from stonith.fencer import Fencer


class PeerChanged(msgspec.Struct, frozen=True, tag=True):
    """Notifies the DC that another member's controller process has started or stopped.

    The election logic has already handled the change.
    """

    node: str
    state: PeerState


PartEffect = (
    ElectionEffect
    | NodeEffect
    | CibEffect
    | FencingOver
    | LetGo
    | ToolWrite
    | Happened
    | PeerChanged
    | StartStateSettled
)
"""The effects that one component of the controller sends to another."""

ToMember = (
    Vote | FetchCib | JoinAck | DcStatus | PrivateChanged | Order | CancelOrder | ForgetOrder | LeaveOrder | FilesOrder
    | Dampened | Recorded | ReplicaEnvelope | FencerEnvelope | ToRemote | TryToReach | Reached | StartStateSettled
)  # fmt: skip


class LocalMember:
    """Holds the controller components that run on every cluster node, including the DC, and routes events to them.

    Other parts of the controller may also call these components directly.
    """

    def __init__(
        self,
        outbox: Outbox[PartEffect],
        settings: ControllerSettings,
        replica: Replica,
        fencer: Fencer,
        now: Milliseconds,
        all_joined: Callable[[], bool],
        is_recorded: Callable[[], bool],
    ) -> None:
        """Create the controller components that run on every cluster node.

        Two callbacks provide information from the DC. `all_joined` returns whether all members have answered its join
        offer. `is_recorded` returns whether the DC has written all members' states to the CIB.
        """
        me = self._me = settings.node
        self._outbox = outbox
        self._replica = replica
        self.started = now
        self.is_welcomed = False
        self.cib = cib = CibView(replica, settings.zone)
        self.membership = membership = KnownMembership()
        self.lost_peer = LostPeer(cib, membership)
        self.local_replica = LocalReplica(outbox, replica, cib)
        self.election = Election(outbox, me, settings.incarnation, now, settings.vote_bound_ms)
        self.node = node = LocalExecutor(outbox, me, settings.resend_ms)
        self._settings = settings
        links = count(1)
        self.connections = Connections(outbox, me, cib, membership, node.recorder, links, lambda: self.follower.serving)
        self.pings = Pings(outbox, links)
        self.follower = follower = Follower(
            outbox,
            me,
            settings.incarnation,
            node,
            self.connections,
            cib,
            AttributeChanges(me, cib, membership),
            settings.beat_ms,
            self._unresponsive_ms,
        )
        follower.start_state, follower.action_limit = settings.start_state, settings.action_limit
        self.local_fencer = LocalFencer(outbox, fencer, cib, node.open_orders)
        self._power_off_times = PowerOffRecorder(
            outbox, cib, self.local_replica.write_separately, settings.power_off_times
        )
        self.fencing_checks = FencingChecks(
            outbox, me, cib, membership, node.open_orders, self.local_fencer.power_tested
        )
        self.lease_requests = LeaseRequests(me, cib, membership, fencer)
        self._device_queries = DeviceQueries(outbox, me, cib, node.open_orders)
        self.files = LocalFiles(outbox)
        self.clients = ToolRequests(
            outbox, me, settings.incarnation, cib, membership, node.open_orders, all_joined, is_recorded
        )
        self.private = PrivateRequests(outbox, me, cib, membership, follower, self.clients)
        self.leaving = NodeShutdown(outbox, settings, membership, node, follower, cib, self.local_replica, all_joined)

    @property
    def is_leaving(self) -> bool:
        """Whether this node is shutting down."""
        return bool(self.leaving.reason)

    def advance(self, now: Milliseconds) -> None:
        """Send the local fencer's status to the DC, and resume any deferred client requests that can now proceed."""
        self.follower.report_fencer_status(self.local_fencer.known(self.membership.generations))
        self.fencing_checks.yield_to_fencing(self.follower.fencing.resets)
        self._device_queries.yield_to_fencing(self.follower.fencing.resets)
        for node in self.local_fencer.lost_remotes:
            for asker in filter(None, (self.follower.term.dc, self._me)):
                self.pings.keep_pinging(node, self.cib.remote_nodes()[node].address, asker, now)
        self.lost_peer.review({})
        self.private.advance(now)
        self.clients.advance(now)
        while self.local_fencer.measurements:
            self._power_off_times.record(self.local_fencer.measurements.pop(0))
        if self.follower.serving:
            self._power_off_times.advance(self.follower.term, now)

    # views

    def welcomed(self, message: Welcome, state: State, now: Milliseconds) -> None:
        """Initialise the settings and membership from the cluster stack's `Welcome` message."""
        self.cib.voters = message.nodes
        self.cib.apply_settings(message.settings)
        self.membership.welcomed(message)
        self.local_fencer.configure(now)
        self.local_fencer.restore_bars(message.barred, now)
        self.is_welcomed = True
        if message.view is not None:
            # Include the lost nodes, because the previous controller may have died during their stop-grace.
            view = ViewInstalled(
                message.view, message.quorum, message.down, message.lost, message.lost_at, lease=message.lease
            )
            self.election.comes_late = True
            self.lease_requests.controller_restarted(now)
            self.installed(view, now)
        elif self.membership.view is not None or state is State.STARTING:
            self.lost("it has not joined the cluster yet", now)

    def installed(self, message: ViewInstalled, now: Milliseconds) -> None:
        """Start a DC election for a new cluster membership.

        If this node was stopping its resources because it had dropped out of the cluster, cancel the remaining stops.
        """
        view = message.view
        for member in view.members:
            known_generation = self.membership.generations.get(member.name, member.generation)
            if member.name != self._me and known_generation != member.generation:
                self.clients.controller_away(member.name)  # No view may have shown the restarted node as absent.
        self.membership.installed(message, now, fencing=self.cib.options().stonith_enabled, voters=self.cib.voters)
        self.node.generation = self.membership.generations[self._me]
        known = (pair for pair in self.follower.deaf if not set(pair) <= set(view.names))
        self.follower.deaf = (*(pair for pair in known if set(pair).isdisjoint(message.lost)), *message.deaf)
        self._outbox.note("notice", "view", describe_view(message), view=view.number, quorate=message.quorum.quorate)
        self.node.local_stop.cancel()
        self._outbox.cancel(LOCAL_STOP_TIMER)
        # In a large cluster, only the DC collects the fencing history, and the other members get it from the DC.
        asks = len(view.members) <= ALL_TO_ALL_MAX or self.election.comes_late
        self.local_fencer.members(view.names, self.membership.generations, now, asks=asks)
        self._update_fencer(now)
        self._outbox.put(Happened(FsaInput.VIEW))
        self._reset_if_cut_off(message)

    def _reset_if_cut_off(self, message: ViewInstalled) -> None:
        """Reset this node if it has lost quorum and `no-quorum-policy=fence`. Each node resets itself, because an
        isolated partition may not reach a fence device.

        The node is not reset in these cases:

        - It has never had quorum. Otherwise it would reset itself after every boot.

        - The other nodes shut down cleanly, so they will not take over its resources.

        - It belongs to a two-node cluster and may only be waiting for the arbiter's vote.
        """
        options, quorum = self.cib.options(), message.quorum
        wanted = self.cib.quorum_policy() == "fence" and options.stonith_enabled and not options.maintenance_mode
        if wanted and self.follower.met_quorum and message.lost and not quorum.quorate and quorum.expected > 2:
            self._outbox.put(ToHeartbeat(Reset("this node has lost quorum, and no-quorum-policy is fence")))

    def lost(self, reason: str, now: Milliseconds) -> None:
        """Handle the loss of membership, stopping the local resources now or after a delay if the policy
        requires it.
        """
        options = self.cib.options()
        self._leave_view(reason, now)
        if self.cib.runs_without_quorum() or options.maintenance_mode:
            return
        # Without fencing, the other nodes recover after deadtime, so resources must stop at once. With fencing, they
        # wait until this node is down, so a quick rejoin can avoid restarting everything.
        if options.stonith_enabled and (grace_ms := self.membership.settings.deadtime_ms):
            self._outbox.timer(LOCAL_STOP_TIMER, now + grace_ms)
        else:
            self.node.local_stop.begin(reason)

    def messaging_died(self, now: Milliseconds) -> None:
        """Stop all local resources because the heartbeat daemon died and the other nodes will consider this
        node lost.
        """
        self.files.messaging_died()
        self.leaving.cancel()
        reason = "the heartbeat daemon died"
        self._leave_view(reason, now)
        self.node.local_stop.begin(reason)

    def _leave_view(self, reason: str, now: Milliseconds) -> None:
        level: Level = "warning" if self.membership.view is not None else "info"
        self.membership.lost(now)
        self._update_fencer(now)
        self.election.standing = Candidacy(is_dc=False, served=0)
        self.election.leave()
        self._outbox.note(level, "view.lost", f"this node is not a cluster member: {reason}")
        self._outbox.put(Happened(FsaInput.VIEW_LOST))

    def quorum_changed(self, quorum: Quorum, now: Milliseconds) -> None:
        """Handle the gain or loss of quorum without a change of membership."""
        self.membership.quorum_changed(quorum, now)
        self._update_fencer(now)
        self.follower.quorum_changed(quorate=quorum.quorate)

    def own_resets(self, nodes: tuple[SelfReset, ...], now: Milliseconds) -> None:
        """Record which nodes reset themselves with a watchdog when they are isolated."""
        self.membership.own_resets = nodes
        self._update_fencer(now)

    def _update_fencer(self, now: Milliseconds) -> None:
        of = self.membership.own_resets
        self.local_fencer.own_resets(
            tuple(
                WatchdogPromise(one.name, one.generation, one.after_ms, self.membership.excluded_since(one.name))
                for one in of
            ),
            now,
        )
        if not self.membership.quorum.quorate:
            self.local_fencer.quorum_lost(now)

    def peer(self, node: str, state: PeerState, own: State, now: Milliseconds) -> None:
        """Handle a change in the state of another member's controller process."""
        self.membership.peers[node] = state
        if self.membership.view is not None and own is not State.STOPPING and node != self._me:
            self.election.peer(node, state == "up", now)
            # That may end the election, whose result must be handled first. Otherwise a new round could be mistaken for
            # the one that was won.
            self._outbox.put(PeerChanged(node, state))
        if state != "up":
            self.clients.controller_away(node)

    def dc_gone(self, peer: PeerChanged, now: Milliseconds) -> bool:
        """Start a new election if `peer` reports that the DC's controller has stopped.

        Return whether an election was started.
        """
        if peer.state == "up" or peer.node != self.follower.term.dc:
            return False
        reason = f"the controller of the DC {peer.node} is {peer.state}"
        self._outbox.note("notice", "dc.gone", reason, dc=peer.node)
        self.election.next_round(reason, now)
        return True

    def _unresponsive_ms(self) -> int:
        return self._settings.unresponsive_ms(self.membership.settings.deadtime_ms)

    def paused(self, pause: Paused, state: State, now: Milliseconds) -> None:
        """Start a new election if the other members may have continued without this stalled controller.

        Otherwise the term continues. On an overloaded node, each election's join would cause the next stall.
        """
        self._outbox.note("warning", "paused", f"the controller was stalled for {pause.duration_ms} ms")
        is_still_member = self.membership.view is not None and self.membership.view.number == pause.view
        if is_still_member and pause.duration_ms < self._unresponsive_ms():
            return
        # Do not vote as acting DC, because the others may have elected a new one.
        if self.membership.view is not None and state is not State.STOPPING:
            self.election.standing = Candidacy(is_dc=False, served=0)
            self.election.next_round("paused", now)

    def was_recorded(self) -> None:
        """Remember that the DC has written the state of all current members to the CIB."""
        assert self.membership.view is not None
        self.follower.recorded = self.membership.view.members
        self.election.join_completed()

    # the executor

    def executor_gone(self, state: State, now: Milliseconds) -> None:
        """Notify the components that lrmd has exited."""
        self.node.executor_gone(leaving=state is State.STOPPING)
        self.local_fencer.executor_lost(now)
        self.fencing_checks.executor_gone()
        self._device_queries.executor_gone()
        self.clients.executor_gone()

    def ran(self, answer: Ran, now: Milliseconds) -> None:
        """Pass the result of a one-off agent call to the component that requested it."""
        if not any(part.ran(answer, now) for part in (self.local_fencer, self.fencing_checks, self._device_queries)):
            self.clients.ran(answer)

    # remote nodes

    def over_link(self, event: FromLink | LinkEnded, now: Milliseconds) -> None:
        """Dispatch a message or disconnection from a remote node.

        It goes to the component that opened the connection, which is either a reachability ping or the node's
        connection resource.
        """
        if not self.pings.on_link_event(event, now):
            self.connections.on_link_event(event, now)

    # tools

    def write_conditions(self) -> WriteConditions:
        """Return the CIB and cluster state for a dry run of writes, assuming that all members have joined the DC."""
        members, votes, quorum = tuple(self.membership.names), self.cib.voters, self.membership.quorum
        told, confirmed_in = sum(name in votes for name in members), self._replica.point.stamp.view
        role = dc_role(self.follower.term, members, votes, quorum, told=told, confirmed_in=confirmed_in)
        return self._replica.write_conditions(role)

    def on_client_request(self, event: ClientAsked, now: Milliseconds) -> None:
        """Dispatch a local client's request to the responsible component."""
        match event.request:
            case FenceHistory() as wanted:
                self._outbox.put(ToClient(event.client, self.local_fencer.history(wanted, event.user, now)))
            case QueryDevices() as query:
                self._device_queries.submit(event, query, now, has_executor=self.fencing_checks.has_executor)
            case UpdateAttribute(lifetime="reboot") | QueryPrivate() as about_attributes:
                self.private.submit(event, about_attributes, now)
            case _:
                self.clients.submit(event, now)

    def forwarded(self, sender: str, message: Forward | ForwardAnswer, now: Milliseconds) -> bool:
        """Handle a client request that another node forwarded to this node, or another node's reply to a local client.

        Return False if the message must be handled by the DC logic instead.
        """
        match message:
            case Forward(number, QueryNode() as request, user):
                self._outbox.send(sender, self.clients.read(number, request, user))
            case Forward(number, CheckFencing() as request):
                self.fencing_checks.submit(sender, number, request, self.local_fencer.resets, now)
            case Forward(number, request, _, asker) if isinstance(request, NodeTask):
                self._outbox.put(RunNodeTask(sender, number, request, asker))
            case ForwardAnswer(number) if number >= 0:
                self.clients.on_reply(message)
                self.private.on_reply(sender, message)
            case _:
                return False
        return True

    # other members

    def on_message(self, sender: str, message: ToMember, now: Milliseconds) -> None:
        """Dispatch a message from the DC or another member to the responsible component."""
        match message:
            case Vote():
                self.election.received(sender, message, now)
            case FetchCib(term):
                if term == self.follower.term:
                    document = self.cib.document.to_compact_bytes()
                    self._outbox.send(sender, CibHere(term, document, self.cib.point(), self.local_replica.settled))
            case JoinAck(term):
                if self.follower.acknowledged(message):
                    self.local_fencer.wants_history((sender,), now)
                    self.local_replica.role(member_role(term, self.cib.voters, self.membership.quorum), now)
            case StartStateSettled():
                self.follower.start_state = ""
                self._outbox.put(message)
            case DcStatus():
                self.local_replica.save_commit_mark(message.commit_mark)
                if self.follower.dc_status(sender, message, now) and self.follower.is_recorded:
                    self.was_recorded()
            case PrivateChanged():
                self.follower.private_changed(message)
            case Dampened():
                self.private.dampened(message)
            case Order() | CancelOrder() | ForgetOrder() | LeaveOrder():
                self.follower.handle_request(sender, message, now)
            case ToRemote():
                if self.follower.serving and sender == self.follower.term.dc:
                    self.connections.relay(message)
            case TryToReach(node, _, asker, for_ms) if asker == self._me and for_ms:
                self.connections.passed_on(node, now)
            case TryToReach():
                self.pings.start(message, now)
            case Reached(node):
                self.connections.reached(sender, node, now)
                self.local_fencer.remote_answered(node, now)
            case FilesOrder(term):
                if term == self.follower.term:
                    self.files.handle_request(message)
            case Recorded(keys):
                self.node.recorder.recorded(keys)
            case ReplicaEnvelope(inner):
                self.local_replica.peer(sender, inner, now)
            case FencerEnvelope(inner):
                self.local_fencer.peer(sender, inner, now)
            case _:
                assert_never(message)

    # time

    def expired(self, timer: Timer, state: State, now: Milliseconds, *, is_dc: bool) -> None:
        """Dispatch an expired timer to the component that set it."""
        match timer.whose:
            case TimerOwner.ELECTION:
                self.election.expired(now)
            case TimerOwner.RECORDER:
                self.node.recorder.expired(now, has_dc=self.follower.serving)
            case TimerOwner.REMOTE if timer == LINK_BEAT_TIMER:
                self.connections.beat(now)
            case TimerOwner.REMOTE:
                (self.pings if timer == PING_TIMER else self.connections).advance(now)
            case TimerOwner.TOOLS if timer.of() == PRIVATE_TIMER:
                self.private.expired(*timer.about)
            case TimerOwner.TOOLS:
                self.clients.expired(*timer.about)
            case TimerOwner.LEAVING if timer == LEAVE_TIMER:
                self.leaving.on_timer(now)
            case TimerOwner.LEAVING:
                if self.membership.view is None:
                    # This timer runs only with fencing, so no other node can take over the skipped resources.
                    skip = unmanaged_among(self.cib.document, self._me, self.node.active.names())
                    self.node.local_stop.begin("this node is not a cluster member", skip=skip)
            case TimerOwner.MEMBER if timer == OFFER_TIMER:
                if state is State.PENDING and self.follower.term == NO_TERM:
                    self.election.next_round("the newly elected DC did not invite this node to join", now)
            case TimerOwner.MEMBER:
                if not is_dc and self.membership.view is not None and self.follower.is_dc_silent(now):
                    self.election.next_round(f"the DC {self.follower.term.dc} is not responding", now)
