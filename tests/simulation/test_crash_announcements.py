"""Without fencing, a crash of only the heartbeat daemon does not make any resource active on two nodes."""

import random
from dataclasses import replace

import pytest

from lab.simulator.cluster import SimulatedCluster
from lab.simulator.scenario import make
from lab.simulator.world import World

SETTLED_MS = 25_000
STEP_MS = 5


def active_twice(cluster: SimulatedCluster) -> list[str]:
    """Resources that more than one node has in truth."""
    active = [name for machine in cluster.machines.values() for name in machine.resources.active]
    return sorted({name for name in active if active.count(name) > 1})


@pytest.mark.parametrize("seed", range(12))
def test_a_heartbeat_crash_without_fencing_starts_no_resource_twice(seed: int) -> None:
    world = World(seed)
    scenario = replace(make(seed), fencing=False, faults=(), marks_at_ms=(), stop_grace_ms=0, no_quorum_policy="stop")
    cluster = SimulatedCluster(world, scenario)
    cluster.start()
    world.run(SETTLED_MS)
    assert cluster.unsettled() == ""
    rng = random.Random(seed)
    for _ in range(3):
        machine = cluster.machines[rng.choice(scenario.nodes)]
        held = set(machine.resources.active)
        assert machine.messaging is not None
        machine.wanted = rng.random() < 0.5  # whether init starts it again, perhaps before the node is empty
        machine.messaging.die("SIGKILL")
        end = world.now + 20_000
        while world.now < end:
            world.run(world.now + STEP_MS)
            assert active_twice(cluster) == [], f"{machine.name} died with {held}, {world.now} ms"
        machine.start_messaging()
        world.run(world.now + 20_000)
        assert cluster.unsettled() == ""
