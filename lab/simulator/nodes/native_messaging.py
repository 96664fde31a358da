"""Simulates the I/O of the heartbeat daemon around the real core of the native stack."""

from __future__ import annotations

from functools import partial

from heartbeat.events import (
    AddressAnswered,
    AskArbiter,
    DatagramReceived,
    DurableState,
    Effect,
    Event,
    Paused,
    SendDatagram,
)
from heartbeat.messages import ClusterSettings, ViewInstalled, ViewLost
from heartbeat.node import HeartbeatNode
from heartbeat.packets import Denied, Heartbeat, LastWord, Packet
from heartbeat.protocol_timeouts import Timing
from heartbeat.supervision.events import (
    ToController,
)
from heartbeat.tiebreak.quorum_inputs import Tiebreakers
from ipc.time_units import Milliseconds
from lab.simulator.checks.views import ViewWatch
from lab.simulator.nodes.crash_announcer import SimulatedCrashAnnouncer
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.messaging_base import LayerProcess
from lab.simulator.tiebreakers import ARBITER, PING_MS


def make_core(machine: SimulatedMachine, saved: DurableState) -> HeartbeatNode:
    """Return a core with the name and settings of this machine."""
    scenario = machine.cluster.scenario
    timing = Timing(
        keepalive_ms=scenario.keepalive_ms,
        warntime_ms=scenario.warntime_ms,
        deadtime_ms=scenario.deadtime_ms,
        initdead_ms=scenario.initdead_ms,
    )
    settings = ClusterSettings(
        scenario.deadtime_ms,
        stop_grace_ms=scenario.stop_grace_ms,
        initdead_ms=scenario.initdead_ms,
        waits_for_stops=scenario.waits_for_stops,
    )
    third = scenario.third_party
    ties = Tiebreakers(ARBITER if third == "arbiter" else "", third == "ping", scenario.wait_for_all)
    nodes = tuple(machine.cluster.machines)
    return HeartbeatNode(machine.name, nodes, timing, settings, saved, ties=ties)


class MessagingProcess(LayerProcess[HeartbeatNode]):
    """A simulated heartbeat process that uses the native stack."""

    def __init__(self, machine: SimulatedMachine) -> None:
        super().__init__(machine, make_core(machine, machine.disk.heartbeat))
        self._watch = ViewWatch(machine.world, machine.cluster.scenario, machine.name)
        self._worth: object = None

    def _begin(self) -> None:
        super()._begin()
        if self.machine.cluster.scenario.third_party == "ping":
            self._ping()

    def _ping(self) -> None:
        def answered(asked_at: Milliseconds) -> None:
            self.post(AddressAnswered(asked_at))

        self.machine.cluster.router.ping(self.machine.name, answered)
        self.later(PING_MS, self._ping)

    def die(self, reason: str) -> None:
        """End the process. After a crash, start the crash announcements if the node has seen a peer."""
        if self.alive and not self._left and self._incarnation is not None and self.core.has_seen_peer:
            SimulatedCrashAnnouncer(self.machine, self._incarnation, self._to_all)
        super().die(reason)

    def paused_for(self, duration_ms: int) -> None:
        """Notify the core of a long pause before any queued event, as the daemon does."""
        self._watch.resumed()
        if duration_ms > self.machine.cluster.scenario.deadtime_ms:
            self.dispatch(Paused(Milliseconds(duration_ms)))

    def dispatch(self, event: object) -> None:
        """Pass an event to the core and perform its effects."""
        assert isinstance(event, Event)
        for effect in self.core.handle(event, self.world.now):
            self._perform(effect)
            if not self.alive:
                return
        self._record_incarnation()
        if self.core.quorum != self._worth:
            self._worth = self.core.quorum
            if self.core.me is not None:
                self.machine.cluster.invariants.membership.judged(self.core.me, self.core.quorum)
            others = map(_messaging, self.machine.cluster.machines.values())
            running = [each.core for each in others if each is not None and not (each.stalled or each.machine.cut_off)]
            self.machine.cluster.invariants.pair.check_quorum(running)

    def _perform(self, effect: Effect) -> None:
        match effect:
            case SendDatagram():
                self._send(effect)
            case ToController():
                if isinstance(effect.message, ViewInstalled):
                    self.machine.cluster.invariants.membership.agreed(self.machine.name, effect.message.view)
                    self.machine.cluster.invariants.membership.installed(self.machine.name, effect.message.view)
                    self._watch.holds(effect.message.view, is_only_voter=effect.message.quorum.expected == 1)
                elif isinstance(effect.message, ViewLost):
                    self._watch.holds(None)
                self._perform_common(effect)
            case AskArbiter(question):
                cluster, name = self.machine.cluster, self.machine.name
                cluster.network.datagram(name, ARBITER, lambda: cluster.arbiter.asked(name, question))
            case _:
                self._perform_common(effect)

    # -- datagrams -------------------------------------------------------------------------------------------------

    def _send(self, effect: SendDatagram) -> None:
        packet = effect.packet
        cluster = self.machine.cluster
        cluster.invariants.membership.sent(self.machine.name, self.pid, packet, self.machine.disk.heartbeat)
        self._watch.sent(packet)
        if isinstance(packet, Heartbeat) and packet.is_goodbye:
            # After this announcement, the peers may start this node's resources.
            cluster.invariants.resources.left(packet.sender, self.machine.resources.active)
        self._to_all(packet, effect.to)

    def _to_all(self, packet: Packet, to: tuple[str, ...] = ()) -> None:
        cluster, kind = self.machine.cluster, type(packet).__name__
        for name, machine in cluster.machines.items():
            if name != self.machine.name and (not to or name in to):
                cluster.network.datagram(self.machine.name, name, partial(hand_over, machine, packet), kind)
            for receive, address in machine.clones.items() if not to or name in to else ():
                cluster.network.datagram(self.machine.name, address, partial(receive, packet))

    def datagram(self, packet: Packet) -> None:
        """Receive a datagram from the network."""
        self.later(0, lambda: self._datagram(packet))

    def _datagram(self, packet: Packet) -> None:
        if not isinstance(packet, Denied) and (rejection := self.core.screen(packet, "", self.world.now)):
            if rejection.denial is not None and self.core.me is not None:
                self._to_all(Denied(self.core.me, rejection.denial), (packet.sender.name,))
            return
        is_peer = packet.sender.name != self.machine.name and not isinstance(packet, LastWord | Denied)
        if is_peer and self.core.may_connect_to(packet.sender):
            self._dial(packet.sender)
        self._watch.received(packet)
        self.dispatch(DatagramReceived(packet, "eth0"))


def hand_over(machine: SimulatedMachine, packet: Packet) -> None:
    """Deliver a datagram to a machine's heartbeat process, if it has one."""
    messaging = _messaging(machine)
    if messaging is not None:
        messaging.datagram(packet)


def _messaging(machine: SimulatedMachine) -> MessagingProcess | None:
    assert machine.messaging is None or isinstance(machine.messaging, MessagingProcess)
    return machine.messaging
