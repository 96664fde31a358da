"""The controller's core, which routes events between the local member and, while this node is DC, its term.

The safety argument in docs/design/election.md relies on these rules:

- `handle` processes one event and returns its effects in order. Components share an outbox, which is emptied before
  anything else happens. Each effect goes to another component or to the I/O shell.
- The state machine (`crmd.states`) begins and ends terms. A DC's pending effects are discarded when its term ends.
- Messages to the local node are handled like all others, so the DC treats itself as an ordinary member.
- A message is sent and accepted only in the view that it belongs to.
"""

from __future__ import annotations

from collections import deque
from typing import assert_never

from msgspec.structs import replace

from cib.document import Document
from cib.replica import Replica
from cib.replication.background_validation import DocumentRead, Examined, TriedOut
from cib.replication.dry_run import WriteConditions
from cib.replication.events import TIMER_PREFIX, Persisted, PersistFailed, RoleChanged
from crmd import status_warnings
from crmd.dc import draining_nodes
from crmd.dc.client_requests import fencing_reply
from crmd.dc.coordinator import Coordinator
from crmd.dc.join import JOIN_TIMER
from crmd.dc.outbox import Happened
from crmd.dc_term import DcTerm, EarlierTerms
from crmd.events import (
    CibPatched,
    CibReplaced,
    ClientAsked,
    ControllerSettings,
    Effect,
    Event,
    ExecutorConnected,
    ExecutorGone,
    FromExecutor,
    FromHeartbeat,
    FromLink,
    HeartbeatGone,
    LinkEnded,
    NodeTaskDone,
    Paused,
    SbdChecked,
    Scheduled,
    ScheduleFailed,
    StateChanged,
    ToHeartbeat,
    WallClock,
)
from crmd.local_cib_replica import (
    CibAdopted,
    CibEffect,
    ConfigurationHere,
    DcWrite,
    MarkWrite,
    NodesCommitted,
    OthersChanged,
    ReplicaInStep,
    WriteEnded,
)
from crmd.local_member import LocalMember, PartEffect, PeerChanged
from crmd.member.dc_acceptance import OfferVerdict
from crmd.member.dc_follower import OFFER_TIMER, SILENCE_TIMER, LetGo
from crmd.member.election import (
    VOTE_TIMER,
    Candidacy,
    ElectionEffect,
    LostElection,
    RoundBegan,
    VotedLate,
    WonElection,
)
from crmd.member.local_executor import RanHere, TableHere
from crmd.member.local_fencer import FencingOver
from crmd.member.local_resource_stop import LEAVE_TIMER, EverythingStopped
from crmd.member.remote_connections import SEARCH_TIMER
from crmd.messages import (
    ClusterState,
)
from crmd.outbox import Common, Outbox, SendToMembers, TellDc, take
from crmd.peer_messages import (
    ABILITIES,
    NO_TERM,
    CibHere,
    FilesAnswer,
    Forward,
    ForwardAnswer,
    JoinConfirm,
    JoinRequest,
    Offer,
    OfRemote,
    OrderDone,
    PeerMessage,
    PeerMessageError,
    Reached,
    Refuse,
    Results,
    Term,
    VotersCommitted,
    decode,
    encode,
)
from crmd.serving.requests import ToolWrite
from crmd.states import FsaAction, FsaInput, State, StateMachine
from crmd.timers import TimerOwner, Timers, timer_of
from heartbeat.file_changes import ReloadResult
from heartbeat.messages import (
    Delivered,
    HeartbeatToController,
    Member,
    MembersSilent,
    NodeList,
    NodesAwaited,
    NodesEmptying,
    PeerProcess,
    QuorumChanged,
    SelfResets,
    SettingsChanged,
    StillHere,
    StopRequested,
    TcpUnavailable,
    Transmit,
    ViewInstalled,
    ViewLost,
    Welcome,
)
from ipc.status_notices import OTHER, TCP_UNAVAILABLE, Notices, Topic
from ipc.time_units import Milliseconds
from ipc.timers import CancelTimer, SetTimer, TimerFired
from stonith.events import PowerTested
from stonith.fencer import Fencer

_PEER_TIMEOUTS = (VOTE_TIMER, OFFER_TIMER, SILENCE_TIMER, JOIN_TIMER, SEARCH_TIMER)


class Controller:
    """The decision logic of `crmd`, which performs no I/O.

    It contains the controller's state machine and the components that run on every node. While this node is the DC, it
    also contains the components that run only on the DC.
    """

    def __init__(self, settings: ControllerSettings, replica: Replica, fencer: Fencer, now: Milliseconds) -> None:
        self._me = settings.node
        self._settings = settings
        self._now = now
        self._offset_ms = 0
        """Wall clock minus monotonic clock."""
        self._machine = StateMachine()
        self._effects: list[Effect] = []
        self._timers = Timers()
        self._inbox: deque[PeerMessage] = deque()
        """Messages that this node sent to itself."""
        self._outbox: Outbox[PartEffect] = Outbox()
        self._member = LocalMember(self._outbox, settings, replica, fencer, now, self._all_joined, self._is_recorded)
        self._dc: DcTerm | None = None
        self._handover = EarlierTerms(settings.last_transition)
        self._published_state: ClusterState | None = None
        self._tcp_unavailable = TcpUnavailable()

    # Public interface

    def handle(self, event: Event, now: Milliseconds) -> list[Effect]:
        """Process one event and return the resulting effects (I/O requests), which the caller must perform in order."""
        member = self._member
        self._now = now
        member.cib.wall = (now + self._offset_ms) // 1000
        self._dispatch(event)
        self._flush_outbox()
        self._settle()
        if member.local_fencer.fenced_alive_reason:
            member.leaving.fenced_alive(member.local_fencer.fenced_alive_reason)
        if member.leaving.due and self.state is not State.STOPPING:
            self._input(FsaInput.LEAVE)
        member.leaving.report_progress(gone=self.state is State.STOPPING)
        if (state := self.cluster_state()) != self._published_state:
            self._published_state = state
            self._outbox.put(StateChanged(state))
        if member.lease_requests.review(now, is_idle=state.idle):
            self._outbox.put(ToHeartbeat(self.keepalive()))
        self._flush_outbox()
        effects, self._effects = self._effects, []
        return effects

    @property
    def document(self) -> Document:
        """The local copy of the CIB."""
        return self._member.cib.document

    def write_conditions(self) -> WriteConditions:
        """Return a copy of the CIB and cluster state, against which a dry run can test whether writes would be
        accepted.
        """
        return self._member.write_conditions()

    @property
    def state(self) -> State:
        """The current state of the controller's state machine."""
        return self._machine.state

    @property
    def is_dc(self) -> bool:
        """Whether this node is the acting DC."""
        return self._dc is not None

    @property
    def dc(self) -> str:
        """The name of the DC that this node has joined, or an empty string."""
        follower = self._member.follower
        return follower.term.dc if follower.serving else ""

    @property
    def fencing(self) -> bool:
        """Whether fencing is enabled in the local CIB."""
        return self._member.cib.options().stonith_enabled

    @property
    def counts_on_watchdogs(self) -> bool:
        """Whether the local CIB enables watchdog fencing, in which lost nodes are assumed to reset themselves."""
        return self.fencing and self._member.cib.options().watchdog_timeout_ms != 0

    @property
    def pending_edits(self) -> dict[str, str]:
        """The number of pending edits of cib.xml, for each member that has reported any."""
        return self._member.follower.private.values_named(status_warnings.PENDING_EDITS)

    def keepalive(self) -> StillHere:
        """Return the periodic message to the heartbeat daemon."""
        cib, membership = self._member.cib, self._member.membership
        absent = sorted({*cib.voters, *membership.generations}.difference(membership.names))
        down = tuple(name for name in absent if name in membership.left or cib.is_recorded_down(name))
        lease = self._member.lease_requests
        return StillHere(
            self.fencing,
            self.counts_on_watchdogs,
            self.dc,
            down,
            lease.request,
            lease.released_in,
            barred=self._member.local_fencer.bars if self._member.is_welcomed else None,
        )

    @property
    def timers(self) -> tuple[SetTimer, ...]:
        """The pending timers, earliest first."""
        return self._timers.waiting

    # Cluster state, which comes from the local DC or from the last status that the DC sent

    def cluster_state(self) -> ClusterState:
        """Return the controller's state as it is reported to clients."""
        membership, status, dc = self._member.membership, self._member.follower.status, self._dc
        version = self.document.version
        if dc is not None or status is None:
            notices = self._notices()
            texts, topics = tuple(notices), tuple(notices.values())
        else:
            texts, topics = status.advice, status.topics
        return ClusterState(
            id=0,
            node=self._me,
            dc=self.dc,
            fsa_state=self.state.value,
            view=membership.view.number if membership.view is not None else 0,
            members=membership.names,
            quorate=membership.quorum.quorate,
            quorum_basis=membership.quorum.basis,
            config_writes=self._allows_writes,
            cib_version=(version.admin_epoch, version.epoch, version.num_updates),
            advice=texts,
            topics=topics,
            idle=dc.coordinator.idle(self.state) if dc is not None else status is not None and status.idle,
            all_know=ABILITIES if self._all_joined() else (),
            node_ids=membership.settings.node_ids,
        )

    @property
    def _allows_writes(self) -> bool:
        return self._member.membership.quorum.allows_writes(self._member.local_replica.point.stamp.view)

    def _notices(self) -> Notices:
        """Return the notices that this node adds to the cluster status display."""
        membership, dc, options = self._member.membership, self._dc, self._member.cib.options()
        waiting_for = draining_nodes.drain_notices(membership.draining, fencing=options.stonith_enabled)
        waiting_for += status_warnings.failed_stops(membership.stop_failed, fencing=options.stonith_enabled)
        notices = dict.fromkeys(waiting_for, OTHER) | status_warnings.cluster_notices(
            options,
            self._member.cib.quorum_policy(),
            membership.settings,
            replace(membership.quorum, config_writes=self._allows_writes),
            self._member.cib.voters,
            membership.names,
            dc.coordinator.join.waiting() if dc is not None else self._member.election.waits_for,
            dc.coordinator.advice if dc is not None else {},
        )
        notices |= status_warnings.startup_notices(membership.startup_wait, membership.quorum)
        notices |= status_warnings.bar_notices(self._member.local_fencer.bars, self._member.local_fencer.sbd_devices)
        if peers := self._tcp_unavailable.peers:
            notices[self._tcp_unavailable.describe(self._me)] = Topic(TCP_UNAVAILABLE, peers)
        return notices | status_warnings.edit_notices(edits) if (edits := self.pending_edits) else notices

    def _all_joined(self) -> bool:
        if self._dc is not None:
            return self._dc.coordinator.join.all_reported
        follower = self._member.follower
        return follower.serving and follower.status is not None and bool(follower.status.all_know)

    def _is_recorded(self) -> bool:
        return self.is_dc or self._member.follower.is_recorded

    # events

    def _dispatch(self, event: Event) -> None:
        now, member, dc = self._now, self._member, self._dc
        match event:
            case FromHeartbeat(message):
                self._from_heartbeat(message)
            case HeartbeatGone():
                member.messaging_died(now)
            case ExecutorConnected():
                member.node.executor_connected()
                self._executor_replaced()
                member.local_fencer.executor_connected()
                member.fencing_checks.executor_connected()
            case FromExecutor(message):
                member.node.from_executor(message, now)
            case ExecutorGone():
                member.executor_gone(self.state, now)
            case FromLink() | LinkEnded():
                member.over_link(event, now)
            case Scheduled(request, graph, notes, plans, topics):
                if dc is not None:
                    dc.coordinator.scheduled(request, graph, notes, plans, topics, self.state, now)
            case ScheduleFailed(request, reason):
                if dc is not None:
                    dc.coordinator.schedule_failed(request, reason, now)
            case ClientAsked():
                member.on_client_request(event, now)
            case Persisted() | PersistFailed() | Examined() | TriedOut() | DocumentRead():
                member.local_replica.done(event, now)
            case NodeTaskDone(sender, number, reply):
                self._outbox.send(sender, ForwardAnswer(number, reply))
            case SbdChecked(device, is_watched):
                life = member.membership.last_seen(self._me)
                member.local_fencer.power_tested(PowerTested(device, self._me, life, is_watched), now)
            case WallClock(offset_ms):
                self._offset_ms = offset_ms
                member.cib.wall = (now + offset_ms) // 1000
                if dc is not None:
                    dc.coordinator.set_wall_offset(offset_ms)
            case Paused():
                member.paused(event, self.state, now)
            case TimerFired(name):
                self._timer(name)
            case _:
                assert_never(event)

    def _executor_replaced(self) -> None:
        """Report the state of all local resources to the DC after the executor has restarted.

        Requests and results may have been lost in the restart. During an election or a join, the report waits until
        this node begins its term or would confirm the join.
        """
        node, follower = self._member.node, self._member.follower
        if not node.has_unreported_state:
            return
        if self._dc is not None:
            follower.wait_for_table(self._dc.term)
        elif follower.serving:
            self._join_again()

    def _join_again(self) -> None:
        self._member.follower.join_again()
        self._input(FsaInput.OFFER)

    def _complete_join(self) -> None:
        """Confirm the join, or repeat it if the DC lacks the current executor's state."""
        if self._member.node.has_unreported_state:
            self._join_again()
        else:
            self._input(FsaInput.JOINED)

    def _from_heartbeat(self, message: HeartbeatToController) -> None:
        now, member, dc = self._now, self._member, self._dc
        match message:
            case Welcome():
                member.welcomed(message, self.state, now)
            case ViewInstalled():
                member.installed(message, now)
            case ViewLost(reason):
                if self.state is not State.STOPPING:
                    member.lost(reason, now)
            case QuorumChanged(quorum):
                member.quorum_changed(quorum, now)
                if dc is not None:
                    dc.quorum_changed(quorum, self.state, now)
            case PeerProcess(node, peer_state):
                member.peer(node, peer_state, self.state, now)
            case NodesEmptying(nodes, stop_failed, drained):
                member.membership.draining, member.membership.stop_failed = nodes, stop_failed
                member.membership.drained = drained
                if dc is not None:
                    dc.on_nodes_draining(nodes, now)
            case MembersSilent(silent):
                member.local_fencer.silence_changed(silent, now)
            case NodesAwaited():
                member.membership.startup_wait = message
            case SelfResets(nodes):
                member.own_resets(nodes, now)
                if dc is not None and nodes:
                    dc.coordinator.record_watchdog_fencing(now)
            case SettingsChanged(settings):
                member.membership.settings = settings
                member.cib.apply_settings(settings)
            case TcpUnavailable():
                self._tcp_unavailable = message
            case StopRequested(reason):
                member.leaving.request(reason, now)
            case ReloadResult():
                member.files.on_result(message, member.follower.term, member.local_replica.disk_failure)
            case Delivered(sender, view, payload):
                self._delivered(sender, view, payload)
            case _:
                pass

    def _timer(self, name: str) -> None:
        now, timer, member = self._now, timer_of(name), self._member
        if timer in _PEER_TIMEOUTS and (again := self._timers.postpone(name, now)) is not None:
            self._effects.append(again)
            return
        self._timers.fired(name)
        if timer is None:
            core = member.local_replica if name.startswith(TIMER_PREFIX) else member.local_fencer
            core.fired(name, now)
        elif timer.whose is not TimerOwner.DC:
            member.expired(timer, self.state, now, is_dc=self.is_dc)
        elif self._dc is not None:
            self._dc.expired(timer, self.state, self._notices, now)

    # Effects of the components

    def _flush_outbox(self) -> None:
        """Perform the effects, such as messages and CIB writes, that the controller's components have queued, in order.

        If one effect produces new effects, they are performed before the rest of the queue.
        """
        for effect in take(self._outbox):
            self._perform(effect)
            if self._outbox.effects:
                self._flush_outbox()

    def _settle(self) -> None:
        """Deliver the messages that this node sent to itself and run the DC's next steps, until nothing is
        left to do.
        """
        while True:
            if self._member.local_fencer.has_outdated_options:
                self._configure_fencer()
            self._member.advance(self._now)
            self._flush_outbox()
            self._perform_dc()
            if self._inbox:
                self._peer_message(self._me, self._inbox.popleft())
                self._flush_outbox()
                continue
            if self._dc is None:
                return
            self._dc.advance(self.state, self.cluster_state, self._now)
            if not self._perform_dc() and not self._inbox:
                return

    def _perform_dc(self) -> bool:
        """Perform the effects (such as messages and CIB writes) that the DC has queued.

        Return whether there were any.
        """
        dc, done = self._dc, False
        while dc is not None and dc is self._dc and dc.perform_next(self._now):
            self._flush_outbox()
            done = True
        if self._member.local_replica.commit_due:
            self._member.local_replica.commit(self._now)
            self._flush_outbox()
            done = True
        return done

    def _perform(self, effect: Common | PartEffect) -> None:
        now, member, dc = self._now, self._member, self._dc
        match effect:
            case SendToMembers(to, message):
                self._send(to, message)
            case TellDc(message):
                # A reply is never resent, and the join request may already have listed its operation as running.
                if to_dc := (member.follower.term.dc if isinstance(message, OrderDone) else self.dc):
                    self._send((to_dc,), message)
            case Happened(happened):
                self._input(happened)
            case RoundBegan() | WonElection() | LostElection() | VotedLate():
                self._on_election_effect(effect)
            case TableHere(table):
                member.follower.on_resource_table(table, member.is_leaving)
            case RanHere(answer):
                member.ran(answer, now)
            case LetGo():
                member.leaving.let_go(effect, now)
            case EverythingStopped():
                member.leaving.everything_stopped(effect, now)
            case PeerChanged(node, peer_state):
                if not member.dc_gone(effect, now) and dc is not None:
                    dc.coordinator.peer(node, peer_state, self.state, now)
            case FencingOver(asked=asked, done=done):
                if dc is not None and asked.term == dc.term:
                    dc.on_fencing_result(effect, now)
                elif asked.origin:  # Reply even after the term has ended, because losing the fenced node ends it.
                    self._outbox.send(asked.origin, ForwardAnswer(asked.number, fencing_reply(done)))
            case ToolWrite(_, requests, user, program, force):
                member.local_replica.write(effect, requests, now, user=user, client=program, force=force)
                if dc is not None and not force:
                    dc.on_change_requested(requests, self.state, now)
            case (
                WriteEnded() | OthersChanged() | ConfigurationHere() | ReplicaInStep() | CibAdopted() | NodesCommitted()
            ):
                self._on_replica_effect(effect)
            case CibPatched(patch):
                member.follower.attribute_changes.on_cib_patched(patch, member.follower.term)
                self._effects.append(effect)
            case CibReplaced():
                member.follower.attribute_changes.on_cib_replaced(member.follower.term)
                self._effects.append(effect)
            case SetTimer() | CancelTimer():
                self._timers.record(effect)
                self._effects.append(effect)
            case _:
                self._effects.append(effect)

    def _on_election_effect(self, effect: ElectionEffect) -> None:
        match effect:
            case RoundBegan(round_, reason):
                self._outbox.note("info", "election.round", f"election round {round_}: {reason}", round=round_)
                self._input(FsaInput.ELECTION)
            case WonElection():
                self._input(FsaInput.WON)
            case LostElection(_, winner):
                self._outbox.note("info", "election.lost", f"{winner} won the DC election", dc=winner)
                self._input(FsaInput.LOST)
            case VotedLate(node, incarnation):
                if self._dc is not None:
                    self._dc.coordinator.voted_late(node, incarnation, self.state, self._now)
                elif self._member.follower.is_new_controller(node, incarnation):
                    self._member.election.next_round(f"the controller of the DC {node} restarted", self._now)

    def _on_replica_effect(self, effect: CibEffect) -> None:
        now, member, dc = self._now, self._member, self._dc
        match effect:
            case WriteEnded(DcWrite() as writer, outcome):
                if dc is not None:
                    dc.written(writer, outcome, now)
            case WriteEnded(ToolWrite(number), outcome):
                member.clients.written(number, outcome)
            case WriteEnded(MarkWrite(key), outcome):
                member.leaving.mark_written(key, outcome.text if outcome.rc else "", now)
            case OthersChanged(patch):
                member.private.changed(patch)
                if dc is not None:
                    dc.others_changed(effect, now)
            case ConfigurationHere():
                member.cib.numbers.observe(self.document)
                if dc is not None and self._allows_writes:
                    dc.coordinator.register.keep_numbers()
                if dc is not None:
                    dc.coordinator.remotes.configured(now)
                self._configure_fencer()
            case ReplicaInStep(view, round_):
                if dc is None and member.follower.in_step(view, round_):
                    self._complete_join()
            case CibAdopted(ok):
                if dc is not None:
                    dc.adopted(now, ok=ok)
            case NodesCommitted(nodes):
                if dc is not None:
                    dc.broadcast_voters(nodes)
                self._flush_outbox()
                self._set_voters(nodes)

    def _configure_fencer(self) -> None:
        if self._member.local_fencer.configure(self._now) and self._dc is not None:
            self._dc.coordinator.execution.fencings.devices_changed()

    def _set_voters(self, nodes: tuple[str, ...]) -> None:
        """Store a new list of the nodes that have a quorum vote, and pass it to the cluster stack."""
        if nodes and nodes != self._member.cib.voters:
            self._member.cib.voters = nodes
            self._outbox.put(ToHeartbeat(NodeList(nodes)))
            if self._dc is not None:
                self._dc.coordinator.take_role()

    # the state machine

    def _input(self, happened: FsaInput) -> None:
        before = self.state
        entry = self._machine.apply(happened)
        if entry.state is not before:
            self._outbox.note("info", "fsa", f"{before.value} -> {entry.state.value} ({happened.value})")
        for action in entry.actions:
            self._act(action)
            self._flush_outbox()
        if self._dc is not None and entry.state is not before:
            self._dc.coordinator.publish_status(self.state, self._notices())

    def _act(self, action: FsaAction) -> None:
        now, member = self._now, self._member
        membership, follower, election = member.membership, member.follower, member.election
        match action:
            case FsaAction.VOTE:
                view = membership.view
                assert view is not None
                follower.private.view(view.members)
                election.view(view.number, view.names, membership.controllers_up(), now)
            case FsaAction.RESIGN:
                if self._dc is not None:
                    dc, self._dc = self._dc, None
                    self._handover = dc.end()
                    member.local_replica.end_term(now)
                self._outbox.cancel(*self._timers.owned_by(TimerOwner.DC))
            case FsaAction.FORGET_DC:
                follower.forget_dc()
                member.clients.no_dc()
                member.local_replica.role(RoleChanged("none"), now)
            case FsaAction.OFFER:
                self._begin_term()
            case FsaAction.WAIT_FOR_OFFER:
                election.standing = Candidacy(is_dc=False, served=0)
                self._outbox.timer(OFFER_TIMER, now + self._settings.join_bound_ms * election.timeout_factor())
            case FsaAction.REQUEST:
                election.standing = Candidacy(is_dc=False, served=0)
                member.local_replica.role(RoleChanged("none"), now)
                member.clients.no_dc()
                self._flush_outbox()
                member.lost_peer.join_begins(set(membership.names) - {self._me})
                follower.answer_offer(member.is_leaving, now)
            case FsaAction.SERVE:
                follower.serve(quorate=membership.quorum.quorate)
                member.clients.new_dc(follower.term.dc)
                member.connections.joined(now)
            case FsaAction.FINALIZE:
                self._coordinator.finalize(now)
            case FsaAction.RECORD:
                follower.serve_oneself(quorate=membership.quorum.quorate)
                # A winner ranks as acting DC in later elections only after the members have confirmed it.
                election.standing = Candidacy(is_dc=True, served=len(self._coordinator.taking_part()))
                if self._coordinator.record(now):
                    member.connections.joined(now)
                member.was_recorded()
                if membership.own_resets:
                    self._coordinator.record_watchdog_fencing(now)
                member.clients.new_dc(self._me)
            case FsaAction.COMPUTE:
                self._coordinator.compute()
            case FsaAction.EXECUTE:
                self._coordinator.execute()
            case FsaAction.REST:
                self._coordinator.enter_idle(now)
            case FsaAction.DEPART:
                # Prevent a pending timer from starting another election round.
                election.leave()
                self._outbox.cancel(LEAVE_TIMER)
                member.local_fencer.stop_polling(now)
                number = membership.view.number if membership.view is not None else 0
                self._outbox.put(ToHeartbeat(member.leaving.stop_ready_message(number)))
            case FsaAction.INTEGRATE:
                pass
            case _:
                assert_never(action)

    def _begin_term(self) -> None:
        """Begin a term as DC after winning the election."""
        member = self._member
        assert member.membership.view is not None
        term = Term(member.membership.view.number, member.election.round, self._me)
        continuing = member.follower.served == self._handover.term != NO_TERM and not member.node.has_unreported_state
        if not member.follower.accept_oneself(term):
            # This node accepted another DC in the same round before it counted the votes.
            member.election.next_round("two nodes won the same DC election round", self._now)
            return
        member.local_fencer.wants_history(member.membership.names, self._now)
        self._dc = DcTerm(self._outbox, self._settings, member, term, self._handover)
        self._dc.coordinator.set_wall_offset(self._offset_ms)
        self._dc.begin(self._now, continuing=continuing)

    @property
    def _coordinator(self) -> Coordinator:
        assert self._dc is not None, "this node is not the DC"
        return self._dc.coordinator

    # Messages between controllers

    def _send(self, to: tuple[str, ...], message: PeerMessage) -> None:
        view = self._member.membership.view
        if view is None:
            return
        if self._me in to:
            self._inbox.append(message)
        others = tuple(name for name in to if name != self._me)
        if others or not to:
            self._effects.append(ToHeartbeat(Transmit(others, view.number, encode(message))))

    def _delivered(self, sender: Member, view: int, payload: bytes) -> None:
        current = self._member.membership.view
        if current is None or view != current.number or self.state is State.STOPPING:
            return
        try:
            message = decode(payload)
        except PeerMessageError as error:
            self._outbox.note("warning", "peer.garbled", f"dropped an invalid message from {sender.name}: {error}")
            return
        self._member.follower.record_activity(sender.name, self._now)
        self._peer_message(sender.name, message)

    def _peer_message(self, sender: str, message: PeerMessage) -> None:
        now, member, dc = self._now, self._member, self._dc
        match message:
            case Offer():
                self._offered(sender, message)
            case Refuse(term, accepted):
                if dc is not None and term == dc.term != accepted:
                    member.election.next_round(f"{sender} has accepted another DC", now)
            case VotersCommitted(term, nodes):
                if term == member.follower.term:
                    self._set_voters(nodes)
            case Forward() | ForwardAnswer():
                if not member.forwarded(sender, message, now) and dc is not None:
                    dc.on_message(sender, message, self.state, now)
            case JoinRequest() | CibHere() | JoinConfirm() | OrderDone() | Results() | FilesAnswer() | OfRemote():
                if dc is not None:
                    dc.on_message(sender, message, self.state, now)
            case Reached(node) if dc is not None:
                dc.coordinator.remotes.reached(sender, node, now)
                member.on_message(sender, message, now)
            case _:
                member.on_message(sender, message, now)

    def _offered(self, sender: str, offer: Offer) -> None:
        follower, election = self._member.follower, self._member.election
        if offer.term.round < election.round:
            follower.refuse(sender, offer.term, "a join offer")
            return
        if offer.term.round > election.round:
            # Enter the offer's round first, which discards all state of the previous DC, including its offers.
            election.accept(offer.term.round, self._now)
            self._flush_outbox()
        if follower.judge_offer(sender, offer) is OfferVerdict.REFUSE:
            if self._dc is not None and offer.term.round == self._dc.term.round:
                election.next_round("two nodes claim to be DC in the same election round", self._now)
            return
        election.accept(offer.term.round, self._now)
        self._flush_outbox()
        self._input(FsaInput.OFFER)
