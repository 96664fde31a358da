"""The controller of one node: its parts, and who of them hears of what.

`handle` takes one event and returns effects in order. Each part owns its state and has one job. What a part asks for is
in the outbox that they share, and is done before anything else goes on: given to another part here, or to the shell.
Messages of this node to itself take the way of all others, so that a DC treats itself as any member.
"""

from __future__ import annotations

from collections import deque
from typing import assert_never

from cib.document import Document
from cib.replica import Replica
from cib.replication.events import TIMER_PREFIX, RoleChanged
from crmd.cib_side import (
    CibAdopted,
    CibEffect,
    CibSide,
    ConfigurationHere,
    DcWrite,
    MarkWrite,
    NodesCommitted,
    NodeWrite,
    OthersChanged,
    ReplicaInStep,
    ToolWrite,
    WriteEnded,
    member_role,
)
from crmd.dc.coordinator import Coordinator
from crmd.dc.emptying import holds_back
from crmd.dc.outbox import Happened
from crmd.events import (
    Answer,
    ClientAsked,
    ControllerSettings,
    DoErrand,
    Effect,
    ErrandDone,
    Event,
    ExecutorConnected,
    ExecutorGone,
    FromExecutor,
    FromHeartbeat,
    FromStore,
    HeartbeatGone,
    Paused,
    Scheduled,
    ScheduleFailed,
    ToHeartbeat,
    WallClock,
    WorkedApart,
)
from crmd.leaving import Leaving
from crmd.member.allegiance import Verdict
from crmd.member.election import (
    Election,
    ElectionEffect,
    Lost,
    RoundBegan,
    Standing,
    VotedLate,
    Won,
)
from crmd.member.fence_side import FenceSide, FencingOver
from crmd.member.fencing_checks import FencingChecks
from crmd.member.files_side import FilesSide
from crmd.member.member_side import OFFER_TIMER, LetGo, MemberSide
from crmd.member.membership import Membership
from crmd.member.node_side import NodeEffect, NodeSide, RanHere, TableHere
from crmd.member.shutdown import LEAVE_TIMER, EverythingStopped
from crmd.messages import (
    CheckFencing,
    ClusterState,
    Errand,
    Failed,
    FenceHistory,
    QueryNode,
    QueryPrivate,
    UpdateAttribute,
)
from crmd.office import Office
from crmd.outbox import Common, Outbox, Say, TellDc, take
from crmd.peer_messages import (
    FENCING_CHECKS,
    NO_TERM,
    CancelOrder,
    CibHere,
    DcStatus,
    FetchCib,
    FilesAnswer,
    FilesOrder,
    ForgetOrder,
    Forward,
    ForwardAnswer,
    JoinAck,
    JoinConfirm,
    JoinRequest,
    LeaveOrder,
    OfFencer,
    Offer,
    OfReplica,
    Order,
    OrderDone,
    PeerMessage,
    PeerMessageError,
    PrivateChanged,
    Recorded,
    Refuse,
    Results,
    Vote,
    VotersCommitted,
    decode,
    encode,
)
from crmd.recorded.cib_view import CibView
from crmd.reports import Reports
from crmd.serving.private_requests import PRIVATE_TIMER, PrivateRequests
from crmd.serving.requests import Clients, WriteForTool
from crmd.states import Action, Input, State, StateMachine
from crmd.timers import Timers, Whose, timer_of
from crmd.views import PeerChanged, Views
from heartbeat.file_changes import FilesTaken
from heartbeat.messages import (
    Delivered,
    HeartbeatToController,
    Member,
    NodeList,
    NodesEmptying,
    PeerProcess,
    QuorumChanged,
    SelfResets,
    StopReady,
    StopRequested,
    Transmit,
    ViewInstalled,
    ViewLost,
    Welcome,
)
from ipc import exit_codes
from ipc.timers import CancelTimer, SetTimer, TimerFired
from ipc.units import Milliseconds
from stonith.fencer import Fencer

PartEffect = ElectionEffect | NodeEffect | CibEffect | FencingOver | LetGo | WriteForTool | Happened | PeerChanged
"""What one part says to another."""


class Controller:
    """Owns the state machine, and the paths between the parts."""

    def __init__(self, settings: ControllerSettings, replica: Replica, fencer: Fencer, now: Milliseconds) -> None:
        me = self._me = settings.node
        self._settings = settings
        self._now = now
        self._offset_ms = 0
        self._machine = StateMachine()
        self._effects: list[Effect] = []
        self._timers = Timers()
        self._inbox: deque[PeerMessage] = deque()
        """Messages of this node to itself."""
        outbox: Outbox[PartEffect] = Outbox()
        self._outbox = outbox
        self._cib = CibView(replica)
        self._membership = Membership()
        self._cib_side = CibSide(outbox, replica, self._cib)
        self._election = Election(outbox, me, settings.incarnation, now, settings.vote_bound_ms)
        self._node = NodeSide(outbox, me, settings.resend_ms)
        self._member = MemberSide(outbox, me, settings.incarnation, self._node, self._cib, settings.beat_ms)
        self._fence_side = FenceSide(outbox, fencer, self._cib, self._node.open_orders)
        self._fencing_checks = FencingChecks(outbox, me, self._cib, self._membership, self._node.open_orders)
        self._files = FilesSide(outbox)
        self._office = Office(
            outbox,
            settings,
            now,
            self._membership,
            self._election,
            self._member,
            self._cib,
            self._cib_side,
            self._fence_side,
        )
        self._clients = Clients(
            outbox,
            me,
            settings.incarnation,
            self._cib,
            self._membership,
            self._node.open_orders,
            self._office.all_know,
            lambda: self.is_dc or self._member.is_recorded,
        )
        self._private = PrivateRequests(outbox, me, self._cib, self._membership, self._member, self._clients)
        self._views = Views(
            outbox,
            me,
            self._machine,
            self._membership,
            self._election,
            self._node,
            self._member,
            self._cib,
            self._fence_side,
            self._office,
        )
        self._leaving = Leaving(
            outbox,
            settings,
            self._membership,
            self._node,
            self._member,
            self._cib,
            self._cib_side,
            self._office.all_know,
        )
        self._reports = Reports(outbox, me, self._membership, self._member, self._cib, self._office)

    # the door

    def handle(self, event: Event, now: Milliseconds) -> list[Effect]:
        """Take one event; the effects are to be performed in their order."""
        self._now = now
        self._cib.wall = (now + self._offset_ms) // 1000
        self._take(event)
        self._carry_out()
        self._settle()
        if self._fence_side.own_end:
            self._leaving.fenced_alive(self._fence_side.own_end)
        if self._leaving.due and self.state is not State.STOPPING:
            self._input(Input.LEAVE)
        self._leaving.tell_waits(gone=self.state is State.STOPPING)
        self._reports.tell(self.state)
        self._carry_out()
        effects, self._effects = self._effects, []
        return effects

    @property
    def document(self) -> Document:
        """The CIB as it is here."""
        return self._cib.document

    @property
    def state(self) -> State:
        """The state of the state machine."""
        return self._machine.state

    @property
    def is_dc(self) -> bool:
        """Whether this node is the acting DC."""
        return self._office.dc is not None

    @property
    def dc(self) -> str:
        """The node that decides; empty: there is none that this one serves."""
        return self._member.term.dc if self._member.serving else ""

    @property
    def fencing(self) -> bool:
        """Whether the cluster fences, as this node's replica has it."""
        return self._cib.options().stonith_enabled

    @property
    def counts_on_watchdogs(self) -> bool:
        """Whether lost nodes are to reset themselves, as this node's replica has it."""
        return self.fencing and self._cib.options().watchdog_timeout_ms != 0

    def cluster_state(self) -> ClusterState:
        """The controller's state as tools see it."""
        return self._reports.cluster_state(self.state)

    def _take(self, event: Event) -> None:
        now, dc = self._now, self._office.dc
        match event:
            case FromHeartbeat(message):
                self._from_heartbeat(message)
            case HeartbeatGone():
                self._files.messaging_died()
                self._leaving.forget()
                self._views.messaging_died(now)
            case ExecutorConnected():
                self._node.executor_connected()
                self._executor_replaced()
                self._fence_side.executor_connected()
                self._fencing_checks.executor_connected()
            case FromExecutor(message):
                self._node.from_executor(message, now)
            case ExecutorGone():
                self._node.executor_gone(leaving=self.state is State.STOPPING)
                self._fence_side.executor_lost(now)
                self._fencing_checks.executor_gone()
                self._clients.executor_gone()
            case Scheduled(request, graph, notes, plans):
                if dc is not None:
                    dc.scheduled(request, graph, notes, plans, self.state)
            case ScheduleFailed(request, reason):
                if dc is not None:
                    dc.schedule_failed(request, reason, now)
            case ClientAsked(request=FenceHistory() as wanted):
                self._outbox.put(Answer(event.client, self._fence_side.history(wanted, event.user, now)))
            case ClientAsked(request=CheckFencing(id=number)) if not self._office.all_know(FENCING_CHECKS):
                text = "this takes a cluster whose members are all up, have joined, and are of a version that can do it"
                self._outbox.put(Answer(event.client, Failed(number, exit_codes.UNAVAILABLE, text)))
            case ClientAsked(request=UpdateAttribute(lifetime="reboot") | QueryPrivate() as about_attributes):
                self._private.asked(event, about_attributes, now)
            case ClientAsked():
                self._clients.asked(event, now)
            case FromStore(store_event):
                self._cib_side.stored(store_event, now)
            case WorkedApart(result):
                self._cib_side.worked_apart(result, now)
            case ErrandDone(sender, number, reply):
                self._outbox.say(sender, ForwardAnswer(number, reply))
            case WallClock(offset_ms):
                self._offset_ms = offset_ms
                self._cib.wall = (now + offset_ms) // 1000
                self._office.set_wall_offset(offset_ms)
            case Paused(duration_ms):
                # Whatever it decided before may be out of date: a new round, before anything that came meanwhile.
                self._outbox.note("warning", "paused", f"this controller did not run for {duration_ms} ms")
                # Nor does it claim to be DC: the others may have one by now.
                if self._membership.view is not None and self.state is not State.STOPPING:
                    self._election.standing = Standing(is_dc=False, served=0)
                    self._election.next_round("paused", now)
            case TimerFired(name):
                self._timer(name)
            case _:
                assert_never(event)

    def _executor_replaced(self) -> None:
        """A new lrmd may have lost what the old one was asked: the DC is told all that it has."""
        if not self._node.replaced:
            return
        self._node.replaced = False
        if self._office.dc is not None:
            self._member.wait_for_table(self._office.dc.term)
        elif self._member.serving:
            self._member.join_again()
            self._input(Input.OFFER)

    # what the parts ask for

    def _carry_out(self) -> None:
        """Do all that was asked for, in order; what comes of one thing is done before the next."""
        for effect in take(self._outbox):
            self._perform(effect)
            if self._outbox.effects:
                self._carry_out()

    def _settle(self) -> None:
        """Let the DC do what it can, until nothing is left to do here."""
        while True:
            self._member.tell_of_fencing(self._fence_side.known(self._membership.lives))
            self._fencing_checks.give_way(self._member.fencing.resets)
            self._private.go_on(self._now)
            self._clients.go_on()
            self._carry_out()
            self._perform_dc()
            if self._inbox:
                self._peer_message(self._me, self._inbox.popleft())
                self._carry_out()
                continue
            dc = self._office.dc
            if dc is None:
                return
            if not holds_back(self._membership.emptying, self.state, fencing=self.fencing):
                dc.advance(self.state, self._now)
            if self.state in (State.POLICY_ENGINE, State.TRANSITION_ENGINE, State.IDLE):
                dc.clients.serve(self._now)
            if dc.clients.waiting and dc.idle(self.state):
                dc.clients.idle(self.cluster_state())
            if not self._perform_dc() and not self._inbox:
                return

    def _perform_dc(self) -> bool:
        """Do what the DC asks for; False if that was nothing. What a DC asked for ends with its term."""
        dc, done = self._office.dc, False
        while dc is self._office.dc and self._office.perform_next(self._now):
            self._carry_out()
            done = True
        if self._cib_side.commit_due:
            self._cib_side.commit(self._now)
            self._carry_out()
            done = True
        return done

    def _perform(self, effect: Common | PartEffect) -> None:
        now = self._now
        match effect:
            case Say(to, message):
                self._say(to, message)
            case TellDc(message):
                if self._member.serving:
                    self._say((self._member.term.dc,), message)
            case Happened(happened):
                self._input(happened)
            case RoundBegan() | Won() | Lost() | VotedLate():
                self._of_election(effect)
            case TableHere(table):
                self._member.table_here(table, bool(self._leaving.reason))
            case RanHere(answer):
                if not self._fence_side.ran(answer, now) and not self._fencing_checks.ran(answer, now):
                    self._clients.ran(answer)
            case LetGo():
                self._leaving.let_go(effect, now)
            case EverythingStopped():
                self._leaving.everything_stopped(effect, now)
            case PeerChanged():
                self._views.peer_changed(effect, now)
            case FencingOver():
                self._office.fencing_over(effect, now)
            case WriteForTool(number, requests, user, program, force):
                self._cib_side.write(ToolWrite(number), requests, now, user=user, client=program, force=force)
            case WriteEnded():
                self._write_ended(effect)
            case OthersChanged():
                self._office.others_changed(effect, now)
            case ConfigurationHere():
                self._cib.numbers.look(self.document)
                if self._office.dc is not None and self._membership.quorum.config_writes:
                    self._office.dc.register.keep_numbers()
                if self._fence_side.configure(now) and self._office.dc is not None:
                    self._office.dc.execution.fencings.devices_changed()
            case ReplicaInStep(view, round_):
                if self._office.dc is None and self._member.in_step(view, round_):
                    self._input(Input.JOINED)
            case CibAdopted(ok):
                self._office.adopted(now, ok=ok)
            case NodesCommitted(nodes):
                self._office.tell_voters(nodes)
                self._carry_out()
                self._voters(nodes)
            case SetTimer() | CancelTimer():
                self._timers.asked(effect)
                self._effects.append(effect)
            case _:
                self._effects.append(effect)

    def _say(self, to: tuple[str, ...], message: PeerMessage) -> None:
        """Nothing is sent outside a view."""
        view = self._membership.view
        if view is None:
            return
        if self._me in to:
            self._inbox.append(message)
        others = tuple(name for name in to if name != self._me)
        if others or not to:
            self._effects.append(ToHeartbeat(Transmit(others, view.number, encode(message))))

    def _of_election(self, effect: ElectionEffect) -> None:
        match effect:
            case RoundBegan(round_, reason):
                self._outbox.note("info", "election.round", f"election round {round_}: {reason}", round=round_)
                self._input(Input.ELECTION)
            case Won():
                self._input(Input.WON)
            case Lost(_, winner):
                self._outbox.note("info", "election.lost", f"{winner} is to be DC", dc=winner)
                self._input(Input.LOST)
            case VotedLate(node, incarnation):
                if self._office.dc is not None:
                    self._office.dc.voted_late(node, incarnation, self.state, self._now)
                elif self._member.is_new_controller(node, incarnation):
                    self._election.next_round(f"the DC {node} has a new controller", self._now)

    def _write_ended(self, ended: WriteEnded) -> None:
        outcome = ended.outcome
        match ended.writer:
            case DcWrite() as writer:
                self._office.written(writer, outcome, self._now)
            case ToolWrite(number):
                self._clients.written(number, outcome)
                self._private.written(number)
            case MarkWrite(key):
                self._leaving.mark_written(key, outcome.text if outcome.rc else "", self._now)
            case NodeWrite():
                pass

    def _voters(self, nodes: tuple[str, ...]) -> None:
        """These nodes have a vote from now on."""
        if nodes and nodes != self._cib.voters:
            self._cib.voters = nodes
            self._outbox.put(ToHeartbeat(NodeList(nodes)))
            if self._office.dc is not None:
                self._office.dc.take_role()

    # the messaging layer

    def _from_heartbeat(self, message: HeartbeatToController) -> None:
        now = self._now
        match message:
            case Welcome():
                self._member.takes_files = message.takes_files
                self._views.welcomed(message, now)
            case ViewInstalled():
                self._views.installed(message, now)
            case ViewLost(reason):
                if self.state is not State.STOPPING:
                    self._views.lost(reason, now)
            case QuorumChanged(quorum):
                self._views.quorum_changed(quorum, now)
            case PeerProcess(node, peer_state):
                self._views.peer(node, peer_state, now)
                if peer_state != "up":
                    self._clients.controller_away(node)
            case NodesEmptying(nodes):
                self._views.emptying(nodes, now)
            case SelfResets(nodes):
                self._views.own_resets(nodes, now)
            case StopRequested(reason):
                self._leaving.asked(reason, now)
            case FilesTaken():
                self._files.taken(message, self._member.term, self._cib_side.disk_failure)
            case Delivered(sender, view, payload):
                self._delivered(sender, view, payload)
            case _:
                pass

    def _delivered(self, sender: Member, view: int, payload: bytes) -> None:
        current = self._membership.view
        if current is None or view != current.number or self.state is State.STOPPING:
            return
        try:
            message = decode(payload)
        except PeerMessageError as error:
            self._outbox.note("warning", "peer.garbled", f"a message of {sender.name} is dropped: {error}")
            return
        self._peer_message(sender.name, message)

    # the state machine

    def _input(self, happened: Input) -> None:
        before = self.state
        entry = self._machine.take(happened)
        if entry.state is not before:
            self._outbox.note("info", "fsa", f"{before.value} -> {entry.state.value} ({happened.value})")
        for action in entry.actions:
            self._act(action)
            self._carry_out()
        if self._office.dc is not None and entry.state is not before:
            self._office.dc.tell(self.state, self.cluster_state().advice)

    def _act(self, action: Action) -> None:
        now, quorate = self._now, self._membership.quorum.quorate
        match action:
            case Action.VOTE:
                view = self._membership.view
                assert view is not None
                self._member.private.view(view.members)
                self._election.view(view.number, view.names, self._membership.controllers_up(), now)
            case Action.RESIGN:
                self._office.resign()
                self._outbox.cancel(*self._timers.of(Whose.DC))
            case Action.FORGET_DC:
                self._member.forget_dc()
                self._clients.no_dc()
                self._cib_side.role(RoleChanged("none"), now)
            case Action.OFFER:
                self._office.enter(now, stopping=bool(self._leaving.reason))
            case Action.WAIT_FOR_OFFER:
                self._election.standing = Standing(is_dc=False, served=0)
                self._outbox.timer(OFFER_TIMER, now + self._settings.join_bound_ms)
            case Action.REQUEST:
                self._election.standing = Standing(is_dc=False, served=0)
                self._cib_side.role(RoleChanged("none"), now)
                self._clients.no_dc()
                self._carry_out()
                self._member.answer_offer(bool(self._leaving.reason), now)
            case Action.SERVE:
                self._member.serve(quorate=quorate)
                self._clients.new_dc(self._member.term.dc)
            case Action.FINALIZE:
                self._dc.finalize(now)
            case Action.RECORD:
                self._member.serve_oneself(quorate=quorate)
                # Only now: a winner that nobody has confirmed has nothing that would speak for it.
                self._election.standing = Standing(is_dc=True, served=len(self._dc.taking_part()))
                self._dc.record(now)
                self._members_recorded()
                if self._membership.own_resets:
                    self._dc.nodes_reset_themselves(now)
                self._clients.new_dc(self._me)
            case Action.COMPUTE:
                self._dc.compute()
            case Action.EXECUTE:
                self._dc.execute()
            case Action.REST:
                self._dc.rest(now)
            case Action.DEPART:
                # A round that began now, by a timer that was set before, would concern nobody.
                self._election.leave()
                self._outbox.cancel(LEAVE_TIMER)
                view = self._membership.view
                left = self._leaving.left_running
                self._outbox.put(ToHeartbeat(StopReady(left, view.number if view is not None else 0)))
            case Action.INTEGRATE:
                pass
            case _:
                assert_never(action)

    def _members_recorded(self) -> None:
        assert self._membership.view is not None
        self._member.recorded = self._membership.view.members

    @property
    def _dc(self) -> Coordinator:
        assert self._office.dc is not None, "only a DC does this"
        return self._office.dc

    # members

    def _peer_message(self, sender: str, message: PeerMessage) -> None:
        now = self._now
        match message:
            case Vote():
                self._election.received(sender, message, now)
            case Offer():
                self._offered(sender, message)
            case Refuse(term, accepted):
                dc = self._office.dc
                if dc is not None and term == dc.term != accepted:
                    self._election.next_round(f"{sender} serves another DC", now)
            case FetchCib(term):
                if term == self._member.term:
                    document = self.document.to_compact_bytes()
                    self._outbox.say(sender, CibHere(term, document, self._cib.point(), self._cib_side.settled))
            case JoinAck(term, private):
                if self._member.acknowledged(term, private):
                    self._cib_side.role(member_role(term, self._cib.voters, self._membership.quorum), now)
            case DcStatus():
                if self._member.dc_status(sender, message, now) and self._member.is_recorded:
                    self._members_recorded()
            case PrivateChanged():
                self._member.private_changed(message)
            case VotersCommitted(term, nodes):
                if term == self._member.term:
                    self._voters(nodes)
            case Order() | CancelOrder() | ForgetOrder() | LeaveOrder():
                self._member.order(sender, message)
            case FilesOrder(term):
                if term == self._member.term:
                    self._files.ordered(message)
            case Recorded(keys):
                self._node.recorder.recorded(keys)
            case Forward(number, QueryNode() as request, user):
                self._outbox.say(sender, self._clients.read(number, request, user))
            case Forward(number, CheckFencing() as request):
                self._fencing_checks.asked(sender, number, request, self._fence_side.resets, now)
            case Forward(number, request, _, asker) if isinstance(request, Errand):
                self._outbox.put(DoErrand(sender, number, request, asker))
            case ForwardAnswer(number) if number >= 0:
                self._clients.answered(message)
                self._private.answered(sender, message)
            case OfReplica(inner):
                self._cib_side.peer(sender, inner, now)
            case OfFencer(inner):
                self._fence_side.peer(sender, inner, now)
            case (
                JoinRequest()
                | CibHere()
                | JoinConfirm()
                | OrderDone()
                | Results()
                | Forward()
                | ForwardAnswer()
                | FilesAnswer()
            ):
                self._office.heard(sender, message, self.state, now)
            case _:
                assert_never(message)

    def _offered(self, sender: str, offer: Offer) -> None:
        if offer.term.round < self._election.round:
            self._member.refuse(sender, offer.term, "an offer")
            return
        if offer.term.round > self._election.round:
            # Its round begins first: that ends what this node had to do with an earlier DC, offers included.
            self._election.accept(offer.term.round, self._now)
            self._carry_out()
        if self._member.judge_offer(sender, offer) is Verdict.REFUSE:
            if self._office.dc is not None and offer.term.round == self._office.dc.term.round:
                self._election.next_round("two DCs in one round", self._now)
            return
        self._election.accept(offer.term.round, self._now)
        self._carry_out()
        self._input(Input.OFFER)

    # time

    def _timer(self, name: str) -> None:
        self._timers.fired(name)
        now, timer = self._now, timer_of(name)
        if timer is None:
            core = self._cib_side if name.startswith(TIMER_PREFIX) else self._fence_side
            core.fired(name, now)
            return
        match timer.whose:
            case Whose.DC:
                self._office.expired(timer, self.state, self._reports.advice, now)
            case Whose.ELECTION:
                self._election.expired(now)
            case Whose.RECORDER:
                self._node.recorder.expired(now)
            case Whose.TOOLS if timer.of() == PRIVATE_TIMER:
                self._private.expired(*timer.about)
            case Whose.TOOLS:
                self._clients.expired(*timer.about)
            case Whose.LEAVING if timer == LEAVE_TIMER:
                self._leaving.waited(now)
            case Whose.LEAVING:
                if self._membership.view is None:
                    self._node.local_stop.begin("there is no view")
            case Whose.MEMBER if timer == OFFER_TIMER:
                if self.state is State.PENDING and self._member.term == NO_TERM:
                    self._election.next_round("the winner offers nothing", now)
            case Whose.MEMBER:
                if self._office.dc is None and self._membership.view is not None:
                    self._election.next_round(f"the DC {self._member.term.dc} is silent", now)

    @property
    def timers(self) -> tuple[SetTimer, ...]:
        """What this controller waits for, the next first."""
        return self._timers.waiting
