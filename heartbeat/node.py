"""The top-level core of the native stack.

It routes events between the failure detector, membership, quorum, session and supervisor cores, and publishes their
state in heartbeats. docs/design/membership.md describes the protocol.
"""

from msgspec.structs import replace

from heartbeat.events import (
    AddressAnswered,
    ArbiterSaid,
    AskArbiter,
    Booted,
    ControllerSaid,
    DatagramReceived,
    DurableState,
    Effect,
    Event,
    Paused,
    Persisted,
    PersistFailed,
    ReachChanged,
    Reconfigured,
    SendDatagram,
)
from heartbeat.identity.admission import Applicant, Rejection, reject, reject_duplicate
from heartbeat.identity.deadtime_agreement import DeadtimeAgreement
from heartbeat.messages import (
    ClusterSettings,
    ControllerMessage,
    Delivered,
    KnownDown,
    LinkStatus,
    Member,
    MemberDown,
    NodeList,
    NodesAwaited,
    PeerState,
    Quorum,
    Reset,
    SettingsChanged,
    Status,
    StillHere,
    StopReady,
    StopWaits,
    Transmit,
    View,
    ViewInstalled,
)
from heartbeat.messaging_layer import STATE_RETRY_TIMER, Lifecycle, MessagingLayer
from heartbeat.packets import (
    Denial,
    Denied,
    Echo,
    Heartbeat,
    LastWord,
    NodeStatus,
    Packet,
    SizePacket,
    view_id,
)
from heartbeat.protocol_timeouts import FEW_PEERS, Timing
from heartbeat.quorum.state import TIMER_PREFIX as STANDING_TIMERS
from heartbeat.quorum.state import QuorumState
from heartbeat.quorum.watchdog_fencing import ResetPromise
from heartbeat.session.messages import (
    CloseLink,
    Fragment,
    FragmentAck,
    LifeChanged,
    MembersChanged,
    MembersLost,
    PeerLinkDown,
    PeerLinkUp,
    SegmentReceived,
    SendPayload,
    SessionEvent,
    StreamBroken,
)
from heartbeat.session.reliable_delivery import Session
from heartbeat.supervision.events import (
    SUPERVISOR_TIMERS,
    ChildAttached,
    ChildDetached,
    ControllerTold,
    ExecutorReported,
    ProcessExited,
    ProcessStarted,
    ProcessStarved,
    StopNodeAsked,
    ToController,
)
from heartbeat.tiebreak.quorum_inputs import Tiebreakers
from heartbeat.views.draining_peers import TIMER_PREFIX as DRAIN_TIMERS
from heartbeat.views.failure_detector import TIMER_PREFIX as DETECTOR_TIMERS
from heartbeat.views.failure_detector import Detector
from heartbeat.views.heartbeat_sender import EARLY_TIMER, AdvertisedState, Announcer, HeartbeatExtras
from heartbeat.views.membership import BOUND_TIMER, Dropped, Membership, MembershipEffect
from heartbeat.views.membership_change import Installed
from heartbeat.views.protocol_versions import IncompatiblePeers, is_understood, why_to_leave
from ipc.log.record import Note
from ipc.size_limits import MESSAGE_BYTES_MAX
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer, TimerFired

HEARTBEAT_TIMER = "heartbeat.next"
GOODBYE_TIMER = "node.goodbye"
FLUSH_TIMER = "node.flush"
SILENCE_TIMER = "node.silence"


class HeartbeatNode(MessagingLayer[SendDatagram | AskArbiter]):
    """The native stack's state machine for membership and messaging.

    It performs no I/O itself. It returns I/O requests (effects), which the daemon or the simulator carries out.
    """

    def __init__(
        self,
        name: str,
        nodes: tuple[str, ...],
        timing: Timing,
        settings: ClusterSettings,
        saved: DurableState,
        message_max: int = MESSAGE_BYTES_MAX,
        ties: Tiebreakers = Tiebreakers(),  # noqa: B008
    ) -> None:
        """Create the membership state machine from the configuration and the node's saved state.

        Quorum is computed from the list of voting nodes in `saved` or, if there is none yet, from `nodes`. `settings`
        is passed on to the controller. `message_max` is the maximum size of a controller message, in bytes. `ties`
        configures the tiebreakers of a two-node cluster.
        """
        super().__init__(name, settings, saved, ResetPromise(name, timing.keepalive_ms, timing.deadtime_ms))
        self._message_max = message_max
        self._configured = nodes
        self._timing = timing
        self._quorum_state = QuorumState(name, saved.nodes or nodes, timing, ties, contested=saved.contested)
        self._detector = Detector(timing.deadtime_ms, timing.warntime_ms)
        self._membership = Membership(self._me, self._timing, self._promises, self._detector, saved.voted)
        self._session: Session | None = None
        self._announcer = Announcer(self._me, timing)
        self._goodbyes_left = 0
        self._flush_until = 0
        """The time until which a leaving DC waits for the acknowledgement of its last messages."""
        self._was_dc = False
        self._was_member = False
        self._silent: tuple[Member, ...] = ()
        self._noted: set[Member | str] = set()
        self._strangers = IncompatiblePeers()
        self._deadtimes = DeadtimeAgreement()
        self._admission.quiet_ms, self._admission.deadtime_ms = timing.quiet_ms, timing.deadtime_ms

    # admission

    def screen(self, packet: Packet | SizePacket | Echo, address: str, now: Milliseconds) -> Rejection | None:
        """Return the reason to drop an authenticated packet from `address`, or None if its sender is admitted.

        The I/O shell calls this first, so that a copy of a peer cannot take over that peer's addresses and streams.
        `Denied` packets bypass it, because two nodes can deny each other.
        """
        sender = packet.sender
        if isinstance(packet, Heartbeat):
            applicant = Applicant(sender, packet.origin, packet.sequence, address, packet.is_goodbye)
            if sender.name != self._name:
                own_ms = self._timing.deadtime_ms
                if reason := self._deadtimes.objection(packet, own_ms, now, is_starting=self._is_starting):
                    return reject(applicant, "deadtime", reason)
                return self._admission.screen(applicant, now, me=self._me, hears=packet.hears)
            if sender > self._me and self.view is not None and packet.view is None and not self._identity.is_in_doubt:
                return reject_duplicate(applicant, str(Applicant(self._me, self._identity.origin)))
            return None
        if isinstance(packet, LastWord) and sender.name != self._name:
            return self._admission.screen(Applicant(sender, None, address=address, has_ended=True), now)
        return None if self._admission.holder_of(sender.name) == sender else Rejection()

    @property
    def _is_starting(self) -> bool:
        return not (self._was_member or self._membership.installed)

    def may_connect_to(self, peer: Member) -> bool:
        """Return whether to open a stream to a peer. A possible copy waits until the peer has admitted it."""
        return not self._identity.is_in_doubt or self._is_heard_by(peer.name)

    def _is_heard_by(self, name: str) -> bool:
        return name in self._detector.heard and self._me in self._detector.reachable_set(name)

    def _on_denied(self, packet: Denied, now: Milliseconds) -> list[Effect]:
        is_admitted = self.view is not None and any(map(self._is_heard_by, self.view.names))
        if is_admitted and packet.denial.verdict not in ("outdated", "superseded"):
            return []  # an outsider cannot overrule the members that have admitted this incarnation
        sequence = self._announcer.sequence
        return self._on_denial(packet.sender.name, packet.denial, sequence, self._timing.deadtime_ms, now)

    def _stand_back(self, denial: Denial, now: Milliseconds) -> list[Effect]:
        if self.view is not None and denial.verdict == "duplicate":
            return self._end_incarnation(denial.reason, now)
        return self._readiness_changed(now)

    def _review_objections(self, now: Milliseconds) -> list[Effect]:
        """Let this node join once every peer that denied its admission has admitted it or has gone silent."""
        if not self._identity.objection:
            return []
        self._identity.expire(now)
        for name in filter(self._is_heard_by, self._detector.heard):
            self._identity.withdraw(name)
        return self._readiness_changed(now) if self._is_ready and self._lifecycle is Lifecycle.LIVING else []

    # state that the I/O shell reads

    @property
    def hears(self) -> tuple[Member, ...]:
        """The peers, by name and generation, from which a heartbeat arrived within deadtime."""
        return self._detector.hears

    @property
    def has_seen_peer(self) -> bool:
        """Whether this incarnation has seen a peer, which a crash announcement could reach."""
        return self._detector.has_seen_peer

    @property
    def rest_ms(self) -> int:
        """How long reads may be delayed to batch datagrams. This is 0 during a membership change."""
        return 0 if self._membership.is_agreeing else self._timing.read_delay_ms(len(self._detector.heard))

    def would_lose(self, timer: str, now: Milliseconds) -> bool:
        """Return whether a peer would be declared lost if its failure detection timer, named by `timer`, fired now."""
        heard_at = self._detector.last_heard_of((timer.removeprefix(DETECTOR_TIMERS),))
        return heard_at is not None and now >= heard_at + self._timing.deadtime_ms

    @property
    def view(self) -> View | None:
        """The cluster membership (view) that is currently in effect."""
        return self._membership.view

    @property
    def quorum(self) -> Quorum:
        """The quorum state of the current cluster membership."""
        return self._quorum_state.result

    @property
    def arbiter_stance(self) -> int:
        """A code for whether this node needs the arbiter's vote for quorum in a two-node cluster.

        After the node switches back to using the arbiter, the old code is returned until the peer has acknowledged the
        switch.
        """
        return self._quorum_state.agreed_stance

    @property
    def _voters(self) -> tuple[str, ...]:
        return self._quorum_state.nodes

    @property
    def _acknowledgement_age_ms(self) -> int:
        return self._timing.keepalive_ms  # Deadtime counts from the last heartbeat, which acknowledges the one before.

    def status(self, pid: int, links: tuple[LinkStatus, ...], now: Milliseconds) -> Status:
        """Return the answer to StatusQuery, with the state of the arbiter."""
        return replace(super().status(pid, links, now), is_arbiter_silent=self._quorum_state.is_arbiter_silent(now))

    def _silent_members(self, now: Milliseconds) -> tuple[Member, ...]:
        return self._silent

    def _startup_wait(self, now: Milliseconds) -> NodesAwaited:
        return NodesAwaited(self._membership.awaited, self._timing.initdead_ms)

    def _engine_status(self, now: Milliseconds) -> list[tuple[str, str]]:
        return [*self._quorum_state.status(now)]

    # event handling

    def handle(self, event: Event, now: Milliseconds) -> list[Effect]:
        """Update the membership state for one event.

        Return the I/O requests (effects) that the caller must carry out, in order.
        """
        if self._lifecycle is Lifecycle.OVER:
            return []
        effects = [*self._dispatch(event, now), *self._review_objections(now)]
        return [*effects, *self._notify_changes(now), *self._announce(now)]

    def _dispatch(self, event: Event, now: Milliseconds) -> list[Effect]:
        match event:
            case DatagramReceived(packet):
                return self._datagram(packet, now)
            case TimerFired(name):
                return self._timer(name, now)
            case PeerLinkUp(peer, link) if self._lifecycle is Lifecycle.BEGINNING:
                return [CloseLink(peer, link, "this node is rejoining the cluster")]
            case PeerLinkUp(peer, link) if self._admission.holder_of(peer.name) not in (None, peer):
                return [CloseLink(peer, link, "the peer has not been admitted")]
            case PeerLinkUp() | PeerLinkDown() | SegmentReceived():
                return self._run_session(event, now)
            case Booted():
                return [*self._quorum_state.notes(self._configured), *self._boot(event, now)]
            case ReachChanged(has_link, pings):
                return self._quorum_state.set_reach(now, has_link=has_link, pings=pings)
            case ArbiterSaid(answer):
                return [*self._quorum_state.on_arbiter_reply(answer, now), *self._lose_down_members(now)]
            case AddressAnswered(asked_at):
                return self._quorum_state.address_answered(asked_at, now)
            case Persisted(token):
                return self._persisted(token, now)
            case PersistFailed(reason=reason):
                return [
                    *self._state_not_written(reason, now),
                    *self._quorum_state.set_voters(self._promises.voters, now),
                ]
            case Reconfigured():
                return self._reconfigured(event, now)
            case Paused(duration_ms):
                return self._paused(duration_ms, now)
            case ControllerSaid(message):
                return self._on_controller_message(message, now)
            case ChildAttached() | ProcessStarted():
                return self._on_child_started(event, now)
            case StopNodeAsked() | ProcessExited() | ProcessStarved() | ChildDetached() | ExecutorReported():
                return self._supervise(event, now)

    def _timer(self, name: str, now: Milliseconds) -> list[Effect]:
        if name.startswith(SUPERVISOR_TIMERS):
            return self._supervise(TimerFired(name), now)
        if name == STATE_RETRY_TIMER:
            return [*self._promises.retry()]
        if name.startswith(DRAIN_TIMERS):
            return [*self._draining.expire(name.removeprefix(DRAIN_TIMERS))]
        if name == FLUSH_TIMER:
            return self._leave("this node left the cluster", now)
        if self._lifecycle is Lifecycle.BEGINNING:
            return []
        if name in (HEARTBEAT_TIMER, EARLY_TIMER) and self._membership.is_overdue(now):
            # Late timers can fire in any order, and a heartbeat must never advertise an expired view.
            return [*self._timer(BOUND_TIMER, now), *self._timer(name, now)]
        if name == HEARTBEAT_TIMER:
            again = SetTimer(HEARTBEAT_TIMER, Milliseconds(now + self._timing.keepalive_ms))
            return [self._heartbeat(now), again, *self._check_silence(now)]
        if name == SILENCE_TIMER:
            return self._check_silence(now)
        if name == EARLY_TIMER:
            return []  # `handle` checks after every event whether an early heartbeat is due
        if name == GOODBYE_TIMER:
            return self._send_leave_announcement(now)
        if name.startswith(STANDING_TIMERS):
            return self._quorum_state.timer(name, now)
        if name.startswith("session."):
            return self._run_session(TimerFired(name), now)
        if name.startswith(DETECTOR_TIMERS):
            return self._detector_timer(name.removeprefix(DETECTOR_TIMERS), now)
        return self._membership_effects(self._membership.timer(name, now), now)

    # incarnations

    def _persisted(self, token: int, now: Milliseconds) -> list[Effect]:
        notes = self._state_written(token)
        effects = [*notes, *self._quorum_state.set_voters(self._promises.voters, now), *self._persist_contested()]
        if self._lifecycle is not Lifecycle.BEGINNING:
            return [*effects, *self._membership_effects(self._membership.on_persisted(now), now)]
        return [*effects, *self._activate_if_ready(now)]

    def _on_incarnation_started(self, now: Milliseconds) -> list[Effect]:
        me = self._me
        self._announcer = Announcer(me, self._timing)
        self._noted.clear()
        self._was_member = self._was_member or self._membership.installed > 0
        self._detector = Detector(self._timing.deadtime_ms, self._timing.warntime_ms)
        self._membership = Membership(me, self._timing, self._promises, self._detector, self._voted_before)
        effects: list[Effect] = [SetTimer(HEARTBEAT_TIMER, Milliseconds(now + self._timing.keepalive_ms))]
        effects += self._quorum_state.start_incarnation(me, self._detector, now, has_moved=self._identity.has_moved)
        effects += self._run_session(LifeChanged(me), now)  # closes the previous incarnation's connections
        self._session = Session(me, self._message_max)
        began = self._membership.begin(self._quorum_state.nodes, self._is_ready, now, was_member=self._was_member)
        return [*effects, *self._membership_effects(began, now)]

    def _paused(self, duration_ms: Milliseconds, now: Milliseconds) -> list[Effect]:
        """Rejoin the cluster as if restarted after a long stall, because the peers may have continued without this
        node.
        """
        if self._lifecycle is not Lifecycle.LIVING:
            return []
        reason = f"this node was paused for {duration_ms} ms"
        if self._promise.broken_by(duration_ms):
            return self._reset(f"{reason}, and so was its watchdog")
        note = Note("warning", "node.paused", f"{reason}; rejoining the cluster", {"duration_ms": int(duration_ms)})
        down = self._departed.known_down(self.view)
        was_quorate = self.quorum.quorate
        effects = self._end_incarnation(reason, now, note)
        if len(self._voters) == 2 and duration_ms + self._timing.deadtime_ms < self._timing.initdead_ms:
            self._departed.restore(down)  # A peer that has booted meanwhile is still waiting for initdead.
            if was_quorate:
                self._quorum_state.resume(self._timing.resume_ms)
        return effects

    def _rejoin(self, event: str, reason: str, now: Milliseconds) -> list[Effect]:
        return self._end_incarnation(reason, now, Note("warning", event, f"{reason}; rejoining the cluster"))

    def _end_incarnation(self, reason: str, now: Milliseconds, *notes: Note) -> list[Effect]:
        effects = [*(self._out_of_view(reason, now) if self.view is not None else ()), *notes]
        self._membership.leave(now)  # discard the effects, because the old incarnation must not send
        self._quorum_state.end_incarnation()
        return [*effects, *self._begin_incarnation()]

    def _readiness_changed(self, now: Milliseconds) -> list[Effect]:
        return self._membership_effects(self._membership.set_ready(self._is_ready, now), now)

    def _leave(self, reason: str, now: Milliseconds) -> list[Effect]:
        """Leave once the members have the DC's last CIB updates, or after deadtime.

        The announcement is a datagram and can overtake them. The next DC would miss this node's stops and fence it.
        """
        self._flush_until = self._flush_until or now + self._timing.deadtime_ms
        if self._was_dc and self._session is not None and not self._session.is_delivered and now < self._flush_until:
            return [SetTimer(FLUSH_TIMER, Milliseconds(now + self._timing.resend_ms))]
        return super()._leave(reason, now)

    def _announce_leave(self, now: Milliseconds) -> list[Effect]:
        withdrawal = self._membership_effects(self._membership.leave(now), now)
        self._goodbyes_left = 1 + self._timing.keepalive_ms // self._timing.resend_ms if self._detector.hears else 1
        return [*withdrawal, *self._send_leave_announcement(now)]

    def _send_leave_announcement(self, now: Milliseconds) -> list[Effect]:
        """Tell the peers that this node is leaving cleanly or, after enough repetitions, make the daemon exit.

        The message is sent several times, because a peer that missed it would have to wait for deadtime.
        """
        if self._lifecycle is not Lifecycle.LEAVING:
            return []
        if self._goodbyes_left == 0:
            return self._end(0, "this node left the cluster")
        self._goodbyes_left -= 1
        pause = self._timing.resend_ms if self._detector.hears else 0
        return [self._heartbeat(now), SetTimer(GOODBYE_TIMER, Milliseconds(now + pause))]

    # heartbeats

    def _announce(self, now: Milliseconds) -> list[Effect]:
        if self._lifecycle is not Lifecycle.LIVING:
            return []
        membership = self._membership
        due = self._announcer.is_due(
            self._advertised_state(), now, is_adrift=membership.is_adrift, others=membership.others
        )
        if isinstance(due, SetTimer):
            return [due]
        if due and len(self._detector.heard) > FEW_PEERS:
            return self._timer(HEARTBEAT_TIMER, now)  # replaces the next regular heartbeat, to reduce load
        return [self._heartbeat(now)] if due else []

    def _heartbeat(self, now: Milliseconds) -> SendDatagram:
        aside = HeartbeatExtras(
            voted=self._membership.voted,
            answers=self._acknowledgements(now),
            arbiter=self._quorum_state.stance,
            reaches=self._quorum_state.reaches(now),
            quorate=self.quorum.quorate,
            origin=self._identity.origin,
            lease=self._fence_lease.message(self._voters, now),
            starting_deadtime_ms=self._timing.deadtime_ms if self._is_starting else 0,
        )
        beat = self._announcer.next_heartbeat(self._advertised_state(), aside, now)
        self._promise.sent(self._announcer.sequence, now)
        self._quorum_state.sent(self._announcer.sequence)
        return beat

    def _acknowledgements(self, now: Milliseconds) -> tuple[int, ...]:
        """Return the acknowledgements to include in this node's next heartbeat: the latest heartbeat sequence number
        received from each reachable peer.

        A peer that may be about to be dropped from the membership gets 0, meaning no acknowledgement.
        """
        heard = self._detector.heard
        asked = self._promise.wanted or self._quorum_state.needs_answers
        if not asked and not any(beat.resets_after_ms for beat in heard.values()):
            return ()
        return tuple(
            heard[peer.name].sequence if self._membership.vouches_for(peer, now) else 0 for peer in self._detector.hears
        )

    def _advertised_state(self) -> AdvertisedState:
        view = self.view
        status: NodeStatus = "starting" if view is None else "active"
        return AdvertisedState(
            status="leaving" if self._lifecycle is Lifecycle.LEAVING else status,
            view=None if view is None else view_id(view),
            view_size=0 if view is None else len(view.members),
            installed=self._membership.installed,
            hears=self._detector.hears,
            ready=self._is_ready,
            controller=self._supervisor.controller,
            resets_after_ms=self._promise.advertised_ms,
            lease=self._fence_lease.news,
        )

    # the peers

    def _datagram(self, packet: Packet, now: Milliseconds) -> list[Effect]:
        if self._lifecycle is Lifecycle.BEGINNING:
            return []
        if isinstance(packet, Denied):
            return self._on_denied(packet, now)
        if packet.sender.name == self._name:
            return self._on_own_name(packet.sender)
        if isinstance(packet, Heartbeat):
            return self._on_heartbeat(packet, now)
        if isinstance(packet, LastWord):
            return self._on_crash_announcement(packet, now)
        if isinstance(packet, Fragment | FragmentAck):
            return self._run_session(packet, now)
        return self._membership_effects(self._membership.packet(packet, now), now)

    def _on_own_name(self, sender: Member) -> list[Effect]:
        """Handle a received packet whose sender has this node's name.

        Ignore it if it is this node's own packet, looped back. Otherwise log an error, because two machines are using
        the same name.
        """
        if sender.generation <= self._me.generation or sender in self._noted:
            return []
        self._noted.add(sender)
        text = f"another node is also named {self._name}; run 'crm cluster health' to identify both machines"
        return [Note("error", "node.same_name", text, {"generation": sender.generation})]

    def _on_heartbeat(self, heartbeat: Heartbeat, now: Milliseconds) -> list[Effect]:
        if not is_understood(heartbeat):
            why = why_to_leave(heartbeat, in_view=self.view is not None)
            return self._end(1, why) if why else [*self._strangers.warn_once(heartbeat)]
        before = self._detector.heard.get(heartbeat.sender.name)
        changed, noticed = self._detector.receive(heartbeat, now)
        known = self._detector.heard.get(heartbeat.sender.name)
        if known is not heartbeat:
            return [*noticed]
        if heartbeat.sender in self._silent:
            self._silent = tuple(member for member in self._silent if member != heartbeat.sender)
        self._peers_changed = (
            self._peers_changed or before is None or _controller_fields(before) != _controller_fields(heartbeat)
        )
        self._promise.record_acknowledgement(heartbeat, self._me)
        self._peer_promises.record_heartbeat(heartbeat, self.view)
        effects = [
            *noticed,
            *self._note_without_vote(heartbeat.sender.name),
            *self._quorum_state.on_heartbeat(heartbeat, now),
        ]
        self._fence_lease.receive(heartbeat.sender, heartbeat.lease, self.view, self._voters, now)
        return [*effects, *self._membership_effects(self._membership.on_heartbeat(heartbeat, changed, now), now)]

    def _on_crash_announcement(self, word: LastWord, now: Milliseconds) -> list[Effect]:
        """Handle a message that a peer's heartbeat daemon has crashed.

        Declare the peer lost at once, without waiting for deadtime, only if fencing is disabled and the peer has
        stopped all its resources. With fencing enabled, acting early could fence the peer after its daemon has
        restarted. While the peer is still stopping resources, acting early is unsafe because another member may not
        know that they are still running.
        """
        if self._detector.is_superseded(word.sender):
            return []
        effects: list[Effect] = [*self._draining.on_announcement(word, now)]
        if word.remains == "empty" and not self._supervisor.is_fencing_enabled:
            effects += self._detector.suspect(
                word.sender, "the node's heartbeat daemon died, and all its resources have stopped", now
            )
            effects += self._membership_effects(self._membership.on_peer_lost(now), now)
        return effects

    def _note_without_vote(self, name: str) -> list[Effect]:
        if name in self._quorum_state.nodes or name in self._noted:
            return []
        self._noted.add(name)
        text = f"{name} has joined without a vote; run 'crm node add {name}' to count it towards quorum"
        return [Note("notice", "peer.without_vote", text, {"peer": name})]

    def _detector_timer(self, name: str, now: Milliseconds) -> list[Effect]:
        died, noticed = self._detector.expire(name, now)
        if not died:
            return [*noticed]
        return [*noticed, *self._membership_effects(self._membership.on_peer_lost(now), now)]

    def _check_silence(self, now: Milliseconds) -> list[Effect]:
        """Update the silent members, and set a timer if another one becomes silent before the next keepalive."""
        members = self.view.members if self.view is not None else ()
        limit = now - self._timing.silent_ms
        self._silent = self._detector.silent_among(members, limit)
        soon = self._detector.silent_among(members, limit + self._timing.keepalive_ms)
        times = (self._detector.last_heard_of((member.name,)) for member in soon if member not in self._silent)
        heard_at = min(filter(None, times), default=None)
        return [] if heard_at is None else [SetTimer(SILENCE_TIMER, Milliseconds(heard_at + self._timing.silent_ms))]

    def _on_member_down(self, member: Member, now: Milliseconds) -> list[Effect]:
        if member not in self._silent or self._detector.is_superseded(member) or self.view is None:
            return []
        self._detector.mark_down(member.name)
        return [*self._quorum_state.query_arbiter(now), *self._lose_down_members(now)]

    def _lose_down_members(self, now: Milliseconds) -> list[Effect]:
        """Stop waiting for the silent members that are down. A pair first needs its vote, or it would lose quorum."""
        names = (member.name for member in self._silent if self._quorum_state.is_tie_decided(member.name))
        noticed = [effect for name in names for effect in self._detector.lose_down(name, now)]
        return [*noticed, *self._membership_effects(self._membership.on_peer_lost(now), now)] if noticed else []

    # views

    def _membership_effects(self, effects: list[MembershipEffect], now: Milliseconds) -> list[Effect]:
        performed: list[Effect] = []
        for effect in effects:
            match effect:
                case Installed():
                    performed += self._installed(effect, now)
                case Dropped(reason):
                    performed += self._out_of_view(reason, now)
                    performed += self._run_session(MembersLost(), now)
                case _:
                    performed.append(effect)
        return performed

    def _installed(self, installed: Installed, now: Milliseconds) -> list[Effect]:
        view = installed.view
        gone = (
            each.name for each in self._silent if each not in view.members and not self._detector.is_superseded(each)
        )
        heard_at = self._detector.last_heard_of(tuple(gone)) or Milliseconds(0)
        self._silent = tuple(member for member in self._silent if member in view.members)
        back = self._remember_view(view, installed.left, installed.lost, installed.detected_at)
        self._quorum_state.installed(view, installed.still_heard, self._departed.known_down(view), now)
        message = ViewInstalled(
            view, self.quorum, installed.left, installed.lost, installed.detected_at, installed.deaf, heard_at=heard_at
        )
        effects: list[Effect] = [*back, *self._notify_view(message, now)]
        effects += self._run_session(MembersChanged(view), now)
        if self.quorum.basis == "majority" and not self._promises.asked.nodes:
            effects.append(self._promises.save_voters(self._quorum_state.nodes))
        return [*effects, *self._quorum_state.after_installed(installed.still_heard, now), *self._persist_contested()]

    def _persist_contested(self) -> list[Effect]:
        return [*self._promises.contest(self._quorum_state.is_contested(self._promises.asked.contested))]

    def _out_of_view(self, reason: str, now: Milliseconds) -> list[Effect]:
        self._silent = ()
        self._quorum_state.left_view()
        return self._notify_view_lost(reason, now)

    # reconfiguration

    def _reconfigured(self, event: Reconfigured, now: Milliseconds) -> list[Effect]:
        """Apply a reloaded ha.cf.

        Its node list is used for quorum only until the cluster first has a majority. After that, the saved list of
        voting nodes applies.
        """
        self._configured = event.nodes
        if event.pings is not None:
            self._quorum_state.set_pings_configured(event.pings)
        counted = [] if self._promises.asked.nodes else self._quorum_state.set_voters(event.nodes, now)
        retimed = [] if event.timing is None else self._retime(event.timing, now)
        return [*counted, *retimed, *self._quorum_state.notes(self._configured)]

    def _retime(self, timing: Timing, now: Milliseconds) -> list[Effect]:
        self._timing = self._announcer.timing = timing
        self._membership.retime(timing)
        self._admission.quiet_ms, self._admission.deadtime_ms = timing.quiet_ms, timing.deadtime_ms
        self._settings = replace(self._settings, deadtime_ms=timing.deadtime_ms)
        effects: list[Effect] = [ToController(SettingsChanged(self._settings))]
        if self._lifecycle is Lifecycle.LIVING:
            effects += self._detector.retime(timing.deadtime_ms, timing.warntime_ms)
            effects += self._timer(HEARTBEAT_TIMER, now)
        return effects

    # controller, executor, supervisor

    def _on_controller_message(self, message: ControllerMessage, now: Milliseconds) -> list[Effect]:
        if isinstance(message, StopReady):
            self._stop_ready(message)
            self._was_dc |= message.was_dc
        match message:
            case Transmit(to, view, payload):
                return self._run_session(SendPayload(to, view, payload), now)
            case StopReady(leave) if leave:
                closed = self._membership_effects(self._membership.close(now), now)
                return [*closed, *self._supervise(ControllerTold(message), now)]
            case StopReady() | StopWaits() | StillHere():
                changed: list[Effect] = []
                if isinstance(message, StillHere):
                    changed = [*self._on_keepalive(message), *self._quorum_state.set_fencing(message.fencing, now)]
                return [*changed, *self._supervise(ControllerTold(message), now)]
            case NodeList(nodes):
                return [self._promises.save_voters(nodes)] if nodes != self._promises.asked.nodes else []
            case KnownDown(name, generation):
                self._departed.fenced(name, generation, self.view)
                return [
                    *self._quorum_state.known_down(self._departed.known_down(self.view), now),
                    *self._persist_contested(),
                ]
            case MemberDown(member):
                return self._on_member_down(member, now)
            case Reset(reason):
                return self._reset(reason)

    def _members_states(self) -> list[tuple[Member, PeerState]]:
        """Return each member's reported controller state, ignoring heartbeats sent before the member was ready."""
        heard = self._detector.heard
        return [
            (member, heard[member.name].controller)
            for member in (self.view.members if self.view is not None else ())
            if member.name in heard and heard[member.name].sender == member and heard[member.name].ready
        ]

    # messages between controllers

    def _run_session(self, event: SessionEvent, now: Milliseconds) -> list[Effect]:
        if self._session is None or self._lifecycle is Lifecycle.BEGINNING:
            return []
        effects: list[Effect] = []
        for effect in self._session.handle(event, now):
            match effect:
                case Delivered():
                    effects.append(ToController(effect))
                case Fragment() | FragmentAck():
                    effects.append(SendDatagram((effect.to.name,), effect))
                case StreamBroken(peer, reason):
                    effects += self._detector.suspect(peer, reason, now)
                    effects += self._membership_effects(self._membership.on_peer_lost(now), now)
                case _:
                    effects.append(effect)
        return effects


def _controller_fields(heartbeat: Heartbeat) -> tuple[Member, bool, PeerState]:
    return heartbeat.sender, heartbeat.ready, heartbeat.controller
