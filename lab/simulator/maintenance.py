"""What people do who stop the cluster's software on a node: update it under running services, or start one by hand."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

from lab.simulator.scenario import PRIMITIVES

if TYPE_CHECKING:
    from lab.simulator.cluster import SimulatedCluster

SET_MS = (1_000, 3_000)
"""How long they wait after the property was set, before they stop a node."""
AWAY_MS = (2_000, 25_000)
ENDED_MS = (1_000, 30_000)
"""When after the stop maintenance ends: before the node is back as often as after that."""
UPDATED_MAX = 5
"""Of more nodes the last would be stopped when all should long be well."""


def update_software(cluster: SimulatedCluster, rng: random.Random) -> str:
    """Stop one node's software in maintenance, or several nodes' one after the other, and start it again."""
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


def start_by_hand(cluster: SimulatedCluster, rng: random.Random) -> str:
    """Stop one node's software, and start a service there before it is started again, as a package's update does.

    That it runs twice then is not the cluster's doing; that it still does in the end would be.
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
