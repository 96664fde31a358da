"""Migrations and leases that several faults disturb at once. Independent faults rarely coincide in this way."""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial

from lab.simulator.faults.live_migration import BEGINS_WITHIN_MS, DisturbedMigration
from lab.simulator.faults.remote_nodes import kill_both
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.nodes.hypervisor import ARRIVES, ON_BOTH, STAYS
from lab.simulator.nodes.process import SimulatedProcess
from lab.simulator.nodes.remote_node import SimulatedRemote
from lab.simulator.scenario import GUEST, LAUNCHER, REMOTES
from tests.drivers.simulator.combined import layout
from tests.drivers.simulator.combined.fault_kinds import may_cut_links
from tests.drivers.simulator.fault_storm import StormCluster

Mishap = tuple[str, Callable[[], None]]

ISOLATION_MS = 55_000
"""Longer than a lease and the time that the cluster adds to it."""


class Sequences:
    """Injects multi-step fault sequences. Each public method is one kind of sequence."""

    def __init__(self, cluster: StormCluster) -> None:
        self._cluster, self._world, self._scenario = cluster, cluster.world, cluster.scenario
        self.busy_until = 0
        """The end of the fault sequence in progress."""

    def disturbed_migration(self, rng: random.Random) -> str:
        """Migrate a virtual machine or a guest node while injecting several faults."""
        cluster, scenario = self._cluster, self._scenario
        name = LAUNCHER if GUEST in scenario.remotes and rng.random() < 0.3 else layout.MIGRANT
        hosts = [
            cluster.all_machines[each] for each in (scenario.nodes if name == LAUNCHER else layout.hosts(scenario))
        ]
        source = next((each for each in hosts if name in each.resources.active), None)
        if source is None:
            return f"{name} (runs nowhere)"
        target = rng.choice([each for each in hosts if each is not source])
        journey = DisturbedMigration(cluster, name, source, target, rng)
        possible = [
            (text, mishap)
            for text, mishap in journey.disturbances() + journey.severe_disturbances()
            if may_cut_links(scenario) or not any(text == f"{role} is cut off" for role in journey.remote_roles())
        ]
        mishaps = rng.choices(possible, k=rng.randint(0 if journey.remote_roles() else 1, 3))
        for remote in (cluster.remotes[each.name] for each in (source, target) if not each.is_member):
            mishaps.append(rng.choice(self._of_a_remote_host(remote, rng)))
        outcome = rng.choice(("", "", "slow", "slow", "slow", "arrival fails", STAYS, ARRIVES, ON_BOTH, "hang"))
        if outcome == "arrival fails":
            target.resources.faults[name, "migrate_from"] = AgentFault("fail", 1)
        elif outcome and (outcome not in ("slow", "hang") or not scenario.stop_grace_ms):
            source.resources.faults[name, "migrate_to"] = AgentFault(outcome, 1)
        if rng.random() < 0.5:
            mishaps.append(("sent elsewhere", partial(cluster.clients.prefer, name, rng.choice(hosts).name)))
        cluster.clients.prefer(name, target.name)
        counted: list[Callable[[], None]] = [
            partial(cluster.hits.apply, "migration_mishap", each) for _, each in mishaps
        ]
        journey.when_it_begins(counted, self._world.now + BEGINS_WITHIN_MS)
        self._world.reached["migrations with a remote host"] += bool(journey.remote_roles())
        return f"{name} {source.name} -> {target.name} {outcome}: {', '.join(text for text, _ in mishaps)}"

    def long_isolation(self, rng: random.Random) -> str:
        """Cut a remote node off until its lease has ended, and kill processes meanwhile."""
        cluster, remote = self._cluster, self._cluster.remotes[REMOTES[0]]
        ways = [way for member in cluster.machines for way in ((member, remote.name), (remote.name, member))]
        for way in ways:
            cluster.network.cut(*way)
        duration = 8_000 if self._scenario.fencing else ISOLATION_MS
        self._world.after(duration, partial(cluster.network.restore_paths, ways))
        self.busy_until = self._world.now + duration
        kinds = ("kill_both_remote_processes", "kill_both_remote_processes", "kill_remoted", "kill_remote_lrmd")
        for kind in rng.sample((*kinds, "remoted_stalls", "kill_crmd", "dc_dies"), 2):
            self._world.after(rng.randint(0, duration // 3), partial(cluster.inflict, kind))
        return f"{remote.name} {duration} ms"

    def _of_a_remote_host(self, remote: SimulatedRemote, rng: random.Random) -> list[Mishap]:
        cluster, member = self._cluster, rng.choice(self._scenario.nodes)

        def lose_owner() -> None:
            if (controller := cluster.machines[remote.owner or member].controller) is not None:
                controller.die("SIGKILL")

        def hang() -> None:
            daemon: SimulatedProcess | None = remote.daemon
            if daemon is not None:
                daemon.stall()
                self._world.after(rng.randint(1_000, 20_000), daemon.go_on)

        def fall_silent() -> None:
            hang()
            lose_owner()

        found: list[Mishap] = [
            ("connection moves", partial(cluster.clients.prefer, remote.name, member)),
            ("owner's controller dies", lose_owner),
            ("processes both die", partial(kill_both, remote)),
            ("daemon hangs", hang),
            *[("daemon hangs and loses its owner", fall_silent)] * 2,
        ]
        return [(f"{remote.name}'s {text}", mishap) for text, mishap in found]
