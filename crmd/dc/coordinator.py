"""The DC's main logic: joins the members, chooses the CIB, records node states and decides when to run the scheduler.

`advance` is called after every event and checks the precondition of each step:

1. Joins are acknowledged when all members have reported their state.
2. Node states are written when all members have confirmed.
3. The scheduler runs when no write or delay is pending, and only slow operations are in flight.
4. The resulting graph starts if nothing changed during the scheduler run.
"""

from __future__ import annotations

from typing import NamedTuple

from msgspec.structs import replace

from cib.values.version import CibVersion
from crmd.dc.abort_reasons import Due
from crmd.dc.action_execution import Execution
from crmd.dc.attribute_merge import merge_attribute_changes
from crmd.dc.client_requests import DcClients
from crmd.dc.fencing_status import ClusterFencingStatus
from crmd.dc.join import Join, JoinMember, JoinPhase
from crmd.dc.newest_cib_selection import chosen_member, outranks
from crmd.dc.node_states import NodeRegister
from crmd.dc.outbox import (
    ActionWritten,
    AdoptCib,
    AskOwnTable,
    AskSchedule,
    ClaimsSaved,
    ClaimsWritten,
    CleanedUp,
    DcOutbox,
    FencedRecorded,
    Happened,
    JoinRecorded,
    NodesEntered,
    Purpose,
    ResultsRecorded,
    StartStateWritten,
    TakeRole,
    Upkeep,
)
from crmd.dc.pending_operations import pending_updates
from crmd.dc.private_attribute_updates import PrivateChanges
from crmd.dc.remote_lifecycle.nodes import RemoteNodes
from crmd.dc.withheld_action_retry import WithheldActions
from crmd.events import ControllerSettings, KeepInput
from crmd.member.attribute_changes import AttributeChanges
from crmd.member.private_attributes import PrivateAttributes
from crmd.peer_messages import (
    ABILITIES,
    CibHere,
    DcStatus,
    FetchCib,
    JoinAck,
    JoinRequest,
    OfRemote,
    OrderDone,
    Results,
    Term,
)
from crmd.recorded import other_cluster_manager
from crmd.recorded.cib_view import CibView
from crmd.recorded.graph_filters import without_starts
from crmd.states import RECORDED, FsaInput, State
from crmd.timers import Timer, TimerOwner
from heartbeat.messages import NO_QUORUM, ClusterSettings, Member, PeerState, Quorum
from ipc.status_notices import OTHER, SCHEDULER_FAILED, Notices, Topic
from ipc.time_units import Milliseconds
from pengine.graph import Busy, Graph

BEAT_TIMER = Timer(TimerOwner.DC, "beat")
PENDING_TIMER = Timer(TimerOwner.DC, "pending")
RECHECK_TIMER = Timer(TimerOwner.DC, "recheck")
HOLD_TIMER = Timer(TimerOwner.DC, "hold")
BURST_TIMER = Timer(TimerOwner.DC, "burst")
BURST_MS = 100
"""The minimum interval between scheduler runs for configuration changes. Cluster events are never delayed."""
FETCH_TIMER = Timer(TimerOwner.DC, "fetch")
RETRY_TIMER = Timer(TimerOwner.DC, "retry")
RETRY_MS = 1000
RECHECK_MIN_MS = 500


class Hold(NamedTuple):
    """A delay during which the scheduler is not run."""

    until: Milliseconds
    reason: str
    """The end of the log message "waiting N ms", such as "for stop-grace to expire"."""


class Coordinator:
    """The DC's main logic: it lets nodes join, runs the scheduler and executes transitions.

    A new instance is created each time this node is elected DC. State that must survive an election is passed to the
    constructor.
    """

    def __init__(
        self,
        outbox: DcOutbox,
        term: Term,
        me: Member,
        settings: ControllerSettings,
        cib: CibView,
        execution: Execution,
        join: Join,
        resets: ClusterFencingStatus,
        private: PrivateAttributes,
        attribute_changes: AttributeChanges,
        cluster: ClusterSettings,
        started: Milliseconds,
        last_request: int = 0,
    ) -> None:
        """Create the DC's main logic after this node has won an election.

        `started` is when this controller started. `last_request` is the number of its last request to the scheduler.
        Numbering continues from there, so that a late reply from before the election is not mistaken for a current one.
        """
        self.term = term
        self.join = join
        self.execution = execution
        self.clients = DcClients(outbox, term, cib, join, execution)
        self.private = PrivateChanges(outbox, term, cib, join, private, attribute_changes)
        self.register = NodeRegister(
            outbox, term, cib, join, execution, resets, attribute_changes, settings.join_bound_ms
        )
        self.remotes = RemoteNodes(outbox, me.name, cib, join, execution, resets, cluster, started)
        self._withheld = WithheldActions(outbox)
        self._held_resources: set[Busy] = set()
        """The resources that the last request omitted because their member is being fenced."""
        self._to_start = False
        """Whether a prepared graph is waiting for all members to confirm the node states."""
        self._topics: Notices = {}
        self._notes: tuple[str, ...] = ()
        """The notices from the last scheduler run."""
        self._plans: tuple[str, ...] = ()
        """Descriptions of the changes that the current transition makes."""
        self._outbox = outbox
        self._me = me
        self._settings = settings
        self._cib = cib
        self._attribute_changes = attribute_changes
        self._agreed = False
        self._fetching = ""
        self._fetch_attempt = 1
        self._unfetched: set[str] = set()
        self._answered: set[str] = set()
        self._dirty = Due.NOT
        """Whether, and how urgently, the scheduler must run again."""
        self._burst_until = Milliseconds(0)
        """The time before which configuration changes alone do not trigger a scheduler run."""
        self._in_burst = False
        """Whether a scheduler run is waiting for `BURST_TIMER`."""
        self.last_request = last_request
        self._asked = 0
        """The number of the outstanding scheduler request, or 0."""
        self._retry_at: Milliseconds | None = None
        self._hold = Hold(Milliseconds(0), "")
        self._held_until = Milliseconds(0)
        """The time for which `HOLD_TIMER` is set."""
        self._only_stops = False
        """Whether the last scheduler run bypassed a delay, and so may only stop resources. See `must_stop`."""
        self._writes = 0
        self._rules_written_at: tuple[CibVersion, int] | None = None
        """The CIB version and Unix time of the last attempt to record the property rules, which limit retries."""
        self._left: dict[str, int] = {}
        self._quorum: Quorum = NO_QUORUM
        self._offset_ms = 0
        self._published: DcStatus | None = None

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
        """Start acting as the DC by sending join offers to all members.

        `previous` identifies this node's last period as DC, and `known` lists the members whose state it wrote to the
        CIB in that period. `left` maps each node that left cleanly to its last incarnation number. `hold` delays the
        first scheduler run.
        """
        self._left, self._hold, self._quorum = left, hold, quorum
        if own is not None:
            self._answered.add(self._me.name)
            self.register.on_join_request(own, self._me.name)
            self.execution.set_node_options(self._me.name, own)
            self.remotes.joins.member_changed(self._me.name, own.connections, now)
        self.join.fencing = self._cib.options().stonith_enabled
        self.join.begin(members, peers, own, now, known, previous)
        self._beat(now)

    def set_wall_offset(self, offset_ms: int) -> None:
        """Set the difference between the wall clock and the monotonic clock."""
        self._offset_ms = offset_ms

    # joins

    def is_outranked_by(self, request: JoinRequest) -> bool:
        """Return whether a member that joins late has a newer CIB than the one that this DC chose for the cluster.

        This can happen only if the DC compared the CIBs of a minority of the nodes, and so may have missed acknowledged
        changes. Choosing again is then safe, because a DC without a majority has not acknowledged any write.

        A CIB that was chosen among a majority contains every acknowledged change. It is marked with this DC's term of
        office, which makes it newer than the CIB of any late member. The exception is a majority that included a
        restored disk.
        """
        return (
            self._agreed and request.term == self.term and outranks(request, self._cib.point(), self._cib.commit_mark())
        )

    def outranking_round(self, request: JoinRequest) -> int | None:
        """Check whether a joining node's executor would reject this DC's requests because the DC's election round is
        too low.

        If so, return the round number that a new election must exceed. Otherwise return None.

        An executor rejects requests from any round below the highest that it has accepted. This becomes a problem if
        all controllers restart without a membership change. They then count rounds from 1 again, while the executors
        keep running.
        """
        stamp = request.table.newest_stamp if request.table is not None else None
        if stamp is None or request.term != self.term:
            return None
        newest, term = Term(stamp.view, stamp.round, stamp.dc), self.term
        # A previous controller on this node may have been DC in a round with the same number.
        ours = newest == term and stamp.transition <= self.execution.number
        return newest.round if newest.view == term.view and not ours and not term.newer(newest) else None

    def on_join_request(self, sender: str, request: JoinRequest, state: State, now: Milliseconds) -> None:
        """Handle a member's join request, which reports its state."""
        if self.execution.fencings.fenced.get(sender) == self._generation(sender):
            return
        before = self.join.find(sender)
        if sender == self._me.name and before is not None and before.request is not None:
            # The local CIB may have been replaced by another member's, so keep the attributes reported earlier.
            request = replace(request, attributes=before.request.attributes)
        if not self.join.requested(sender, request, now):
            return
        self._answered.add(sender)
        self.register.on_join_request(request, sender)
        self.execution.set_node_options(sender, request)
        self.remotes.joins.member_changed(sender, request.connections, now)
        if self._agreed:
            # The member's replica does not count towards a majority until its join is acknowledged.
            self.take_role()
        # Requests that the member does not report as in flight never reached its executor, or were lost with it.
        self.execution.node_unavailable(sender, now)
        if state is not State.INTEGRATION:
            self._rejoin(sender, "joins", state, now)

    def confirmed(self, sender: str, now: Milliseconds) -> None:
        """Complete a member's join, after it has confirmed that its CIB is in sync with the DC's."""
        self.join.confirmed(sender, now)

    def results(self, sender: str, message: Results, now: Milliseconds) -> None:
        """Handle operation results from a joined member."""
        if self.join.joined(sender) and not self.join.add_late_results(sender, message.results):
            self.execution.receive_results(sender, message.results, now)

    def on_confirmation_timeout(self, state: State, now: Milliseconds) -> None:
        """Make a member join again if it has not confirmed in time that it received the updated node states.

        If the member still does not respond, the join timeout deals with it.
        """
        for name in self.register.unconfirmed():
            entry = self.join.find(name)
            assert entry is not None
            self.join.offer(name, now)
            self._phase_changed(entry, "not responding", state, now)

    def on_action_reply(self, sender: str, message: OrderDone, now: Milliseconds) -> None:
        """Handle a member's reply for an action that finished without a resource agent result to record in the CIB."""
        self.join.no_longer_in_flight(sender, message.key)
        self.clients.reloads.on_action_reply(sender, message)
        if not self.clients.on_action_reply(message):
            self.execution.on_action_reply(sender, message, now)

    def on_remote_message(self, member: str, relayed: OfRemote, now: Milliseconds) -> None:
        """Handle a message from a remote node that `member` has relayed."""
        if (done := self.remotes.joins.receive(member, relayed, now)) is not None:
            self.on_action_reply(relayed.node, done, now)

    def peer(self, name: str, peer_state: PeerState, state: State, now: Milliseconds) -> None:
        """Handle a change in the state of a member's controller process."""
        before = self.join.find(name)
        phase = before.phase if before is not None else JoinPhase.GONE
        self.join.fencing = self._cib.options().stonith_enabled
        self.join.peer(name, peer_state, now)
        entry = self.join.find(name)
        if entry is not None and entry.phase is not phase:
            self._phase_changed(entry, f"controller {peer_state}", state, now)

    def voted_late(self, name: str, incarnation: int, state: State, now: Milliseconds) -> None:
        """Send a join offer to a new or returning controller that voted after the election had ended."""
        entry = self.join.find(name)
        if entry is None or (entry.request is not None and entry.request.incarnation == incarnation):
            joined = entry is not None and entry.phase is not JoinPhase.GONE
            if entry is None or joined:
                return
        self.join.require_full_state(name)
        self.join.offer(name, now)
        self._phase_changed(entry, "controller restarted", state, now)

    def join_expired(self, state: State, now: Milliseconds) -> None:
        """Handle the members whose join has timed out."""
        before = {entry.member.name: entry.phase for entry in self.join.members}
        self.join.fencing = self._cib.options().stonith_enabled
        self.join.expired(now)
        for entry in self.join.members:
            if entry.phase is not before[entry.member.name]:
                self._phase_changed(entry, "did not join in time", state, now)

    def _phase_changed(self, entry: JoinMember, why: str, state: State, now: Milliseconds) -> None:
        if entry.phase in (JoinPhase.ABSENT, JoinPhase.GONE, JoinPhase.OFFERED):
            self.register.member_unavailable(entry.member.name, now)
            self.remotes.joins.member_changed(entry.member.name, (), now)
            self.clients.files.member_unavailable(entry.member.name, now)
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

    # Choosing the CIB

    def _agree(self, now: Milliseconds) -> bool:
        """Choose the most up-to-date CIB among the members, and return whether this node already has it.

        If another member has it, start fetching it.
        """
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
        # Only the histories that are compared count towards a majority.
        self._answered = {entry.member.name for entry in candidates}
        chosen = chosen_member(candidates, self._me.name)
        if chosen.member.name == self._me.name:
            self._agreed = True
            return True
        self._fetching = chosen.member.name
        self._outbox.note("info", "join.fetch", f"fetching the newest CIB from {self._fetching}", node=self._fetching)
        self._outbox.send(self._fetching, FetchCib(self.term))
        self._outbox.timer(FETCH_TIMER, now + self._settings.join_bound_ms * self._fetch_attempt)
        return False

    def on_cib_fetched(self, sender: str, message: CibHere) -> None:
        """Pass the newest CIB, which the DC fetched from another member, to the local CIB replica.

        The join then pauses until the replica has parsed and installed that CIB, and `adopted` is called. If the join
        continued earlier, the replica would distribute its old CIB to the other nodes.
        """
        if sender == self._fetching and message.term == self.term:
            self._outbox.cancel(FETCH_TIMER)
            self._outbox.put(AdoptCib(message.document, message.point, message.settled))

    def adopted(self, now: Milliseconds) -> None:
        """Continue the join after the CIB fetched from another member has replaced the local one.

        That CIB lacks the resource states that this DC recorded earlier. Members that omitted their resource state from
        their join request must therefore report it now.
        """
        self._fetching = ""
        self._agreed = True
        self.join.require_full_state()
        for entry in self.join.members:
            if entry.phase is not JoinPhase.REQUESTED or entry.request is None or entry.request.table is not None:
                continue
            if entry.member.name == self._me.name:
                entry.phase = JoinPhase.OFFERED
                self._outbox.put(AskOwnTable())
            else:
                self.join.offer(entry.member.name, now)

    def fetch_timed_out(self, now: Milliseconds) -> None:
        """Handle a timeout while fetching the newest CIB from a member. Make that member join again, and allow more
        time for the next fetch.

        The DC falls back to an older CIB only if the member fails to rejoin, because doing so could lose acknowledged
        changes.
        """
        if name := self._fetching:
            self.fetch_failed("timed out")
            self._unfetched.discard(name)
            self._fetch_attempt += 1
            self.join.offer(name, now)

    def fetch_failed(self, why: str) -> None:
        """Exclude a CIB that could not be fetched or parsed, so that another member's is chosen."""
        if self._fetching:
            self._outbox.note("warning", "join.fetch_failed", f"cannot fetch the CIB from {self._fetching}: {why}")
            self._unfetched.add(self._fetching)
            self._fetching = ""
            self._agreed = False

    # Advancing

    @property
    def must_stop(self) -> bool:
        """Whether this partition must stop its resources immediately, because it has no quorum and fencing is disabled.

        Without fencing, the quorate partition starts the same resources after a fixed time. Any delay here could leave
        them running twice.
        """
        options = self._cib.options()
        return not (self._quorum.quorate or options.stonith_enabled or self._cib.runs_without_quorum())

    def advance(self, state: State, now: Milliseconds, *, emptying: bool = False) -> None:
        """Perform the DC's next step, such as completing the join or running the scheduler, if it is now possible.

        Call this again after every change of state. `emptying` is true while a lost node is still stopping its
        resources.
        """
        if state in RECORDED and self._record_property_rules(now):
            return  # The scheduler must wait for this write.
        if self._only_stops and not emptying and now >= self._hold.until:
            self._only_stops = False
            self.execution.abort("the wait for other nodes has ended", now)
        self.execution.check_excluded_resources(now)
        self.remotes.check_watched(now)
        self.execution.detach_fencings(now, is_run_due=bool(self._dirty))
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
                self._request_schedule(now, emptying=emptying)
            case State.TRANSITION_ENGINE:
                if self._to_start and self.register.all_confirmed:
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

    def _record_property_rules(self, now: Milliseconds) -> bool:
        """Record which property sets apply if that has changed, and return whether a write was requested.

        The periodic status broadcast ensures that this check also runs in an idle cluster.
        """
        cib, rules = self._cib, self._cib.property_rules()
        if (
            self._writes
            or not rules.is_outdated(cib.wall)
            or self._rules_written_at == (cib.document.version, cib.wall)
        ):
            return False
        self._rules_written_at = (cib.document.version, cib.wall)
        self._outbox.write(Upkeep("record the active property sets"), cib.dc(self._me.name, self._quorum.quorate))
        self.execution.abort("the result of a property set's rule changed", now)
        return True

    def finalize(self, now: Milliseconds) -> None:
        """Acknowledge the join requests, then start CIB replication.

        The order matters, because a replica must know its DC before it receives the DC's messages.
        """
        merge_attribute_changes(self._attribute_changes, self.join, self._cib)
        private = self.private.gather()
        changes = self._attribute_changes.latest
        for name in self.join.acked(now):
            if name != self._me.name:
                ack = JoinAck(
                    self.term,
                    private,
                    remote_nodes=True,
                    start_states=True,
                    keeps_attributes=True,
                    attribute_changes=changes,
                )
                self._outbox.send(name, ack)
        self.join.expired(now)
        self.take_role()

    def take_role(self) -> None:
        """Make the local CIB the primary copy that the other nodes replicate.

        This happens only after the newest CIB among the joining nodes has been installed locally.
        """
        if not self._agreed:
            return
        self._outbox.put(TakeRole(self.taking_part()))

    def taking_part(self) -> tuple[str, ...]:
        """Return the members that replicate the CIB from this DC.

        The local node is included even before it has joined.
        """
        return tuple(
            entry.member.name
            for entry in self.join.members
            if entry.phase in (JoinPhase.ACKED, JoinPhase.CONFIRMED) or entry.member.name == self._me.name
        )

    def record(self, now: Milliseconds) -> bool:
        """Write the state of all nodes to the CIB.

        Return True if this is the first time since its election that the DC has written its own state.
        """
        own = self._me.name not in self.recorded_members()
        self.execution.disturbed_at = None  # All members have reported, so skip transition-delay.
        self.execution.claims.load()
        self.register.record(self._quorum, self._left, now)
        for member, relayed in self.remotes.joins.members_recorded(now):
            self.on_remote_message(member, relayed, now)
        return own

    def record_watchdog_fencing(self, now: Milliseconds) -> None:
        """Enable the `have-watchdog` property when watchdog self-fencing becomes available.

        Resources can then start without a fence device.
        """
        if self._agreed and self._quorum.config_writes and (requests := self._cib.missing_watchdog()):
            self._outbox.write(Upkeep("enable have-watchdog"), requests, force=True)
            self.execution.abort("watchdog self-fencing became available", now)

    @property
    def answered(self) -> tuple[str, ...]:
        """The members that have sent their CIB version history to this DC since its election."""
        return tuple(sorted(self._answered))

    # Scheduling

    def compute(self) -> None:
        """Request a new scheduler run."""
        self._dirty = self._dirty or Due.NOW

    def _request_schedule(self, now: Milliseconds, *, emptying: bool) -> None:
        if self._asked or self._writes or self._retry_at is not None or not self.execution.may_compute(now):
            return
        if self._quorum.config_writes and (requests := self._cib.outdated_watchdog()):
            self._outbox.write(Upkeep("disable have-watchdog"), requests, force=True)
            return
        if requests := self._cib.stray_states():
            self._outbox.write(Upkeep("move node_state entries in the CIB to their nodes' new IDs"), requests)
            return
        if self.register.restore_erased(self._left):
            return
        self.execution.probe_retries.review(now)
        self.execution.lost_stops.review(now)
        if self.execution.claims.review(self._left, may_write_configuration=self._quorum.config_writes):
            return
        if self.execution.reprobing.erase_due(self.execution.busy_resources or ()):
            return
        if self.execution.start_states.apply(self._quorum, now):
            return
        self.private.clear_stale_remote_nodes()
        if requests := self.remotes.upkeep(self._quorum):
            self._outbox.write(Upkeep("record that remote nodes are in use"), requests)
            return
        if now < self.remotes.joins.wait_until and self.remotes.joins.pending:
            if self._held_until != self.remotes.joins.wait_until:
                self._held_until = self.remotes.joins.wait_until
                self._outbox.timer(HOLD_TIMER, self._held_until)
            return
        if self.execution.holds.review(self.execution.fencings.targets):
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
        busy = tuple(sorted({*self.execution.exclude_busy_resources(), *self._held_resources}))
        # A partition without quorum starts nothing, and its stops must not wait for the calculation.
        lost = self.execution.lost_stops.uncalculated if self._quorum.quorate else ()
        self._outbox.put(AskSchedule(self._asked, busy, lost))

    def _transition_delay(self) -> Hold:
        """Return the delay that the `transition-delay` property imposes on the next scheduler run.

        The delay starts at the first event that requires a run, so later events cannot postpone the run indefinitely.
        """
        since, delay = self.execution.disturbed_at, self._cib.options().transition_delay_ms
        return Hold(Milliseconds(since + delay if since is not None else 0), "for further events (transition-delay)")

    @property
    def advice(self) -> Notices:
        """The DC's notices for the cluster status."""
        notices = {text: self._topics.get(text, OTHER) for text in (*self._notes, *self._plans)}
        notices |= self.register.advice | self.remotes.advice | self.execution.loops | self.execution.blocked.notices
        notices |= self.execution.probe_retries.notices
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
        """Handle the scheduler's result: discard it if outdated, or remove unsafe actions and prepare the
        transition.
        """
        if request != self._asked:
            return
        self._asked = 0
        if graph.stop_times:
            self.execution.lost_stops.calculated(graph.stop_times)
            self.compute()
        self._dirty = max(self._dirty, self.execution.take_recompute())
        if state is not State.POLICY_ENGINE or self._dirty or self._writes or not self.execution.all_busy_excluded:
            return
        if self.execution.reprobing.management_resumed(graph.suspended, graph.blocked):
            return
        planned = graph
        graph = self.remotes.admit(graph, now, quorate=self._quorum.quorate)
        if self._only_stops:
            graph = without_starts(graph, len(self._cib.node_names()))
        if unprobed := self.register.unprobed:
            graph = without_starts(graph, len(self._cib.node_names()))
            notes = (*notes, f"No resources will be started until the fencing of {', '.join(unprobed)} has finished.")
        probed = self.register.probed()
        if elsewhere := {name: mark for name, mark in self._cib.under_other_manager().items() if name not in probed}:
            graph = other_cluster_manager.probes_only(graph)
            notes, plans = (*notes, other_cluster_manager.passive_notice(elsewhere)), ()
        self._withheld.decided(planned, graph, now, partial=bool(self._held_resources))
        actions = self.execution.prepare(graph)
        busy = self.execution.busy
        for plan in plans if actions else ():
            if plan not in self._plans:
                self._outbox.note("notice", "transition.plan", plan)
        # If no action can run, keep reporting the planned changes as notices.
        self._topics = topics
        self._notes, self._plans = (notes, plans) if busy else ((*notes, *plans), ())
        number = self.execution.number
        if actions:
            text = f"transition {number}: {actions} {'action' if actions == 1 else 'actions'}{self.execution.left_out}"
            self._outbox.note("notice", "transition.begins", text, transition=number, actions=actions)
            self._outbox.put(KeepInput(number, "input"))
        if busy:
            if planned.recheck_at is not None:  # A ticket can expire before a slow operation has finished.
                self._set_recheck_timer(planned, now)
            self._outbox.put(Happened(FsaInput.GRAPH))
        else:
            self._outbox.put(Happened(FsaInput.NOTHING_TO_DO))

    def retry_withheld(self, now: Milliseconds) -> None:
        """Run the scheduler again to retry actions that were withheld as unsafe, when WITHHELD_TIMER expires.

        The transition in progress is not aborted.
        """
        self._withheld.expired()
        self.execution.request_scheduler_run(now)

    def schedule_failed(self, request: int, reason: str, now: Milliseconds) -> None:
        """Retry a failed scheduler run after a short delay. A repeated error is logged only once."""
        if request == self._asked:
            self._asked = 0
            text = f"the scheduler failed, so no resources can be started, stopped or recovered: {reason}"
            if text not in self._notes:
                self._notes, self._topics = (text,), self._topics | {text: Topic(SCHEDULER_FAILED)}
                self._outbox.note("error", "schedule.failed", text)
            self._wait_before_retry(now)

    def _wait_before_retry(self, now: Milliseconds) -> None:
        self._retry_at = Milliseconds(now + RETRY_MS)
        self._outbox.timer(RETRY_TIMER, self._retry_at)

    def retry(self) -> None:
        """Allow scheduler runs again after the retry delay."""
        self._retry_at = None

    def execute(self) -> None:
        """Start the prepared transition as soon as all members have confirmed that they received the updated node
        states.
        """
        self._to_start = True

    def enter_idle(self, now: Milliseconds) -> None:
        """Enter the idle state and set the timer for the next periodic or time-based scheduler run.

        Also clean up the node attributes which record that a node stopped with resources still running, or was run by
        another cluster manager. They are deleted once the node's resources have been probed.
        """
        self.execution.reprobing.idle()
        if not self.execution.unfinished:
            # The plan is complete. Drop it, so that the status does not say that a fenced node must be fenced.
            self._plans = ()
            # All resources have been probed on these members, so their histories supersede their marks.
            marks = self._cib.under_other_manager().items()
            going = [name for name, mark in marks if other_cluster_manager.is_about_to_go(mark, self._generation(name))]
            probed = (name for name in self.register.probed() if not self._withheld.may_include_probe(name))
            if requests := self._cib.clear_marks(name for name in probed if name not in going):
                self._outbox.write(
                    Upkeep(
                        "delete the node attributes that warn of resources left running or of another "
                        "cluster manager, now that the nodes have been probed"
                    ),
                    requests,
                    force=True,
                )
        self._set_recheck_timer(self.execution.graph, now)

    def _set_recheck_timer(self, graph: Graph | None, now: Milliseconds) -> None:
        wait = self._cib.options().cluster_recheck_interval_ms
        if self.execution.unfinished and (retry_ms := self.execution.fencings.retry_ms):
            wait = min(wait or retry_ms, retry_ms)
        if graph is not None and graph.recheck_at is not None:
            until = graph.recheck_at * 1000 - (now + self._offset_ms)
            wait = min(wait, max(RECHECK_MIN_MS, until)) if wait else max(RECHECK_MIN_MS, until)
        if wait:
            self._outbox.timer(RECHECK_TIMER, now + wait)

    # Results of CIB writes

    def write_begins(self, purpose: Purpose) -> None:
        """Count a CIB write as pending, which delays the next scheduler run."""
        if not isinstance(purpose, NodesEntered | StartStateWritten | ClaimsSaved):
            self._writes += 1

    def written(self, purpose: Purpose, ok: bool, reason: str, now: Milliseconds) -> None:
        """Pass the result of a CIB write to the component that requested it."""
        if not isinstance(purpose, NodesEntered | StartStateWritten | ClaimsSaved):
            self._writes -= 1
        if not ok:
            self._outbox.note(
                "error", "cib.refused", f"the DC could not update the CIB: {reason}", purpose=type(purpose).__name__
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
            case CleanedUp():
                self.clients.cleaned_up(purpose, ok, now)
            case StartStateWritten(node):
                self.execution.start_states.written(node, ok)
            case ClaimsWritten():
                self.execution.claims_written(purpose, ok, now)
            case ClaimsSaved(leaving):
                if leaving is not None:
                    self._outbox.send(*leaving)
            case Upkeep() | NodesEntered():
                pass

    def quorum(self, quorum: Quorum, state: State, hold: Hold, now: Milliseconds) -> None:
        """Handle the gain or loss of quorum without a change of membership."""
        self._quorum, self._hold = quorum, max(self._hold, hold)
        if state in (State.POLICY_ENGINE, State.TRANSITION_ENGINE, State.IDLE):
            self.register.quorum(quorum)
            self.execution.abort("quorum changed", now)

    # Status broadcasts

    def _beat(self, now: Milliseconds) -> None:
        self._outbox.timer(BEAT_TIMER, now + self._settings.beat_ms)

    def beat(self, state: State, advice: Notices, now: Milliseconds) -> None:
        """Broadcast the DC's periodic status message, and queue the check for long-running operations.

        The check waits behind the queued events, which may include the results. The next beat replaces a check that is
        still waiting, so a DC with a backlog spends no time on it.
        """
        self._outbox.send("", replace(self._status(state, advice, self._cib.wall), commit_mark=self._cib.commit_mark()))
        self._beat(now)
        if self.execution.busy:
            self._outbox.timer(PENDING_TIMER, now)

    def record_pending(self, state: State, now: Milliseconds) -> None:
        """Write a "pending" entry to the CIB history for each long-running operation."""
        if state in (State.POLICY_ENGINE, State.TRANSITION_ENGINE) and (
            requests := pending_updates(self._cib, self.execution.under_way(), now)
        ):
            self._outbox.write(Upkeep("record pending operations"), requests)

    def publish_status(self, state: State, advice: Notices) -> None:
        """Broadcast the DC's status if it has changed."""
        status = self._status(state, advice, 0)
        if status != self._published:
            self._published = status
            self._outbox.send("", replace(status, commit_mark=self._cib.commit_mark()))

    def _status(self, state: State, advice: Notices, wall: int) -> DcStatus:
        shared = ABILITIES if self.join.all_reported else ()
        return DcStatus(self.term, state.value, self.idle(state), tuple(advice), wall, shared, tuple(advice.values()))

    def idle(self, state: State) -> bool:
        """Return whether the DC has no transition, scheduler run or CIB write pending."""
        is_delayed = self._only_stops or self.execution.blocked.awaits_stops
        return state is State.IDLE and not self._dirty and not self._writes and not is_delayed

    def recorded_members(self) -> dict[str, Member]:
        """Return the members whose state has been written to the CIB in this term."""
        return {
            entry.member.name: entry.member
            for entry in self.join.members
            if entry.phase is JoinPhase.CONFIRMED and entry.recorded
        }

    def known_to_next_term(self) -> dict[str, Member]:
        """Return the members that need not report their full resource state again if this node is re-elected DC,
        because the CIB already has it.

        A member with a "pending" operation or an unanswered claim is not included. That record may be wrong, because
        the member may never have received the operation.
        """
        known, hosts = self.recorded_members(), self.execution.routes.hosts()
        for node, _ in self.execution.ledger.unanswered:
            known.pop(hosts.get(node, node), None)
        for node, operation, _ in self.execution.under_way():
            if (
                node in known
                and self._cib.pending_entry(node, operation.resource, operation.transition_key) is not None
            ):
                del known[node]
        return known
