"""The faults that a random drill injects.

A correct configuration survives each fault alone and recovers from any two.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable
from typing import NamedTuple

from lab.drill.devices import Devices
from lab.drill.model import ClusterModel, configured_name
from lab.drill.observer import DrillObserver
from lab.simulator.network import Weather
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.process import SimulatedProcess
from lab.simulator.tiebreakers import ARBITER, ROUTER
from manage.common.durations import human_duration

NOTICED_WITHIN_MS = 900_000
"""A resource whose monitor interval is longer than this is never chosen to fail."""
OF_AGENTS = ("crash", "failed_start", "failed_stop")
"""Resource faults are never combined: a resource that failed on all nodes needs a cleanup in any cluster."""
_OF_AN_INSTANT = ("crash", "failed_start", "controller_dies", "executor_dies", "messaging_dies", "standstill")
_GIVING_UP = ("block", "stop")
"""The on-fail values with which a failed resource is meant to stay down."""


class Fault(NamedTuple):
    """A fault that has been injected."""

    text: str
    is_survived: bool = True
    """Whether every service must be available while the fault lasts."""
    node: str = ""
    """The node that is unavailable while the fault lasts."""
    unwatched: str = ""
    """The resource that crashed on a node where it has no monitor."""
    noticed_ms: int = 0
    """The longest time until a monitor detects the fault."""


def kinds_for(model: ClusterModel) -> list[str]:
    """Return the names of the `Faults` methods that apply to the cluster. The most revealing ones are listed twice."""
    scenario = model.scenario
    kinds = ["crash", "blackout", "controller_dies", "crash", "executor_dies"]
    if len(scenario.nodes) > 1:
        kinds += ["power_cut", "isolation", "standby", "hang", "failed_start", "cut", "stop", "failed_stop"]
        kinds += ["messaging_dies", "power_cut", "one_way_cut", "standstill", "standby", "lost_packets"]
        kinds += ["failing_device"] * (scenario.fencing and bool(model.devices))
    kinds += ["halves"] * (len(scenario.nodes) > 3)
    kinds += ["third_party_away"] * bool(scenario.third_party or (scenario.corosync and scenario.corosync.device_votes))
    if any(not each.launcher for each in model.remotes.values()):
        kinds += ["remote_power_cut", "remote_cut"]
    return kinds


class Faults:
    """Injects faults into a drilled cluster. Each fault method returns the fault, or None if it has no target."""

    def __init__(self, observer: DrillObserver, devices: Devices, rng: random.Random) -> None:
        self._observer, self._devices, self._rng = observer, devices, rng
        self._cluster, self._scenario = observer.cluster, observer.scenario
        self.in_standby: list[str] = []
        self.any_lasts = False

    def inject(self, kind: str) -> Fault | None:
        """Inject a fault of a kind from `kinds_for` and add it to the timeline."""
        make: Callable[[], Fault | None] = getattr(self, kind)
        fault = make()
        if fault is not None:
            self.any_lasts |= kind not in _OF_AN_INSTANT
            self._observer.add_event(fault.text, is_fault=True)
            self._observer.last_activity_at = self._cluster.world.now
        return fault

    def end(self) -> None:
        """Repair the network and bring all nodes back online. Resource failures are not cleaned up."""
        cluster = self._cluster
        cluster.network.heal()
        cluster.power.restore()
        self._observer.to_fail.clear()
        for machine in cluster.all_machines.values():
            machine.resume()
            if machine.powered:
                machine.start_messaging()
            else:
                cluster.boot_later(machine, self._rng.randint(0, 20_000))
        self.end_standby()
        self._observer.last_activity_at = cluster.world.now

    def end_standby(self) -> None:
        """Take the nodes out of standby. The request has no effect without quorum, so it may need repeating."""
        for name in self.in_standby:
            self._cluster.clients.set_standby(name, on=False)

    def _member(self) -> SimulatedMachine:
        return self._cluster.machines[self._rng.choice(self._scenario.nodes)]

    def _with_guests(self, names: Iterable[str]) -> set[str]:
        hosts = set(names)
        return hosts | {name for name, each in self._cluster.remotes.items() if each.host and each.host.name in hosts}

    def _cut(self, side: Iterable[str], others: Iterable[str]) -> None:
        for other in sorted(others):
            for one in sorted(side):
                self._cluster.network.cut(one, other)
                self._cluster.network.cut(other, one)

    def _cut_off(self, *names: str) -> None:
        side = self._with_guests(names)
        self._cut(side, {*self._cluster.all_machines, ARBITER, ROUTER} - side)

    def _power_off(self, machine: SimulatedMachine) -> None:
        self._devices.keep_off(machine.name)
        machine.power_off("power cut")

    # Node faults

    def power_cut(self) -> Fault:
        """Cut a member's power. Its fence device keeps working."""
        machine = self._member()
        self._power_off(machine)
        return Fault(f"{machine.name} loses power", node=machine.name)

    def failing_device(self) -> Fault:
        """Cut a member's power and make the first two fencing attempts fail."""
        self._cluster.power.failures_left = 2
        fault = self.power_cut()
        return fault._replace(text=f"{fault.text}, and the first two attempts to fence it fail")

    def blackout(self) -> Fault:
        """Cut the power of all nodes. They later boot in random order."""
        for machine in self._cluster.all_machines.values():
            self._power_off(machine)
        return Fault("all nodes lose power", is_survived=False)

    def hang(self) -> Fault:
        """Freeze a member and its guests. Their resources continue to run when they resume."""
        machine = self._member()
        for name in sorted(self._with_guests([machine.name])):
            self._cluster.all_machines[name].pause()
        return Fault(f"{machine.name} hangs")

    def standstill(self) -> Fault:
        """Pause a member for half the time after which it would be declared lost."""
        scenario, machine = self._scenario, self._member()
        limit_ms = scenario.corosync.token_ms if scenario.corosync else scenario.deadtime_ms - scenario.keepalive_ms
        machine.pause()
        self._cluster.world.after(limit_ms // 2, machine.resume)
        return Fault(f"{machine.name} stalls for {human_duration(round(limit_ms / 2000, 1))}")

    def standby(self, name: str = "") -> Fault | None:
        """Put the named node, or a random member, in standby."""
        name = name or self._member().name
        if name in self._observer.model.in_standby:
            return None
        self.in_standby.append(name)
        self._cluster.clients.set_standby(name, on=True)
        return Fault(f"{name} is put in standby", node=name)

    def stop(self) -> Fault:
        """Stop the cluster services on a member. With `shutdown-lock`, its resources are expected to stay down."""
        machine = self._member()
        machine.stop_messaging()
        is_survived = not self._observer.model.options.shutdown_lock
        return Fault(f"the cluster services are stopped on {machine.name}", is_survived, machine.name)

    def messaging_dies(self) -> Fault | None:
        """Kill a member's heartbeat daemon, as the OOM killer would."""
        return self._kill("heartbeat", lambda machine: machine.messaging)

    def controller_dies(self) -> Fault | None:
        """Kill a member's controller."""
        return self._kill("crmd", lambda machine: machine.controller)

    def executor_dies(self) -> Fault | None:
        """Kill a member's executor."""
        return self._kill("lrmd", lambda machine: machine.executor)

    def _kill(self, name: str, of: Callable[[SimulatedMachine], SimulatedProcess | None]) -> Fault | None:
        machine = self._member()
        if (process := of(machine)) is None:
            return None
        process.die("SIGKILL")
        return Fault(f"{name} is killed on {machine.name}")

    def remote_power_cut(self) -> Fault:
        """Cut the power of a remote node that is not a guest node."""
        name = self._remote()
        self._power_off(self._cluster.remotes[name])
        return Fault(f"{name} loses power")

    def _remote(self) -> str:
        return self._rng.choice([name for name, each in self._cluster.remotes.items() if not each.launcher])

    # Network faults

    def isolation(self) -> Fault:
        """Disconnect all of a member's links at once."""
        name = self._member().name
        self._cut_off(name)
        return Fault(f"{name} is disconnected from the network")

    def remote_cut(self) -> Fault:
        """Disconnect a remote node from the network."""
        name = self._remote()
        self._cut_off(name)
        return Fault(f"{name} is disconnected from the network")

    def cut(self) -> Fault:
        """Block the traffic between two members. Both can still reach all other nodes."""
        first, second = sorted(self._rng.sample(self._scenario.nodes, 2))
        self._cut([first], [second])
        return Fault(f"{first} and {second} cannot reach each other")

    def one_way_cut(self) -> Fault:
        """Block the traffic between two members in one direction, as a firewall rule might."""
        first, second = self._rng.sample(self._scenario.nodes, 2)
        self._cluster.network.cut(first, second)
        return Fault(f"packets from {first} to {second} are dropped (one direction only)")

    def halves(self) -> Fault:
        """Split the cluster into two halves, which may leave both without quorum."""
        side = sorted(self._rng.sample(self._scenario.nodes, len(self._scenario.nodes) // 2))
        self._cut_off(*side)
        return Fault(f"a network partition separates {', '.join(side)} from the other nodes", is_survived=False)

    def lost_packets(self) -> Fault:
        """Drop 2% of all packets, which a deadtime of at least three keepalive intervals tolerates."""
        self._cluster.network.weather = Weather(delay_ms=(0, 20), loss=0.02)
        return Fault("the network drops 2% of all packets")

    def third_party_away(self) -> Fault:
        """Make the arbiter, the ping addresses or the quorum device unreachable."""
        cluster = self._cluster
        self._cut([cluster.third_party], cluster.machines)
        what = {"arbiter": "the arbiter", "ping": "the ping addresses"}.get(self._scenario.third_party)
        return Fault(f"no node can reach {what or 'the quorum device'}")

    # Resource faults

    def crash(self) -> Fault | None:
        """Crash a running resource."""
        found = self._running(*_GIVING_UP, "ignore")
        if found is None:
            return None
        machine, resource = found
        name, interval_ms = configured_name(resource), _watched_every_ms(machine, resource)
        machine.resources.crash(resource)
        return Fault(f"{name} crashes on {machine.name}", unwatched="" if interval_ms else name, noticed_ms=interval_ms)

    def failed_start(self) -> Fault | None:
        """Crash a monitored resource and make its next start fail."""
        found = self._running(*_GIVING_UP, "ignore")
        if found is None or not (interval_ms := _watched_every_ms(*found)):
            return None
        machine, resource = found
        name = configured_name(resource)
        if self._observer.model.primitives[name].settings.threshold == 1:
            return None  # The two failures would ban the resource from two nodes.
        machine.resources.crash(resource)
        self._observer.to_fail.add(("start", name))
        return Fault(f"{name} crashes on {machine.name}, and its next start fails", noticed_ms=interval_ms)

    def failed_stop(self) -> Fault | None:
        """Put a node in standby and make one of its resources fail to stop, which only fencing can resolve."""
        found = self._running(*_GIVING_UP)
        fault = self.standby(found[0].name) if found is not None else None
        if found is None or fault is None:
            return None
        name = configured_name(found[1])
        self._observer.to_fail.add(("stop", name))
        return Fault(f"{fault.text}, and the stop of {name} fails")

    def _running(self, *unless_on_fail: str) -> tuple[SimulatedMachine, str] | None:
        model = self._observer.model
        there = [
            (machine, resource)
            for machine in self._cluster.all_machines.values()
            for resource, state in sorted(machine.resources.active.items())
            if state == "started" and not machine.paused and configured_name(resource) in model.primitives
            if model.on_fail(configured_name(resource)).isdisjoint(unless_on_fail)
            if _watched_every_ms(machine, resource) <= NOTICED_WITHIN_MS
        ]
        return self._rng.choice(there) if there else None


def _watched_every_ms(machine: SimulatedMachine, resource: str) -> int:
    """Return the longest time until the resource's next monitor, or 0 if it has no monitor."""
    record = machine.disk.run.resources.get(resource)
    monitors = (each.operation for each in (record.recurring if record is not None else ()))
    return min((each.interval_ms + each.start_delay_ms for each in monitors), default=0)
