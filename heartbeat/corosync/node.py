"""The top-level core of a node on Corosync, which combines views, quorum, message delivery and the supervisor.

It routes events between these smaller cores and publishes their state in status messages. docs/design/corosync.md
describes the protocol.
"""

from msgspec.structs import replace

from heartbeat.corosync.events import (
    CorosyncEffect,
    CorosyncEnded,
    CorosyncEvent,
    CorosyncPaused,
    GroupChanged,
    GroupDelivered,
    JoinGroup,
    LastWordHeard,
    LeaveGroup,
    Multicast,
    QuorumSaid,
    RingChanged,
    RingSettings,
)
from heartbeat.corosync.membership import SILENT_TURNS, Agreed, GroupViews
from heartbeat.corosync.message_delivery import TIMER_PREFIX as DELIVERY_TIMERS
from heartbeat.corosync.message_delivery import DeliveryEffect, GroupDelivery
from heartbeat.corosync.messages import (
    PAYLOAD_BYTES_MAX,
    Carried,
    Goodbye,
    GroupMessage,
    Process,
    Silent,
    Standing,
    Unheard,
)
from heartbeat.corosync.quorum import RingQuorum
from heartbeat.corosync.rounds import IDLE_INTERVALS, Rounds
from heartbeat.corosync.watchdog_lease import MinorityLease
from heartbeat.events import Booted, ControllerSaid, DurableState, Paused, Persisted, PersistFailed
from heartbeat.identity.admission import Applicant
from heartbeat.lease_terms import LeaseNews
from heartbeat.messages import (
    ClusterSettings,
    ControllerMessage,
    Delivered,
    KnownDown,
    Member,
    MemberDown,
    NodeList,
    NodesAwaited,
    PeerState,
    Quorum,
    QuorumChanged,
    Reset,
    SettingsChanged,
    StillHere,
    StopReady,
    Transmit,
    View,
    ViewInstalled,
)
from heartbeat.messaging_layer import STATE_RETRY_TIMER, Lifecycle, MessagingLayer
from heartbeat.packets import FEATURE_LEVEL, Denial, LastWord
from heartbeat.protocol_timeouts import SILENT_MS
from heartbeat.quorum.watchdog_fencing import ResetPromise
from heartbeat.session.messages import (
    CloseLink,
    Fragment,
    FragmentAck,
    PeerLinkDown,
    PeerLinkUp,
    SegmentReceived,
    StreamBroken,
)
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
from heartbeat.views.draining_peers import TIMER_PREFIX as DRAIN_TIMERS
from heartbeat.views.membership_change import Installed, note_installed
from ipc.log.record import Note
from ipc.size_limits import MESSAGE_BYTES_MAX
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer, TimerFired

TURN_TIMER = "group.turn"
AWAITED_TIMER = "group.awaited"
GOODBYE_TIMER = "group.goodbye"
ADMISSION_TIMER = "group.admission"
SILENCE_TIMER = "group.silence"


class CorosyncNode(MessagingLayer[JoinGroup | LeaveGroup | Multicast]):
    """The state machine for membership and messaging on Corosync.

    It performs no I/O itself. It returns I/O requests (effects), which the daemon or the simulator carries out.
    """

    def __init__(
        self,
        name: str,
        ring: RingSettings,
        initdead_ms: int,
        settings: ClusterSettings,
        saved: DurableState,
        message_max: int = MESSAGE_BYTES_MAX,
        payload_max: int = PAYLOAD_BYTES_MAX,
    ) -> None:
        """Create the membership state machine from Corosync's settings (`ring`) and the node's saved state.

        Where `ring` and `settings` both define a value, `ring` wins. `initdead_ms` is how long to wait for nodes that
        are starting, including nodes that run Corosync but not yet Pacekeeper. `message_max` is the maximum size of a
        controller message. `payload_max` is the maximum size of a single payload sent through Corosync.
        """
        self._timeouts = ring.timeouts
        promise = ResetPromise(name, self._timeouts.keepalive_ms, self._timeouts.silence_ms)
        super().__init__(name, _controller_settings(settings, ring), saved, promise)
        self._ring, self._listed = ring, _listed(ring)
        self._initdead_ms = initdead_ms
        self._message_max = message_max
        self._payload_max = payload_max
        self._quorum = RingQuorum()
        self._is_closed = False
        """Whether new members are refused, because only current members know which resources this node leaves
        running.
        """
        self._start_ends_at: Milliseconds | None = None
        """The end of the startup wait, which is initdead after the node first joined the group."""
        self._unmet = {node.id for node in ring.nodes} - {ring.node}
        """The nodes that have not shared a view with this node since it started. Cleared once there is quorum."""
        self._reset_incarnation_state()

    def _reset_incarnation_state(self) -> None:
        self._views = GroupViews(self._me, self._ring.node, self._voted_before)
        self._delivery = GroupDelivery(self._me, self._message_max, self._payload_max, self._timeouts.deadtime_ms)
        self._has_joined = False
        self._denials: dict[Process, Denial] = {}
        self._process: Process | None = None
        """This process's identity in the group, known once its first status message has been delivered."""
        self._standing: Standing | None = None
        """The last status message sent."""
        self._lease_news: LeaseNews | None = None
        self._turn_ends_with = 0
        """The sequence number of the status message whose delivery ends the current round, or 0."""
        self._stalls_at: Milliseconds | None = None
        """The time from which the ring counts as stalled, unless a message of this node returns."""
        self._unheard: set[Member] = set()
        """The peers that have sent no message since the ring last stalled."""
        self._rounds = Rounds(self._timeouts.keepalive_ms)
        self._answered_at = Milliseconds(0)
        """The time at which this node last received one of its own messages, or joined the group."""
        self._unanswered_turns = 0
        """The number of rounds for which an agreed view has waited for votequorum."""
        self._came_at: dict[int, Milliseconds] = {}
        """The time at which each node entered the ring, for nodes that have not joined this node's view since."""
        self._has_new_ring = False
        """Whether a ring has formed since this node last received one of its own messages."""
        self._covers_ring = False
        """Every node of the view's ring is a member of the view."""
        self._lease = MinorityLease()
        self._returned = 0
        """The sequence number of this node's last delivered status message."""
        self._owes_answer = False
        """Whether a peer needs this node's acknowledgement now, to resume feeding its watchdog or to lengthen the
        timeout.
        """

    # state that the I/O shell reads

    @property
    def view(self) -> View | None:
        """The cluster membership (view) that is currently in effect."""
        return self._views.view

    @property
    def quorum(self) -> Quorum:
        """The quorum state of the current cluster membership."""
        return self._quorum.result

    @property
    def hears(self) -> tuple[Member, ...]:
        """The other nodes, by name and generation, that are sending status messages in the Corosync process group."""
        return tuple(sorted(standing.sender for standing in self._views.peers.values()))

    @property
    def silence_ms(self) -> int:
        """How long the loss of a node can interrupt communication, including the wait for a quorum device."""
        return self._timeouts.silence_ms

    def may_feed_watchdog(self, now: Milliseconds) -> bool:
        """Return whether this node may keep feeding its watchdog, and so avoid a reset.

        On Corosync, this can be allowed even without a majority of the nodes, provided that the partition has quorum.
        """
        return super().may_feed_watchdog(now) or self._lease.holds(self._timeouts, now)

    @property
    def _voters(self) -> tuple[str, ...]:
        return self._promises.synced.nodes or self._listed

    @property
    def _acknowledgement_age_ms(self) -> int:
        return self._timeouts.acknowledgement_age_ms

    def _members_states(self) -> list[tuple[Member, PeerState]]:
        said = {standing.sender: standing.controller for standing in self._views.peers.values()}
        return [(member, said[member]) for member in (self.view.members if self.view else ()) if member in said]

    def _silent_members(self, now: Milliseconds) -> tuple[Member, ...]:
        """Return all peers while the ring is stalled, because it does not show which node has stopped the token.

        A peer stays silent until it has sent a message. Corosync delivers this node's own messages before it reports
        the new membership, so the end of the stall proves nothing about a peer.
        """
        if self._stalls_at is not None and now >= self._stalls_at:
            self._unheard = set(self.view.members if self.view is not None else ()) - {self._me}
        return tuple(member for member in self.view.members if member in self._unheard) if self.view else ()

    def _startup_wait(self, now: Milliseconds) -> NodesAwaited:
        present = {self._name, *(member.name for member in self.hears)}
        awaited = () if self.quorum.quorate else self._awaited(now)
        return NodesAwaited(tuple(name for name in awaited if name not in present), self._initdead_ms)

    def _engine_status(self, now: Milliseconds) -> list[tuple[str, str]]:
        ring = self._views.ring
        if ring is None:
            return [("corosync", "process group not joined yet")]
        alone = self._names(tuple(node for node in self._views.ring_nodes if node not in self._views.nodes))
        waits = f", waiting for {', '.join(awaited)}" if (awaited := self._awaited(now)) else ""
        only = f", only Corosync runs on {', '.join(alone)}" if alone else ""
        return [("corosync", f"ring {ring.representative:x}.{ring.sequence:x}{only}{waits}")]

    def _names(self, nodes: tuple[int, ...]) -> tuple[str, ...]:
        names = {node.id: node.name for node in self._ring.nodes}
        return tuple(sorted(names.get(node, f"node {node}") for node in nodes))

    # event handling

    def handle(self, event: CorosyncEvent, now: Milliseconds) -> list[CorosyncEffect]:
        """Update the membership state for one event.

        Return the I/O requests (effects) that the caller must carry out, in order.
        """
        if self._lifecycle is Lifecycle.OVER:
            return []
        effects = self._dispatch(event, now)
        if self._lifecycle is Lifecycle.LIVING and self._has_joined:
            effects += [*self._update_quorum(now), *self._agree(now)]
            self._renew_lease(now)
            if self._rounds.is_slow and not self._is_idle:
                self._rounds.is_slow = False
                effects.append(SetTimer(TURN_TIMER, max(now, self._rounds.due_at)))
        return [*effects, *self._notify_changes(now), *self._announce(now)]

    def _dispatch(self, event: CorosyncEvent, now: Milliseconds) -> list[CorosyncEffect]:
        match event:
            case GroupChanged() | RingChanged() | GroupDelivered():
                return self._on_group_event(event, now) if self._has_joined else []
            case TimerFired(name):
                return self._timer(name, now)
            case QuorumSaid():
                self._quorum.record_notification(event)
                return []
            case PeerLinkUp(peer, link) if self._lifecycle is Lifecycle.BEGINNING:
                return [CloseLink(peer, link, "this node is rejoining the cluster")]
            case PeerLinkUp() | PeerLinkDown() | SegmentReceived():
                return self._route_delivery_effects(self._delivery.stream(event, now))
            case LastWordHeard(word):
                is_past = any(
                    incarnation.name == word.sender.name and incarnation > word.sender for incarnation in self.hears
                )
                return [] if is_past or word.sender.name == self._name else [*self._draining.on_announcement(word, now)]
            case Booted():
                return self._boot(event, now)
            case Persisted(token):
                notes = self._state_written(token)
                return [*notes, *(self._activate_if_ready(now) if self._lifecycle is Lifecycle.BEGINNING else ())]
            case PersistFailed(reason=reason):
                return self._state_not_written(reason, now)
            case CorosyncEnded(reason):
                return self._end(0 if self._lifecycle is Lifecycle.LEAVING else 1, f"Corosync has exited: {reason}")
            case RingSettings():
                return self._reconfigured(event, now)
            case Paused(duration_ms):
                return self._paused(duration_ms, now)
            case CorosyncPaused(silence_ms):
                return self._rejoin("node.paused", f"Corosync has not answered for {silence_ms} ms", now)
            case ControllerSaid(message):
                return self._on_controller_message(message, now)
            case ChildAttached() | ProcessStarted():
                return self._on_child_started(event, now)
            case StopNodeAsked() | ProcessExited() | ProcessStarved() | ChildDetached() | ExecutorReported():
                return self._supervise(event, now)

    def _timer(self, name: str, now: Milliseconds) -> list[CorosyncEffect]:
        if name.startswith(SUPERVISOR_TIMERS):
            return self._supervise(TimerFired(name), now)
        if name == STATE_RETRY_TIMER:
            return [*self._promises.retry()]
        if name.startswith(DRAIN_TIMERS):
            return [*self._draining.expire(name.removeprefix(DRAIN_TIMERS))]
        if name.startswith((DELIVERY_TIMERS, "session.")):
            return self._route_delivery_effects(self._delivery.timer(name, now))
        if name == GOODBYE_TIMER:
            return [
                LeaveGroup(),
                *self._end(
                    0,
                    "this node left the cluster, but Corosync did not deliver the message that announces "
                    "this to the other nodes",
                ),
            ]
        if name == ADMISSION_TIMER:
            self._identity.expire(now)
            return self._readiness_changed(now) if self._lifecycle is Lifecycle.LIVING else []
        if name == TURN_TIMER and self._lifecycle is Lifecycle.LIVING and self._has_joined:
            return self._start_round(now)
        return []  # `handle` rechecks the awaited and silent nodes after every event

    def _reconfigured(self, ring: RingSettings, now: Milliseconds) -> list[CorosyncEffect]:
        self._ring, self._listed = ring, _listed(ring)
        effects: list[CorosyncEffect] = []
        if (timeouts := ring.timeouts) != self._timeouts:
            self._timeouts, self._delivery.patience_ms = timeouts, timeouts.deadtime_ms
            self._rounds.interval_ms, self._rounds.is_slow = timeouts.keepalive_ms, False
            self._promise.retime(timeouts.keepalive_ms, timeouts.silence_ms)
            self._promise.switch_to(timeouts.watchdog_ms)
            # The previous interval between rounds could count as a stall under the new timeouts.
            self._answered_at = now
            effects.append(SetTimer(TURN_TIMER, now))
        before, self._settings = self._settings, _controller_settings(self._settings, ring)
        return effects if self._settings == before else [*effects, ToController(SettingsChanged(self._settings))]

    def _renew_lease(self, now: Milliseconds) -> None:
        if self.view is None or not self.quorum.quorate:
            self._lease.revoke()
        elif self._promise.given and self._views.is_settled and self._views.number_due() is None:
            answered = self._promise.answered_by(self.view, self._returned)
            if answered is not None:
                self._lease.renew(self.quorum, answered, self._timeouts, now)

    # incarnations

    def _on_incarnation_started(self, now: Milliseconds) -> list[CorosyncEffect]:
        self._reset_incarnation_state()
        return self._readiness_changed(now)

    def _readiness_changed(self, now: Milliseconds) -> list[CorosyncEffect]:
        if self._has_joined or self._is_closed or not self._is_ready:
            return []
        self._has_joined, self._answered_at = True, now
        if self._start_ends_at is None:
            self._start_ends_at = Milliseconds(now + self._initdead_ms)
        return [JoinGroup(), SetTimer(TURN_TIMER, Milliseconds(now + self._timeouts.keepalive_ms))]

    def _paused(self, duration_ms: Milliseconds, now: Milliseconds) -> list[CorosyncEffect]:
        reason = f"this node was paused for {duration_ms} ms"
        if self._lifecycle is Lifecycle.LIVING and self._promise.broken_by(duration_ms):
            return self._reset(f"{reason}, and so was its watchdog")
        return self._rejoin("node.paused", reason, now)

    def _rejoin(self, event: str, reason: str, now: Milliseconds) -> list[CorosyncEffect]:
        """Leave the process group and rejoin as if restarted, because the peers may have continued without
        this node.
        """
        if self._lifecycle is not Lifecycle.LIVING:
            return []
        effects: list[CorosyncEffect] = [LeaveGroup()] if self._has_joined else []
        effects += self._route_delivery_effects(self._delivery.end(now))
        had_view = self.view is not None
        self._reset_incarnation_state()
        self._quorum.left_view()
        effects += [*self._begin_incarnation(), Note("warning", event, f"{reason}; rejoining the cluster")]
        return [*effects, *self._notify_view_lost(reason, now)] if had_view else effects

    def _stand_back(self, denial: Denial, now: Milliseconds) -> list[CorosyncEffect]:
        """Leave the group for initdead, because the peers can form no view while this process is in it."""
        retry = SetTimer(ADMISSION_TIMER, Milliseconds(now + self._initdead_ms))
        return [*self._rejoin("node.dropped", f"waiting {self._initdead_ms} ms for admission", now), retry]

    def _announce_leave(self, now: Milliseconds) -> list[CorosyncEffect]:
        """Tell the peers that this node is shutting down cleanly.

        Stay in the Corosync process group until that message is delivered. Otherwise the peers could see the node leave
        before they get the message, and would treat it as lost.
        """
        if not self._has_joined:
            return self._end(0, "this node left the cluster")
        mine = self._views.proposal
        nodes = () if mine is None or self._views.is_settled else tuple(set(mine.nodes) & set(self._views.nodes))
        if self.left_running and not self._views.names_only(self._informed, nodes):
            # New members may have installed the proposed view, and would assume that a node that leaves runs nothing.
            return [
                LeaveGroup(),
                *self._end(
                    0,
                    "exiting without announcing a clean shutdown, because some nodes do not know that "
                    "resources are still running here",
                ),
            ]
        return [Multicast(Goodbye(self._me)), SetTimer(GOODBYE_TIMER, Milliseconds(now + self._stall_ms))]

    # the group

    def _on_group_event(
        self, event: GroupChanged | RingChanged | GroupDelivered, now: Milliseconds
    ) -> list[CorosyncEffect]:
        match event:
            case RingChanged(ring, nodes):
                known, self._has_new_ring = self._views.ring_nodes, True
                self._came_at = {node: at for node, at in self._came_at.items() if node in nodes}
                self._came_at |= {node: now for node in nodes if node not in known}
                self._views.ring_changed(ring, nodes, now)
                ends = (at + self._initdead_ms for at in self._came_at.values())
                return [SetTimer(AWAITED_TIMER, Milliseconds(max(now, max(ends, default=0))))]
            case GroupChanged():
                return self._group_changed(event, now)
            case GroupDelivered(message=Unheard(incarnation)) if incarnation == self._me:
                return self._rejoin("node.dropped", "a peer has excluded this node as unresponsive", now)
            case GroupDelivered(sender, Standing(incarnation)) if self._views.ignores(sender):
                # Otherwise the sender would continue alone in a quorate ring. Its PID may match a stale group entry.
                return [Multicast(Unheard(incarnation))]
            case GroupDelivered(sender, message):
                return self._delivered(sender, message, now) if self._views.listens_to(sender) else []

    def _group_changed(self, change: GroupChanged, now: Milliseconds) -> list[CorosyncEffect]:
        if self._process is not None and (
            self._process not in change.members or any(each.process == self._process for each in change.left)
        ):
            return self._rejoin("node.dropped", "Corosync removed this node from the process group", now)
        effects: list[CorosyncEffect] = []
        for each in change.left:
            incarnation = self._views.incarnation_of(each.process)
            if each.reason == "procdown" and incarnation is not None and not self._supervisor.is_fencing_enabled:
                # The node's resources are still running, and its crash announcements will arrive only later.
                effects += self._draining.on_announcement(
                    LastWord(incarnation, "emptying", self._timeouts.deadtime_ms), now
                )
        if self._views.group_changed(change.members, change.left, now) and (ignored := self._views.ignored):
            effects.append(Multicast(Silent(ignored)))  # inform the processes that just joined
        return effects

    def _delivered(self, sender: Process, message: GroupMessage, now: Milliseconds) -> list[CorosyncEffect]:
        if isinstance(message, Standing) and message.sender == self._me:
            self._process = sender
        if sender == self._process:
            self._answered_at, self._has_new_ring = now, False
            self._stalls_at = None
        self._unheard.discard(self._views.incarnation_of(sender))
        match message:
            case Unheard():
                return []
            case Standing():
                return self._on_status_message(sender, message, now)
            case Goodbye(incarnation) if incarnation == self._me:
                return [LeaveGroup(), *self._end(0, "this node left the cluster")]
            case Goodbye(incarnation):
                self._views.record_leave(sender, incarnation, now)
                return []
            case Silent(processes):
                return self._declared_silent(processes, now)
            case Carried():
                return self._on_carried(sender, message, now)
            case Fragment() | FragmentAck():
                if self._views.incarnation_of(sender) != message.sender:
                    return []
                return self._route_delivery_effects(self._delivery.stream(message, now))

    def _on_carried(self, sender: Process, message: Carried, now: Milliseconds) -> list[CorosyncEffect]:
        self._views.record_activity(sender, now, is_busy=message.more)
        effects: list[CorosyncEffect] = []
        speaker = self._views.incarnation_of(sender)
        if speaker is not None and speaker != self._me:
            effects += self._route_delivery_effects(self._delivery.carried(speaker, message, self._views.proposed, now))
        return [*effects, *self._start_round_early(now)] if self._rounds.record_traffic(now) else effects

    def _on_status_message(self, sender: Process, standing: Standing, now: Milliseconds) -> list[CorosyncEffect]:
        self._views.record_status(sender, standing, now)
        if standing.sender != self._me:
            sequence = 0 if self._standing is None else self._standing.sequence
            for denial in standing.denials:
                if reaction := self._on_denial(standing.sender.name, denial, sequence, self._initdead_ms, now):
                    return reaction
            if notes := self._screen(sender, standing, now):
                return notes
            self._peers_changed = True
            self._promise.record_acknowledgement(standing, self._me)
            self._fence_lease.receive(standing.sender, standing.lease, self.view, self._voters, now)
            promised = self._peer_promises.given
            self._peer_promises.record_heartbeat(standing, self.view)
            self._owes_answer |= self._peer_promises.given != promised
            return self._start_round_early(now) if self._rounds.follows_status(now) else []
        self._returned = standing.sequence
        if not 0 < self._turn_ends_with <= standing.sequence:
            return []
        self._turn_ends_with = 0
        self._unanswered_turns = self._unanswered_turns + 1 if self._views.agreed() is not None else 0
        silent = self._views.complete_round(self._rounds.silence_since)
        return [Multicast(Silent(silent))] if silent else []

    def _screen(self, sender: Process, standing: Standing, now: Milliseconds) -> list[CorosyncEffect]:
        """Decide whether to admit the sender of a status message, and log a new denial."""
        name, before = standing.sender.name, self._denials.pop(sender, None)
        rejection = self._admission.screen(Applicant(standing.sender, standing.origin, standing.sequence), now)
        if rejection is None or rejection.denial is None:
            return []
        self._denials[sender] = rejection.denial
        text = f"{name} is not admitted to the cluster: {rejection.reason}"
        return [] if rejection.denial == before else [Note("warning", "peer.denied", text, {"peer": name})]

    def _current_denials(self) -> tuple[Denial, ...]:
        """Return the denials of the incarnations that are still in the group, and discard the others."""
        if self._denials:
            speaker = self._views.incarnation_of
            self._denials = {who: each for who, each in self._denials.items() if speaker(who) == each.member}
        return tuple(self._denials.values())

    def _declared_silent(self, processes: tuple[Process, ...], now: Milliseconds) -> list[CorosyncEffect]:
        """Handle a `Silent` message by excluding the process group members that it declares unresponsive.

        Every node, including the sender, waits for Corosync to deliver the message, so all act in the same order. If
        two nodes accuse each other, only the first message takes effect, and only one node is excluded.
        """
        if self._process in processes:
            return self._rejoin("node.dropped", "the other nodes declared this node unresponsive", now)
        silent = tuple(process for process in processes if self._views.listens_to(process))
        for process in silent:
            self._views.ignore(process, now)
        text = "Removing {} from the membership: it is in the Corosync process group but does not respond"
        names = self._names(tuple(process.node for process in silent))
        return [Note("warning", "peer.silent", text.format(name), {"peer": name}) for name in names]

    @property
    def _stall_ms(self) -> int:
        return self._timeouts.stall_ms(is_new_ring=self._has_new_ring)

    def _is_stuck(self, now: Milliseconds) -> bool:
        """Return whether waiting another round for Corosync would break the bounded-exclusion guarantee.

        The time that the node has already waited for a new view counts too, because the peers may be failing over.
        """
        round_ms = self._timeouts.keepalive_ms
        is_overdue = self._views.outdated_ms(now) + round_ms > self._timeouts.stall_ms(is_new_ring=True)
        return now + round_ms - self._answered_at > self._stall_ms or (is_overdue and self._turn_ends_with > 0)

    @property
    def _is_idle(self) -> bool:
        """Whether the status messages only show that the members are alive, so that their timing is flexible.

        With a watchdog, they also carry acknowledgements. Delaying those would leave the surviving nodes less time to
        form a new ring before they reset.
        """
        views = self._views
        if self._lifecycle is not Lifecycle.LIVING or self._promise.possible or self._promise.wanted:
            return False
        if not (self.quorum.quorate and views.is_settled) or views.longest_silence > IDLE_INTERVALS:
            return False
        peers = views.peers.values()
        return views.number_due() is None and not any(peer.answers or peer.resets_after_ms for peer in peers)

    def _start_round_early(self, now: Milliseconds) -> list[CorosyncEffect]:
        """Start an idle node's next round while Corosync's token is circulating anyway."""
        return self._start_round(now) if not self._turn_ends_with and self._is_idle else []

    def _start_round(self, now: Milliseconds) -> list[CorosyncEffect]:
        """Start the next periodic round of status messages, unless the previous round is unfinished.

        A peer's silence is measured in rounds, so a stalled Corosync ring does not make peers appear unresponsive.
        """
        if self._is_stuck(now):
            reason = f"Corosync has not delivered any message from this node for {now - self._answered_at} ms"
            return self._rejoin("node.stalled", reason, now)
        if self._turn_ends_with or self._views.ring is None:
            self._rounds.is_slow = False
            return [SetTimer(TURN_TIMER, Milliseconds(now + self._timeouts.keepalive_ms))]
        said = self._next_status_message(now)
        self._turn_ends_with = said.sequence
        self._rounds.start(now, is_idle=self._is_idle)
        self._stalls_at = Milliseconds(now + SILENT_MS)
        return [SetTimer(TURN_TIMER, self._rounds.due_at), SetTimer(SILENCE_TIMER, self._stalls_at), Multicast(said)]

    def _announce(self, now: Milliseconds) -> list[CorosyncEffect]:
        if self._lifecycle is not Lifecycle.LIVING or self._views.ring is None:
            return []
        last = self._standing
        news = (self._views.proposal, self._supervisor.controller, self._promise.advertised_ms, self._current_denials())
        sent = last and (last.proposal, last.controller, last.resets_after_ms, last.denials)
        if sent == news and not self._owes_answer and self._lease_news == self._fence_lease.news:
            return []
        return [Multicast(self._next_status_message(now))]

    def _next_status_message(self, now: Milliseconds) -> Standing:
        peers = list(self._views.peers.values())
        asked = peers if self._promise.wanted or any(peer.resets_after_ms for peer in peers) else []
        vouched = self.view.members if self.view is not None and self._views.is_settled else ()
        self._standing = Standing(
            sender=self._me,
            sequence=1 if self._standing is None else self._standing.sequence + 1,
            proposal=self._views.proposal,
            controller=self._supervisor.controller,
            quorate=self.quorum.quorate,
            resets_after_ms=self._promise.advertised_ms,
            hears=tuple(peer.sender for peer in asked),
            answers=tuple(peer.sequence if peer.sender in vouched else 0 for peer in asked),
            origin=self._identity.origin,
            denials=self._current_denials(),
            understands=FEATURE_LEVEL,
            lease=self._fence_lease.message(self._voters, now),
        )
        self._lease_news = self._fence_lease.news
        self._owes_answer = False
        self._promise.sent(self._standing.sequence, now)
        return self._standing

    # views

    def _awaited(self, now: Milliseconds) -> tuple[str, ...]:
        """Return the nodes to wait for before declaring quorum, because they may still be starting.

        These are nodes that joined the Corosync ring less than `initdead` ago and are not yet cluster members. While
        this node is itself starting, it also waits for all nodes that it has not seen yet, because machines boot at
        different speeds after a power failure.
        """
        # A quorate peer outside this view must not end the wait: this view would gain quorum and fence that peer.
        members = self.view.members if self.view is not None else ()
        if any(peer.quorate and peer.sender in members for peer in self._views.peers.values()):
            return ()
        awaited = {node for node, at in self._came_at.items() if now < at + self._initdead_ms}
        if self._start_ends_at is not None and now < self._start_ends_at:
            awaited |= self._unmet & {node.id for node in self._ring.nodes}
        return self._names(tuple(awaited))

    def _agree(self, now: Milliseconds) -> list[CorosyncEffect]:
        number = self._views.number_due()
        if number is None:
            agreed = self._views.agreed()
            if agreed is None or not (self._quorum.knows(agreed.ring) or self._unanswered_turns > SILENT_TURNS):
                return []
            if any(denial.member in agreed.view.members for denial in self._current_denials()):
                return []
            return [*self._notify_changes(now), *self._install(agreed, now)]
        if self._postpones_proposal(now):
            return []
        effects: list[CorosyncEffect] = [*self._promises.reserve(number)]
        if self._promises.covers(number):
            self._views.propose(number, writes=self.quorum.config_writes)
            self._promise.may_be_heard_by(self._names(self._views.nodes))
        return effects

    def _postpones_proposal(self, now: Milliseconds) -> bool:
        """Return whether to postpone proposing a new membership.

        There are two reasons to do so. First, a node that is shutting down with its resources left running must not
        admit new members. Second, nodes that start together wait for each other, because every new membership triggers
        a DC election.
        """
        views = self._views
        if self._is_closed and self.view is not None:
            return not views.names_only(self.view.members, views.nodes)
        if views.proposal is not None or any(peer.proposal is not None for peer in views.peers.values()):
            return False
        return any(now < at + self._initdead_ms for node, at in self._came_at.items() if node not in views.nodes)

    def _install(self, agreed: Agreed, now: Milliseconds) -> list[CorosyncEffect]:
        view = agreed.view
        change = self._views.install(view, now)
        self._unanswered_turns = 0
        self._came_at = {node: at for node, at in self._came_at.items() if node not in agreed.nodes}
        self._unmet -= set(agreed.nodes)
        self._quorum.installed(agreed, (*change.left, *change.lost))
        self._covers_ring = agreed.nodes == self._views.ring_nodes
        quorum = self._count_votes(self._awaited(now))
        effects: list[CorosyncEffect] = [
            note_installed(Installed(view, change.left, change.lost, change.detected_at, ())),
            *self._remember_view(view, change.left, change.lost, change.detected_at),
            *self._notify_view(ViewInstalled(view, quorum, change.left, change.lost, change.detected_at), now),
        ]
        for peer in self._views.peers.values():
            self._peer_promises.record_heartbeat(peer, view)
        self._owes_answer |= bool(self._peer_promises.given)
        return [*effects, *self._route_delivery_effects(self._delivery.installed(view, now))]

    def _update_quorum(self, now: Milliseconds) -> list[CorosyncEffect]:
        before = self.quorum
        if before.quorate:
            self._unmet.clear()
        quorum = self._count_votes(() if before.quorate else self._awaited(now))
        return [] if quorum == before else [ToController(QuorumChanged(quorum))]

    def _count_votes(self, awaited: tuple[str, ...]) -> Quorum:
        device_decides = self._ring.device_arbitrates and self._covers_ring
        return self._quorum.evaluate(self._voters, awaited, device_decides=device_decides)

    # the controller

    def _on_controller_message(self, message: ControllerMessage, now: Milliseconds) -> list[CorosyncEffect]:
        match message:
            case Transmit():
                return self._route_delivery_effects(self._delivery.transmit(message, now))
            case StopReady(leave):
                self._stop_ready(message)
                self._is_closed = self._is_closed or bool(leave)
            case StillHere():
                return [*self._on_keepalive(message), *self._supervise(ControllerTold(message), now)]
            case NodeList(nodes):
                return [self._promises.save_voters(nodes)] if nodes != self._promises.asked.nodes else []
            case KnownDown(name, generation):
                self._departed.fenced(name, generation, self.view)
                return []
            case MemberDown():
                return []  # Only Corosync can remove a node from the ring.
            case Reset(reason):
                return self._reset(reason)
        return self._supervise(ControllerTold(message), now)

    def _route_delivery_effects(self, delivery: list[DeliveryEffect]) -> list[CorosyncEffect]:
        effects: list[CorosyncEffect] = []
        for effect in delivery:
            match effect:
                case Delivered():
                    effects.append(ToController(effect))
                case Fragment() | FragmentAck():
                    effects.append(Multicast(effect))
                case StreamBroken(peer, reason):
                    self._views.renew()
                    text = f"Forming a new cluster membership after a communication failure with {peer.name}: {reason}"
                    effects.append(Note("warning", "view.renewed", text, {"peer": peer.name}))
                case _:
                    effects.append(effect)
        return effects


def _listed(ring: RingSettings) -> tuple[str, ...]:
    return tuple(sorted(node.name for node in ring.nodes))


def _controller_settings(settings: ClusterSettings, ring: RingSettings) -> ClusterSettings:
    ids = tuple(sorted((node.name, node.id) for node in ring.nodes))
    timeouts = ring.timeouts
    grace_ms = max(settings.stop_grace_ms, timeouts.stop_grace_ms)
    return replace(settings, deadtime_ms=timeouts.deadtime_ms, stop_grace_ms=grace_ms, engine="corosync", node_ids=ids)
