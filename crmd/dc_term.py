"""Connects the DC's components (`crmd.dc`) to the local member for the duration of one term.

A term is created when this node wins an election. When it ends, its pending effects are discarded.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import uses_dlm
from cib.replica_messages import Outcome
from cib.replication.write_batch import is_status_only
from cib.requests import Request
from cib.typed_views.change_events import classify
from crmd.dc.abort_reasons import abort_for
from crmd.dc.action_execution import PATIENCE_TIMER, Execution
from crmd.dc.attribute_dampening import DAMPEN_TIMER
from crmd.dc.coordinator import (
    BEAT_TIMER,
    BURST_TIMER,
    FETCH_TIMER,
    HOLD_TIMER,
    PENDING_TIMER,
    RECHECK_TIMER,
    RETRY_TIMER,
    Coordinator,
    Hold,
)
from crmd.dc.draining_nodes import blocks_scheduling
from crmd.dc.fencing_requests import FENCE_RETRY_TIMER, FENCED_HERE_TIMER
from crmd.dc.fencing_status import ClusterFencingStatus
from crmd.dc.ha_cf_rollout import FILES_TIMER
from crmd.dc.hold_records import InheritedHolders
from crmd.dc.join import JOIN_TIMER, Join
from crmd.dc.lost_node_stops import STOPS_TIMER
from crmd.dc.node_admission import GATE_TIMER
from crmd.dc.operations_of_previous_dc import FOREIGN_TIMER
from crmd.dc.outbox import (
    AdoptCib,
    AskOwnTable,
    AskSchedule,
    DcEffect,
    DcOutbox,
    FenceForTool,
    FenceTarget,
    Happened,
    TakeRole,
    Write,
)
from crmd.dc.probe_retries import DEFERRED_PROBE_TIMER
from crmd.dc.remote_lifecycle.nodes import REMOTE_TIMER
from crmd.dc.results import ARRIVED_TIMER
from crmd.dc.transition import ACTION_TIMER
from crmd.dc.withheld_action_retry import WITHHELD_TIMER
from crmd.events import ControllerSettings, ToPolicyEngine
from crmd.local_cib_replica import DcWrite, OthersChanged, dc_role
from crmd.local_member import LocalMember
from crmd.member.local_fencer import FencingOrigin, FencingOver
from crmd.messages import ClusterState, Failed, ReloadResource, UpdateAttribute
from crmd.outbox import Common, Outbox, take
from crmd.peer_messages import (
    NO_TERM,
    CibHere,
    FencingHere,
    FilesAnswer,
    Forward,
    ForwardAnswer,
    JoinConfirm,
    JoinRequest,
    OfRemote,
    OrderDone,
    Results,
    Term,
    VotersCommitted,
)
from crmd.states import RECORDED, State
from crmd.timers import Timer
from heartbeat.messages import Member, Quorum, unheard
from ipc import exit_codes
from ipc.pause_aware_timeout import STRETCH_MAX
from ipc.status_notices import Notices
from ipc.time_units import Milliseconds
from stonith.rejoin_wait import REMOTE_RETURN_MS

ToDc = JoinRequest | CibHere | JoinConfirm | OrderDone | Results | Forward | ForwardAnswer | FilesAnswer | OfRemote

AWAKE_MS = 3000
"""The time allowed, beyond deadtime, for a stalled member to reply."""


class EarlierTerms(Struct, frozen=True):
    """The state that a controller keeps after it stops being the DC, for use if it is elected again."""

    last_transition: int
    last_request: int = 0
    """The number of the last scheduler request."""
    term: Term = NO_TERM
    known: dict[str, Member] = {}
    """The members whose state was recorded in that term."""
    holders: InheritedHolders = InheritedHolders()


class DcTerm:
    """One period of office (term) of this node as DC.

    An instance exists only while the controller's state machine is in one of the DC states.
    """

    def __init__(
        self,
        outbox: Outbox[Happened],
        settings: ControllerSettings,
        member: LocalMember,
        term: Term,
        before: EarlierTerms,
    ) -> None:
        self.term = term
        self._outbox = outbox
        self._me = settings.node
        self._member = member
        self._membership = member.membership
        self._cib = member.cib
        self._before = before
        self._dc_outbox = DcOutbox()
        self._open: deque[DcEffect | Common] = deque()
        """Effects taken from the DC's outbox but not yet performed."""
        self._told_voters: tuple[tuple[str, ...], tuple[str, ...]] | None = None
        """The recipients and contents of the last voter list that was broadcast."""
        self._unfenced_peer = ""
        """The lost peer that the replica was last notified of."""
        self._incarnation = Member(self._me, member.membership.generations[self._me])
        self.coordinator = self._new_coordinator(settings)

    def _new_coordinator(self, settings: ControllerSettings) -> Coordinator:
        outbox, term, me, cib = self._dc_outbox, self.term, self._incarnation, self._cib
        resets = ClusterFencingStatus(self._membership.last_seen)
        cluster = self._membership.settings
        # A member may stall for almost deadtime and must still be able to reply afterwards.
        settings = replace(settings, join_bound_ms=max(settings.join_bound_ms, cluster.deadtime_ms + AWAKE_MS))
        join = Join(
            outbox,
            term,
            me,
            settings.incarnation,
            join_bound_ms=settings.unresponsive_ms(cluster.deadtime_ms),
            # Only a fallback: the member's own supervisor reports when the restart has taken too long.
            restart_bound_ms=STRETCH_MAX * cluster.crmd_restart_bound_ms + cluster.deadtime_ms,
        )
        number = self._before.last_transition
        execution = Execution(outbox, term, self._me, settings.uuid, cib, number, resets, join, self._membership)
        follower = self._member.follower
        return Coordinator(
            outbox, term, me, settings, cib, execution, join, resets, follower.private, follower.attribute_changes,
            cluster, self._member.started, self._before.last_request,
        )  # fmt: skip

    # Start and end of the term

    def begin(self, now: Milliseconds, *, continuing: bool) -> None:
        """Start acting as the DC and send join offers.

        `continuing` means that this node was the DC before, and has not joined another DC since.
        """
        members, follower, term = self._membership, self._member.follower, self.term
        assert members.view is not None
        text = f"{self._me} is DC (membership {term.view}, election round {term.round})"
        self._outbox.note("notice", "dc.elected", text, dc=self._me)
        known = self._before.known if continuing else {}
        if continuing:
            self.coordinator.execution.holds.inherit(self._before.holders)
        own = (
            follower.request(term, None, self._member.is_leaving) if known.get(self._me) == self._incarnation else None
        )
        self.coordinator.begin(
            members.view.members,
            members.peers,
            own,
            members.quorum,
            known,
            self._before.term,
            members.left,
            max(self._wait_for_lost_nodes(), self._startup_hold()),
            now,
        )
        if own is None:
            follower.wait_for_table(term)

    def _wait_for_lost_nodes(self) -> Hold:
        """Return the delay that gives lost nodes time to stop their resources or, with fencing, to rejoin."""
        members = self._membership
        grace = Hold(members.hold_until, "for stop-grace to expire")
        absent = (name for name in self._cib.voters if name not in members.names and name not in members.left)
        lost = [name for name in absent if not self._cib.is_recorded_down(name)]
        if not lost or not members.quorum.quorate or not self._cib.options().stonith_enabled:
            return grace
        return max(grace, Hold(members.rejoins_until, f"for {', '.join(lost)} to rejoin"))

    def _startup_hold(self) -> Hold:
        """Return how long a new DC waits for nodes that it has not seen yet (`dc-deadtime`), so that they can finish
        booting instead of being fenced.

        The DC does not wait for nodes that the cluster stack already knows to be down.
        """
        seen = (*self._membership.generations, *self._membership.left)
        unseen = [name for name in self._cib.voters if name not in seen]
        until = self._member.started + self._cib.options().dc_deadtime_ms if unseen else 0
        return Hold(Milliseconds(until), f"for {', '.join(unseen)} to come up (dc-deadtime)")

    def end(self) -> EarlierTerms:
        """End this node's term as DC, and return the state to keep in case it is elected again."""
        dc = self.coordinator
        self._refuse_fencings(dc)
        holders = dc.execution.holds.for_next_term(dc.recorded_members())
        return EarlierTerms(dc.execution.number, dc.last_request, self.term, dc.known_to_next_term(), holders)

    def _refuse_fencings(self, dc: Coordinator) -> None:
        """Reject the queued client fencing requests when this node stops being the DC.

        Other requests need no reply, because the members resend them to the next DC. Fencing requests are never resent,
        since a node could then be fenced twice.
        """
        open_effects = [*self._open, *take(self._dc_outbox)]
        begun_never = [(each.origin, each.number) for each in open_effects if isinstance(each, FenceForTool)]
        for origin, number in (*begun_never, *dc.clients.unserved_fencings()):
            text = "the DC changed before fencing had started; try again"
            self._outbox.send(origin, ForwardAnswer(number, Failed(0, exit_codes.TRY_AGAIN, text)))

    # Effects

    def perform_next(self, now: Milliseconds) -> bool:
        """Perform the DC's next queued effect, such as a message or a CIB write. Return False if there is none.

        Effects are performed one at a time, because any of them may end this node's term as DC and invalidate the rest.
        """
        if not self._open:
            if not self._dc_outbox.effects:
                self.coordinator.execution.claims.flush()
            self._open.extend(take(self._dc_outbox))
        if not self._open:
            return False
        self._perform(self.coordinator, self._open.popleft(), now)
        return True

    def _perform(self, dc: Coordinator, effect: DcEffect | Common, now: Milliseconds) -> None:
        match effect:
            case Write(purpose, requests, force):
                dc.write_begins(purpose)
                self._member.local_replica.write(DcWrite(dc.term, purpose), requests, now, force=force)
            case AskSchedule(request, busy, lost):
                point = self._member.local_replica.point
                self._outbox.put(ToPolicyEngine(request, self._cib.wall, point.version, point.digest, busy, lost))
            case FenceTarget():
                self._fence(dc, effect, now)
            case FenceForTool():
                self._fence_for_tool(dc, effect, now)
            case AskOwnTable():
                self._member.follower.wait_for_table(dc.term)
            case TakeRole(members):
                self._take_role(dc, members, now)
            case AdoptCib(document, point, settled):
                self._member.local_replica.adopt(document, point, settled, now)
            case _:
                self._outbox.put(effect)

    def _fence(self, dc: Coordinator, effect: FenceTarget, now: Milliseconds) -> None:
        target, cib = effect.target, self._cib
        asked = FencingOrigin(dc.term, effect.id, why=effect.why)
        race = None
        if effect.action != "on" and target not in self._membership.names and not cib.is_remote(target):
            told = (pair for each in dc.join.members if each.request is not None for pair in each.request.deaf)
            # DLM cannot merge two partitions, so it needs the fencing even if the node returns.
            asked = replace(asked, why=unheard(target, told) or effect.why, for_loss=not uses_dlm(cib.document))
            race = self._member.lease_requests.race_against(target, now)
            if race is not None or self._membership.quorum.expected == 2:
                # In a pair, no third node shows that the network has been working.
                asked = replace(asked, grace_ms=self._membership.rejoin_ms)
        elif effect.action != "on" and dc.remotes.may_withdraw_fencing(target):
            asked = replace(asked, for_loss=True, grace_ms=REMOTE_RETURN_MS)
        self._member.local_fencer.request(asked, target, effect.action, effect.timeout_ms, effect.delay_ms, now, race)

    def _fence_for_tool(self, dc: Coordinator, effect: FenceForTool, now: Milliseconds) -> None:
        asked = FencingOrigin(dc.term, effect.number, effect.origin, effect.asker)
        if (
            effect.confirmed
            and self._cib.is_remote(effect.target)
            and dc.execution.routes.accepts_requests(effect.target)
        ):
            text = f"cannot confirm {effect.target} as down: it is still connected to the cluster"
            self._outbox.send(effect.origin, ForwardAnswer(effect.number, Failed(0, 1, text)))
            return
        if effect.confirmed:
            self._member.local_fencer.confirm(asked, effect.target, now)
            return
        self._member.local_fencer.request(asked, effect.target, effect.action, effect.timeout_ms, effect.delay_ms, now)
        for name in self._member.local_fencer.resets:
            if name.lower() == effect.target.lower():
                dc.register.reset_by_tool(name, now)
                if self._cib.is_remote(name):
                    dc.execution.abort(f"fencing of {name} was requested", now)

    def _take_role(self, dc: Coordinator, members: tuple[str, ...], now: Milliseconds) -> None:
        votes = self._cib.voters
        told = sum(name in votes for name in dc.answered)
        confirmed_in = self._member.local_replica.point.stamp.view
        self._member.lost_peer.join_begins(set(dc.answered).intersection(self._membership.names) - {self._me})
        peer = self._unfenced_peer = self._member.lost_peer.unfenced()
        quorum = self._membership.quorum
        role = dc_role(dc.term, members, votes, quorum, told=told, confirmed_in=confirmed_in, unfenced_peer=peer)
        self._member.local_replica.role(role, now)

    # Events

    def on_message(self, sender: str, message: ToDc, state: State, now: Milliseconds) -> None:
        """Dispatch a member's message to the responsible component of the DC."""
        dc = self.coordinator
        match message:
            case JoinRequest():
                self._requested(dc, sender, message, state, now)
            case CibHere():
                dc.on_cib_fetched(sender, message)
            case JoinConfirm(term):
                if term == dc.term:
                    dc.confirmed(sender, now)
            case OrderDone():
                dc.on_action_reply(sender, message, now)
            case Results(fencing=FencingHere() as fencing):
                dc.register.on_fencer_status(sender, fencing, now, recorded=state in RECORDED)
            case Results():
                dc.results(sender, message, now)
            case Forward(number, UpdateAttribute(private=True) as request):
                dc.private.submit(sender, number, request)
            case Forward(number, ReloadResource() as reload):
                dc.clients.reloads.submit(sender, number, reload, now, is_idle=dc.idle(state))
            case Forward():
                dc.clients.submit(sender, message)
            case ForwardAnswer(number):
                dc.register.on_confirmation(sender, number, now)
            case OfRemote():
                dc.on_remote_message(sender, message, now)
            case FilesAnswer(term, taken):
                if term == dc.term:
                    dc.clients.files.on_reply(sender, taken, now)

    def _requested(self, dc: Coordinator, sender: str, request: JoinRequest, state: State, now: Milliseconds) -> None:
        if dc.is_outranked_by(request):
            reason = f"{sender} has a newer configuration than the one that the DC chose"
            self._member.election.next_round(reason, now)
        elif (beyond := dc.outranking_round(request)) is not None:
            reason = f"{sender} has already run actions for a previous DC, which was elected in round {beyond}"
            self._member.election.next_round(reason, now, beyond)
        else:
            dc.on_join_request(sender, request, state, now)

    def written(self, writer: DcWrite, outcome: Outcome, now: Milliseconds) -> None:
        """Pass the result of a CIB write to the DC component that requested it.

        Results of writes from an earlier term as DC are ignored.
        """
        if self.term == writer.term:
            self.coordinator.written(writer.purpose, not outcome.rc, outcome.text, now)

    def others_changed(self, change: OthersChanged, now: Milliseconds) -> None:
        """Abort the transition if an external CIB change affects scheduling."""
        self.coordinator.clients.dampening.check_delays(now)
        self.coordinator.execution.claims.others_changed(change.patch)
        if abort := abort_for(classify(change.patch, self._cib.document)):
            self.coordinator.execution.abort(abort.reason, now, abort.priority, abort.due)

    def on_fencing_result(self, over: FencingOver, now: Milliseconds) -> None:
        """Pass a fencing result to the DC component that requested the fencing.

        Ignore the result if the request was made before the latest DC election.
        """
        dc, asked, done = self.coordinator, over.asked, over.done
        if asked.origin:
            dc.clients.fenced(asked.origin, asked.number, done, now)
        elif asked.for_loss and not done.ok and dc.execution.routes.session(done.target).has_answered:
            dc.execution.fencings.withdrawn(asked.number, now)
        else:
            dc.execution.fencings.done(asked.number, done.ok, done.reason, done.life, now)

    def adopted(self, now: Milliseconds, *, ok: bool) -> None:
        """Continue the join after the local replica has adopted the fetched CIB or failed to parse it."""
        if ok:
            self.coordinator.adopted(now)
        else:
            self.coordinator.fetch_failed("the document cannot be parsed")

    def broadcast_voters(self, nodes: tuple[str, ...]) -> None:
        """Send the list of voting nodes to all members, unless the same members have already received that list."""
        told = (self.coordinator.taking_part(), nodes)
        if told != self._told_voters:
            self._told_voters = told
            self._outbox.send("", VotersCommitted(self.term, nodes))

    def quorum_changed(self, quorum: Quorum, state: State, now: Milliseconds) -> None:
        """Handle the gain or loss of quorum without a change of membership."""
        self.coordinator.quorum(quorum, state, self._wait_for_lost_nodes(), now)
        self.coordinator.take_role()

    def on_nodes_draining(self, nodes: tuple[str, ...], now: Milliseconds) -> None:
        """Abort the transition if lost nodes are still stopping their own resources and fencing is disabled.

        See `crmd.dc.draining_nodes`.
        """
        if nodes and not self._cib.options().stonith_enabled:
            self.coordinator.execution.abort(f"waiting for the resources on {', '.join(nodes)} to stop", now)

    def on_change_requested(self, requests: tuple[Request, ...], state: State, now: Milliseconds) -> None:
        """Retry an abandoned fencing of the peer, because a client's configuration change now waits for it."""
        if self._unfenced_peer and state is State.IDLE and not is_status_only(requests):
            self.coordinator.execution.abort(f"a change waits for the fencing of {self._unfenced_peer}", now)

    def advance(self, state: State, cluster_state: Callable[[], ClusterState], now: Milliseconds) -> None:
        """Run the DC's next steps and serve the queued client requests, as far as the controller's state allows."""
        dc, nodes, fencing = self.coordinator, self._membership.draining, self._cib.options().stonith_enabled
        self._member.lost_peer.review(dc.execution.fencings.fenced)
        if self._member.lost_peer.unfenced() != self._unfenced_peer:
            dc.take_role()
        if not blocks_scheduling(nodes, state, fencing=fencing) or dc.must_stop:
            dc.advance(state, now, emptying=bool(nodes) and not fencing)
        if state in (State.POLICY_ENGINE, State.TRANSITION_ENGINE, State.IDLE):
            dc.clients.serve(now)
        dc.clients.reloads.check_lost()
        if dc.clients.waiting and dc.idle(state):
            dc.clients.idle(cluster_state())

    def expired(self, timer: Timer, state: State, advice: Callable[[], Notices], now: Milliseconds) -> None:
        """Dispatch an expired DC timer. `advice` supplies the notices for the periodic status broadcast."""
        dc = self.coordinator
        kind = timer.of()
        if kind == BEAT_TIMER:
            dc.beat(state, advice(), now)
        elif kind == PENDING_TIMER:
            dc.record_pending(state, now)
        elif kind == RECHECK_TIMER:
            dc.execution.abort("the cluster recheck timer expired", now)
        elif kind == JOIN_TIMER:
            dc.join_expired(state, now)
        elif kind == GATE_TIMER:
            dc.on_confirmation_timeout(state, now)
        elif kind == FETCH_TIMER:
            dc.fetch_timed_out(now)
        elif kind == RETRY_TIMER:
            dc.retry()
        elif kind == WITHHELD_TIMER:
            dc.retry_withheld(now)
        elif kind in (DEFERRED_PROBE_TIMER, STOPS_TIMER):
            dc.execution.request_scheduler_run(now)
        elif kind == ARRIVED_TIMER:
            dc.execution.results.process_batch(now)
        elif kind == DAMPEN_TIMER:
            (number,) = timer.about
            dc.clients.dampening.flush(number, now)
        elif kind == FILES_TIMER:
            dc.clients.files.expired(now)
        elif kind == REMOTE_TIMER:
            dc.remotes.expired(now)
        elif kind == FOREIGN_TIMER:
            dc.execution.expire_inherited(now)
        elif kind == ACTION_TIMER:
            transition, action = timer.about
            dc.execution.lost(transition, action, now)
        elif kind == FENCE_RETRY_TIMER:
            transition, action = timer.about
            dc.execution.fence_again(transition, action, now)
        elif kind == FENCED_HERE_TIMER:
            request, incarnation = timer.about
            dc.execution.fencings.had_time_to_reboot(request, incarnation, now)
        else:
            # These timers only trigger `advance`, which follows every event.
            assert kind in (HOLD_TIMER, BURST_TIMER, PATIENCE_TIMER), f"unknown timer {timer.name}"
