"""Live-migrates simulated guests and injects faults during the migrations."""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial

from lab.simulator.infrastructure import Infrastructure
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.nodes.hypervisor import ARRIVES, ON_BOTH, STAYS
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.scenario import GUESTS

POLL_MS = 10
BEGINS_WITHIN_MS = 4_000
MISHAP_WITHIN_MS = (50, 1_000, 3_300)


def journey(cluster: Infrastructure, rng: random.Random) -> str:
    """Migrate a guest to another node. Four in ten migrations have no fault, to build up operation history."""
    guest = rng.choice(GUESTS)
    machines = list(cluster.machines.values())
    source = next((each for each in machines if guest in each.resources.active), None)
    if source is None:
        return f"{guest} (runs nowhere)"
    # Prefer the same pair of nodes, whose history contains the guest's earlier migrations.
    others = [each for each in machines if each is not source]
    target = others[0] if rng.random() < 0.6 else rng.choice(others)
    trip = DisturbedMigration(cluster, guest, source, target, rng)
    mishaps = rng.choices(trip.disturbances(), k=rng.choices((0, 1, 2, 3), (4, 3, 2, 1))[0])
    fails = rng.choice(("migrate_to", "migrate_to", "migrate_from")) if mishaps and rng.random() < 0.3 else ""
    if fails == "migrate_to":
        source.resources.faults[(guest, fails)] = AgentFault(rng.choice((STAYS, ARRIVES, ON_BOTH, "hang")), 1)
    elif fails:
        target.resources.faults[(guest, fails)] = AgentFault("fail", 1)
    cluster.clients.prefer(guest, target.name)
    trip.when_it_begins([mishap for _, mishap in mishaps], cluster.world.now + BEGINS_WITHIN_MS)
    names = [name for name, _ in mishaps] + [f"{fails} fails"] * bool(fails)
    return f"{guest} {source.name} -> {target.name}: {', '.join(names) or 'left alone'}"


class DisturbedMigration:
    """One live migration and the faults that may disturb it."""

    def __init__(
        self,
        cluster: Infrastructure,
        guest: str,
        source: SimulatedMachine,
        target: SimulatedMachine,
        rng: random.Random,
    ) -> None:
        self._cluster = cluster
        self._world = cluster.world
        self._guest = guest
        self._source = source
        self._target = target
        self._rng = rng

    def remote_roles(self) -> list[str]:
        """Return which of "source" and "target" are remote nodes."""
        return [role for role, host in (("source", self._source), ("target", self._target)) if not host.is_member]

    def disturbances(self) -> list[tuple[str, Callable[[], None]]]:
        """Return the possible disturbances with their names. The more likely ones are listed several times."""
        clients, guest = self._cluster.clients, self._guest
        found: list[tuple[str, Callable[[], None]]] = [
            ("a change", lambda: clients.write_mark(self._rng.getrandbits(32))),
            ("called back", partial(clients.prefer, guest, self._source.name)),
            ("target banned", self._ban),
            ("the DC dies", self._dc_dies),
        ] * 3
        found.append(("refreshed", partial(clients.refresh, guest)))
        for role, machine in (("source", self._source), ("target", self._target)):
            found += [
                (f"{role} in standby", partial(self._standby, machine)),
                (f"{role} refreshed", partial(clients.refresh, guest, machine.name)),
                (f"{role} loses power", partial(self._power_cut, machine)),
                (f"{role} is cut off", partial(self._isolate, machine)),
                (f"{role} is stopped", partial(self._stop, machine)),
                (f"{role}'s executor dies", partial(_kill, machine, "executor")),
                (f"{role}'s messaging dies", partial(_kill, machine, "messaging")),
            ]
        return found

    def severe_disturbances(self) -> list[tuple[str, Callable[[], None]]]:
        """Return additional disturbances that lose history or quorum while the source may still be sending."""
        clients, source, target = self._cluster.clients, self._source, self._target
        found: list[tuple[str, Callable[[], None]]] = [
            ("source is cut off", partial(self._isolate, source)),
            ("source's messaging dies", partial(_kill, source, "messaging")),
            ("source refreshed", partial(clients.refresh, self._guest, source.name)),
            ("refreshed", partial(clients.refresh, self._guest)),
            ("target's controller dies", partial(_kill, target, "controller")),
        ] * 2
        found += [("source's controller dies", partial(_kill, source, "controller")), ("a cleanup", clients.cleanup)]
        if others := [each for each in self._cluster.machines.values() if each not in (source, target)]:
            other = self._rng.choice(others)
            found += [
                (f"{other.name} is cut off", partial(self._isolate, other)),
                (f"{other.name}'s messaging dies", partial(_kill, other, "messaging")),
                (f"{other.name} loses power", partial(self._power_cut, other)),
            ]
        return found

    def when_it_begins(self, mishaps: list[Callable[[], None]], until: int) -> None:
        """Wait for the migration's first operation, then inject the disturbances after random delays."""
        running = (*self._source.resources.executions.values(), *self._target.resources.executions.values())
        if any(each.operation.resource == self._guest and not each.operation.interval_ms for each in running):
            for mishap in mishaps:
                self._world.after(self._rng.randint(0, self._rng.choice(MISHAP_WITHIN_MS)), mishap)
            self._world.reached["journeys with mishaps"] += bool(mishaps)
        elif mishaps and self._world.now < until:
            self._world.after(POLL_MS, lambda: self.when_it_begins(mishaps, until))

    def _later(self, what: Callable[[], None]) -> None:
        self._world.after(self._rng.randint(2_000, 12_000), what)

    def _ban(self) -> None:
        self._cluster.clients.ban(self._guest, self._target.name)
        self._later(partial(self._cluster.clients.end_ban, self._guest))

    def _standby(self, machine: SimulatedMachine) -> None:
        self._cluster.clients.set_standby(machine.name, on=True)
        self._later(partial(self._cluster.clients.set_standby, machine.name, on=False))

    def _dc_dies(self) -> None:
        _kill(self._cluster.dc() or self._source, "controller")

    def _power_cut(self, machine: SimulatedMachine) -> None:
        machine.power_off("power cut")
        self._cluster.boot_later(machine, self._rng.randint(1_500, 12_000))

    def _isolate(self, machine: SimulatedMachine) -> None:
        network = self._cluster.network
        for other in self._cluster.machines:
            if other != machine.name:
                network.cut(machine.name, other)
                network.cut(other, machine.name)
        self._later(network.heal)

    def _stop(self, machine: SimulatedMachine) -> None:
        machine.stop_messaging()
        self._later(machine.start_messaging)


def _kill(machine: SimulatedMachine, daemon: str) -> None:
    process = getattr(machine, daemon)
    if process is not None:
        process.die("SIGKILL")
