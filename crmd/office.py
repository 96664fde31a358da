"""The office of the DC at this node: taken and given up with its terms, and what a term asks for, carried out.

The work of a term is in `crmd.dc`. Here is what outlives terms, and the way from there to the other parts: what was
asked for when a term ended is never done.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from msgspec.structs import replace

from cib.replica_messages import Outcome
from cib.typed.changes import classify
from crmd.cib_side import CibSide, DcWrite, OthersChanged, dc_role
from crmd.dc.abort import abort_for
from crmd.dc.adopted import FOREIGN_TIMER
from crmd.dc.coordinator import (
    BEAT_TIMER,
    BURST_TIMER,
    FETCH_TIMER,
    HOLD_TIMER,
    RECHECK_TIMER,
    RETRY_TIMER,
    Coordinator,
    Hold,
)
from crmd.dc.dampening import DAMPEN_TIMER
from crmd.dc.duel import head_start_ms
from crmd.dc.execution import PATIENCE_TIMER, Execution
from crmd.dc.fencing_orders import FENCE_RETRY_TIMER, FENCED_HERE_TIMER
from crmd.dc.file_changes import FILES_TIMER
from crmd.dc.gate import GATE_TIMER
from crmd.dc.join import JOIN_TIMER, Join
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
from crmd.dc.resets import Resets
from crmd.dc.results import ARRIVED_TIMER
from crmd.dc.tool_requests import runs, told_of_fencing
from crmd.dc.transition import ACTION_TIMER
from crmd.events import ControllerSettings, Schedule, StopWorker
from crmd.member.election import Election
from crmd.member.fence_side import Asked, FenceSide, FencingOver
from crmd.member.member_side import MemberSide
from crmd.member.membership import Membership
from crmd.messages import Failed, UpdateAttribute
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
    OrderDone,
    Results,
    Term,
    VotersCommitted,
)
from crmd.recorded.cib_view import CibView
from crmd.states import RECORDED, State
from crmd.timers import Timer
from heartbeat.messages import Member, unheard
from ipc import exit_codes
from ipc.patience import STRETCH_MAX
from ipc.units import Milliseconds

ToOffice = JoinRequest | CibHere | JoinConfirm | OrderDone | Results | Forward | ForwardAnswer | FilesAnswer

AWAKE_MS = 3000
"""For the answer of a member that has stood still."""


class Office:
    """Invariant: `dc` is there exactly in the states in which this node is DC."""

    def __init__(
        self,
        outbox: Outbox[Happened],
        settings: ControllerSettings,
        started: Milliseconds,
        membership: Membership,
        election: Election,
        member: MemberSide,
        cib: CibView,
        cib_side: CibSide,
        fence_side: FenceSide,
    ) -> None:
        self._outbox = outbox
        self._settings = settings
        self._me = settings.node
        self._started = started
        self._membership = membership
        self._election = election
        self._member = member
        self._cib = cib
        self._cib_side = cib_side
        self._fence_side = fence_side
        self.dc: Coordinator | None = None
        """The present term's."""
        self._asked = DcOutbox()
        self._open: deque[DcEffect | Common] = deque()
        """Taken from there and not yet done."""
        self._offset_ms = 0
        self._last_term = NO_TERM
        """This node's last term as DC, and whose state it had recorded."""
        self._last_known: dict[str, Member] = {}
        self._transitions = settings.last_transition
        self._last_request = 0
        """The number of the last question to the policy engine; it grows over all terms of this controller."""
        self._told_voters: tuple[Term, tuple[str, ...], tuple[str, ...]] | None = None
        """The term in which members were told last who has a vote, which members, and what."""

    def set_wall_offset(self, offset_ms: int) -> None:
        """Wall clock minus monotonic clock."""
        self._offset_ms = offset_ms
        if self.dc is not None:
            self.dc.set_wall_offset(offset_ms)

    # terms

    def enter(self, now: Milliseconds, *, stopping: bool) -> None:
        """This node won the election: begin a term and offer the members to join."""
        members = self._membership
        assert members.view is not None
        term = Term(members.view.number, self._election.round, self._me)
        continuing = self._member.served == self._last_term != NO_TERM
        if not self._member.take_office(term):
            # Another DC of this very round was accepted before the votes were counted.
            self._election.next_round("two winners in one round", now)
            return
        me = Member(self._me, members.lives[self._me])
        dc = self.dc = self._new_term(term, me)
        self._outbox.note(
            "notice", "dc.elected", f"{self._me} is DC of view {term.view}, round {term.round}", dc=self._me
        )
        known = self._last_known if continuing else {}
        own = self._member.request(term, None, stopping) if known.get(self._me) == me else None
        dc.begin(
            members.view.members,
            members.peers,
            own,
            members.quorum,
            known,
            self._last_term,
            members.left,
            max(self.stop_grace(), self._start_of_others()),
            now,
        )
        if own is None:
            self._member.wait_for_table(term)

    def _new_term(self, term: Term, me: Member) -> Coordinator:
        outbox = self._asked = DcOutbox()
        resets = Resets(self._membership.last_seen)
        cluster = self._membership.settings
        # A member may stand still for nearly deadtime, and has to have a chance to answer after that.
        answer_ms = max(self._settings.join_bound_ms, cluster.deadtime_ms + AWAKE_MS)
        settings = replace(self._settings, join_bound_ms=answer_ms)
        join = Join(
            outbox,
            term,
            me,
            self._settings.incarnation,
            join_bound_ms=settings.join_bound_ms,
            # The member's own messaging layer says when that time is used up.
            restart_bound_ms=STRETCH_MAX * cluster.crmd_restart_bound_ms + cluster.deadtime_ms,
        )
        execution = Execution(
            outbox,
            term,
            self._me,
            self._settings.uuid,
            self._cib,
            self._transitions,
            resets,
            join.joined,
            join.all_know,
        )
        private = self._member.private
        dc = Coordinator(outbox, term, me, settings, self._cib, execution, join, resets, private, self._last_request)
        dc.set_wall_offset(self._offset_ms)
        return dc

    def stop_grace(self) -> Hold:
        """For how long lost nodes are left alone, so that they can stop what they run."""
        return Hold(self._membership.hold_until, "of stop-grace")

    def _start_of_others(self) -> Hold:
        """For how long nodes that were never seen may still be on their way up (dc-deadtime), and need no fencing.

        Not those of which the messaging layer knows that they are down: a controller that was restarted never saw them.
        """
        seen = (*self._membership.lives, *self._membership.left)
        unseen = [name for name in self._cib.voters if name not in seen]
        until = self._started + self._cib.options().dc_deadtime_ms if unseen else 0
        return Hold(Milliseconds(until), f"for {', '.join(unseen)} to come up (dc-deadtime)")

    def resign(self) -> None:
        """Give up what only a DC does."""
        dc, self.dc = self.dc, None
        if dc is None:
            return
        self._refuse_fencings(dc)
        self._open.clear()
        self._last_term, self._last_known = dc.term, dc.recorded_members()
        self._transitions, self._last_request = dc.execution.number, dc.last_request
        self._outbox.put(StopWorker())

    def _refuse_fencings(self, dc: Coordinator) -> None:
        """Members ask the next DC for what this one has not begun, except to fence: that might be done twice."""
        open_effects = [*self._open, *take(self._asked)]
        begun_never = [(each.origin, each.number) for each in open_effects if isinstance(each, FenceForTool)]
        for origin, number in (*begun_never, *dc.clients.unserved_fencings()):
            text = "the DC changed before it had begun; try again"
            self._outbox.say(origin, ForwardAnswer(number, Failed(0, exit_codes.TRY_AGAIN, text)))

    # what the DC asks for

    def perform_next(self, now: Milliseconds) -> bool:
        """Do the next thing that the DC asks for; False if there is none.

        One at a time: it may end the term, and with that what else was asked for.
        """
        if self.dc is None:
            return False
        if not self._open:
            self._open.extend(take(self._asked))
        if not self._open:
            return False
        self._perform(self.dc, self._open.popleft(), now)
        return True

    def _perform(self, dc: Coordinator, effect: DcEffect | Common, now: Milliseconds) -> None:
        match effect:
            case Write(purpose, requests, force):
                dc.write_begins(purpose)
                self._cib_side.write(DcWrite(dc.term, purpose), requests, now, force=force)
            case AskSchedule(request, busy):
                point = self._cib_side.point
                self._outbox.put(Schedule(request, self._cib.wall, point.version, point.digest, busy))
            case FenceTarget(number, target, action, timeout_ms, delay_ms, why):
                spare_ms = 0 if action == "on" or delay_ms else self._head_start_ms(target)
                told = (pair for each in dc.join.members if each.request is not None for pair in each.request.deaf)
                if action != "on" and target not in self._membership.names:
                    why = unheard(target, told) or why
                asked = Asked(dc.term, number, why=why)
                self._fence_side.request(asked, target, action, timeout_ms, delay_ms, now, spare_ms)
            case FenceForTool():
                self._fence_for_tool(dc, effect, now)
            case AskOwnTable():
                self._member.wait_for_table(dc.term)
            case TakeRole(members):
                self._take_role(dc, members, now)
            case AdoptCib(document, point, settled):
                self._cib_side.adopt(document, point, settled, now)
            case _:
                self._outbox.put(effect)

    def _head_start_ms(self, target: str) -> int:
        members = self._membership

        def running_on(node: str) -> int:
            names = {entry.resource for entry in self._cib.history(node)}
            return sum(runs(self._cib.history(node, name)) for name in names)

        return head_start_ms(members.quorum, members.names, self._me, target, running_on)

    def _fence_for_tool(self, dc: Coordinator, effect: FenceForTool, now: Milliseconds) -> None:
        asked = Asked(dc.term, effect.number, effect.origin, effect.asker)
        if effect.confirmed:
            self._fence_side.confirm(asked, effect.target, now)
            return
        self._fence_side.request(asked, effect.target, effect.action, effect.timeout_ms, 0, now)
        for name in self._fence_side.resets:
            if name.lower() == effect.target.lower():
                dc.register.reset_by_tool(name, now)

    def _take_role(self, dc: Coordinator, members: tuple[str, ...], now: Milliseconds) -> None:
        votes = self._cib.voters
        told = sum(name in votes for name in dc.answered)
        role = dc_role(dc.term, members, votes, self._membership.quorum, answered_majority=2 * told > len(votes))
        self._cib_side.role(role, now)

    # what the DC hears

    def heard(self, sender: str, message: ToOffice, state: State, now: Milliseconds) -> None:
        """A member told the DC something; it concerns nobody if this node is none."""
        dc = self.dc
        if dc is None:
            return
        match message:
            case JoinRequest():
                self._requested(dc, sender, message, state, now)
            case CibHere():
                dc.cib_here(sender, message)
            case JoinConfirm(term):
                if term == dc.term:
                    dc.confirmed(sender)
            case OrderDone():
                dc.order_done(sender, message, now)
            case Results(fencing=FencingHere() as fencing):
                dc.register.fencing_told(sender, fencing, now, recorded=state in RECORDED)
            case Results():
                dc.results(sender, message, now)
            case Forward(number, UpdateAttribute(private=True) as request):
                dc.private.asked(sender, number, request)
            case Forward():
                dc.clients.asked(sender, message)
            case ForwardAnswer(number):
                dc.register.heard(sender, number, now)
            case FilesAnswer(term, taken):
                if term == dc.term:
                    dc.clients.files.answered(sender, taken, now)

    def _requested(self, dc: Coordinator, sender: str, request: JoinRequest, state: State, now: Milliseconds) -> None:
        if dc.is_outranked_by(request):
            reason = f"{sender} has a newer configuration than the one that was agreed on"
            self._election.next_round(reason, now)
        elif (beyond := dc.outranking_round(request)) is not None:
            reason = f"{sender} has taken orders of a DC of round {beyond}"
            self._election.next_round(reason, now, beyond)
        else:
            dc.requested(sender, request, state, now)

    def written(self, writer: DcWrite, outcome: Outcome, now: Milliseconds) -> None:
        """A write that a DC here asked for ended."""
        if self.dc is not None and self.dc.term == writer.term:
            self.dc.written(writer.purpose, not outcome.rc, outcome.text, now)

    def others_changed(self, change: OthersChanged, now: Milliseconds) -> None:
        """Somebody else changed the CIB: what was decided may be out of date."""
        if self.dc is None:
            return
        if abort := abort_for(self.dc.private.others_changed(classify(change.patch, self._cib.document))):
            self.dc.execution.abort(abort.reason, now, abort.priority, abort.due)

    def fencing_over(self, over: FencingOver, now: Milliseconds) -> None:
        """The fencer answered. It is heeded if this term asked; a tool is told in any case, since the loss of the node
        that it wanted fenced ends the term."""
        dc, asked, done = self.dc, over.asked, over.done
        if dc is None or asked.term != dc.term:
            if asked.origin:
                self._outbox.say(asked.origin, ForwardAnswer(asked.number, told_of_fencing(done)))
            return
        if asked.origin:
            dc.clients.fenced(asked.origin, asked.number, done, now)
        else:
            dc.execution.fencings.done(asked.number, done.ok, done.reason, done.life, now)

    def adopted(self, now: Milliseconds, *, ok: bool) -> None:
        """The chosen CIB is this node's now, or can't be read."""
        if self.dc is None:
            return
        if ok:
            self.dc.adopted(now)
        else:
            self.dc.fetch_failed("it cannot be read")

    def tell_voters(self, nodes: tuple[str, ...]) -> None:
        """Tell the members who has a vote; once, since every change of the configuration says so again."""
        if self.dc is None:
            return
        told = (self.dc.term, self.dc.taking_part(), nodes)
        if told != self._told_voters:
            self._told_voters = told
            self._outbox.say("", VotersCommitted(self.dc.term, nodes))

    def all_know(self, ability: str) -> bool:
        """Whether all members have an ability, as the DC says, wherever it is."""
        if self.dc is not None:
            return self.dc.join.all_know(ability)
        status = self._member.status
        return self._member.serving and status is not None and ability in status.all_know

    def expired(self, timer: Timer, state: State, advice: Callable[[], tuple[str, ...]], now: Milliseconds) -> None:
        """A timer of the DC's fired; `advice` is for its sign of life."""
        dc = self.dc
        if dc is None:
            return
        kind = timer.of()
        if kind == BEAT_TIMER:
            dc.beat(state, advice(), now)
        elif kind == RECHECK_TIMER:
            dc.execution.abort("it is time to look again", now)
        elif kind == JOIN_TIMER:
            dc.join_expired(state, now)
        elif kind == GATE_TIMER:
            dc.unheard(state, now)
        elif kind == FETCH_TIMER:
            dc.fetch_failed("it did not come in time")
        elif kind == RETRY_TIMER:
            dc.retry()
        elif kind == ARRIVED_TIMER:
            dc.execution.results.turn_over(now)
        elif kind == DAMPEN_TIMER:
            (number,) = timer.about
            dc.clients.dampening.over(number, now)
        elif kind == FILES_TIMER:
            dc.clients.files.expired(now)
        elif kind == FOREIGN_TIMER:
            dc.execution.foreign_lost(now)
        elif kind == ACTION_TIMER:
            transition, action = timer.about
            dc.execution.lost(transition, action, now)
        elif kind == FENCE_RETRY_TIMER:
            transition, action = timer.about
            dc.execution.fence_again(transition, action, now)
        elif kind == FENCED_HERE_TIMER:
            request, life = timer.about
            dc.execution.fencings.head_start_over(request, life, now)
        else:
            # After these the DC goes on by itself.
            assert kind in (HOLD_TIMER, BURST_TIMER, PATIENCE_TIMER), f"unknown timer {timer.name}"
