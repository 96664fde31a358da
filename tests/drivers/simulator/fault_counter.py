"""Counts the injected faults that had an observable effect on the cluster."""

from __future__ import annotations

from collections.abc import Callable

from lab.simulator.cluster import SimulatedCluster
from lab.simulator.corosync.cluster import CorosyncCluster
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.nodes.process import SimulatedProcess
from lab.simulator.sbd_disk import DISK
from lab.simulator.scenario import Fault


class FaultCounter:
    """Counts each fault once if it takes effect.

    Some faults take effect immediately, by killing or stalling a process, crashing a resource or changing a clock. The
    others are latent until they affect a datagram, an operation, a disk write, a scheduler run or a fencing.
    """

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._cluster = cluster
        self._reached = cluster.world.reached
        self._waiting: dict[object, tuple[Fault, Callable[[], bool]]] = {}
        """The latent faults by location, each with a test for its effect. A later fault replaces an earlier one."""

    def inject(self, fault: Fault) -> None:
        """Inject a fault, and count it if it takes effect."""
        self._observe(fault, lambda: self._cluster.injector.inject(fault))

    def apply(self, kind: str, action: Callable[[], None]) -> None:
        """Run one step of a fault sequence, and count it if it takes effect."""
        world = self._cluster.world
        self._observe(Fault(world.now, kind, world.steps), action)

    def _observe(self, fault: Fault, action: Callable[[], None]) -> None:
        self.poll()
        running, services, traps = self._running(), self._services(), self._latent_faults()
        alive = [process for machine in self._cluster.all_machines.values() for process in machine.processes()]
        action()
        victims = running.keys() - self._running().keys()
        for process in victims:
            self._reached[f"struck {process.name} in {running[process]}"] += 1
        if victims or services - self._services() or not all(process.alive for process in alive):
            self._count(fault)
            return
        for place, trap in self._latent_faults().items():
            if trap is not traps.get(place):
                self._waiting[place] = (fault, self._effect_test(place, trap))

    def poll(self) -> None:
        """Count the latent faults that have taken effect, and drop those that have expired."""
        traps = self._latent_faults() if self._waiting else {}
        for fault in dict.fromkeys(fault for fault, has_hit in self._waiting.values() if has_hit()):
            self._count(fault)
            self._waiting = {place: each for place, each in self._waiting.items() if each[0] != fault}
        self._waiting = {place: each for place, each in self._waiting.items() if place in traps}

    def forget(self) -> None:
        """Drop all latent faults."""
        self._waiting.clear()

    def _count(self, fault: Fault) -> None:
        self._reached["hits"] += 1
        self._reached[f"hit {fault.kind}"] += 1

    def _running(self) -> dict[SimulatedProcess, str]:
        """Return each running process with a label for its state."""
        found: dict[SimulatedProcess, str] = {}
        for machine in self._cluster.all_machines.values():
            state = machine.controller_state()
            at = {
                "crmd": state.fsa_state if state else "its start",
                "lrmd": "a start or stop" if machine.resources.is_changing() else "rest",
                "heartbeat": "no view" if not state or not state.view else "quorum" if state.quorate else "a minority",
            }
            found |= {
                process: at.get(process.name, "service") for process in machine.processes() if not process.stalled
            }
        return found

    def _services(self) -> set[tuple[str, str]]:
        return {(each.name, name) for each in self._cluster.all_machines.values() for name in each.resources.active}

    def _latent_faults(self) -> dict[tuple[str, ...], object]:
        """Return the current latent fault conditions by location."""
        cluster, network, power = self._cluster, self._cluster.network, self._cluster.power
        places = (*cluster.all_machines, cluster.third_party)
        found: dict[tuple[str, ...], object] = {
            ("way", one, other): True for one in places for other in places if not network.stream_passes(one, other)
        }
        to_devices = [*power.paths(*cluster.machines), *((name, DISK) for name in cluster.machines)]
        found |= {("way", *way): True for way in to_devices if not network.passes(*way)}
        found |= {
            ("weather",): network.weather.loss and network.weather,
            ("device fails",): power.failures_left,
            ("device slow",): power.delay_ms[0] >= 1_000 and power.delay_ms,
            ("device late",): power.report_ms[0] and power.report_ms,
        }
        for name, machine in cluster.all_machines.items():
            found |= {("agent", name, *what): fault for what, fault in machine.resources.faults.items()}
            found |= {
                ("disk full", name): machine.disk.full,
                ("disk slow", name): machine.disk.slow,
                ("worker", name): machine.worker_deaths,
                ("clock", name): machine.controller is not None and machine.clock_error_ms,
            }
        return {place: trap for place, trap in found.items() if trap}

    def _breaks_ring(self, one: str, other: str) -> bool:
        """Return whether a cut stops the token between two members of a ring. Corosync's packets are not simulated."""
        if not isinstance(self._cluster, CorosyncCluster) or self._cluster.network.passes(one, other):
            return False
        first, second = map(self._cluster.totem.running.get, (one, other))
        return first is not None and second is not None and first.runs and second.runs and first.ring is second.ring

    def _effect_test(self, place: tuple[str, ...], trap: object) -> Callable[[], bool]:
        cluster, network = self._cluster, self._cluster.network
        match place:
            case ("way", one, other) if self._breaks_ring(one, other):
                return lambda: True
            case ("way", one, other):
                return _changes(lambda: network.stopped[one, other])
            case ("weather",):
                return _changes(lambda: network.lost_in_weather)
            case ("device fails",):
                return _changes(lambda: self._reached["fencing failures"])
            case ("device slow" | "device late",):
                return _changes(lambda: self._reached["fencings"])
            case ("agent", *_):
                fault: AgentFault = trap  # type: ignore[assignment]
                return _changes(lambda: fault.times)
            case ("disk full" | "disk slow", name):
                controller = cluster.all_machines[name].controller
                return _changes(lambda: controller and controller.store_until)
            case ("worker", name):
                return _changes(lambda: cluster.all_machines[name].worker_deaths)
            case _:
                return lambda: True  # A clock change takes effect immediately.


def _changes(value: Callable[[], object]) -> Callable[[], bool]:
    before = value()
    return lambda: value() != before
