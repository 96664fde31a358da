"""Simulates the I/O of the heartbeat daemon around its real Corosync core."""

from __future__ import annotations

from typing import Protocol

from heartbeat.corosync.events import (
    CorosyncEnded,
    CorosyncEvent,
    GroupDelivered,
    JoinGroup,
    LastWordHeard,
    LeaveGroup,
    Multicast,
    RingNode,
    RingSettings,
)
from heartbeat.corosync.messages import Goodbye, Standing
from heartbeat.corosync.node import CorosyncNode
from heartbeat.events import Paused
from heartbeat.messages import ClusterSettings
from heartbeat.packets import LastWord
from ipc.time_units import Milliseconds
from lab.simulator.checks.corosync_contract import GroupWatch
from lab.simulator.checks.invariant import Invariant
from lab.simulator.corosync.group import GroupEvent, Handle
from lab.simulator.corosync.totem import SAME_PID, Totem
from lab.simulator.corosync_conf import CorosyncConf
from lab.simulator.nodes.crash_announcer import SimulatedCrashAnnouncer
from lab.simulator.nodes.machine import MachineCluster, SimulatedMachine
from lab.simulator.nodes.messaging_base import LayerProcess
from lab.simulator.nodes.process import SimulatedProcess


class RingCluster(MachineCluster, Protocol):
    """A cluster whose machines share a simulated Corosync ring protocol."""

    conf: CorosyncConf
    totem: Totem
    group_watch: GroupWatch


class CorosyncProcess(SimulatedProcess):
    """A simulated corosync process."""

    machine: SimulatedMachine
    name = "corosync"

    def __init__(self, machine: SimulatedMachine, cluster: RingCluster) -> None:
        super().__init__(machine)
        self.instance = cluster.totem.start(machine.name, self)

    def die(self, reason: str) -> None:
        """End the process and close its client's handles."""
        if self.alive and isinstance(client := self.machine.messaging, GroupProcess):
            client.post(CorosyncEnded(reason), self.world.delay(0, 20))
        super().die(reason)


class GroupProcess(LayerProcess[CorosyncNode]):
    """A simulated heartbeat process that is configured with `engine corosync`."""

    def __init__(self, machine: SimulatedMachine, cluster: RingCluster, corosync: CorosyncProcess) -> None:
        scenario, conf, ids = cluster.scenario, cluster.conf, cluster.totem.ids
        nodes = tuple(RingNode(node, name) for name, node in ids.items())
        arbitrates = conf.device_votes > 0 and conf.device_arbitrates
        ring = RingSettings(ids[machine.name], nodes, conf.token_ms, conf.consensus_ms, conf.device_ms, arbitrates)
        settings = ClusterSettings(
            scenario.deadtime_ms,
            stop_grace_ms=scenario.stop_grace_ms,
            initdead_ms=scenario.initdead_ms,
            waits_for_stops=scenario.waits_for_stops,
        )
        saved = machine.disk.heartbeat
        core = CorosyncNode(machine.name, ring, scenario.initdead_ms, settings, saved, payload_max=conf.payload_bytes)
        super().__init__(machine, core)
        self._cluster = cluster
        self._corosync = corosync
        self._handle: Handle | None = None
        self._watch = cluster.group_watch.watch_process(self, machine.name)

    def _begin(self) -> None:
        super()._begin()
        self._corosync.instance.votequorum.track(self.take)

    def die(self, reason: str) -> None:
        """End the process and remove it from the group. After a clean shutdown, Corosync is usually stopped too."""
        if not self.alive:
            return
        self._corosync.instance.group.close("procdown")
        if not self._left and self._incarnation is not None:
            SimulatedCrashAnnouncer(self.machine, self._incarnation, self._announce_crash)
        super().die(reason)
        if self._left and self.world.chance(0.7):
            self._corosync.later(self.world.delay(10, 300), self._stop_corosync)

    def _stop_corosync(self) -> None:
        if self.machine.messaging is None:
            self._cluster.totem.leave(self._corosync.instance)
            self._corosync.die("stopped")

    def _announce_crash(self, word: LastWord) -> None:
        def arrive(machine: SimulatedMachine) -> None:
            if machine.messaging is not None:
                machine.messaging.take(LastWordHeard(word))

        for name, machine in self._cluster.machines.items():
            if machine is not self.machine:
                self._cluster.network.datagram(self.machine.name, name, lambda machine=machine: arrive(machine))  # type: ignore[misc]

    def paused_for(self, duration_ms: int) -> None:
        """Notify the core of a long pause before any queued event, as the daemon does."""
        if duration_ms > self._cluster.conf.token_ms:
            self.dispatch(Paused(Milliseconds(duration_ms)))
        self._watch.resumed(duration_ms)

    def dispatch(self, event: object) -> None:
        """Pass an event to the core and perform its effects."""
        assert isinstance(event, CorosyncEvent)
        self._watch.record_event(event)
        for effect in self.core.handle(event, self.world.now):
            self._watch.check_effect(effect, self.machine.disk.heartbeat)
            match effect:
                case Multicast(message):
                    if isinstance(message, Goodbye):
                        self._check_leave()
                    self._corosync.instance.group.multicast(message)
                case JoinGroup():
                    self._join()
                case LeaveGroup():
                    self._corosync.instance.group.close("leave")
                    self._handle = None
                case _:
                    self._perform_common(effect)
            if not self.alive:
                return
        self._watch.handled(event)
        self._record_incarnation()

    def _check_leave(self) -> None:
        assert self.core.me is not None
        if self.machine.executor is not None:
            self._cluster.group_watch.fail(
                Invariant.COROSYNC_CONTRACT,
                f"clean-leave: {self.machine.name} announces its leave while its executor is running",
            )
        self._cluster.invariants.resources.left(self.core.me, self.machine.resources.active)

    def _join(self) -> None:
        def give(event: GroupEvent) -> None:
            self._arrive(lambda: self._read(event) if self._handle is handle else None)

        pid = SAME_PID if self._cluster.conf.same_pids else self.pid
        handle = self._handle = self._corosync.instance.group.join(pid, give)

    def _read(self, event: GroupEvent) -> None:
        self.dispatch(event)
        if isinstance(event, GroupDelivered) and isinstance(standing := event.message, Standing) and self.alive:
            peer = standing.sender
            if peer.name != self.machine.name:
                self._dial(peer)
