"""Simulates a remote or guest node, and the I/O of its daemon around the real core."""

from __future__ import annotations

from itertools import count

from crmd.events import ExecutorConnected, ExecutorGone, FromExecutor, ToExecutor
from crmd.peer_messages import RemoteState
from heartbeat.supervision.events import ChildAttached, ProcessExited
from ipc.log.record import Note
from ipc.supervision import StopEverything, ViewState
from ipc.timers import CancelTimer, SetTimer
from lab.simulator.nodes.crash_announcer import StopAllExecutor
from lab.simulator.nodes.executor import ExecutorProcess
from lab.simulator.nodes.machine import MachineCluster, SimulatedMachine
from lab.simulator.nodes.process import EndPoint, RemoteLink, SimulatedSocket
from lab.simulator.nodes.supervisor import SimulatedSupervisor
from remoted.events import (
    VIEW,
    Effect,
    EmptyExecutor,
    EndLink,
    Event,
    LeaseChanged,
    LifeBegan,
    OwnerChanged,
    SelfStopFinished,
    StopAsked,
    ToMember,
)
from remoted.lease import NO_LEASE, Lease
from remoted.machine import RemoteMachine

EXECUTOR_AGAIN_MS = 100


class SimulatedRemote(SimulatedMachine):
    """A simulated remote or guest node. It runs `remoted` in place of heartbeat and has no controller."""

    is_member = False

    def __init__(self, name: str, cluster: MachineCluster, launcher: str = "") -> None:
        """For a guest node, `launcher` is the resource that runs it."""
        super().__init__(name, cluster)
        self.launcher = launcher
        self.host: SimulatedMachine | None = None
        """The machine that hosts this guest node."""
        self.stranger = ""
        """If set, another program answers on the node's port, and connections fail with this error."""
        self.has_systemd = True
        self.generations = count(1)
        self.lease = NO_LEASE
        """The content of the lease file, which lasts until the next boot."""

    @property
    def daemon(self) -> RemotedProcess | None:
        """The running `remoted` process, if any."""
        return self.messaging if isinstance(self.messaging, RemotedProcess) else None

    @property
    def owner(self) -> str:
        """The member that owns this node, or an empty string."""
        return self.daemon.core.owner if self.daemon is not None else ""

    @property
    def holder(self) -> str:
        """The owner, or an empty string if its controller has died without the remote node noticing."""
        links = self.daemon.links.values() if self.daemon is not None else ()
        alive = (each.controller.node for each in links if each.controller.alive)
        return self.owner if self.owner in alive else ""

    def start_messaging(self) -> None:
        """Start the daemon, as `systemctl start` does."""
        self.wanted = True
        if self.powered and self.messaging is None:
            self.messaging = RemotedProcess(self)
            self.messaging.boot()

    def stop_messaging(self) -> None:
        """Stop the daemon, as `systemctl stop` does."""
        self.wanted = False
        if self.messaging is not None:
            self.messaging.post(StopAsked())

    def _init_restarts(self) -> None:
        """Restart the daemon, or run `pacekeeper-remoted --after-exit` if the unit is being stopped."""
        super()._init_restarts()
        if self.powered and self.has_systemd and self.messaging is None and self.lease.is_binding:
            if self.executor is not None:
                self.executor.die("SIGKILL: it belongs to an earlier daemon")
            self.executor = StopAllExecutor(self)

    def follow_launcher(self, host: SimulatedMachine) -> None:
        """Power a guest node on or off to match the state of its resource on `host`."""
        state = host.resources.active.get(self.launcher)
        if state == "started" and self.host is not host:
            self.power_off(f"{self.launcher} is started on {host.name}")
            self.host = host
            self.power_on()
        elif state is None and self.host is host:
            self.host = None
            self.power_off(f"{self.launcher} has ended on {host.name}")
            self.cluster.invariants.resources.down(self.name)

    def power_on(self) -> None:
        """Boot the node. A guest node boots only while its resource is active."""
        if not self.powered and (self.host is not None or not self.launcher):
            self.lease = NO_LEASE
            super().power_on()


class RemotedProcess(SimulatedSupervisor):
    """A simulated pacekeeper-remoted process, which supervises and controls its executor."""

    machine: SimulatedMachine
    name = "remoted"

    def __init__(self, machine: SimulatedRemote) -> None:
        super().__init__(machine)
        self.core = RemoteMachine(machine.lease, machine.start_state, machine.action_limit)
        self._remote = machine
        self._incarnations = machine.generations
        self._incarnation = 0
        self._link_numbers = count(1)
        self._executor: SimulatedSocket | None = None
        self._draining: EmptyExecutor | None = None

    def boot(self) -> None:
        """Begin a new incarnation and start the executor."""
        self._incarnation, self._draining = next(self._incarnations), None
        self.dispatch(LifeBegan(self._incarnation))
        self.start_child("lrmd")

    @property
    def answers(self) -> bool:
        """Whether the daemon can currently report its resources to a member."""
        executor = self.machine.executor
        return self._draining is None and not self.stalled and executor is not None and not executor.stalled

    def accept(self, link: RemoteLink) -> int:
        """Accept a member's connection and return its identifier."""
        number = next(self._link_numbers)
        self.links[number] = link
        return number

    def dispatch(self, event: object) -> None:
        """Handle an executor lifecycle event, or pass any other event to the core and perform its effects."""
        if isinstance(event, ChildAttached):
            self._attached()
        elif isinstance(event, ProcessExited):
            self.later(EXECUTOR_AGAIN_MS, self._executor_ended)
        elif isinstance(event, Event):
            for effect in self.core.handle(event, self.world.now):
                self._perform(effect)

    def _attached(self) -> None:
        executor = self.machine.executor
        if executor is None:
            return
        self._send_view()
        if self._draining is not None:
            self.tell("lrmd", StopEverything(self._draining.reason, self._draining.leave))
        self.later(self.machine.cluster.tempo.socket[1], lambda: self._connect(executor))

    def _send_view(self) -> None:
        self.tell("lrmd", ViewState(VIEW, self._incarnation, self._remote.lease.backstop_at))

    def _connect(self, executor: ExecutorProcess) -> None:
        if executor.alive:
            self._executor = self.machine.connect(self, executor)
            self._executor.handlers[self] = EndPoint(
                lambda message: self.dispatch(FromExecutor(message)), lambda: self.dispatch(ExecutorGone())
            )
            executor.attach_crmd(self._executor)
            self.dispatch(ExecutorConnected())

    def _executor_ended(self) -> None:
        """Restart the executor unless it has finished draining the node."""
        draining = self._draining
        if draining is None or set(self.machine.disk.run.active_order) - set(draining.leave):
            self.start_child("lrmd")
            return
        self.dispatch(SelfStopFinished())
        if draining.ends:
            self.die(draining.reason)
        else:
            self.boot()

    def _watchdog_expired(self, lease: Lease) -> None:
        """Kill a daemon that hangs beyond its lease, as systemd does."""
        if self.alive and self._remote.has_systemd and self._remote.lease is lease and not self.machine.paused:
            self.die("SIGKILL by systemd's watchdog")

    def _perform(self, effect: Effect) -> None:
        match effect:
            case ToMember(number, message):
                if isinstance(message, RemoteState):
                    self.machine.cluster.invariants.resources.told(self.machine.name, self.machine.resources.active)
                if (link := self.links.get(number)) is not None:
                    link.send(self, message)
            case EndLink(number):
                if (link := self.links.pop(number, None)) is not None:
                    link.close(self)
            case EmptyExecutor():
                self._draining = effect
                self.tell("lrmd", StopEverything(effect.reason, effect.leave))
                if (executor := self.machine.executor) is not None and executor.pid not in self.children:
                    executor.die("SIGKILL: it belongs to an earlier daemon")
            case LeaseChanged(lease):
                self._remote.lease = lease
                self._send_view()
                if lease.is_held:
                    self.world.after(max(0, lease.backstop_at - self.world.now), lambda: self._watchdog_expired(lease))
            case ToExecutor():
                if self._executor is not None:
                    self._executor.send(self, effect.message)
            case SetTimer():
                self.set_timer(effect.name, effect.at)
            case CancelTimer():
                self.cancel_timer(effect.name)
            case Note():
                self.machine.note(self, effect)
            case OwnerChanged():
                pass
