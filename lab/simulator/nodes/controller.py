"""Simulates the I/O of crmd around the real controller core, including its CIB storage and scheduler."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from cib.configuration import node_id
from cib.replica import StoreEffect
from cib.replication.background_validation import (
    BackgroundResult,
    BackgroundWork,
    Examine,
    PatchCopy,
    ReadDocument,
    TryOut,
    run_background_work,
)
from cib.replication.events import Diverged, Persist, Persisted, PersistFailed, SaveCommitMark
from cib.typed_views.status_view import resource_history
from crmd.controller import Controller
from crmd.events import (
    CibPatched,
    CibReplaced,
    ClientAsked,
    CloseLink,
    ControllerSettings,
    Effect,
    Event,
    ExecutorConnected,
    ExecutorGone,
    FencingRecorded,
    FromExecutor,
    FromHeartbeat,
    HeartbeatGone,
    KeepInput,
    Link,
    OpenLink,
    OverLink,
    Paused,
    RunNodeTask,
    SavePowerOffTimes,
    Scheduled,
    ScheduleFailed,
    StateChanged,
    ToClient,
    ToExecutor,
    ToHeartbeat,
    ToPolicyEngine,
    WallClock,
)
from crmd.messages import ClientRequest, ClusterState
from crmd.peer_messages import StartStateSettled, Term
from crmd.recorded.remote_connection_results import CONNECTION
from crmd.states import State
from heartbeat.messages import StopReady, StopRequested
from ipc.log.record import Note
from ipc.timers import CancelTimer, SetTimer
from lab.simulator.checks.fencing import target_of
from lab.simulator.checks.private_attributes import AGENT
from lab.simulator.checks.suite import UNCHECKED
from lab.simulator.checks.transitions import TransitionWatch
from lab.simulator.nodes.agents import SimulatedResources
from lab.simulator.nodes.host import Host
from lab.simulator.nodes.process import EndPoint, RemoteLink, SimulatedProcess, SimulatedSocket
from lab.simulator.nodes.scheduler import SchedulerProcess
from lab.simulator.scenario import MARK
from lab.simulator.world import BOOT_OFFSET_MS
from lrmd.messages import Cancel, Execute, Forget, Operation, RunOnce
from pengine.scheduler import schedule
from pengine.unpack import unpack
from stonith.fencer import Fencer
from stonith.messages import WATCHDOG

SLOW_FSYNC_MS = (200, 3000)
DIGEST_EVERY = 8
"""Replica digests are compared at every configuration change and after this many status updates."""


class ControllerServices(Protocol):
    """The parts of the cluster outside its own machine that a simulated controller needs."""

    has_connections: bool
    scheduler_defect: Callable[[Scheduled], Scheduled]

    def open_link(self, controller: SimulatedProcess, link: Link) -> RemoteLink: ...
    def reset_assumed(self, name: str, generation: int) -> None: ...


class ControllerProcess(SimulatedProcess):
    """A simulated crmd process."""

    name = "crmd"

    def __init__(self, machine: Host, resources: SimulatedResources, services: ControllerServices) -> None:
        super().__init__(machine)
        self._resources = resources
        self._services = services
        self.state: ClusterState | None = None
        self.idle_since: int | None = None
        """The time since which the controller has reported the cluster as idle."""
        self._messaging: SimulatedSocket | None = None
        self._executor: SimulatedSocket | None = None
        self.store_until = 0
        """The completion time of the latest CIB write, which may be in the future."""
        self._apart_until = 0
        self.works_apart = 0
        """The number of background CIB jobs that have not returned yet."""
        self._leaving = False
        self._messaging_gone = False
        settings = ControllerSettings(
            node=machine.name,
            incarnation=machine.world.now + 1,
            uuid=f"{machine.name}-{self.pid}-{machine.world.seed:x}",
            start_state=machine.start_state,
            action_limit=machine.action_limit,
            power_off_times=machine.disk.power_off_times,
        )
        since_boot = settings.incarnation - machine.booted_at  # Like the daemon's clock, this restarts at boot.
        replica = machine.disk.make_replica(machine.name, since_boot, large=machine.cluster.scenario.large)
        self.core = Controller(
            settings, replica, Fencer(machine.name, machine.world.rng, machine.world.now), machine.world.now
        )
        invariants = machine.cluster.invariants
        self._watch = TransitionWatch(self, settings.uuid, invariants) if invariants.enabled else UNCHECKED
        self._observers = machine.cluster.observers
        self._policy = SchedulerProcess(
            machine.name, lambda: self.core.document.to_compact_bytes(), machine.cluster.invariants.cib
        )
        self.later(machine.world.delay(*machine.cluster.tempo.controller_start), self._begin)

    def _begin(self) -> None:
        self.clock_set()
        self.machine.child_ready(self)

    def clock_set(self) -> None:
        """Report the current wall clock offset to the core."""
        self.post(WallClock(BOOT_OFFSET_MS + self.machine.clock_error_ms))

    def paused_for(self, duration_ms: int) -> None:
        """Notify the core of a long pause before any queued event, as the daemon does."""
        if duration_ms > self.machine.cluster.scenario.deadtime_ms:
            self.dispatch(Paused(duration_ms, self.machine.view_number()))

    def last_seen(self, node: str) -> int:
        """Return the generation that a node last had in this controller's view, or 0 if it was never a member."""
        return self.core._member.membership.last_seen(node)  # noqa: SLF001

    def generations(self) -> dict[str, int]:
        """Return the generation of each member of the controller's view."""
        view = self.core._member.membership.view  # noqa: SLF001
        return {member.name: member.generation for member in view.members} if view is not None else {}

    def term(self) -> Term:
        """Return the term of the DC that the controller has accepted."""
        return self.core._member.follower.term  # noqa: SLF001

    def private(self, node: str) -> dict[str, str]:
        """Return this controller's copy of a node's private attributes."""
        return self.core._member.follower.private.values_for(node)  # noqa: SLF001

    def connection_monitor(self, node: str) -> Operation | None:
        """Return the recurring monitor of the connection to a remote node, if there is one."""
        return self.core._member.connections.histories.monitor(node)  # noqa: SLF001

    def is_dc(self) -> bool:
        """Return whether this controller is the DC."""
        return self.core.is_dc

    # -- connections -----------------------------------------------------------------------------------------------

    def attach_supervisor(self, connection: SimulatedSocket) -> None:
        """Start using a new connection to the heartbeat daemon."""
        self.machine.cluster.invariants.orders.controller_begins(self.machine.name, self)
        self._messaging = connection
        connection.handlers[self] = EndPoint(
            lambda message: self.dispatch(FromHeartbeat(message)), self.messaging_ended
        )
        self._send_keepalive()

    def _send_keepalive(self) -> None:
        if self._messaging is not None:
            self._messaging.send(self, self.core.keepalive())
            self.later(self.machine.cluster.tempo.controller_keepalive, self._send_keepalive)

    def attach_executor(self, connection: SimulatedSocket) -> None:
        """Start using a new connection to lrmd. A stalled controller first handles the loss of the previous one."""
        connection.handlers[self] = EndPoint(lambda message: self.dispatch(FromExecutor(message)), self.executor_ended)
        self.later(0, lambda: self._executor_connected(connection))

    def _executor_connected(self, connection: SimulatedSocket) -> None:
        self._executor = connection
        self.dispatch(ExecutorConnected())

    def messaging_ended(self) -> None:
        """Handle the exit of heartbeat: exit after a clean shutdown, otherwise have the core stop all resources."""
        self._messaging = None
        self._messaging_gone = True
        if self._leaving:
            self.die("left in good order")
            return
        # A new heartbeat daemon starts its own children, so this process exits once all resources have stopped.
        self.dispatch(HeartbeatGone())
        self.dispatch(FromHeartbeat(StopRequested("the messaging layer of this node died")))

    def executor_ended(self) -> None:
        """Handle the exit of lrmd. If heartbeat has also exited, all resources are stopped and the controller exits."""
        self._executor = None
        self.dispatch(ExecutorGone())
        if self._messaging_gone:
            self.die("nothing is left to control")

    def client_asks(self, request: ClientRequest) -> None:
        """Deliver a request from a local client."""
        self.post(ClientAsked(1, request), self.world.delay(1, 5))

    # -- the core --------------------------------------------------------------------------------------------------

    def dispatch(self, event: object) -> None:
        """Pass an event to the core and perform its effects."""
        was_dc = self.core.is_dc
        if isinstance(event, Scheduled):
            self._watch.decided(event.graph)
        elif isinstance(event, BackgroundResult):
            self.works_apart -= 1
        assert isinstance(event, Event)
        effects = self.core.handle(event, self.world.now)
        for observer in self._observers:
            observer.on_controller_event(self.node, event, effects)
        for effect in effects:
            self._perform(effect)
            if not self.alive:
                return
        for result in self.core._member.node.recorder.unrecorded() if self._services.has_connections else ():  # noqa: SLF001
            if result.operation.agent == CONNECTION:
                self.machine.cluster.invariants.executor.ended(result.operation)
        if was_dc and not self.core.is_dc:
            self.world.reached["DC losses"] += 1

    def _perform(self, effect: Effect) -> None:
        match effect:
            case ToHeartbeat():
                if isinstance(effect.message, StopReady):
                    # The controller can no longer affect other nodes, so its replica is no longer checked.
                    self._leaving = True
                    self.machine.cluster.invariants.cib.forget(self.machine.name)
                    if self._messaging_gone:
                        self.die("everything is stopped")
                        return
                if self._messaging is not None:
                    self._messaging.send(self, effect.message)
            case ToExecutor():
                if isinstance(effect.message, Execute | Cancel | Forget):
                    serves = self.state.dc if self.state is not None else ""
                    self.machine.cluster.invariants.orders.forwarded(self.machine.name, effect.message, serves)
                if isinstance(effect.message, Execute):
                    self.machine.cluster.invariants.private.forwarded(self, effect.message)
                    if self.state is not None:
                        self.machine.cluster.invariants.isolation.ordered(effect.message.operation, self.state.members)
                if isinstance(effect.message, RunOnce) and effect.message.action in ("off", "reboot"):
                    self.machine.cluster.invariants.fencing.requested(self.node, target_of(effect.message.parameters))
                if self._executor is not None:
                    self._executor.send(self, effect.message)
            case OpenLink(link):
                self.links[link] = self._services.open_link(self, link)
            case OverLink(link, message):
                if link in self.links:
                    self.links[link].send(self, message)
            case CloseLink(link):
                if link in self.links:
                    self.links.pop(link).close(self)
            case Persist() | Diverged() | SaveCommitMark():
                self._store(effect)
            case Examine() | TryOut() | ReadDocument() | PatchCopy():
                self._work_apart(effect)
            case CibPatched():
                self._policy.patched(effect.patch)
                self._document_changed(effect.version, replaced=False)
            case CibReplaced():
                self._policy.replaced()
                self._document_changed(effect.version, replaced=True)
            case ToPolicyEngine():
                self._schedule(effect)
            case ToClient(client, reply) if client == AGENT:
                self.machine.cluster.invariants.private.answered(self, reply)
            case ToClient():
                for observer in self._observers:
                    observer.on_reply(self.node, effect.client, effect.reply)
            case SavePowerOffTimes(records):
                self.machine.disk.power_off_times = {} if self.machine.disk.full else records
            case StartStateSettled():
                self.machine.start_state = ""
            case StateChanged():
                self._state_changed(effect.state)
            case SetTimer():
                self.set_timer(effect.name, effect.at)
            case CancelTimer():
                self.cancel_timer(effect.name)
            case Note():
                self.machine.note(self, effect)
                self.machine.cluster.invariants.private.noted(self, effect)
                self._watch.noted(effect)
            case FencingRecorded(record):
                if record.executed_by == WATCHDOG and record.state.succeeded:
                    self._services.reset_assumed(record.target, record.life)
            case KeepInput() | RunNodeTask():
                pass

    def _document_changed(self, version: tuple[int, int, int], *, replaced: bool) -> None:
        if self._leaving or not self.machine.cluster.invariants.enabled:
            return
        watch = self.machine.cluster.invariants.cib
        watch.version(self.machine.name, version, replaced=replaced)
        # If one event made several changes, the core has only the last version.
        if version[2] % DIGEST_EVERY == 0 and version == self.version():
            watch.digest(self.machine.name, self.led_by(), self.term().round, version, self.core.document.digest())

    def led_by(self) -> str:
        """Return the DC whose writes this replica follows, or an empty string if there is none."""
        return self.machine.name if self.core.is_dc else self.core.cluster_state().dc

    def _state_changed(self, state: ClusterState) -> None:
        before, self.state = self.state, state
        self.world.trace(str(self), f"{state.fsa_state} dc={state.dc} idle={state.idle}")
        self.idle_since = (self.idle_since or self.world.now) if state.idle else None
        if before is not None and before.fsa_state == state.fsa_state:
            return
        invariants, name = self.machine.cluster.invariants, self.machine.name
        if state.fsa_state in (State.NOT_DC.value, State.POLICY_ENGINE.value):
            invariants.resources.told(name, self._resources.active)
        if state.fsa_state == State.POLICY_ENGINE.value and state.quorate:
            served = [other for other in state.members if other == name or self._is_served_at(other)]
            invariants.cib.agreed(name, self.names_in_configuration(MARK), tuple(served))

    def _is_served_at(self, node: str) -> bool:
        """Return whether a member has joined this DC, and has therefore reported its stored CIB version."""
        state = self.machine.cluster.invariants.members[node].controller_state()
        return state is not None and state.dc == self.machine.name

    # -- store -----------------------------------------------------------------------------------------------------

    def _store(self, action: StoreEffect) -> None:
        if isinstance(action, SaveCommitMark):
            if not self.machine.disk.full:
                self.machine.disk.commit_mark = action.mark
            return
        if isinstance(action, Diverged):
            self.world.reached["divergences kept"] += 1
            self.world.trace(str(self), f"keeps a diverged CIB: {action.reason}")
            self.machine.cluster.invariants.cib.kept_aside(action.document)
            return
        delay = self.world.delay(*(SLOW_FSYNC_MS if self.machine.disk.slow else self.machine.cluster.tempo.fsync))
        self.store_until = max(self.store_until, self.world.now + delay, self.machine.disk.hangs_until)
        self.later(self.store_until - self.world.now, lambda: self._stored(action))

    def _stored(self, action: Persist) -> None:
        self.store_until = max(self.store_until, self.world.now)
        if self.machine.disk.full:
            self.dispatch(PersistFailed(action.token, "no space left on device"))
            return
        self.machine.disk.cib = (action.document, action.point)
        self.dispatch(Persisted(action.token))

    def _work_apart(self, work: BackgroundWork) -> None:
        result = run_background_work(work, None)
        self.works_apart += 1
        self.world.reached["works apart"] += 1
        delay = self.world.delay(*self.machine.cluster.tempo.apart)
        self._apart_until = max(self._apart_until, self.world.now + delay)
        self.post(result, self._apart_until - self.world.now)

    # Scheduler

    def _schedule(self, effect: ToPolicyEngine) -> None:
        delay = self.world.delay(*self.machine.cluster.tempo.schedule)
        if self.machine.worker_deaths > 0:
            self.machine.worker_deaths -= 1
            self._policy.replaced()
            self.post(ScheduleFailed(effect.request, "the worker died"), delay)
            return
        self.world.reached["schedules"] += 1
        answer = self._policy.schedule(effect)
        if isinstance(answer, Scheduled):
            answer = self._services.scheduler_defect(answer)
            if effect.busy and answer.graph.synapses:
                self.world.reached["decisions beside something in flight"] += 1
            for observer in self._observers:
                observer.on_schedule(self.node, answer)
        self.post(answer, delay)

    # Inspection of the replica

    def version(self) -> tuple[int, int, int]:
        """Return the version of this controller's CIB."""
        version = self.core.document.version
        return (version.admin_epoch, version.epoch, version.num_updates)

    def names_in_configuration(self, prefix: str) -> set[str]:
        """Return the names of the cluster options that start with `prefix`."""
        found = self.core.document.root.iterfind("configuration/crm_config/cluster_property_set/nvpair")
        return {name for name in (str(pair.get("name")) for pair in found) if name.startswith(prefix)}

    def unsure(self, resource: str, node: str) -> bool:
        """Return whether the latest recorded operation of a resource on a node is a failed stop or monitor."""
        known = resource_history(self.core.document, node_id(self.core.document, node), resource)
        singles = [one for one in known if not one.interval_ms]
        newest = max(singles, key=lambda one: one.call_id, default=None)
        stop_failed = newest is not None and newest.operation == "stop" and (newest.rc, newest.status) != (0, 0)
        last = max((one.call_id for one in known), default=0)
        monitors = (one for one in known if one.interval_ms and one.call_id == last)
        return stop_failed or any((one.rc, one.status) != (0, 0) for one in monitors)

    def recorded_active(self) -> dict[str, set[str]]:
        """Return the nodes on which each primitive is active according to this controller's CIB."""
        outcome = schedule(unpack(self.core.document.copy(), as_run=True), self.machine.wall_seconds(self.world.now))
        return {name: set(place.current) for name, place in outcome.placements.items() if place.current}
