"""Implements the simulator's general faults. Each fault draws its details from its own random generator."""

from __future__ import annotations

import random
from collections.abc import Callable

from lab.simulator.faults import coincidences
from lab.simulator.faults.disk_copies import DiskCopyFaults
from lab.simulator.faults.fence_races import RaceFaults
from lab.simulator.faults.live_migration import journey
from lab.simulator.faults.maintenance import start_by_hand, update_software
from lab.simulator.faults.private_attributes import private_notes
from lab.simulator.faults.remote_nodes import RemoteFaults
from lab.simulator.faults.slow_fencing import slow_device
from lab.simulator.infrastructure import Infrastructure
from lab.simulator.network import Weather
from lab.simulator.nodes.agents import AgentFault as AgentFault
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.process import SimulatedProcess
from lab.simulator.sbd_disk import DISK
from lab.simulator.scenario import MOVABLE, PRIMITIVES, Fault
from lab.simulator.tiebreakers import ARBITER, ROUTER
from lrmd.messages import OcfExit

FAILURE_CODES = tuple(code for code in OcfExit if OcfExit.OK < code < OcfExit.DEGRADED and code != OcfExit.NOT_RUNNING)


ODD_CODE = 193
AMID_MS = 6_000
"""How long a fault that must interrupt an operation waits for one to begin."""
AMID_LOOK_MS = 10


class Injector:
    """Injects faults into a cluster. Each fault method returns a description for the trace."""

    def __init__(self, cluster: Infrastructure) -> None:
        self._cluster = cluster
        self._world = cluster.world
        self.providers: list[object] = [self, RemoteFaults(cluster), DiskCopyFaults(cluster), RaceFaults(cluster)]
        """The objects whose methods are the kinds of faults."""

    def inject(self, fault: Fault) -> None:
        """Inject one fault now."""
        rng = random.Random(fault.seed)
        provider = next(each for each in self.providers if hasattr(each, fault.kind))
        action: Callable[[random.Random], str] = getattr(provider, fault.kind)
        what = action(rng)
        self._world.trace("fault", f"{fault.kind} {what}")
        self._world.reached["faults"] += 1
        self._world.reached[f"fault {fault.kind}"] += 1

    def _machine(self, rng: random.Random) -> SimulatedMachine:
        return self._cluster.machines[rng.choice(self._cluster.scenario.nodes)]

    def _pair(self, rng: random.Random) -> tuple[str, str]:
        first, second = rng.sample(self._cluster.scenario.nodes, 2)
        return first, second

    def _heal_later(self, rng: random.Random) -> int:
        duration = rng.randint(300, 12_000)
        self._world.after(duration, self._cluster.network.heal)
        return duration

    # -- machines and processes ------------------------------------------------------------------------------------

    def power_cut(self, rng: random.Random) -> str:
        """Cut a node's power and restore it later."""
        machine = self._machine(rng)
        machine.power_off("power cut")
        self._cluster.boot_later(machine, rng.randint(1_500, 25_000))
        return machine.name

    def blackout(self, rng: random.Random) -> str:
        """Power off one node, change the configuration, then power off the others. All nodes boot again later."""
        first = self._machine(rng)
        first.power_off("blackout")
        change_ms = rng.randint(1_500, 3_000)
        rest_ms = change_ms + rng.randint(100, 1_000)
        number = rng.getrandbits(32)
        self._world.after(change_ms, lambda: self._cluster.clients.write_mark(number))
        self._world.after(rest_ms, lambda: self._power_off_all("blackout"))
        for machine in self._cluster.machines.values():
            self._cluster.boot_later(machine, rest_ms + rng.randint(500, 8_000))
        return f"{first.name}, the others after {rest_ms} ms"

    def _power_off_all(self, reason: str) -> None:
        for machine in self._cluster.machines.values():
            machine.power_off(reason)

    def kill_crmd(self, rng: random.Random) -> str:
        """Kill a controller, choosing the DC at least half of the time."""
        dc = self._cluster.dc()
        machine = dc if dc is not None and rng.random() < 0.5 else self._machine(rng)
        if machine.controller is not None:
            machine.controller.die("SIGKILL")
        return machine.name

    def kill_lrmd(self, rng: random.Random) -> str:
        """Kill an executor. Its agents keep running."""
        machine = self._machine(rng)
        if machine.executor is not None:
            machine.executor.die("SIGKILL")
        return machine.name

    def kill_heartbeat(self, rng: random.Random) -> str:
        """Kill a heartbeat daemon, which the cluster treats as a node failure."""
        machine = self._machine(rng)
        if machine.messaging is not None:
            machine.messaging.die("SIGKILL")
        return machine.name

    def kill_heartbeat_and_lrmd(self, rng: random.Random) -> str:
        """Kill a node's heartbeat daemon and executor at the same time."""
        machine = self._machine(rng)
        _die(machine.messaging)
        _die(machine.executor)
        return machine.name

    def lrmd_dies_amid(self, rng: random.Random) -> str:
        """Kill an executor while it is starting or stopping a resource."""
        return self._amid(rng, lambda machine: _die(machine.executor))

    def crmd_dies_amid(self, rng: random.Random) -> str:
        """Kill the DC's controller while a resource is starting or stopping."""
        return self._amid(rng, lambda machine: _die((self._cluster.dc() or machine).controller))

    def slow_dc_dies(self, rng: random.Random) -> str:
        """Delay the DC's messages and kill it, so that its last requests arrive after a new DC is elected."""
        dc = self._cluster.dc()
        if dc is not None:
            self._cluster.network.slow(dc.name, rng.randint(200, 800))
            self._heal_later(rng)
        return self._amid(rng, lambda _: _die(dc.controller if dc is not None else None))

    def power_fails_amid(self, rng: random.Random) -> str:
        """Cut the power of the DC or of the affected node while a resource is starting or stopping."""
        of_dc, back_ms = rng.random() < 0.5, rng.randint(1_500, 25_000)

        def cut(machine: SimulatedMachine) -> None:
            victim = (self._cluster.dc() or machine) if of_dc else machine
            victim.power_off("power cut")
            self._cluster.boot_later(victim, back_ms)

        return self._amid(rng, cut)

    def _amid(self, rng: random.Random, strike: Callable[[SimulatedMachine], None]) -> str:
        """Crash a resource, and call `strike` once a recovery operation is running."""
        what = self.resource_crash(rng)
        self._strike_when_busy(strike, self._world.now + AMID_MS, rng.randint(0, 400))
        return what

    def _strike_when_busy(self, strike: Callable[[SimulatedMachine], None], until: int, delay_ms: int) -> None:
        machines = self._cluster.all_machines.values()
        busy = next((machine for machine in machines if machine.powered and machine.resources.is_changing()), None)
        if busy is not None:
            self._world.after(delay_ms, lambda: strike(busy))
        elif self._world.now < until:
            self._world.after(AMID_LOOK_MS, lambda: self._strike_when_busy(strike, until, delay_ms))

    def short_pause(self, rng: random.Random) -> str:
        """Pause a machine for less than deadtime."""
        return self._pause(rng, 100, 900)

    def long_pause(self, rng: random.Random) -> str:
        """Pause a machine for longer than deadtime, which causes a failover."""
        return self._pause(rng, 1_200, 15_000)

    def _pause(self, rng: random.Random, low: int, high: int) -> str:
        machine, duration = self._machine(rng), rng.randint(low, high)
        machine.pause()
        self._world.after(duration, machine.resume)
        return f"{machine.name} {duration} ms"

    def controller_stalls(self, rng: random.Random) -> str:
        """Stall one controller, usually the DC's, possibly until after another DC is elected."""
        dc = self._cluster.dc()
        machine = dc if dc is not None and rng.random() < 0.7 else self._machine(rng)
        return self._stall(machine, machine.controller, rng.randint(200, 14_000))

    def messaging_stalls(self, rng: random.Random) -> str:
        """Stall one heartbeat daemon."""
        machine = self._machine(rng)
        return self._stall(machine, machine.messaging, rng.randint(200, 6_000))

    def executor_stalls(self, rng: random.Random) -> str:
        """Stall one executor. Its agents keep running."""
        machine = self._machine(rng)
        return self._stall(machine, machine.executor, rng.randint(200, 9_000))

    def _stall(self, machine: SimulatedMachine, process: SimulatedProcess | None, duration_ms: int) -> str:
        if process is not None:
            process.stall()
            self._world.after(duration_ms, process.go_on)
        return f"{machine.name} {duration_ms} ms"

    def clock_jump(self, rng: random.Random) -> str:
        """Set a node's wall clock wrong by up to ten minutes."""
        machine = self._machine(rng)
        machine.set_clock(rng.randint(-600_000, 600_000))
        return f"{machine.name} {machine.clock_error_ms} ms"

    def graceful_stop(self, rng: random.Random) -> str:
        """Stop a node's cluster services cleanly and start them again later."""
        machine = self._machine(rng)
        machine.stop_messaging()
        self._world.after(rng.randint(5_000, 30_000), machine.start_messaging)
        return machine.name

    def maintenance(self, rng: random.Random) -> str:
        """Restart the cluster services in maintenance mode while the resources keep running."""
        return update_software(self._cluster, rng)

    # -- network ---------------------------------------------------------------------------------------------------

    def cut(self, rng: random.Random) -> str:
        """Block the traffic between two nodes. A third of these faults block only TCP."""
        first, second = self._pair(rng)
        if rng.random() < 1 / 3:
            self._cluster.network.block_streams(first, second)
            return f"{first} {second} (streams) {self._heal_later(rng)} ms"
        self._cluster.network.cut(first, second)
        self._cluster.network.cut(second, first)
        return f"{first} {second} {self._heal_later(rng)} ms"

    def one_way_cut(self, rng: random.Random) -> str:
        """Block the traffic between two nodes in one direction."""
        first, second = self._pair(rng)
        self._cluster.network.cut(first, second)
        return f"{first} -> {second} {self._heal_later(rng)} ms"

    def isolate(self, rng: random.Random) -> str:
        """Disconnect one node from all other members and the tiebreaker."""
        name = self._machine(rng).name
        self._split({name})
        for third in (ARBITER, ROUTER):
            self._cut_both(name, third)
        return f"{name} {self._heal_later(rng)} ms"

    def third_party_cut(self, rng: random.Random) -> str:
        """Block the traffic between a node and the tiebreaker, in one or both directions."""
        name, third = self._machine(rng).name, self._cluster.third_party
        ways = [(name, third), (third, name)]
        for way in ways if rng.random() < 0.5 else [rng.choice(ways)]:
            self._cluster.network.cut(*way)
        return f"{name} {self._heal_later(rng)} ms"

    def third_party_restarts(self, rng: random.Random) -> str:
        """Take the tiebreaker down for a while.

        Long outages occur only with fencing, because both nodes may then continue.
        """
        duration = rng.randint(100, 20_000 if self._cluster.scenario.fencing else 700)
        self._cluster.arbiter.stop()
        self._cluster.router.answers = False

        def back() -> None:
            self._cluster.arbiter.start()
            self._cluster.router.answers = True

        self._world.after(duration, back)
        return f"{duration} ms"

    def _cut_both(self, one: str, other: str) -> None:
        self._cluster.network.cut(one, other)
        self._cluster.network.cut(other, one)

    def partition(self, rng: random.Random) -> str:
        """Split the cluster into two halves."""
        nodes = list(self._cluster.scenario.nodes)
        rng.shuffle(nodes)
        half = sorted(nodes[: max(1, len(nodes) // 2)])
        self._split(set(half))
        return f"{half} {self._heal_later(rng)} ms"

    def _split(self, side: set[str]) -> None:
        nodes = self._cluster.scenario.nodes
        for first in nodes:
            for second in nodes:
                if (first in side) != (second in side):
                    self._cluster.network.cut(first, second)

    def weather(self, rng: random.Random) -> str:
        """Make the network drop, delay and duplicate packets."""
        bad = Weather(
            delay_ms=(0, rng.choice((5, 50, 150))),
            loss=rng.choice((0.02, 0.1, 0.3)),
            duplicates=rng.choice((0.0, 0.05, 0.3)),
        )
        self._cluster.network.weather = bad
        return f"{bad} {self._heal_later(rng)} ms"

    # -- resources and devices -------------------------------------------------------------------------------------

    def resource_crash(self, rng: random.Random) -> str:
        """Crash a running resource."""
        name = rng.choice(self._cluster.scenario.services)
        for machine in self._cluster.all_machines.values():
            if machine.powered and machine.resources.crash(name):
                return f"{name} on {machine.name}"
        return f"{name} (runs nowhere)"

    def start_fails(self, rng: random.Random) -> str:
        """Make a resource's next one or two starts fail."""
        return self._agent_fault(rng, "start", "fail", rng.randint(1, 2))

    def stop_fails(self, rng: random.Random) -> str:
        """Make a resource's next stop fail."""
        return self._agent_fault(rng, "stop", "fail", 1)

    def stop_hangs(self, rng: random.Random) -> str:
        """Make a resource's next stop hang."""
        return self._agent_fault(rng, "stop", "hang", 1)

    def monitor_hangs(self, rng: random.Random) -> str:
        """Make a resource's next monitor hang."""
        return self._agent_fault(rng, "monitor", "hang", 1)

    def slow_agents(self, rng: random.Random) -> str:
        """Slow down a resource's next two starts or stops."""
        return self._agent_fault(rng, rng.choice(("start", "stop")), "slow", 2)

    def wrong_exit(self, rng: random.Random) -> str:
        """Make a resource's next starts or monitors return a random OCF error code."""
        action = rng.choice(("start", "monitor"))
        return self._agent_fault(rng, action, "fail", rng.randint(1, 2), rng.choice(FAILURE_CODES))

    def monitor_lies(self, rng: random.Random) -> str:
        """Make a resource's next monitors wrongly report that it is not running."""
        return self._agent_fault(rng, "monitor", "lie", rng.randint(1, 2))

    def _agent_fault(self, rng: random.Random, action: str, kind: str, times: int, code: int = OcfExit.GENERIC) -> str:
        name = rng.choice(self._cluster.scenario.services)
        where = [machine for machine in self._cluster.all_machines.values() if name in machine.resources.active]
        machine = where[0] if where and rng.random() < 0.7 else self._machine(rng)
        machine.resources.faults[(name, action)] = AgentFault(kind, times, code)
        return f"{name} {action} on {machine.name} x{times} ({code})"

    # Misbehaving agents, devices and administrators

    def odd_exit(self, rng: random.Random) -> str:
        """Make a resource's monitors return a non-standard exit code until it is restarted."""
        name = rng.choice(PRIMITIVES)
        for machine in self._cluster.machines.values():
            if name in machine.resources.active:
                machine.resources.faults[(name, "monitor")] = AgentFault("fail", 1, ODD_CODE, until_started=True)
                return f"{name} on {machine.name}"
        return f"{name} (runs nowhere)"

    def outlives_its_stop(self, rng: random.Random) -> str:
        """Keep a resource busy for a while so that it cannot stop, as a bind mount or container would."""
        name, duration = rng.choice(PRIMITIVES), rng.randint(2_000, 20_000)
        machine = next((one for one in self._cluster.machines.values() if name in one.resources.active), None)
        if machine is None:
            return f"{name} (runs nowhere)"
        machine.resources.held.add(name)
        self._world.after(duration, lambda: machine.resources.release(name))
        return f"{name} on {machine.name} {duration} ms"

    def parameters_changed(self, rng: random.Random) -> str:
        """Change a parameter of a running resource."""
        place = str(rng.randint(2, 9))
        self._cluster.clients.put_at(place)
        return f"{MOVABLE} {place}"

    def deleted_while_running(self, rng: random.Random) -> str:
        """Delete a running resource, and recreate it later with a different parameter."""
        self._cluster.clients.delete_movable()
        place, duration = str(rng.randint(2, 9)), rng.randint(500, 15_000)
        self._world.after(duration, lambda: self._cluster.clients.put_at(place))
        return f"{MOVABLE}, again after {duration} ms"

    def fencing_fails(self, rng: random.Random) -> str:
        """Make the next fencing attempts fail or hang."""
        power = self._cluster.power
        power.failures_left, power.hangs = rng.randint(1, 3), rng.random() < 0.5
        return f"x{power.failures_left}{', without an answer' if power.hangs else ''}"

    def device_outage(self, rng: random.Random) -> str:
        """Make the fence devices unreachable from one member or from all."""
        nodes = rng.choice((self._cluster.scenario.nodes, (self._machine(rng).name,)))
        return f"{' '.join(nodes)} {self._outage(rng, self._cluster.power.paths(*nodes))}"

    def switch_outage(self, rng: random.Random) -> str:
        """Drop all traffic, including that to the fence devices."""
        nodes = self._cluster.all_machines
        return self._outage(rng, self._cluster.paths(*nodes) + self._cluster.power.paths(*nodes))

    def link_outage(self, rng: random.Random) -> str:
        """Disconnect one member from all machines and from the fence devices."""
        name = self._machine(rng).name
        return f"{name} {self._outage(rng, self._cluster.paths(name) + self._cluster.power.paths(name))}"

    def storage_pause(self, rng: random.Random) -> str:
        """Pause one member's access to the SBD disk."""
        name = self._machine(rng).name
        return f"{name} {self._outage(rng, [(name, DISK)])}"

    def _outage(self, rng: random.Random, ways: list[tuple[str, str]]) -> str:
        duration = rng.randint(300, rng.choice((8_000, 30_000)))
        self._cluster.network.cut_for(ways, duration)
        return f"{duration} ms"

    def slow_fencing(self, rng: random.Random) -> str:
        """Make the fence device take several seconds to act."""
        self._cluster.power.delay_ms = (1_000, rng.randint(2_000, 8_000))
        return str(self._cluster.power.delay_ms)

    def late_fencing(self, rng: random.Random) -> str:
        """Delay the fence device's reply by several seconds, so that its target may have rebooted by then."""
        self._cluster.power.report_ms = (500, rng.randint(2_000, 12_000))
        return str(self._cluster.power.report_ms)

    def slow_device(self, rng: random.Random) -> str:
        """Make nodes boot faster than the fence device acts or replies."""
        return slow_device(self._cluster, rng)

    # Routine operations

    def clocks_differ(self, rng: random.Random) -> str:
        """Skew every node's clock by a different amount."""
        machines = self._cluster.machines.values()
        for machine in machines:
            machine.set_clock(rng.randint(-600_000, 600_000))
        return " ".join(f"{machine.name} {machine.clock_error_ms} ms" for machine in machines)

    def start_by_hand(self, rng: random.Random) -> str:
        """Start a service manually on a node whose cluster services are stopped."""
        return start_by_hand(self._cluster, rng)

    def journey(self, rng: random.Random) -> str:
        """Live-migrate a guest, possibly with faults during the migration."""
        return journey(self._cluster, rng)

    def private_notes(self, rng: random.Random) -> str:
        """Make agents on all nodes update a private attribute repeatedly."""
        return private_notes(self._cluster, rng)

    # -- coincidences --------------------------------------------------------------------------------------------------

    def restart_in_a_new_view(self, rng: random.Random) -> str:
        """Reset one member of a newly installed view while another member's disk hangs."""
        return coincidences.restart_in_a_new_view(self._cluster, rng)

    def orders_behind_a_view(self, rng: random.Random) -> str:
        """Make the DC request an action after its executor has learned of a newer view."""
        return coincidences.orders_behind_a_view(self._cluster, rng)

    def orders_into_the_void(self, rng: random.Random) -> str:
        """Kill an executor that has unread action requests."""
        return coincidences.orders_into_the_void(self._cluster, rng)

    def new_dc_amid_a_fencing(self, rng: random.Random) -> str:
        """Provoke a DC election while a fencing operation is in progress."""
        return coincidences.new_dc_amid_a_fencing(self._cluster, rng)

    def forced_in_a_minority(self, rng: random.Random) -> str:
        """Force a configuration change in a minority partition."""
        return coincidences.forced_in_a_minority(self._cluster, rng)

    # Administration, disks and the scheduler

    def standby(self, rng: random.Random) -> str:
        """Put a node in standby and bring it back online later."""
        machine = self._machine(rng)
        self._cluster.clients.set_standby(machine.name, on=True)
        self._world.after(rng.randint(4_000, 20_000), lambda: self._cluster.clients.set_standby(machine.name, on=False))
        return machine.name

    def move_preference(self, rng: random.Random) -> str:
        """Make a resource prefer a random node."""
        name, node = rng.choice(PRIMITIVES[3:]), self._machine(rng).name
        self._cluster.clients.prefer(name, node)
        return f"{name} {node}"

    def disk_full(self, rng: random.Random) -> str:
        """Make a controller's disk writes fail for a while."""
        machine, duration = self._machine(rng), rng.randint(500, 8_000)
        machine.disk.full = True

        def freed() -> None:
            machine.disk.full = False

        self._world.after(duration, freed)
        return f"{machine.name} {duration} ms"

    def slow_disk(self, rng: random.Random) -> str:
        """Slow down every fsync on a node for a while."""
        machine, duration = self._machine(rng), rng.randint(2_000, 20_000)
        machine.disk.slow = True

        def fast() -> None:
            machine.disk.slow = False

        self._world.after(duration, fast)
        return f"{machine.name} {duration} ms"

    def worker_dies(self, rng: random.Random) -> str:
        """Make a node's scheduler process crash during its next one or two runs."""
        machine = self._machine(rng)
        machine.worker_deaths = rng.randint(1, 2)
        return machine.name


def _die(process: SimulatedProcess | None) -> None:
    if process is not None:
        process.die("SIGKILL")
