"""A simulated cluster on the Corosync stack, and the faults that are specific to Corosync."""

from __future__ import annotations

import random
from dataclasses import replace

from heartbeat.corosync.events import CorosyncPaused
from lab.simulator.checks.corosync_contract import GroupWatch
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.corosync.messaging import CorosyncProcess, GroupProcess
from lab.simulator.corosync.totem import Totem
from lab.simulator.faults.injector import Injector
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.scenario import Scenario
from lab.simulator.tiebreakers import ARBITER
from lab.simulator.world import World


class CorosyncCluster(SimulatedCluster):
    """A simulated cluster whose machines run Corosync."""

    shell = GroupProcess

    def __init__(self, world: World, scenario: Scenario, content: bytes = b"") -> None:
        assert scenario.corosync is not None
        self.conf = scenario.corosync
        # The daemon never arms its watchdog with a shorter timeout.
        scenario = replace(scenario, watchdog_ms=max(scenario.watchdog_ms, self.conf.timeouts.watchdog_ms))
        super().__init__(world, scenario, content)
        self.totem = Totem(world, self.network, scenario.nodes, self.conf)
        self.group_watch = GroupWatch(world, scenario, self.invariants.membership)
        self.injector = CorosyncInjector(self)

    @property
    def third_party(self) -> str:
        """The network name of the quorum device."""
        return ARBITER

    def make_messaging(self, machine: SimulatedMachine) -> GroupProcess:
        """Create a machine's messaging daemon, starting Corosync first if necessary."""
        if not isinstance(machine.corosync, CorosyncProcess):
            machine.corosync = CorosyncProcess(machine, self)
        return self.shell(machine, self, machine.corosync)

    def heal(self) -> None:
        """Repair all faults. Stale group members are not removed."""
        super().heal()
        self.totem.is_hasty, self.totem.ghosts_due = False, 0
        for corosync in self.totem.running.values():
            corosync.refuses_until, corosync.group.blames_itself = 0, False

    def unsettled(self) -> str:
        """Return the reason why the cluster has not converged on one stable view, or an empty string."""
        return super().unsettled() or self.group_watch.unsettled()


class CorosyncInjector(Injector):
    """Injects the Corosync faults in `scenario.COROSYNC_FAULTS` as well as the general faults."""

    def __init__(self, cluster: CorosyncCluster) -> None:
        super().__init__(cluster)
        self._totem = cluster.totem
        self._conf = cluster.conf

    def kill_corosync(self, rng: random.Random) -> str:
        """Kill Corosync on one node."""
        machine = self._machine(rng)
        if machine.corosync is not None:
            machine.corosync.die("SIGKILL")
        return machine.name

    def corosync_stalls(self, rng: random.Random) -> str:
        """Stall Corosync on one node.

        The daemon either detects the stall or is later notified that it left the group.
        """
        machine = self._machine(rng)
        duration, blames_itself = rng.randint(100, 8 * self._conf.token_ms), rng.random() < 0.4
        if (corosync := self._totem.running.get(machine.name)) is not None and duration > self._conf.token_ms:
            corosync.group.blames_itself = blames_itself
        noticed_ms, client = self._conf.token_ms * 3 // 2, machine.messaging
        if client is not None and duration > noticed_ms and not blames_itself:
            client.post(CorosyncPaused(noticed_ms), noticed_ms)
        return self._stall(machine, machine.corosync, duration)

    def pause_near_token(self, rng: random.Random) -> str:
        """Pause a machine for about the token timeout."""
        return self._pause(rng, self._conf.token_ms * 3 // 4, self._cluster.scenario.deadtime_ms * 5 // 4)

    def token_lost(self, rng: random.Random) -> str:
        """Lose the token, so that the ring re-forms with the same members."""
        name = self._machine(rng).name
        if (corosync := self._totem.running.get(name)) is not None:
            self._totem.lose_ring(corosync)
        return name

    def ghost(self, rng: random.Random) -> str:
        """Cause a new ring whose process group lists a stale member that never leaves."""
        self._totem.ghosts_due += 1
        return rng.choice((self.token_lost, self.power_cut, self.kill_corosync))(rng)

    def hasty_rings(self, rng: random.Random) -> str:
        """Partition the network briefly while new rings are often abandoned before all members install them."""

        def calm() -> None:
            self._totem.is_hasty = False

        self._totem.is_hasty = True
        self._world.after(rng.randint(2_000, 10_000), calm)
        return self.short_split(rng)

    def short_split(self, rng: random.Random) -> str:
        """Partition the network for about as long as each side needs to form a ring."""
        nodes = self._cluster.scenario.nodes
        side = set(rng.sample(nodes, rng.randint(1, len(nodes) // 2)))
        duration = rng.randint(self._conf.token_ms // 2, self._cluster.scenario.deadtime_ms * 3 // 2)
        self._split(side)
        self._world.after(duration, self._cluster.network.heal)
        return f"{sorted(side)} {duration} ms"

    def try_again(self, rng: random.Random) -> str:
        """Make one Corosync reject outgoing messages for a while. It still delivers incoming ones."""
        name, duration = self._machine(rng).name, rng.randint(50, 6 * self._conf.token_ms)
        if (corosync := self._totem.running.get(name)) is not None:
            corosync.refuses_until = self._world.now + duration
        return f"{name} {duration} ms"

    def streams_closed(self, rng: random.Random) -> str:
        """Block TCP but not Corosync between two nodes, and change the configuration meanwhile."""
        first, second = self._pair(rng)
        number = rng.getrandbits(32)
        self._cluster.network.block_streams(first, second)
        self._world.after(rng.randint(0, 2_000), lambda: self._cluster.clients.write_mark(number))
        return f"{first} {second} {self._heal_later(rng)} ms"

    def one_after_the_other(self, rng: random.Random) -> str:
        """Power off most or all nodes one at a time, with time to recover in between. They return in any order."""
        machines = rng.sample(list(self._cluster.machines.values()), len(self._cluster.machines))
        lost, gap_ms = machines[: max(1, len(machines) - rng.randint(0, 2))], rng.randint(2_000, 7_000)
        for turn, machine in enumerate(lost):
            self._world.after(turn * gap_ms, lambda machine=machine: self._stays_off(machine, rng))  # type: ignore[misc]
        return f"{' '.join(each.name for each in lost)}, every {gap_ms} ms"

    def _stays_off(self, machine: SimulatedMachine, rng: random.Random) -> None:
        if self._world.now < self._cluster.scenario.faults_end_ms:
            self._cluster.clients.write_mark(rng.getrandbits(32))
            self._world.after(rng.randint(0, 500), lambda: machine.power_off("power cut"))
            self._cluster.boot_later(machine, rng.randint(5_000, 25_000))
