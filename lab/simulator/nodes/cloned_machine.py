"""A second machine that runs the native stack under the name of an existing node."""

from __future__ import annotations

from functools import partial

from heartbeat.events import Booted, DatagramReceived, DurableState, Effect, Event, Persist, Persisted, SendDatagram
from heartbeat.packets import Heartbeat, Machine, Origin, Packet
from heartbeat.supervision.events import (
    SUPERVISOR_TIMERS,
    ChildAttached,
    ExecutorReported,
    ProcessStarted,
    StartProcess,
)
from ipc.supervision import ExecutorState
from ipc.timers import CancelTimer, SetTimer, TimerFired
from lab.simulator.checks.invariant import Invariant
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.native_messaging import hand_over, make_core


class ClonedMachine:
    """Runs a real membership core, and checks that the cluster does not admit it while the original runs.

    Its executor and controller only report that they are ready. A replacement of a dead node is legitimate, so the
    clone powers off if it has not been refused permanently by the time that the original stops being a member.
    """

    def __init__(self, original: SimulatedMachine, saved: DurableState, hardware: Machine) -> None:
        self._original, self._process = original, original.messaging
        self._cluster, self._world = original.cluster, original.world
        self.address = f"clone of {original.name}"
        self.core = make_core(original, saved)
        self.powered = True
        self.is_refused = False
        self._timers: dict[str, SetTimer] = {}
        original.clones[self._receive] = self.address
        self._post(Booted(origin=Origin(original.next_pid(), hardware), wall_seconds=saved.generation))

    def power_off(self) -> None:
        """End the clone."""
        self.powered = False
        self._original.clones.pop(self._receive, None)

    def _receive(self, packet: Packet) -> None:
        self._post(DatagramReceived(packet, "eth0"))

    def _post(self, event: Event, delay_ms: int = 0) -> None:
        self._world.after(delay_ms, partial(self._dispatch, event))

    def _dispatch(self, event: Event) -> None:
        if not self.is_refused and self._may_replace_original():
            self.power_off()
        if not self.powered:
            return
        for effect in self.core.handle(event, self._world.now):
            self._perform(effect)
        view = self.core.view
        if self.core.quorum.quorate or (view is not None and len(view.members) > 1):
            self._cluster.invariants.fail(Invariant.EXCLUSIVE_CLAIM, f"the {self.address} is active in {view}")

    def _may_replace_original(self) -> bool:
        original = self._original
        is_unreachable = self._cluster.network.has_cuts or self._process is None or self._process.stalled
        is_assumed_down = is_unreachable and not self._cluster.scenario.fencing
        return original.messaging is not self._process or not original.wanted or original.cut_off or is_assumed_down

    def _perform(self, effect: Effect) -> None:
        match effect:
            case SendDatagram(to, packet):
                origin = packet.origin if isinstance(packet, Heartbeat) else None
                if origin is not None and origin.role == "duplicate" and not self.is_refused:
                    self.is_refused = True
                    self._world.reached["refused clones"] += 1
                for name, machine in self._cluster.machines.items():
                    if not to or name in to:
                        self._cluster.network.datagram(self.address, name, partial(hand_over, machine, packet))
            case Persist(token):
                self._post(Persisted(token), 5)
            case StartProcess(process):
                pid = self._original.next_pid()
                self._post(ProcessStarted(process, pid), 1)
                self._post(ChildAttached(process, pid), 40)
                self._post(ExecutorReported(ExecutorState(empty=True, settled=True)), 50)
            case SetTimer(name, at) if not name.startswith(SUPERVISOR_TIMERS):
                self._timers[name] = effect
                self._world.after(max(0, at - self._world.now), partial(self._fire, effect))
            case CancelTimer(name):
                self._timers.pop(name, None)

    def _fire(self, timer: SetTimer) -> None:
        if self._timers.get(timer.name) is timer:
            self._dispatch(TimerFired(timer.name))
