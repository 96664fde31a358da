"""This node as a member of its cluster, whoever is DC: its view, its replica, its executor, its fencer and its tools.

It owns the parts that last as long as the controller, and keeps the order in which they hear of a change. Of a DC on
this node it knows no more than of one elsewhere.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import count
from typing import assert_never

import msgspec

from cib.replica import Replica
from cib.replication.dry_run import WriteConditions
from crmd.dc.outbox import Happened
from crmd.events import (
    ClientAsked,
    ControllerSettings,
    DoErrand,
    FromLink,
    LinkEnded,
    ToClient,
    ToHeartbeat,
)
from crmd.leaving import Leaving
from crmd.local_replica import (
    CibEffect,
    LocalReplica,
    dc_role,
    member_role,
)
from crmd.member.connections import LINK_BEAT_TIMER, Connections
from crmd.member.device_queries import DeviceQueries
from crmd.member.election import (
    ALL_TO_ALL_MAX,
    Candidacy,
    Election,
    ElectionEffect,
)
from crmd.member.fencing_checks import FencingChecks
from crmd.member.follower import OFFER_TIMER, Follower, LetGo
from crmd.member.local_executor import LocalExecutor, NodeEffect
from crmd.member.local_fencer import FencingOver, LocalFencer
from crmd.member.local_files import LocalFiles
from crmd.member.membership import KnownMembership, in_words
from crmd.member.pings import PING_TIMER, Pings
from crmd.member.shutdown import LEAVE_TIMER, LOCAL_STOP_TIMER
from crmd.messages import (
    CheckFencing,
    Errand,
    Failed,
    FenceHistory,
    QueryDevices,
    QueryNode,
    QueryPrivate,
    UpdateAttribute,
)
from crmd.outbox import Outbox
from crmd.peer_messages import (
    FENCING_CHECKS,
    NO_TERM,
    CancelOrder,
    CibHere,
    Dampened,
    DcStatus,
    FetchCib,
    FilesOrder,
    ForgetOrder,
    Forward,
    ForwardAnswer,
    JoinAck,
    LeaveOrder,
    OfFencer,
    OfReplica,
    Order,
    PrivateChanged,
    Reached,
    Recorded,
    ToRemote,
    TryToReach,
    Vote,
)
from crmd.recorded import remote_use
from crmd.recorded.cib_view import CibView
from crmd.serving.private_requests import PRIVATE_TIMER, PrivateRequests
from crmd.serving.requests import ToolRequests, ToolWrite
from crmd.states import FsaInput, State
from crmd.timers import Timer, Whose
from heartbeat.messages import (
    PeerState,
    Quorum,
    Reset,
    SelfReset,
    ViewInstalled,
    Welcome,
)
from ipc import exit_codes
from ipc.note import Level
from ipc.units import Milliseconds
from lrmd.messages import Ran
from stonith.events import OwnReset
from stonith.fencer import Fencer


class PeerChanged(msgspec.Struct, frozen=True, tag=True):
    """Effect: the election has heard of a member's controller, now the DC has to."""

    node: str
    state: PeerState


PartEffect = ElectionEffect | NodeEffect | CibEffect | FencingOver | LetGo | ToolWrite | Happened | PeerChanged
"""What one part says to another."""

ToMember = (
    Vote | FetchCib | JoinAck | DcStatus | PrivateChanged | Order | CancelOrder | ForgetOrder | LeaveOrder | FilesOrder
    | Dampened | Recorded | OfReplica | OfFencer | ToRemote | TryToReach | Reached
)  # fmt: skip


class LocalMember:
    """Its parts are the controller's and the DC's to call, too."""

    def __init__(
        self,
        outbox: Outbox[PartEffect],
        settings: ControllerSettings,
        replica: Replica,
        fencer: Fencer,
        now: Milliseconds,
        all_know: Callable[[str], bool],
        is_recorded: Callable[[], bool],
    ) -> None:
        """Only the DC can say whether all members have an ability, and whether the CIB has what they told."""
        me = self._me = settings.node
        self._outbox = outbox
        self._all_know = all_know
        self._replica = replica
        self.started = now
        self.cib = cib = CibView(replica)
        self.membership = membership = KnownMembership()
        self.local_replica = LocalReplica(outbox, replica, cib)
        self.election = Election(outbox, me, settings.incarnation, now, settings.vote_bound_ms)
        self.election.goes_ahead = lambda: remote_use.is_declared(cib)
        self.node = node = LocalExecutor(outbox, me, settings.resend_ms)
        links = count(1)
        self.connections = Connections(outbox, me, cib, membership, node.recorder, links, self._serves_for_remotes)
        self.pings = Pings(outbox, links)
        self.follower = follower = Follower(
            outbox, me, settings.incarnation, node, self.connections, cib, settings.beat_ms
        )
        self.local_fencer = LocalFencer(outbox, fencer, cib, node.open_orders)
        self.fencing_checks = FencingChecks(outbox, me, cib, membership, node.open_orders)
        self._device_queries = DeviceQueries(outbox, me, cib, node.open_orders)
        self.files = LocalFiles(outbox)
        self.clients = ToolRequests(
            outbox, me, settings.incarnation, cib, membership, node.open_orders, all_know, is_recorded
        )
        self.private = PrivateRequests(outbox, me, cib, membership, follower, self.clients)
        self.leaving = Leaving(outbox, settings, membership, node, follower, cib, self.local_replica, all_know)

    @property
    def is_leaving(self) -> bool:
        """Whether this node is to stop."""
        return bool(self.leaving.reason)

    def go_on(self, now: Milliseconds) -> None:
        """Do what has waited for something that may have come about."""
        self.follower.tell_of_fencing(self.local_fencer.known(self.membership.lives))
        self.fencing_checks.give_way(self.follower.fencing.resets)
        self._device_queries.give_way(self.follower.fencing.resets)
        self.private.go_on(now)
        self.clients.go_on()

    # views

    def welcomed(self, message: Welcome, state: State, now: Milliseconds) -> None:
        """A messaging layer is there, perhaps a new one, and says where things stand."""
        self.follower.takes_files = message.takes_files
        self.cib.voters = message.nodes
        self.cib.take_settings(message.settings)
        self.membership.welcomed(message)
        self.local_fencer.configure(now)
        if message.view is not None:
            # A controller that was killed may have waited until those that were lost have stopped what they run.
            view = ViewInstalled(message.view, message.quorum, message.down, message.lost, message.lost_at)
            self.election.comes_late = True
            self.installed(view, now)
        elif self.membership.view is not None or state is State.STARTING:
            self.lost("this node has not joined a view yet", now)

    def installed(self, message: ViewInstalled, now: Milliseconds) -> None:
        """A new view: nodes came, left or were lost. What goes on here is the cluster's matter again."""
        view = message.view
        self.membership.installed(message, now, fencing=self.cib.options().stonith_enabled, voters=self.cib.voters)
        self.node.generation = self.membership.lives[self._me]
        known = (pair for pair in self.follower.deaf if not set(pair) <= set(view.names))
        self.follower.deaf = (*(pair for pair in known if set(pair).isdisjoint(message.lost)), *message.deaf)
        self._outbox.note("notice", "view", in_words(message), view=view.number, quorate=message.quorum.quorate)
        self.node.local_stop.cancel()
        self._outbox.cancel(LOCAL_STOP_TIMER)
        # Where many begin together, all would ask all: there the DC does, and the others ask the DC.
        asks = len(view.members) <= ALL_TO_ALL_MAX or self.election.comes_late
        self.local_fencer.members(view.names, self.membership.lives, now, asks=asks)
        self._tell_own_resets(now)
        self._outbox.put(Happened(FsaInput.VIEW))
        self._reset_if_cut_off(message)

    def _reset_if_cut_off(self, message: ViewInstalled) -> None:
        """`no-quorum-policy=fence`: each member does it to itself, since a part that is cut off may reach no device.

        Not a node that never had quorum, which would be reset at each boot; nor where the others said goodbye, and so
        take over nothing; nor one of two, which may be without quorum only until an arbiter has answered.
        """
        options, quorum = self.cib.options(), message.quorum
        wanted = options.no_quorum_policy == "fence" and options.stonith_enabled and not options.maintenance_mode
        if wanted and self.follower.met_quorum and message.lost and not quorum.quorate and quorum.expected > 2:
            self._outbox.put(ToHeartbeat(Reset("this node has lost quorum, and no-quorum-policy is fence")))

    def lost(self, reason: str, now: Milliseconds) -> None:
        """This node is in no view any more; what runs here goes on for a while, as far as that is safe."""
        options = self.cib.options()
        self._out(reason, now)
        if options.no_quorum_policy in ("ignore", "freeze") or options.maintenance_mode:
            return
        # Without fencing the others recover after deadtime, so it must stop at once. With fencing they wait until this
        # node is down, so that a view that comes back soon saves a restart of everything.
        if options.stonith_enabled and (grace_ms := self.membership.settings.deadtime_ms):
            self._outbox.timer(LOCAL_STOP_TIMER, now + grace_ms)
        else:
            self.node.local_stop.begin(reason)

    def messaging_died(self, now: Milliseconds) -> None:
        """Nobody speaks for this node any more: everything here has to stop."""
        self.files.messaging_died()
        self.leaving.forget()
        reason = "the messaging layer died"
        self._out(reason, now)
        self.node.local_stop.begin(reason)

    def _out(self, reason: str, now: Milliseconds) -> None:
        level: Level = "warning" if self.membership.view is not None else "info"
        self.membership.lost()
        self._tell_own_resets(now)
        self.election.standing = Candidacy(is_dc=False, served=0)
        self.election.leave()
        self._outbox.note(level, "view.lost", f"this node is in no view: {reason}")
        self._outbox.put(Happened(FsaInput.VIEW_LOST))

    def quorum_changed(self, quorum: Quorum, now: Milliseconds) -> None:
        """The same view has quorum now, or has lost it."""
        self.membership.quorum_changed(quorum, now)
        self._tell_own_resets(now)
        self.follower.quorum_changed(quorate=quorum.quorate)

    def own_resets(self, nodes: tuple[SelfReset, ...], now: Milliseconds) -> None:
        """These nodes reset themselves when they are cut off."""
        self.membership.own_resets = nodes
        self._tell_own_resets(now)

    def _tell_own_resets(self, now: Milliseconds) -> None:
        of = self.membership.own_resets
        self.local_fencer.own_resets(
            tuple(OwnReset(one.name, one.generation, one.after_ms, self.membership.without(one.name)) for one in of),
            now,
        )

    def peer(self, node: str, state: PeerState, own: State, now: Milliseconds) -> None:
        """A member's controller came, went away for a moment, or is gone."""
        self.membership.peers[node] = state
        if self.membership.view is not None and own is not State.STOPPING and node != self._me:
            self.election.peer(node, state == "up", now)
            # That may end the election, which comes first: a round begun now would be taken for the one that was won.
            self._outbox.put(PeerChanged(node, state))
        if state != "up":
            self.clients.controller_away(node)

    def dc_gone(self, peer: PeerChanged, now: Milliseconds) -> bool:
        """Without its controller a DC is none: begin a round if it is that, and say so."""
        if peer.state == "up" or peer.node != self.follower.term.dc:
            return False
        reason = f"the controller of the DC {peer.node} is {peer.state}"
        self._outbox.note("notice", "dc.gone", reason, dc=peer.node)
        self.election.next_round(reason, now)
        return True

    def paused(self, duration_ms: int, state: State, now: Milliseconds) -> None:
        """Whatever it decided before may be out of date: a new round, before anything that came meanwhile."""
        self._outbox.note("warning", "paused", f"this controller did not run for {duration_ms} ms")
        # Nor does it claim to be DC: the others may have one by now.
        if self.membership.view is not None and state is not State.STOPPING:
            self.election.standing = Candidacy(is_dc=False, served=0)
            self.election.next_round("paused", now)

    def was_recorded(self) -> None:
        """The CIB has the state of all members of this view."""
        assert self.membership.view is not None
        self.follower.recorded = self.membership.view.members

    # the executor

    def executor_gone(self, state: State, now: Milliseconds) -> None:
        """lrmd ended."""
        self.node.executor_gone(leaving=state is State.STOPPING)
        self.local_fencer.executor_lost(now)
        self.fencing_checks.executor_gone()
        self._device_queries.executor_gone()
        self.clients.executor_gone()

    def ran(self, answer: Ran, now: Milliseconds) -> None:
        """An agent outside any history has ended: it concerns the part that had it run."""
        if not any(part.ran(answer, now) for part in (self.local_fencer, self.fencing_checks, self._device_queries)):
            self.clients.ran(answer)

    # remote machines

    def _serves_for_remotes(self) -> bool:
        return self.follower.serving and self.follower.dc_knows_remotes

    def over_link(self, event: FromLink | LinkEnded, now: Milliseconds) -> None:
        """A remote machine said something, or a link to one ended."""
        if not self.pings.heard(event, now):
            self.connections.heard(event, now)

    # tools

    def write_conditions(self) -> WriteConditions:
        """Return the state that decides whether a write is accepted once all members have joined the DC."""
        members, votes, quorum = tuple(self.membership.names), self.cib.voters, self.membership.quorum
        told, confirmed_in = sum(name in votes for name in members), self._replica.point.stamp.view
        role = dc_role(self.follower.term, members, votes, quorum, told=told, confirmed_in=confirmed_in)
        return self._replica.write_conditions(role)

    def asked(self, event: ClientAsked, now: Milliseconds) -> None:
        """A tool on this node wants something."""
        match event.request:
            case FenceHistory() as wanted:
                self._outbox.put(ToClient(event.client, self.local_fencer.history(wanted, event.user, now)))
            case CheckFencing(id=number) if not self._all_know(FENCING_CHECKS):
                text = "this takes a cluster whose members are all up, have joined, and are of a version that can do it"
                self._outbox.put(ToClient(event.client, Failed(number, exit_codes.UNAVAILABLE, text)))
            case QueryDevices() as query:
                self._device_queries.asked(event, query, now, has_executor=self.fencing_checks.has_executor)
            case UpdateAttribute(lifetime="reboot") | QueryPrivate() as about_attributes:
                self.private.asked(event, about_attributes, now)
            case _:
                self.clients.asked(event, now)

    def forwarded(self, sender: str, message: Forward | ForwardAnswer, now: Milliseconds) -> bool:
        """Take what a tool elsewhere asks of this very node, or the answer for one here; False: it is the DC's."""
        match message:
            case Forward(number, QueryNode() as request, user):
                self._outbox.say(sender, self.clients.read(number, request, user))
            case Forward(number, CheckFencing() as request):
                self.fencing_checks.asked(sender, number, request, self.local_fencer.resets, now)
            case Forward(number, request, _, asker) if isinstance(request, Errand):
                self._outbox.put(DoErrand(sender, number, request, asker))
            case ForwardAnswer(number) if number >= 0:
                self.clients.answered(message)
                self.private.answered(sender, message)
            case _:
                return False
        return True

    # other members

    def heard(self, sender: str, message: ToMember, now: Milliseconds) -> None:
        """Take what any member gets, from the DC or from another."""
        match message:
            case Vote():
                self.election.received(sender, message, now)
            case FetchCib(term):
                if term == self.follower.term:
                    document = self.cib.document.to_compact_bytes()
                    self._outbox.say(sender, CibHere(term, document, self.cib.point(), self.local_replica.settled))
            case JoinAck(term, private, remote_nodes):
                if self.follower.acknowledged(term, private):
                    self.follower.dc_knows_remotes = remote_nodes
                    self.local_fencer.wants_history((sender,), now)
                    self.local_replica.role(member_role(term, self.cib.voters, self.membership.quorum), now)
            case DcStatus():
                if self.follower.dc_status(sender, message, now) and self.follower.is_recorded:
                    self.was_recorded()
            case PrivateChanged():
                self.follower.private_changed(message)
            case Dampened():
                self.private.dampened(message)
            case Order() | CancelOrder() | ForgetOrder() | LeaveOrder():
                self.follower.order(sender, message, now)
            case ToRemote():
                if self.follower.serving and sender == self.follower.term.dc:
                    self.connections.pass_on(message)
            case TryToReach(node, _, asker, for_ms) if asker == self._me and for_ms:
                self.connections.passed_on(node, now)
            case TryToReach():
                self.pings.asked(message, now)
            case Reached(node):
                self.connections.reached(sender, node, now)
            case FilesOrder(term):
                if term == self.follower.term:
                    self.files.ordered(message)
            case Recorded(keys):
                self.node.recorder.recorded(keys)
            case OfReplica(inner):
                self.local_replica.peer(sender, inner, now)
            case OfFencer(inner):
                self.local_fencer.peer(sender, inner, now)
            case _:
                assert_never(message)

    # time

    def expired(self, timer: Timer, state: State, now: Milliseconds, *, is_dc: bool) -> None:
        """A timer of one of its parts fired."""
        match timer.whose:
            case Whose.ELECTION:
                self.election.expired(now)
            case Whose.RECORDER:
                self.node.recorder.expired(now)
            case Whose.REMOTE if timer == LINK_BEAT_TIMER:
                self.connections.beat(now)
            case Whose.REMOTE:
                (self.pings if timer == PING_TIMER else self.connections).go_on(now)
            case Whose.TOOLS if timer.of() == PRIVATE_TIMER:
                self.private.expired(*timer.about)
            case Whose.TOOLS:
                self.clients.expired(*timer.about)
            case Whose.LEAVING if timer == LEAVE_TIMER:
                self.leaving.waited(now)
            case Whose.LEAVING:
                if self.membership.view is None:
                    self.node.local_stop.begin("there is no view")
            case Whose.MEMBER if timer == OFFER_TIMER:
                if state is State.PENDING and self.follower.term == NO_TERM:
                    self.election.next_round("the winner offers nothing", now)
            case Whose.MEMBER:
                if not is_dc and self.membership.view is not None and self.follower.is_dc_silent(now):
                    self.election.next_round(f"the DC {self.follower.term.dc} is silent", now)
