"""The messaging layer of one node on Corosync as one object: views, quorum, delivery and supervisor behind one door.

It hands events to the smaller cores, gives what one of them finds out to the others, and says in standings what all of
them have to say. docs/design/corosync.md has the protocol.
"""

from msgspec.structs import replace

from heartbeat.corosync.delivery import TIMER_PREFIX as DELIVERY_TIMERS
from heartbeat.corosync.delivery import DeliveryEffect, GroupDelivery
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
from heartbeat.corosync.minority_lease import MinorityLease
from heartbeat.corosync.quorum import RingQuorum
from heartbeat.corosync.views import SILENT_TURNS, Agreed, GroupViews
from heartbeat.events import Booted, ControllerSaid, DurableState, Paused, Persisted, PersistFailed
from heartbeat.layer import Life, MessagingLayer
from heartbeat.messages import (
    ClusterSettings,
    Delivered,
    KnownDown,
    Member,
    NodeList,
    PeerState,
    Quorum,
    QuorumChanged,
    Reset,
    SettingsChanged,
    StillHere,
    StopReady,
    StopWaits,
    Transmit,
    View,
    ViewInstalled,
)
from heartbeat.packets import LastWord
from heartbeat.quorum.self_reset import Promise
from heartbeat.session.messages import CloseLink, PeerLinkDown, PeerLinkUp, SegmentReceived, StreamBroken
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
from heartbeat.views.emptying import TIMER_PREFIX as EMPTYING_TIMERS
from heartbeat.views.view_change import Installed, note_installed
from ipc.limits import MESSAGE_BYTES_MAX
from ipc.note import Note
from ipc.timers import SetTimer, TimerFired
from ipc.units import Milliseconds

TURN_TIMER = "group.turn"
AWAITED_TIMER = "group.awaited"
GOODBYE_TIMER = "group.goodbye"


class CorosyncNode(MessagingLayer[JoinGroup | LeaveGroup | Multicast]):
    """The aggregate core. The shell (or the simulator) performs what `handle` returns, in order."""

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
        """`initdead_ms`: how long nodes are waited for at the start, and one whose Corosync has come alone.

        `settings`: what the controller is told, but for what `ring` says.
        `message_max`, `payload_max`: the longest message between controllers, and the longest that the group carries.
        """
        self._timeouts = ring.timeouts
        promise = Promise(name, self._timeouts.keepalive_ms, self._timeouts.silence_ms)
        super().__init__(name, _told(settings, ring), saved, promise)
        self._ring, self._listed = ring, _listed(ring)
        self._initdead_ms = initdead_ms
        self._message_max = message_max
        self._payload_max = payload_max
        self._quorum = RingQuorum()
        self._is_closed = False
        """Nobody new is let into the view: only its members know what this node leaves running."""
        self._start_ends_at: Milliseconds | None = None
        """Initdead after the group was first joined."""
        self._unmet = {node.id for node in ring.nodes} - {ring.node}
        """Who has not been in a view with this node since it started; nobody once there was quorum."""
        self._forget_life()

    def _forget_life(self) -> None:
        self._views = GroupViews(self._me, self._ring.node, self._voted_before)
        self._delivery = GroupDelivery(self._me, self._message_max, self._payload_max, self._timeouts.deadtime_ms)
        self._has_joined = False
        self._process: Process | None = None
        """This process as the group names it, once its first standing has come back."""
        self._standing: Standing | None = None
        """What was said last."""
        self._turn_ends_with = 0
        """The sequence of the standing that is going round for the turn; 0: none is."""
        self._answered_at = Milliseconds(0)
        """When something of our own came back last, or the stay in the group began."""
        self._unanswered_turns = 0
        """For how many turns an agreed view has waited for votequorum."""
        self._came_at: dict[int, Milliseconds] = {}
        """When the ring's nodes came into it, of those that have not been in a view with this life since."""
        self._has_new_ring = False
        """One was formed since something of our own came back."""
        self._covers_ring = False
        """Every node of the view's ring is a member of the view."""
        self._lease = MinorityLease()
        self._returned = 0
        """The sequence of the last standing of our own that came back."""
        self._owes_answer = False
        """A peer waits for this node's answer before it lengthens its watchdog timeout."""

    # what the shell may look at

    @property
    def view(self) -> View | None:
        """The installed view."""
        return self._views.view

    @property
    def quorum(self) -> Quorum:
        """What the view is worth."""
        return self._quorum.result

    @property
    def hears(self) -> tuple[Member, ...]:
        """The peers' lives that speak in the group."""
        return tuple(sorted(standing.sender for standing in self._views.peers.values()))

    @property
    def silence_ms(self) -> int:
        """Includes the wait for a quorum device."""
        return self._timeouts.silence_ms

    def may_feed_watchdog(self, now: Milliseconds) -> bool:
        """Also allow it in a quorate partition that is not a majority."""
        return super().may_feed_watchdog(now) or self._lease.holds(self._timeouts, now)

    @property
    def _voters(self) -> tuple[str, ...]:
        return self._promises.synced.nodes or self._listed

    def _members_states(self) -> list[tuple[Member, PeerState]]:
        said = {standing.sender: standing.controller for standing in self._views.peers.values()}
        return [(member, said[member]) for member in (self.view.members if self.view else ()) if member in said]

    def _engine_status(self, now: Milliseconds) -> list[tuple[str, str]]:
        ring = self._views.ring
        if ring is None:
            return [("corosync", "its group is not joined yet")]
        alone = self._names(tuple(node for node in self._views.ring_nodes if node not in self._views.nodes))
        waits = f", waited for: {', '.join(awaited)}" if (awaited := self._awaited(now)) else ""
        only = f", only Corosync runs on {', '.join(alone)}" if alone else ""
        return [("corosync", f"ring {ring.representative:x}.{ring.sequence:x}{only}{waits}")]

    def _names(self, nodes: tuple[int, ...]) -> tuple[str, ...]:
        names = {node.id: node.name for node in self._ring.nodes}
        return tuple(sorted(names.get(node, f"node {node}") for node in nodes))

    # the door

    def handle(self, event: CorosyncEvent, now: Milliseconds) -> list[CorosyncEffect]:
        """Take one event; the effects are to be performed in order."""
        if self._life is Life.OVER:
            return []
        effects = self._dispatch(event, now)
        if self._life is Life.LIVING and self._has_joined:
            effects += [*self._judge(now), *self._agree(now)]
            self._renew_lease(now)
        return [*effects, *self._tell_news(now), *self._announce(now)]

    def _dispatch(self, event: CorosyncEvent, now: Milliseconds) -> list[CorosyncEffect]:
        match event:
            case GroupChanged() | RingChanged() | GroupDelivered():
                return self._group_said(event, now) if self._has_joined else []
            case TimerFired(name):
                return self._timer(name, now)
            case QuorumSaid():
                self._quorum.said(event)
                return []
            case PeerLinkUp(peer, link) if self._life is Life.BEGINNING:
                return [CloseLink(peer, link, "this node begins a new life")]
            case PeerLinkUp() | PeerLinkDown() | SegmentReceived():
                return self._converse(self._delivery.stream(event, now))
            case LastWordHeard(word):
                is_past = any(life.name == word.sender.name and life > word.sender for life in self.hears)
                return [] if is_past or word.sender.name == self._name else [*self._emptying.heard(word, now)]
            case Booted():
                return self._boot(event, now)
            case Persisted(token):
                self._promises.persisted(token)
                return self._live_if_ready(now) if self._life is Life.BEGINNING else []
            case PersistFailed(reason=reason):
                return self._end(1, f"the node's state can't be written: {reason}")
            case CorosyncEnded(reason):
                return self._end(0 if self._life is Life.LEAVING else 1, f"Corosync has ended: {reason}")
            case RingSettings():
                return self._reconfigured(event, now)
            case Paused(duration_ms):
                return self._paused(duration_ms, now)
            case CorosyncPaused(silence_ms):
                return self._live_anew("node.paused", f"Corosync has not answered for {silence_ms} ms", now)
            case ControllerSaid(message):
                return self._controller_said(message, now)
            case ChildAttached() | ProcessStarted():
                return self._child_came(event, now)
            case StopNodeAsked() | ProcessExited() | ProcessStarved() | ChildDetached() | ExecutorReported():
                return self._supervise(event, now)

    def _timer(self, name: str, now: Milliseconds) -> list[CorosyncEffect]:
        if name.startswith(SUPERVISOR_TIMERS):
            return self._supervise(TimerFired(name), now)
        if name.startswith(EMPTYING_TIMERS):
            return [*self._emptying.expire(name.removeprefix(EMPTYING_TIMERS))]
        if name.startswith((DELIVERY_TIMERS, "session.")):
            return self._converse(self._delivery.timer(name, now))
        if name == GOODBYE_TIMER:
            return [LeaveGroup(), *self._end(0, "this node left the cluster; Corosync did not deliver its goodbye")]
        if name == TURN_TIMER and self._life is Life.LIVING and self._has_joined:
            return self._turn(now)
        return []  # `handle` looks after every event whether somebody is still waited for

    def _reconfigured(self, ring: RingSettings, now: Milliseconds) -> list[CorosyncEffect]:
        self._ring, self._listed = ring, _listed(ring)
        effects: list[CorosyncEffect] = []
        if (timeouts := ring.timeouts) != self._timeouts:
            self._timeouts, self._delivery.patience_ms = timeouts, timeouts.deadtime_ms
            self._promise.retime(timeouts.keepalive_ms, timeouts.silence_ms)
            self._promise.switch_to(timeouts.watchdog_ms)
            # The old interval between two turns may count as a stall under the new timeouts.
            self._answered_at = now
            effects.append(SetTimer(TURN_TIMER, now))
        before, self._settings = self._settings, _told(self._settings, ring)
        return effects if self._settings == before else [*effects, ToController(SettingsChanged(self._settings))]

    def _renew_lease(self, now: Milliseconds) -> None:
        if self.view is None or not self.quorum.quorate:
            self._lease.revoke()
        elif self._promise.given and self._views.is_settled and self._views.number_due() is None:
            answered = self._promise.answered_by(self.view, self._returned)
            if answered is not None:
                self._lease.renew(self.quorum, answered, self._timeouts, now)

    # the node's life

    def _live(self, now: Milliseconds) -> list[CorosyncEffect]:
        self._forget_life()
        return self._readiness_changed(now)

    def _readiness_changed(self, now: Milliseconds) -> list[CorosyncEffect]:
        if self._has_joined or self._is_closed or not self._supervisor.ready:
            return []
        self._has_joined, self._answered_at = True, now
        if self._start_ends_at is None:
            self._start_ends_at = Milliseconds(now + self._initdead_ms)
        return [JoinGroup(), SetTimer(TURN_TIMER, Milliseconds(now + self._timeouts.keepalive_ms))]

    def _paused(self, duration_ms: Milliseconds, now: Milliseconds) -> list[CorosyncEffect]:
        reason = f"this node did not run for {duration_ms} ms"
        if self._life is Life.LIVING and self._promise.broken_by(duration_ms):
            return self._reset(f"{reason}, and its watchdog stood still as well")
        return self._live_anew("node.paused", reason, now)

    def _live_anew(self, event: str, reason: str, now: Milliseconds) -> list[CorosyncEffect]:
        """The others went on without this node, or may have: whatever it knows of them, and they of it, is over."""
        if self._life is not Life.LIVING:
            return []
        effects: list[CorosyncEffect] = [LeaveGroup()] if self._has_joined else []
        effects += self._converse(self._delivery.end(now))
        had_view = self.view is not None
        self._forget_life()
        self._quorum.left_view()
        effects += [*self._begin_life(), Note("warning", event, f"{reason}; it begins a new life")]
        return [*effects, *self._tell_view_lost(reason, now)] if had_view else effects

    def _take_leave(self, now: Milliseconds) -> list[CorosyncEffect]:
        """To leave the group is no goodbye, and may overtake what is not sent yet: so that has to come back first."""
        if not self._has_joined:
            return self._end(0, "this node left the cluster")
        mine = self._views.proposal
        nodes = () if mine is None or self._views.is_settled else tuple(set(mine.nodes) & set(self._views.nodes))
        if self.left_running and not self._views.names_only(self._informed, nodes):
            # They may have installed the view with this node, and would take its goodbye for an empty node.
            return [LeaveGroup(), *self._end(0, "no goodbye is said: not all can know what is left running here")]
        return [Multicast(Goodbye(self._me)), SetTimer(GOODBYE_TIMER, Milliseconds(now + self._stall_ms))]

    # the group

    def _group_said(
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
            case GroupDelivered(message=Unheard(life)) if life == self._me:
                return self._live_anew("node.dropped", "another node does not listen to this one", now)
            case GroupDelivered(sender, Standing(life)) if self._views.ignores(sender):
                # It would go on alone in a ring that has quorum. A ghost may have had the number of its process.
                return [Multicast(Unheard(life))]
            case GroupDelivered(sender, message):
                return self._delivered(sender, message, now) if self._views.listens_to(sender) else []

    def _group_changed(self, change: GroupChanged, now: Milliseconds) -> list[CorosyncEffect]:
        if self._process is not None and (
            self._process not in change.members or any(each.process == self._process for each in change.left)
        ):
            return self._live_anew("node.dropped", "Corosync says that this node has left", now)
        effects: list[CorosyncEffect] = []
        for each in change.left:
            life = self._views.life_of(each.process)
            if each.reason == "procdown" and life is not None and not self._supervisor.fencing:
                # Its node runs everything still, and its last words come after this one.
                effects += self._emptying.heard(LastWord(life, "emptying", self._timeouts.deadtime_ms), now)
        if self._views.group_changed(change.members, change.left, now) and (ignored := self._views.ignored):
            effects.append(Multicast(Silent(ignored)))  # who has come does not know of them
        return effects

    def _delivered(self, sender: Process, message: GroupMessage, now: Milliseconds) -> list[CorosyncEffect]:
        if isinstance(message, Standing) and message.sender == self._me:
            self._process = sender
        if sender == self._process:
            self._answered_at, self._has_new_ring = now, False
        match message:
            case Unheard():
                return []
            case Standing():
                return self._heard(sender, message)
            case Goodbye(life) if life == self._me:
                return [LeaveGroup(), *self._end(0, "this node left the cluster")]
            case Goodbye(life):
                self._views.said_goodbye(sender, life, now)
                return []
            case Silent(processes):
                return self._declared_silent(processes, now)
            case Carried():
                self._views.took_part(sender, is_busy=message.more)
                speaker = self._views.life_of(sender)
                if speaker is None or speaker == self._me:
                    return []
                return self._converse(self._delivery.carried(speaker, message, self._views.proposed, now))

    def _heard(self, sender: Process, standing: Standing) -> list[CorosyncEffect]:
        self._views.heard(sender, standing)
        if standing.sender != self._me:
            self._peers_changed = True
            self._promise.heard(standing, self._me)
            promised = self._peer_promises.given
            self._peer_promises.heard(standing, self.view)
            self._owes_answer |= self._peer_promises.given != promised
            return []
        self._returned = standing.sequence
        if not 0 < self._turn_ends_with <= standing.sequence:
            return []
        self._turn_ends_with = 0
        self._unanswered_turns = self._unanswered_turns + 1 if self._views.agreed() is not None else 0
        silent = self._views.turn()
        return [Multicast(Silent(silent))] if silent else []

    def _declared_silent(self, processes: tuple[Process, ...], now: Milliseconds) -> list[CorosyncEffect]:
        """It counts at its place in the order, for its sender too: of two that accuse each other one stays."""
        if self._process in processes:
            return self._live_anew("node.dropped", "the others found this node silent", now)
        silent = tuple(process for process in processes if self._views.listens_to(process))
        for process in silent:
            self._views.ignore(process, now)
        text = "{} is in Corosync's group and does not take part: the others go on without it"
        names = self._names(tuple(process.node for process in silent))
        return [Note("warning", "peer.silent", text.format(name), {"peer": name}) for name in names]

    @property
    def _stall_ms(self) -> int:
        return self._timeouts.stall_ms(is_new_ring=self._has_new_ring)

    def _turn(self, now: Milliseconds) -> list[CorosyncEffect]:
        """One standing at a time goes round for the turns, so that they stand still with the ring."""
        if now + self._timeouts.keepalive_ms - self._answered_at > self._stall_ms:
            reason = f"Corosync has delivered nothing of this node for {now - self._answered_at} ms"
            return self._live_anew("node.stalled", reason, now)
        effects: list[CorosyncEffect] = [SetTimer(TURN_TIMER, Milliseconds(now + self._timeouts.keepalive_ms))]
        if not self._turn_ends_with and self._views.ring is not None:
            said = self._say(now)
            self._turn_ends_with = said.sequence
            effects.append(Multicast(said))
        return effects

    def _announce(self, now: Milliseconds) -> list[CorosyncEffect]:
        if self._life is not Life.LIVING or self._views.ring is None:
            return []
        last = self._standing
        news = (self._views.proposal, self._supervisor.controller, self._promise.said_ms)
        if last and not self._owes_answer and (last.proposal, last.controller, last.resets_after_ms) == news:
            return []
        return [Multicast(self._say(now))]

    def _say(self, now: Milliseconds) -> Standing:
        peers = list(self._views.peers.values())
        asked = peers if self._promise.wanted or any(peer.resets_after_ms for peer in peers) else []
        vouched = self.view.members if self.view is not None and self._views.is_settled else ()
        self._standing = Standing(
            sender=self._me,
            sequence=1 if self._standing is None else self._standing.sequence + 1,
            proposal=self._views.proposal,
            controller=self._supervisor.controller,
            quorate=self.quorum.quorate,
            resets_after_ms=self._promise.said_ms,
            hears=tuple(peer.sender for peer in asked),
            answers=tuple(peer.sequence if peer.sender in vouched else 0 for peer in asked),
        )
        self._owes_answer = False
        self._promise.sent(self._standing.sequence, now)
        return self._standing

    # views

    def _awaited(self, now: Milliseconds) -> tuple[str, ...]:
        """Nodes whose Corosync came into the ring within initdead, and that have not been in the view since.
        While this node starts also those that it has not met: a rack that gets its power back is not in step."""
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
            return [*self._tell_news(now), *self._install(agreed, now)]
        if self._holds_back(now):
            return []
        effects: list[CorosyncEffect] = [*self._promises.reserve(number)]
        if self._promises.covers(number):
            self._views.propose(number, writes=self.quorum.config_writes)
            self._promise.may_be_heard_by(self._names(self._views.nodes))
        return effects

    def _holds_back(self, now: Milliseconds) -> bool:
        """A node that is about to leave services running lets nobody new in. Nodes that start together wait for each
        other, since each view costs an election."""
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
            *self._tell_view(ViewInstalled(view, quorum, change.left, change.lost, change.detected_at), now),
        ]
        for peer in self._views.peers.values():
            self._peer_promises.heard(peer, view)
        return [*effects, *self._converse(self._delivery.installed(view, now))]

    def _judge(self, now: Milliseconds) -> list[CorosyncEffect]:
        before = self.quorum
        if before.quorate:
            self._unmet.clear()
        quorum = self._count_votes(() if before.quorate else self._awaited(now))
        return [] if quorum == before else [ToController(QuorumChanged(quorum))]

    def _count_votes(self, awaited: tuple[str, ...]) -> Quorum:
        device_decides = self._ring.device_arbitrates and self._covers_ring
        return self._quorum.judge(self._voters, awaited, device_decides=device_decides)

    # the controller

    def _controller_said(
        self, message: Transmit | StopReady | StopWaits | StillHere | NodeList | KnownDown | Reset, now: Milliseconds
    ) -> list[CorosyncEffect]:
        match message:
            case Transmit():
                return self._converse(self._delivery.transmit(message, now))
            case StopReady(leave):
                self._stop_ready(message)
                self._is_closed = self._is_closed or bool(leave)
            case StillHere():
                self._promise.wanted, self._dc = message.self_resets, message.dc
            case NodeList(nodes):
                return [self._promises.keep_nodes(nodes)] if nodes != self._promises.asked.nodes else []
            case KnownDown(name, generation):
                self._departed.fenced(name, generation, self.view)
                return []
            case Reset(reason):
                return self._reset(reason)
        return self._supervise(ControllerTold(message), now)

    def _converse(self, delivery: list[DeliveryEffect]) -> list[CorosyncEffect]:
        effects: list[CorosyncEffect] = []
        for effect in delivery:
            match effect:
                case Delivered():
                    effects.append(ToController(effect))
                case StreamBroken(peer, reason):
                    self._views.renew()
                    text = f"The view is agreed on anew because of {peer.name}: {reason}"
                    effects.append(Note("warning", "view.renewed", text, {"peer": peer.name}))
                case _:
                    effects.append(effect)
        return effects


def _listed(ring: RingSettings) -> tuple[str, ...]:
    return tuple(sorted(node.name for node in ring.nodes))


def _told(settings: ClusterSettings, ring: RingSettings) -> ClusterSettings:
    ids = tuple(sorted((node.name, node.id) for node in ring.nodes))
    timeouts = ring.timeouts
    grace_ms = max(settings.stop_grace_ms, timeouts.stop_grace_ms)
    return replace(settings, deadtime_ms=timeouts.deadtime_ms, stop_grace_ms=grace_ms, engine="corosync", node_ids=ids)
