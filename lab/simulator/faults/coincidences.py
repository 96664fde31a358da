"""Faults that are timed to coincide with another fault, which random timing rarely achieves."""

from __future__ import annotations

import random
from collections.abc import Callable
from functools import partial

from lab.simulator.infrastructure import Infrastructure
from lab.simulator.nodes.machine import SimulatedMachine
from lab.simulator.nodes.process import SimulatedProcess

POLL_MS = 10
WAITS_MS = 6_000
"""How long a fault waits for its trigger condition."""


def restart_in_a_new_view(cluster: Infrastructure, rng: random.Random) -> str:
    """Power off a node. As soon as the next view is installed, reset a second node and hang a third node's disk."""
    machines = _shuffled(cluster, rng)
    witness, restarted, lost = machines[0], machines[1], machines[-1]
    views = cluster.invariants.membership
    before = views.view_of(witness.name)

    def strike() -> None:
        witness.disk.hangs_until = cluster.world.now + rng.randint(1_000, 4_000)
        _power_cut(restarted, rng.randint(50, 500))

    _power_cut(lost, rng.randint(1_500, 8_000))
    _when(cluster, lambda: views.view_of(witness.name) is not before, strike)
    return f"{lost.name}, then {restarted.name}, and the disk of {witness.name}"


def orders_behind_a_view(cluster: Infrastructure, rng: random.Random) -> str:
    """Stall the DC while a node is lost, so that it handles a client request before it learns of the new view."""
    dc = cluster.dc()
    if dc is None or dc.controller is None:
        return "(no DC)"
    lost = next(each for each in _shuffled(cluster, rng) if each is not dc)
    controller, deadtime = dc.controller, cluster.scenario.deadtime_ms

    def strike() -> None:
        _stall(controller, deadtime - rng.randint(10, 200))
        cluster.clients.refresh(rng.choice(cluster.scenario.primitives), at=dc)

    _power_cut(lost, rng.randint(1_500, 8_000))
    cluster.world.after(deadtime // 2, strike)
    return lost.name


def orders_into_the_void(cluster: Infrastructure, rng: random.Random) -> str:
    """Put a node in standby, then kill its stalled executor before it reads the stop requests."""
    busy = [each for each in _shuffled(cluster, rng) if each.resources.active]
    if not busy:
        return "(nothing runs)"
    dc = cluster.dc()
    machine = dc if dc is not None and dc in busy and rng.random() < 0.5 else busy[0]
    if (executor := machine.executor) is not None:
        executor.stall()
        cluster.world.after(rng.randint(200, 2_000), partial(executor.die, "SIGKILL"))
    cluster.clients.set_standby(machine.name, on=True)
    cluster.world.after(rng.randint(4_000, 12_000), partial(cluster.clients.set_standby, machine.name, on=False))
    return machine.name


def new_dc_amid_a_fencing(cluster: Infrastructure, rng: random.Random) -> str:
    """Stall the DC while a slow device is fencing a node, so that another DC may be elected."""
    dc = cluster.dc()
    if dc is None or dc.controller is None:
        return "(no DC)"
    lost = next(each for each in _shuffled(cluster, rng) if each is not dc)
    power, after_ms = cluster.power, rng.randint(2_000, 7_000)
    usual, power.delay_ms = power.delay_ms, (8_000, 14_000)

    def strike(controller: SimulatedProcess) -> None:
        power.delay_ms = usual
        _stall(controller, rng.randint(1_200, 6_000))

    _power_cut(lost, rng.randint(10_000, 25_000))
    cluster.world.after(after_ms, partial(strike, dc.controller))
    return f"{lost.name}, and {dc.name} after {after_ms} ms"


def forced_in_a_minority(cluster: Infrastructure, rng: random.Random) -> str:
    """Partition off the largest possible minority and force a configuration change in it."""
    machines = _shuffled(cluster, rng)
    few = machines[: max(1, (len(machines) - 1) // 2)]
    for one in few:
        for other in machines[len(few) :]:
            cluster.network.cut(one.name, other.name)
            cluster.network.cut(other.name, one.name)
    cluster.world.after(rng.randint(3_000, 8_000), cluster.network.heal)
    cluster.world.after(rng.randint(1_200, 2_500), partial(cluster.clients.force_change, rng.getrandbits(32), few[0]))
    return " ".join(each.name for each in few)


def _shuffled(cluster: Infrastructure, rng: random.Random) -> list[SimulatedMachine]:
    return rng.sample(list(cluster.machines.values()), len(cluster.machines))


def _power_cut(machine: SimulatedMachine, back_ms: int) -> None:
    machine.power_off("power cut")
    machine.cluster.boot_later(machine, back_ms)


def _stall(process: SimulatedProcess, duration_ms: int) -> None:
    process.stall()
    process.world.after(duration_ms, process.go_on)


def _when(cluster: Infrastructure, has_come: Callable[[], bool], strike: Callable[[], None], waited: int = 0) -> None:
    if has_come():
        strike()
    elif waited < WAITS_MS:
        cluster.world.after(POLL_MS, partial(_when, cluster, has_come, strike, waited + POLL_MS))
