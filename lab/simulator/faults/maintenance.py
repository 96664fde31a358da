"""Simulates manual work on stopped nodes: software updates in maintenance mode, and services started by hand."""

from __future__ import annotations

import random

from lab.simulator.infrastructure import Infrastructure
from lab.simulator.scenario import PRIMITIVES

SET_MS = (1_000, 3_000)
"""The delay between enabling maintenance mode and stopping the first node."""
AWAY_MS = (2_000, 25_000)
ENDED_MS = (1_000, 30_000)
"""The delay until maintenance mode ends. It ends before the node returns about half of the time."""
UPDATED_MAX = 5
"""The most nodes in one update. With more, the update would outlast the run's fault phase."""


def update_software(cluster: Infrastructure, rng: random.Random) -> str:
    """Restart the cluster services of one or more nodes in maintenance mode."""
    world = cluster.world
    names = list(cluster.scenario.nodes)
    rng.shuffle(names)
    chosen = names[:UPDATED_MAX] if rng.random() < 0.3 else names[:1]
    cluster.clients.set_maintenance(on=True)
    at = rng.randint(*SET_MS)
    for name in chosen:
        machine = cluster.machines[name]
        world.after(at, machine.stop_messaging)
        back = at + rng.randint(*AWAY_MS)
        world.after(back, machine.start_messaging)
        at = back + 500 if rng.random() < 0.5 else at + rng.randint(0, 2_000)
    end = at + rng.randint(*ENDED_MS)
    world.after(end, lambda: cluster.clients.set_maintenance(on=False))
    return f"{' '.join(chosen)}, until {end} ms"


def start_by_hand(cluster: Infrastructure, rng: random.Random) -> str:
    """Start a service while a node's cluster services are stopped, as a package upgrade might.

    The resulting second instance is not a violation, but the cluster must eventually stop it.
    """
    machine = cluster.machines[rng.choice(cluster.scenario.nodes)]
    resource = rng.choice(PRIMITIVES)

    def come_back() -> None:
        if machine.powered and not machine.processes() and resource not in machine.resources.active:
            machine.resources.active[resource] = "started"
            cluster.world.trace(machine.name, f"{resource} is started by hand")
            cluster.world.reached["services started by hand"] += 1
        machine.start_messaging()

    machine.stop_messaging()
    cluster.world.after(rng.randint(*AWAY_MS), come_back)
    return f"{resource} on {machine.name}"
