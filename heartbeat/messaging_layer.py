"""The pure core logic that both cluster stacks share.

It manages incarnations, supervises and notifies the executor and controller, and tracks watchdog self-fencing.
docs/design/messaging.md lists the guarantees that it provides.
"""

from abc import ABC, abstractmethod
from enum import Enum

from msgspec.structs import replace

from heartbeat.events import Booted, DurableState, LayerEffect, PromiseReset, RebootNode
from heartbeat.file_changes import WatchdogNow
from heartbeat.identity.admission import Admission
from heartbeat.identity.local_identity import LocalIdentity, Reaction
from heartbeat.messages import (
    ClusterSettings,
    LinkStatus,
    Member,
    MembersSilent,
    NodesAwaited,
    NodesEmptying,
    PeerProcess,
    PeerState,
    Quorum,
    SelfReset,
    SelfResets,
    Status,
    StillHere,
    StopReady,
    View,
    ViewInstalled,
    ViewLost,
    Welcome,
)
from heartbeat.packets import Denial
from heartbeat.quorum.fence_lease import FenceLease
from heartbeat.quorum.watchdog_fencing import VOTERS_MIN, PeerPromises, ResetPromise
from heartbeat.supervision.events import (
    Begin,
    ChildAttached,
    CompanyChanged,
    EndHeartbeat,
    Panic,
    ProcessStarted,
    SayGoodbye,
    SupervisorEvent,
    TellExecutor,
    ToController,
)
from heartbeat.supervision.supervisor import Supervisor
from heartbeat.views.departed_nodes import Departed
from heartbeat.views.draining_peers import DrainingPeers
from heartbeat.views.durable_state import DurableStateTracker
from ipc.log.record import Note
from ipc.supervision import ViewState
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer

STATE_RETRY_TIMER = "node.state_retry"
STATE_RETRY_MS = 2000


class Lifecycle(Enum):
    """The phase that this node's messaging layer has reached between starting and leaving the cluster."""

    BEGINNING = "beginning"
    """The generation is not on disk yet, so the node neither sends nor accepts packets."""
    LIVING = "running"
    LEAVING = "leaving"
    """The node is delivering its leave announcement."""
    OVER = "stopped"


class MessagingLayer[EngineEffect](ABC):
    """The base class of the membership and messaging state machines of the native and Corosync cluster stacks."""

    def __init__(self, name: str, settings: ClusterSettings, saved: DurableState, promise: ResetPromise) -> None:
        self._name = name
        self._settings = settings
        self._promises = DurableStateTracker(saved)
        self._supervisor = Supervisor(settings.crmd_restart_bound_ms)
        self._lifecycle = Lifecycle.BEGINNING
        self._me = Member(name, saved.generation)
        self._voted_before = saved.voted
        self._informed: tuple[Member, ...] = ()
        """The members that know which resources this node leaves running."""
        self.awaited: tuple[str, ...] = ()
        """The guests that may still migrate to this node after it has left."""
        self.keeps_watchdog = False
        """Whether the watchdog must reset the machine despite a clean shutdown.

        This applies if resources may keep running here, and nodes that are unaware of them could assume a reset and
        start them.
        """
        self._departed = Departed()
        self._draining = DrainingPeers()
        self._draining_reported = NodesEmptying(())
        self._silent_reported: tuple[Member, ...] = ()
        self._awaited_reported: tuple[str, ...] = ()
        self._is_awaited_report_due = False
        self._promise = promise
        self._peer_promises = PeerPromises()
        self._fence_lease = FenceLease(name)
        self._resets_reported: tuple[SelfReset, ...] = ()
        self._predecessor_alive = False
        self._peer_states: dict[Member, PeerState] = {}
        self._peers_changed = False
        self._dc = ""
        self._has_written = False
        self._admission = Admission()
        self._identity = LocalIdentity(None, saved.machine)
        self._generation_floor = 0

    # methods that each cluster stack implements

    @property
    @abstractmethod
    def view(self) -> View | None:
        """The cluster membership (view) that is currently in effect."""

    @property
    @abstractmethod
    def quorum(self) -> Quorum:
        """The quorum state of the current cluster membership."""

    @property
    @abstractmethod
    def hears(self) -> tuple[Member, ...]:
        """The reachable peers, by name and generation, to which TCP connections should be open."""

    @property
    @abstractmethod
    def _voters(self) -> tuple[str, ...]:
        """The nodes that count towards quorum."""

    @property
    @abstractmethod
    def _acknowledgement_age_ms(self) -> int:
        """The greatest age of this node's last acknowledged message when deadtime begins to run."""

    @abstractmethod
    def _silent_members(self, now: Milliseconds) -> tuple[Member, ...]:
        """Return the members from which nothing has arrived for a second or so."""

    @abstractmethod
    def _startup_wait(self, now: Milliseconds) -> NodesAwaited:
        """Return the nodes for which this node waits until `initdead` expires."""

    @abstractmethod
    def _members_states(self) -> list[tuple[Member, PeerState]]:
        """Return the controller state that each other member reports."""

    @abstractmethod
    def _on_incarnation_started(self, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        """Start communicating with the peers as a fresh run (incarnation) of this node.

        This happens after the daemon starts, and after a long stall.
        """

    @abstractmethod
    def _readiness_changed(self, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        """Handle a change in whether this node is ready to be a member."""

    @abstractmethod
    def _announce_leave(self, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        """Tell the peers that this node is leaving the cluster cleanly, and then make the daemon exit."""

    @abstractmethod
    def _rejoin(self, event: str, reason: str, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        """Leave the view, begin a new incarnation, and log `reason` under the name `event`."""

    @abstractmethod
    def _stand_back(self, denial: Denial, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        """Stay out of the cluster while a peer objects to this process."""

    # state that the I/O shell reads

    @property
    def me(self) -> Member | None:
        """This node's name and the generation number that identifies its current run.

        It is None until that number has been saved to disk.
        """
        return self._me if self._lifecycle in (Lifecycle.LIVING, Lifecycle.LEAVING) else None

    @property
    def left_running(self) -> tuple[str, ...]:
        """The unmanaged resources that keep running after this node has left."""
        return self._supervisor.left_running

    @property
    def resets_itself(self) -> bool:
        """Whether the peers rely on this node to reset itself if it is isolated."""
        return self._promise.given

    def may_feed_watchdog(self, now: Milliseconds) -> bool:
        """Return whether the watchdog may be fed.

        Feeding must stop once the peers may have declared this node lost, because they then count on the watchdog to
        reset it.
        """
        return self._promise.may_feed(self._voters, self._departed.known_down(self.view), now)

    @property
    def takeover_ms(self) -> int:
        """How long the other nodes wait before taking over this node's resources after it stops responding, if fencing
        is disabled.
        """
        return self._settings.deadtime_ms + self._settings.stop_grace_ms

    @property
    def silence_ms(self) -> int:
        """How long the loss of one node can interrupt communication between the surviving nodes."""
        return self._settings.deadtime_ms

    def watchdog_timeout_due(self) -> int:
        """Return the timeout that the daemon must now set on the watchdog device, or 0 if none.

        The daemon reports the result by calling `watchdog_set`.
        """
        return self._promise.timeout_due(self._relying())

    def watchdog_set(self, timeout_ms: int, *, offered_ms: int = 0) -> None:
        """Record the timeout that is now set on the watchdog device.

        If the device rejected the requested timeout, `offered_ms` is a value that it supports, and the node starts
        switching to that value.
        """
        self._promise.armed(timeout_ms)
        self._promise.switch_to(offered_ms)

    def watchdog_now(self, timeout_ms: int, longest_ms: int) -> WatchdogNow:
        """Return the state of watchdog fencing, given the device's current and maximum timeouts."""
        promise = self._promise
        if self._relying().difference(self.view.names if self.view else ()):
            longest_ms = timeout_ms  # a lost peer cannot learn of a longer timeout
        is_wanted = promise.wanted and len(self._voters) >= VOTERS_MIN
        return WatchdogNow(timeout_ms, promise.needed_ms, longest_ms, is_wanted, promise.advertised_ms > 0)

    def _relying(self) -> set[str]:
        nodes = (*self._voters, *(name for name, _ in self._settings.node_ids))
        return self._promise.relying(nodes, self._departed.known_down(self.view))

    def status(self, pid: int, links: tuple[LinkStatus, ...], now: Milliseconds) -> Status:
        """Return the node's status for `heartbeat status`."""
        denied = [("admission", f"denied: {self._identity.objection}")] if self._identity.objection else []
        wait = self._startup_wait(now)
        startup = [("startup", wait.text)] if wait.nodes else []
        return Status(
            node=self._name,
            pid=pid,
            generation=self._me.generation,
            state=self._lifecycle.value,
            view=self.view,
            quorum=self.quorum,
            links=links,
            processes=(*self._supervisor.processes, *self._engine_status(now), *startup, *denied),
            dc=self._dc,
            node_ids=self._settings.node_ids,
            deadtime_ms=self._settings.deadtime_ms,
        )

    @abstractmethod
    def _engine_status(self, now: Milliseconds) -> list[tuple[str, str]]:
        """Return the stack-specific status lines as (name, state) pairs."""

    # the state file

    def _state_written(self, token: int) -> list[Note]:
        was_failing, self._has_written = self._promises.is_failing, True
        self._promises.persisted(token)
        if was_failing and not self._promises.is_failing:
            return [Note("notice", "node.disk_works", "The node's state file can be written again")]
        return []

    def _state_not_written(self, reason: str, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        """Retry a failed write, or exit if the node is only starting. See docs/design/disks.md for why this is safe."""
        if not self._has_written:
            return self._end(1, f"cannot write the node's state file: {reason}")
        text = (
            f"Cannot write the node's state file: {reason}. This node keeps running, but may be unable to form a "
            "membership with a restarted node. Repair the disk, or stop the cluster on this node"
        )
        notes = [] if self._promises.is_failing else [Note("error", "node.disk_failed", text)]
        self._promises.failed()
        return [*notes, SetTimer(STATE_RETRY_TIMER, Milliseconds(now + STATE_RETRY_MS))]

    # incarnations

    def _boot(self, booted: Booted, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        self._predecessor_alive = booted.predecessor_alive
        self._promise.armed(booted.watchdog_ms)
        self._identity = LocalIdentity(booted.origin, self._promises.asked.machine)
        self._generation_floor = booted.wall_seconds
        return [*self._begin_incarnation(), *self._supervise(Begin(booted.fail_fast), now)]

    def _begin_incarnation(self) -> list[LayerEffect | EngineEffect]:
        self._lifecycle = Lifecycle.BEGINNING
        self._voted_before = self._promises.asked.voted
        machine = None if self._identity.has_moved else self._identity.machine
        return [self._promises.allocate_generation(self._generation_floor, machine)]

    @property
    def _is_ready(self) -> bool:
        """Whether this node may be a member."""
        return self._supervisor.ready and (self.view is not None or not self._identity.objection)

    def _on_denial(
        self, peer: str, denial: Denial, sequence: int, hold_ms: int, now: Milliseconds
    ) -> list[LayerEffect | EngineEffect]:
        """Handle a peer's refusal to admit this incarnation, whose latest heartbeat has the number `sequence`."""
        if self._lifecycle is not Lifecycle.LIVING:
            return []
        reason = f"{peer} knows a later state of this node, which was probably restored from a snapshot or backup"
        before = self._identity.objection
        match self._identity.denied(peer, denial, self._me, sequence, Milliseconds(now + hold_ms)):
            case Reaction.IGNORE:
                return []
            case Reaction.RESET:
                return self._reset(reason)
            case Reaction.RENEW:
                self._generation_floor = denial.newest[0]
                return self._rejoin("node.restored", reason, now)
            case Reaction.WAIT:
                text = f"{peer} does not admit this machine to the cluster: {denial.reason}"
                note = Note("notice" if denial.verdict == "wait" else "error", "node.denied", text, {"peer": peer})
                return [*([note] if self._identity.objection != before else []), *self._stand_back(denial, now)]

    def _confirm_identity(self) -> list[LayerEffect]:
        """Accept new hardware as this node's own once the node has peers or quorum."""
        if not self._identity.has_moved or self.view is None or not (len(self.view.members) > 1 or self.quorum.quorate):
            return []
        self._identity.has_moved = False
        return [self._promises.save_machine(self._identity.machine)]

    def _on_keepalive(self, message: StillHere) -> list[LayerEffect]:
        self._promise.wanted, self._dc = message.self_resets, message.dc
        self._is_awaited_report_due = True
        self._fence_lease.request(message.lease, self._settings.deadtime_ms, self._acknowledgement_age_ms)
        self._fence_lease.release(message.lease_released_in, self.view, self._voters)
        members = self.view.names if self.view is not None and message.down else ()
        down = tuple(name for name in message.down if name not in members)
        self._admission.set_cluster_state(down, fencing=message.fencing)
        return [] if message.barred is None else [*self._promises.save_bars(message.barred)]

    def _on_child_started(
        self, event: ChildAttached | ProcessStarted, now: Milliseconds
    ) -> list[LayerEffect | EngineEffect]:
        greeting = self._greet(event) if isinstance(event, ChildAttached) else []
        effects: list[LayerEffect | EngineEffect] = [*greeting, *self._supervise(event, now)]
        if not self._predecessor_alive or event.process != "lrmd":
            return effects
        self._predecessor_alive = False  # a new executor starts only after the old processes have exited
        return [*effects, *self._activate_if_ready(now)] if self._lifecycle is Lifecycle.BEGINNING else effects

    def _activate_if_ready(self, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        """Start sending packets to the peers once two conditions are met.

        The new generation number, which identifies this run of the node, must be on disk. Also, if the previous daemon
        crashed, the helper process that reports the crash must have finished, because the peers reject its messages
        once they have heard from the new daemon.
        """
        generation = self._promises.synced.generation
        if self._predecessor_alive or generation < self._promises.asked.generation:
            return []
        self._lifecycle = Lifecycle.LIVING
        self._me = Member(self._name, generation)
        self._promise.start_incarnation()
        self._fence_lease.start_incarnation(self._me)
        self._peer_states.clear()
        note = Note(
            "info",
            "node.life",
            f"{self._name} started cluster messaging with generation {generation}",
            {"generation": generation},
        )
        return [note, *self._on_incarnation_started(now)]

    def _stop_ready(self, message: StopReady) -> None:
        self.awaited = message.awaited
        if message.leave:
            self._informed = self.view.members if self.view is not None and self.view.number == message.view else ()

    def _leave(self, reason: str, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        if self._lifecycle is not Lifecycle.LIVING:
            return self._end(0, reason)
        # Every member knows about incoming migrations from this node's operation history.
        informed = self._informed if self.left_running or self.view is None else self.view.members
        know = {self._name, *(member.name for member in informed)}
        down = self._departed.known_down(self.view)
        may_run = bool(self.left_running or self.awaited)
        self.keeps_watchdog = may_run and not self._promise.may_disarm(know, self._voters, down)
        members = self.view.members if self.left_running and self.view is not None else ()
        if strangers := [member.name for member in members if member not in self._informed]:
            # These members joined after the controller finished. A leave announcement would imply to them that nothing
            # runs here.
            return self._end(
                0,
                "exiting without announcing a clean shutdown, because the resources left running here "
                f"are unknown to {', '.join(strangers)}",
            )
        self._lifecycle = Lifecycle.LEAVING
        return [Note("notice", "node.leaving", f"{self._name} is leaving the cluster"), *self._announce_leave(now)]

    def _end(self, code: int, reason: str) -> list[LayerEffect | EngineEffect]:
        self._lifecycle = Lifecycle.OVER
        return [Note("notice" if code == 0 else "critical", "node.exit", reason), EndHeartbeat(code, reason)]

    def _reset(self, reason: str) -> list[LayerEffect | EngineEffect]:
        self._lifecycle = Lifecycle.OVER
        return [Note("critical", "node.reset", f"Rebooting this node: {reason}"), RebootNode(reason)]

    def _settle_promise(self, now: Milliseconds) -> list[LayerEffect]:
        if not (self._promise.wanted or self._promise.given):
            return []
        view = self.view if self.quorum.basis == "majority" else None
        given = self._promise.settle(view, self._voters, self._departed.known_down(self.view), now)
        if given is None:
            return []
        text = (
            "Watchdog self-fencing is active: this node resets itself when it is cut off from the cluster"
            if given
            else ("Watchdog self-fencing is no longer active on this node")
        )
        return [PromiseReset(given), Note("notice", "watchdog.promise", text, {"given": given})]

    # executor and controller

    def _supervise(self, event: SupervisorEvent, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        was_ready = self._supervisor.ready
        effects: list[LayerEffect | EngineEffect] = []
        for effect in self._supervisor.handle(event, now):
            match effect:
                case SayGoodbye(reason):
                    effects += self._leave(reason, now)
                case Panic(reason):
                    effects += self._reset(reason)
                case EndHeartbeat():
                    self._lifecycle = Lifecycle.OVER
                    effects.append(effect)
                case _:
                    effects.append(effect)
        if self._supervisor.ready != was_ready and self._lifecycle is Lifecycle.LIVING:
            effects += self._readiness_changed(now)
        return effects

    def _greet(self, event: ChildAttached) -> list[LayerEffect]:
        view = self.view
        if event.process == "lrmd":
            return [TellExecutor(ViewState(0 if view is None else view.number, self._me.generation))]
        self._resets_reported = ()
        self._silent_reported = ()
        self._awaited_reported = ()
        self._peer_states = dict(self._members_states())
        lost, lost_at = self._departed.lost(view)
        welcome = Welcome(
            node=self._name,
            generation=self._me.generation,
            nodes=self._voters,
            settings=self._settings,
            view=view,
            quorum=self.quorum,
            peers=tuple((member.name, state) for member, state in self._peer_states.items()),
            down=self._departed.known_down(view),
            emptying=self._draining.nodes,
            takes_files=True,
            lost=lost,
            lost_at=lost_at,
            stop_failed=self._draining.stop_failed(self._departed.known_down(view)),
            lease=self._fence_lease.hand_out(view, self._voters),
            barred=self._promises.asked.barred,
        )
        return [ToController(welcome)]

    def _remember_view(
        self, view: View, left: tuple[str, ...], lost: tuple[str, ...], detected_at: Milliseconds
    ) -> list[LayerEffect]:
        self._peers_changed = True
        self._departed.installed(view, left, lost, detected_at)
        self._peer_promises.left(left)
        return [*self._draining.installed(view), *self._admission.installed(view)]

    def _notify_view(self, message: ViewInstalled, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        """Send a new cluster membership to the executor (lrmd) first, and then to the controller.

        Otherwise the executor could reject the controller's first request for belonging to a membership that it does
        not know yet.
        """
        view = message.view
        message = replace(message, lease=self._fence_lease.hand_out(view, self._voters))
        company = self._supervise(CompanyChanged(accompanied=len(view.members) > 1), now)
        return [TellExecutor(ViewState(view.number, self._me.generation)), ToController(message), *company]

    def _notify_view_lost(self, reason: str, now: Milliseconds) -> list[LayerEffect | EngineEffect]:
        self._departed.forget()
        self._peer_promises.forget()
        company = self._supervise(CompanyChanged(accompanied=False), now)
        return [TellExecutor(ViewState(0, self._me.generation)), ToController(ViewLost(reason)), *company]

    def _notify_changes(self, now: Milliseconds) -> list[LayerEffect]:
        """Tell the local controller what has changed on the peers.

        This runs after each event. It reports the other controllers' states, the nodes that are stopping their
        resources after a crash, and the nodes that self-fence by watchdog. A crashed node must be reported before it
        drops out of the membership, or the controller could start its resources elsewhere too early.
        """
        if self._lifecycle is Lifecycle.OVER:
            return []
        effects = self._settle_promise(now) if self._lifecycle is Lifecycle.LIVING else []
        effects += self._confirm_identity()
        effects += self._notify_peer_states()
        effects += self._notify_startup_wait(now)
        if (silent := self._silent_members(now)) != self._silent_reported:
            self._silent_reported = silent
            effects.append(ToController(MembersSilent(silent)))
        stop_failed = self._draining.stop_failed(self._departed.known_down(self.view))
        draining = NodesEmptying(self._draining.nodes, stop_failed, self._draining.drained)
        if draining != self._draining_reported:
            self._draining_reported = draining
            effects.append(ToController(draining))
        if (given := self._peer_promises.given) != self._resets_reported:
            self._resets_reported = given
            effects.append(ToController(SelfResets(given)))
        return effects

    def _notify_startup_wait(self, now: Milliseconds) -> list[LayerEffect]:
        """Report a change of the awaited nodes. To limit the cost, check only once per keepalive of the controller."""
        if not self._is_awaited_report_due:
            return []
        self._is_awaited_report_due = False
        wait = self._startup_wait(now)
        if wait.nodes == self._awaited_reported:
            return []
        self._awaited_reported = wait.nodes
        return [ToController(wait)]

    def _notify_peer_states(self) -> list[LayerEffect]:
        """Notify the controller of changes in the other controllers' states. A new member is assumed to be up."""
        if not self._peers_changed:
            return []
        self._peers_changed = False
        effects: list[LayerEffect] = []
        told, self._peer_states = self._peer_states, {}
        for member, state in self._members_states():
            self._peer_states[member] = state
            if state != told.get(member, "up"):
                effects.append(ToController(PeerProcess(member.name, state)))
        return effects
