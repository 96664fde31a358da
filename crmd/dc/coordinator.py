"""The DC's head: takes the members in, agrees on the CIB, keeps node states true, and decides when to compute.

One call of `advance` after each event does whatever can be done next; each step has its precondition in one place:
members are acknowledged when all have told their state; their state is written when all confirmed; the policy engine
is asked when nothing is being written or held back, nor in flight but what takes long; a graph begins when nothing
changed meanwhile.
"""

from __future__ import annotations

from typing import NamedTuple

from msgspec.structs import replace

from cib.replication.history import Relation, choose, relation
from crmd.dc.abort_reasons import Due
from crmd.dc.cib_choice import chosen_member
from crmd.dc.execution import Execution
from crmd.dc.join import Join, JoinMember, JoinPhase
from crmd.dc.outbox import (
    ActionWritten,
    AdoptCib,
    AskOwnTable,
    AskSchedule,
    CleanedUp,
    DcOutbox,
    FencedRecorded,
    Happened,
    JoinRecorded,
    NodesEntered,
    PrivateWritten,
    Purpose,
    ResultsRecorded,
    TakeRole,
    Upkeep,
)
from crmd.dc.pending_operations import entries
from crmd.dc.private_changes import PrivateChanges
from crmd.dc.register import NodeRegister
from crmd.dc.remote.nodes import RemoteNodes
from crmd.dc.resets import Resets
from crmd.dc.tool_requests import DcClients
from crmd.dc.withheld import WithheldActions
from crmd.events import ControllerSettings, KeepInput
from crmd.member.private_attributes import PrivateAttributes
from crmd.peer_messages import (
    ABILITIES,
    CibHere,
    DcStatus,
    FetchCib,
    JoinAck,
    JoinRequest,
    OrderDone,
    Results,
    Term,
)
from crmd.recorded import other_manager
from crmd.recorded.cib_view import CibView
from crmd.recorded.left_running import sentence, withhold, without_starts
from crmd.states import FsaInput, State
from crmd.timers import Timer, Whose
from heartbeat.messages import NO_QUORUM, ClusterSettings, Member, PeerState, Quorum
from ipc.notice import OTHER, Notices, Topic
from ipc.units import Milliseconds
from pengine.graph import Busy, Graph

BEAT_TIMER = Timer(Whose.DC, "beat")
RECHECK_TIMER = Timer(Whose.DC, "recheck")
HOLD_TIMER = Timer(Whose.DC, "hold")
BURST_TIMER = Timer(Whose.DC, "burst")
BURST_MS = 100
"""Changes of the configuration that follow each other are looked at together, once in this time. The first is looked at
at once, and so is everything that happens in the cluster."""
FETCH_TIMER = Timer(Whose.DC, "fetch")
RETRY_TIMER = Timer(Whose.DC, "retry")
RETRY_MS = 1000
RECHECK_MIN_MS = 500


class Hold(NamedTuple):
    """Nothing is computed before a time."""

    until: Milliseconds
    reason: str
    """What is waited for: `of stop-grace`."""


class Coordinator:
    """One term of this node as DC. A new term is a new coordinator; what outlives terms is given to it."""

    def __init__(
        self,
        outbox: DcOutbox,
        term: Term,
        me: Member,
        settings: ControllerSettings,
        cib: CibView,
        execution: Execution,
        join: Join,
        resets: Resets,
        private: PrivateAttributes,
        cluster: ClusterSettings,
        last_request: int = 0,
    ) -> None:
        """`last_request` is the number of this node's last question to the policy engine in its earlier terms.

        An answer to that may still come: taken for one to a question of this term, it would be a decision about a
        document of the past.
        """
        self.term = term
        self.join = join
        self.execution = execution
        self.clients = DcClients(outbox, term, cib, join, execution)
        self.private = PrivateChanges(outbox, term, cib, join, private)
        self.register = NodeRegister(outbox, term, cib, join, execution, resets, settings.join_bound_ms)
        self.remotes = RemoteNodes(outbox, me.name, cib, join, execution, resets, cluster)
        self._withheld = WithheldActions(outbox)
        self._held_resources: set[Busy] = set()
        """The resources that the last request omitted because their member is being fenced."""
        self._to_start = False
        """Whether a graph waits until every member knows what was written of the nodes."""
        self._topics: Notices = {}
        self._notes: tuple[str, ...] = ()
        """What the policy engine noted last."""
        self._plans: tuple[str, ...] = ()
        """What the graph does that is being carried out."""
        self._outbox = outbox
        self._me = me
        self._settings = settings
        self._cib = cib
        self._agreed = False
        self._fetching = ""
        self._fetch_attempt = 1
        self._unfetched: set[str] = set()
        self._answered: set[str] = set()
        self._dirty = Due.NOT
        """Whether the last computation is out of date."""
        self._burst_until = Milliseconds(0)
        """Until then the policy engine is not asked because of the configuration alone."""
        self._in_burst = False
        """Whether something waits for that."""
        self.last_request = last_request
        self._asked = 0
        """The request that the policy engine is working on; 0: none."""
        self._retry_at: Milliseconds | None = None
        self._hold = Hold(Milliseconds(0), "")
        self._held_until = Milliseconds(0)
        """Until when HOLD_TIMER is set."""
        self._only_stops = False
        """Whether the last question was asked although something is waited for: see `must_stop`."""
        self._writes = 0
        self._left: dict[str, int] = {}
        self._quorum: Quorum = NO_QUORUM
        self._offset_ms = 0
        self._said: DcStatus | None = None

    # beginning a term

    def begin(
        self,
        members: tuple[Member, ...],
        peers: dict[str, PeerState],
        own: JoinRequest | None,
        quorum: Quorum,
        known: dict[str, Member],
        previous: Term,
        left: dict[str, int],
        hold: Hold,
        now: Milliseconds,
    ) -> None:
        """Offer to all members.

        `known` are the members whose state was recorded in this node's term `previous`, the one before this.
        `left` are nodes that said goodbye, with their last life. Nothing is computed before `hold` ends.
        """
        self._left, self._hold, self._quorum = left, hold, quorum
        if own is not None:
            self._answered.add(self._me.name)
            self.register.told(own, self._me.name)
            self.remotes.joins.member_changed(self._me.name, own.connections, now)
        self.join.fencing = self._cib.options().stonith_enabled
        self.join.begin(members, peers, own, now, known, previous)
        self._beat(now)

    def set_wall_offset(self, offset_ms: int) -> None:
        """Wall clock minus monotonic clock."""
        self._offset_ms = offset_ms

    # joins

    def is_outranked_by(self, request: JoinRequest) -> bool:
        """Whether a member that answers late has a better CIB than the one that was agreed on without it.

        While fewer than a majority have answered, nothing is confirmed in this term, and what is missing here may have
        been acknowledged; the choice has to be made again. Once a majority has, its choice contains all of that, and
        the stamp that this DC gave it beats whatever comes.
        """
        if not self._agreed or request.term != self.term:
            return False
        own = self._cib.point()
        return choose([own, request.point]) == 1 and relation(own, request.point) is not Relation.SAME

    def outranking_round(self, request: JoinRequest) -> int | None:
        """The round of an earlier DC of this view whose orders a member's executor would prefer to ours; None: none.

        Where the controllers of all members died within one view, the count of the rounds died with them. The
        executors did not: each refuses what is older than the newest order it has taken.
        """
        stamp = request.table.newest_stamp if request.table is not None else None
        if stamp is None or request.term != self.term:
            return None
        newest, term = Term(stamp.view, stamp.round, stamp.dc), self.term
        # An earlier controller of this node may have been DC of a round of this number.
        ours = newest == term and stamp.transition <= self.execution.number
        return newest.round if newest.view == term.view and not ours and not term.newer(newest) else None

    def requested(self, sender: str, request: JoinRequest, state: State, now: Milliseconds) -> None:
        """A member told its state."""
        if self.execution.fencings.fenced.get(sender) == self._generation(sender):
            return
        before = self.join.find(sender)
        if sender == self._me.name and before is not None and before.request is not None:
            # Our replica may have become another's since; our own attributes are those of before.
            request = replace(request, attributes=before.request.attributes)
        if not self.join.requested(sender, request, now):
            return
        self._answered.add(sender)
        self.register.told(request, sender)
        self.remotes.joins.member_changed(sender, request.connections, now)
        if self._agreed:
            # Until it is acknowledged (again), its replica does not count.
            self.take_role()
        # What it was ordered and does not tell as being in flight never reached its executor, or was lost with it.
        self.execution.node_away(sender, now)
        if state is not State.INTEGRATION:
            self._rejoin(sender, "joins", state, now)

    def confirmed(self, sender: str, now: Milliseconds) -> None:
        """A member's replica is at the agreed version."""
        self.join.confirmed(sender, now)

    def results(self, sender: str, message: Results, now: Milliseconds) -> None:
        """A member's results came."""
        if self.join.joined(sender) and not self.join.told_later(sender, message.results):
            self.execution.came(sender, message.results, now)

    def unheard(self, state: State, now: Milliseconds) -> None:
        """GATE_TIMER fired: whoever did not answer has to join again, and that has bounds of its own."""
        for name in self.register.unheard():
            entry = self.join.find(name)
            assert entry is not None
            self.join.offer(name, now)
            self._phase_changed(entry, "does not answer", state, now)

    def order_done(self, sender: str, message: OrderDone, now: Milliseconds) -> None:
        """A member answered an order whose outcome is no result for the CIB."""
        self.join.no_longer_in_flight(sender, message.key)
        if not self.clients.order_done(message):
            self.execution.order_done(sender, message, now)

    def peer(self, name: str, peer_state: PeerState, state: State, now: Milliseconds) -> None:
        """The state of a member's controller changed."""
        before = self.join.find(name)
        phase = before.phase if before is not None else JoinPhase.GONE
        self.join.fencing = self._cib.options().stonith_enabled
        self.join.peer(name, peer_state, now)
        entry = self.join.find(name)
        if entry is not None and entry.phase is not phase:
            self._phase_changed(entry, f"controller {peer_state}", state, now)

    def voted_late(self, name: str, incarnation: int, state: State, now: Milliseconds) -> None:
        """A controller that is new in this view showed itself."""
        entry = self.join.find(name)
        if entry is None or (entry.request is not None and entry.request.incarnation == incarnation):
            joined = entry is not None and entry.phase is not JoinPhase.GONE
            if entry is None or joined:
                return
        self.join.tell_all(name)
        self.join.offer(name, now)
        self._phase_changed(entry, "new controller", state, now)

    def join_expired(self, state: State, now: Milliseconds) -> None:
        """Somebody did not come in time."""
        before = {entry.member.name: entry.phase for entry in self.join.members}
        self.join.fencing = self._cib.options().stonith_enabled
        self.join.expired(now)
        for entry in self.join.members:
            if entry.phase is not before[entry.member.name]:
                self._phase_changed(entry, "did not come in time", state, now)

    def _phase_changed(self, entry: JoinMember, why: str, state: State, now: Milliseconds) -> None:
        if entry.phase in (JoinPhase.ABSENT, JoinPhase.GONE, JoinPhase.OFFERED):
            self.register.away(entry.member.name, now)
            self.remotes.joins.member_changed(entry.member.name, (), now)
            self.clients.files.away(entry.member.name, now)
            if self._agreed:
                self.take_role()
        entry.recorded = False
        if state is not State.INTEGRATION:
            self._rejoin(entry.member.name, why, state, now)

    def _rejoin(self, name: str, why: str, state: State, now: Milliseconds) -> None:
        self._outbox.note("info", "join.again", f"{name}: {why}", node=name)
        self.execution.abort(f"{name}: {why}", now)
        if state is not State.INTEGRATION:
            self._outbox.put(Happened(FsaInput.REJOIN))

    def _generation(self, name: str) -> int:
        entry = self.join.find(name)
        return entry.member.generation if entry is not None else 0

    # the agreed CIB

    def _agree(self, now: Milliseconds) -> bool:
        """Whether the CIB is agreed; begins to fetch the chosen one where it is another's."""
        if self._fetching:
            return False
        if self._agreed:
            return True
        candidates = [
            entry
            for entry in self.join.members
            if entry.phase is JoinPhase.REQUESTED
            and entry.request is not None
            and entry.member.name not in self._unfetched
        ]
        self._answered = {entry.member.name for entry in candidates}  # only histories that are compared count
        chosen = chosen_member(candidates, self._me.name)
        if chosen.member.name == self._me.name:
            self._agreed = True
            return True
        self._fetching = chosen.member.name
        self._outbox.note("info", "join.fetch", f"the CIB of {self._fetching} is the newest", node=self._fetching)
        self._outbox.say(self._fetching, FetchCib(self.term))
        self._outbox.timer(FETCH_TIMER, now + self._settings.join_bound_ms * self._fetch_attempt)
        return False

    def cib_here(self, sender: str, message: CibHere) -> None:
        """The chosen CIB came. Nothing is agreed before it is this node's (`foreign_operations`): it may take long to
        read, and with the role of a DC the replica would begin from the document that it has."""
        if sender == self._fetching and message.term == self.term:
            self._outbox.cancel(FETCH_TIMER)
            self._outbox.put(AdoptCib(message.document, message.point, message.settled))

    def adopted(self, now: Milliseconds) -> None:
        """The chosen CIB is this node's now.

        It does not have what this DC recorded before, so whoever told its state in short has to tell all of it.
        """
        self._fetching = ""
        self._agreed = True
        self.join.tell_all()
        for entry in self.join.members:
            if entry.phase is not JoinPhase.REQUESTED or entry.request is None or entry.request.table is not None:
                continue
            if entry.member.name == self._me.name:
                entry.phase = JoinPhase.OFFERED
                self._outbox.put(AskOwnTable())
            else:
                self.join.offer(entry.member.name, now)

    def fetch_timed_out(self, now: Milliseconds) -> None:
        """Have the member with the chosen CIB join again, and allow more time for the next attempt.

        That CIB may hold acknowledged changes, so it is passed over only if the member does not join.
        """
        if name := self._fetching:
            self.fetch_failed("it did not come in time")
            self._unfetched.discard(name)
            self._fetch_attempt += 1
            self.join.offer(name, now)

    def fetch_failed(self, why: str) -> None:
        """The chosen CIB did not come, or was of no use: choose among the others."""
        if self._fetching:
            self._outbox.note("warning", "join.fetch_failed", f"the CIB of {self._fetching} could not be had: {why}")
            self._unfetched.add(self._fetching)
            self._fetching = ""
            self._agreed = False

    # what is next

    @property
    def must_stop(self) -> bool:
        """Whether others count on the end of what runs here, by the clock: then its stops wait for nothing."""
        options = self._cib.options()
        return not (self._quorum.quorate or options.stonith_enabled or options.no_quorum_policy in ("ignore", "freeze"))

    def advance(self, state: State, now: Milliseconds, *, emptying: bool = False) -> None:
        """Do what can be done next; to be called again whenever the state changed. `emptying`: a lost node is."""
        if self._only_stops and not emptying and now >= self._hold.until:
            self._only_stops = False
            self.execution.abort("nothing is waited for any more", now)
        self.execution.look_at_ended(now)
        self.remotes.check_watched(now)
        self._dirty = max(self._dirty, self.execution.take_recompute())
        match state:
            case State.INTEGRATION:
                if self.join.requests_in and self._agree(now):
                    self._outbox.put(Happened(FsaInput.REQUESTS_IN))
            case State.FINALIZE_JOIN:
                if self.join.complete:
                    self._outbox.put(Happened(FsaInput.CONFIRMED))
                elif not self.join.requests_in or any(e.phase is JoinPhase.REQUESTED for e in self.join.members):
                    self._outbox.put(Happened(FsaInput.REJOIN))
            case State.POLICY_ENGINE:
                self._ask(now, emptying=emptying)
            case State.TRANSITION_ENGINE:
                if self._to_start and self.register.all_know:
                    self._to_start = False
                    self.execution.start(now)
                if not self.execution.busy:
                    self._outbox.put(Happened(FsaInput.COMPUTE if self._dirty else FsaInput.NOTHING_TO_DO))
                elif self._dirty and self.execution.may_compute(now):
                    self._outbox.put(Happened(FsaInput.COMPUTE))
            case State.IDLE:
                if self._dirty:
                    self._outbox.put(Happened(FsaInput.COMPUTE))
            case _:
                pass

    def finalize(self, now: Milliseconds) -> None:
        """Tell those that requested that they are in, then let the replicas agree (in this order: a replica must know
        its DC before it hears from it)."""
        private = self.private.gather()
        for name in self.join.acked(now):
            if name != self._me.name:
                self._outbox.say(name, JoinAck(self.term, private, remote_nodes=True))
        self.join.expired(now)
        self.take_role()

    def take_role(self) -> None:
        """Tell the replica who takes part, as soon as it has the CIB that everybody is to begin from."""
        if not self._agreed:
            return
        self._outbox.put(TakeRole(self.taking_part()))

    def taking_part(self) -> tuple[str, ...]:
        """The members whose replica follows this DC; its own does so also while its executor is waited for."""
        return tuple(
            entry.member.name
            for entry in self.join.members
            if entry.phase in (JoinPhase.ACKED, JoinPhase.CONFIRMED) or entry.member.name == self._me.name
        )

    def record(self, now: Milliseconds) -> bool:
        """Write what the members told, and what became of those that are not here; whether this node is among them."""
        own = self._me.name not in self.recorded_members()
        self.execution.disturbed_at = None  # all is known now, and nothing more is to be expected
        self.register.record(self._quorum, self._left, now)
        self.remotes.joins.members_recorded(now)
        return own

    def nodes_reset_themselves(self, now: Milliseconds) -> None:
        """Some have promised it: where there is no device, nothing was started without that."""
        if self._agreed and self._quorum.config_writes and (requests := self._cib.missing_watchdog()):
            self._outbox.write(Upkeep("that nodes have a watchdog"), requests, force=True)
            self.execution.abort("nodes reset themselves by their watchdog", now)

    @property
    def answered(self) -> tuple[str, ...]:
        """The members that told their CIB's history in this term."""
        return tuple(sorted(self._answered))

    # computing

    def compute(self) -> None:
        """The last computation is out of date."""
        self._dirty = self._dirty or Due.NOW

    def _ask(self, now: Milliseconds, *, emptying: bool) -> None:
        if self._asked or self._writes or self._retry_at is not None or not self.execution.may_compute(now):
            return
        if self._quorum.config_writes and (requests := self._cib.outdated_watchdog()):
            self._outbox.write(Upkeep("that no watchdog counts"), requests, force=True)
            return
        if requests := self._cib.stray_states():
            self._outbox.write(Upkeep("what is known of a node under its new id"), requests)
            return
        self.private.end_with_machines()
        if requests := self.remotes.upkeep(self._quorum):
            self._outbox.write(Upkeep("which remote nodes are used"), requests)
            return
        if now < self.remotes.joins.wait_until and self.remotes.joins.pending:
            if self._held_until != self.remotes.joins.wait_until:
                self._held_until = self.remotes.joins.wait_until
                self._outbox.timer(HOLD_TIMER, self._held_until)
            return
        repetition = self.execution.repetition
        holds = () if self.must_stop else (self._hold, self._transition_delay())
        hold = max((*holds, Hold(repetition.until, f"because {repetition.reason}")))
        if now < hold.until:
            if self._held_until != hold.until:
                self._held_until = hold.until
                self._outbox.note("notice", "hold", f"waiting {hold.until - now} ms {hold.reason}")
                self._outbox.timer(HOLD_TIMER, hold.until)
            return
        if self._dirty is Due.SOON and now < self._burst_until:
            if not self._in_burst:
                self._in_burst = True
                self._outbox.timer(BURST_TIMER, self._burst_until)
            return
        self._only_stops = emptying or now < self._hold.until
        if now < self._hold.until:
            self._held_until = self._hold.until
            self._outbox.timer(HOLD_TIMER, self._held_until)
        self._in_burst = False
        self._dirty = Due.NOT
        self._burst_until = Milliseconds(now + BURST_MS)
        self.execution.disturbed_at = None
        self.last_request += 1
        self._asked = self.last_request
        # The stops that follow a loss of quorum must not wait for a fence device.
        self._held_resources = self.register.held_resources() if self._quorum.quorate else set()
        self._outbox.put(AskSchedule(self._asked, tuple(sorted({*self.execution.tell_busy(), *self._held_resources}))))

    def _transition_delay(self) -> Hold:
        """Counted from the first event, so that decisions come also where something happens all the time."""
        since, delay = self.execution.disturbed_at, self._cib.options().transition_delay_ms
        return Hold(Milliseconds(since + delay if since is not None else 0), "for more to happen (transition-delay)")

    @property
    def advice(self) -> Notices:
        """What people should be told."""
        notices = {text: self._topics.get(text, OTHER) for text in (*self._notes, *self._plans)}
        notices |= self.register.advice | self.remotes.advice
        if reason := self.execution.repetition.reason:
            notices[f"{reason[0].upper()}{reason[1:]}."] = Topic("repeating", self.execution.repetition.resources)
        return notices

    def scheduled(
        self,
        request: int,
        graph: Graph,
        notes: tuple[str, ...],
        plans: tuple[str, ...],
        topics: Notices,
        state: State,
        now: Milliseconds,
    ) -> None:
        """The policy engine answered."""
        if request != self._asked:
            return
        self._asked = 0
        self._dirty = max(self._dirty, self.execution.take_recompute())
        if state is not State.POLICY_ENGINE or self._dirty or self._writes or not self.execution.is_as_told:
            return
        planned = graph
        graph = self.remotes.admit(graph, now, quorate=self._quorum.quorate)
        # On a member that is given nothing yet nobody looks what runs.
        probed = self.register.probed()
        absent = tuple(mark for mark in self._cib.left_running() if mark.node not in probed)
        graph, withheld = withhold(graph, absent, len(self._cib.node_names()))
        if withheld:
            notes = (*notes, sentence(withheld))
        if self._only_stops:
            graph = without_starts(graph, len(self._cib.node_names()))
        if unprobed := self.register.unprobed:
            graph = without_starts(graph, len(self._cib.node_names()))
            notes = (*notes, f"Nothing is started before the reset of {', '.join(unprobed)} is over.")
        if elsewhere := {name: mark for name, mark in self._cib.under_other_manager().items() if name not in probed}:
            graph = other_manager.looks_only(graph)
            notes, plans = (*notes, other_manager.sentence(elsewhere)), ()
        self._withheld.decided(planned, graph, now, partial=bool(self._held_resources))
        actions = self.execution.prepare(graph)
        busy = self.execution.busy
        for plan in plans if actions else ():
            if plan not in self._plans:
                self._outbox.note("notice", "transition.plan", plan)
        # Where nothing can be done, what should be done stays worth telling.
        self._topics = topics
        self._notes, self._plans = (notes, plans) if busy else ((*notes, *plans), ())
        number = self.execution.number
        if actions:
            text = f"transition {number}: {actions} {'action' if actions == 1 else 'actions'}{self.execution.left_out}"
            self._outbox.note("notice", "transition.begins", text, transition=number, actions=actions)
            self._outbox.put(KeepInput(number, "input"))
        if busy:
            self._outbox.put(Happened(FsaInput.GRAPH))
        else:
            self._outbox.put(Happened(FsaInput.NOTHING_TO_DO))

    def retry_withheld(self, now: Milliseconds) -> None:
        """Handle WITHHELD_TIMER: decide again, without aborting the transition in progress."""
        self._withheld.expired()
        self.execution.look_again(now)

    def schedule_failed(self, request: int, reason: str, now: Milliseconds) -> None:
        """The policy engine could not answer: again, after a moment. The same reason is told once."""
        if request == self._asked:
            self._asked = 0
            text = f"nothing is decided: {reason}"
            if text not in self._notes:
                self._notes = (text,)
                self._outbox.note("error", "schedule.failed", text)
            self._wait_before_retry(now)

    def _wait_before_retry(self, now: Milliseconds) -> None:
        self._retry_at = Milliseconds(now + RETRY_MS)
        self._outbox.timer(RETRY_TIMER, self._retry_at)

    def retry(self) -> None:
        """RETRY_TIMER fired."""
        self._retry_at = None

    def execute(self) -> None:
        """Begin the graph, as soon as every member knows what was recorded of the nodes."""
        self._to_start = True

    def rest(self, now: Milliseconds) -> None:
        """Nothing to do: look again after the recheck interval, or when the graph says that something changes."""
        if not self.execution.unfinished:
            # What the graph was to do is done: nobody shall read that a node "must be fenced" which was.
            self._plans = ()
            # Every resource was probed on the members, so their histories say what a mark said.
            marks = self._cib.under_other_manager().items()
            going = [name for name, mark in marks if other_manager.is_about_to_go(mark, self._generation(name))]
            probed = (name for name in self.register.probed() if not self._withheld.may_include_probe(name))
            if requests := self._cib.clear_marks(name for name in probed if name not in going):
                self._outbox.write(Upkeep("what runs on a node"), requests, force=True)
        wait = self._cib.options().cluster_recheck_interval_ms
        graph = self.execution.graph
        if graph is not None and graph.recheck_at is not None:
            until = graph.recheck_at * 1000 - (now + self._offset_ms)
            wait = min(wait, max(RECHECK_MIN_MS, until)) if wait else max(RECHECK_MIN_MS, until)
        if wait:
            self._outbox.timer(RECHECK_TIMER, now + wait)

    # the CIB's answers

    def write_begins(self, purpose: Purpose) -> None:
        """A write of this term was given to the replica."""
        if not isinstance(purpose, NodesEntered):
            self._writes += 1

    def written(self, purpose: Purpose, ok: bool, reason: str, now: Milliseconds) -> None:
        """A write ended."""
        if not isinstance(purpose, NodesEntered):
            self._writes -= 1
        if not ok:
            self._outbox.note(
                "error", "cib.refused", f"the CIB refused a write: {reason}", purpose=type(purpose).__name__
            )
        match purpose:
            case ResultsRecorded():
                self.execution.results.written(purpose, ok, now)
            case ActionWritten():
                self.execution.action_written(purpose, ok, now)
            case FencedRecorded():
                self.execution.fencings.written(purpose, ok, now)
                self.join.exclude(purpose.target)
                self.remotes.joins.member_changed(purpose.target, (), now)
            case JoinRecorded():
                if ok:
                    self.private.recorded()
                    self.register.written(self.recorded_members(), now)
                else:
                    self._outbox.put(Happened(FsaInput.REJOIN))
            case PrivateWritten():
                self.private.written(purpose, "" if ok else reason)
            case CleanedUp():
                self.clients.cleaned_up(purpose, ok, now)
            case Upkeep() | NodesEntered():
                pass

    def quorum(self, quorum: Quorum, state: State, hold: Hold, now: Milliseconds) -> None:
        """Quorum changed within the view."""
        self._quorum, self._hold = quorum, max(self._hold, hold)
        if state in (State.POLICY_ENGINE, State.TRANSITION_ENGINE, State.IDLE):
            self.register.quorum(quorum)
            self.execution.abort("quorum changed", now)

    # sign of life

    def _beat(self, now: Milliseconds) -> None:
        self._outbox.timer(BEAT_TIMER, now + self._settings.beat_ms)

    def beat(self, state: State, advice: Notices, now: Milliseconds) -> None:
        """BEAT_TIMER fired."""
        self._outbox.say("", self._status(state, advice, self._cib.wall))
        self._beat(now)
        if state in (State.POLICY_ENGINE, State.TRANSITION_ENGINE) and (
            requests := entries(self._cib, self.execution.under_way(), now)
        ):
            self._outbox.write(Upkeep("what is under way"), requests)

    def tell(self, state: State, advice: Notices) -> None:
        """Tell the members what changed."""
        status = self._status(state, advice, 0)
        if status != self._said:
            self._said = status
            self._outbox.say("", status)

    def _status(self, state: State, advice: Notices, wall: int) -> DcStatus:
        shared = tuple(ability for ability in ABILITIES if self.join.all_know(ability))
        return DcStatus(self.term, state.value, self.idle(state), tuple(advice), wall, shared, tuple(advice.values()))

    def idle(self, state: State) -> bool:
        """Whether there is nothing left to do."""
        return state is State.IDLE and not self._dirty and not self._writes and not self._only_stops

    def recorded_members(self) -> dict[str, Member]:
        """Members whose state the CIB has, by this term's word."""
        return {
            entry.member.name: entry.member
            for entry in self.join.members
            if entry.phase is JoinPhase.CONFIRMED and entry.recorded
        }

    def known_to_next_term(self) -> dict[str, Member]:
        """Of these, those that need not tell their state again.

        Not where something stands as under way: that is the DC's own word, and the order may never have been taken.
        """
        known = self.recorded_members()
        for node, operation, _ in self.execution.under_way():
            if node in known and self._cib.under_way(node, operation.resource, operation.transition_key) is not None:
                del known[node]
        return known
