"""A cluster whose TCP port is blocked keeps managing its resources, and fences no node."""

from itertools import combinations

import pytest

from lab.simulator.cluster import SimulatedCluster
from lab.simulator.scenario import PRIMITIVES, Scenario
from lab.simulator.world import World

pytestmark = pytest.mark.simulation


@pytest.mark.parametrize("nodes", [("n1", "n2"), ("n1", "n2", "n3")])
@pytest.mark.parametrize("fencing", [True, False])
@pytest.mark.parametrize("blocked_at_ms", [0, 6000])
def test_resources_start_and_move_without_tcp(nodes, fencing, blocked_at_ms):
    world = World(1)
    cluster = SimulatedCluster(world, Scenario(1, nodes, fencing=fencing, faults=(), services=PRIMITIVES[:3]))
    cluster.start()
    world.run(blocked_at_ms)
    for pair in combinations(nodes, 2):
        cluster.network.block_streams(*pair)
    world.run(25_000)
    (first,) = (machine for machine in cluster.machines.values() if "ip" in machine.resources.active)

    first.stop_messaging()
    world.run(40_000)

    (second,) = (machine for machine in cluster.machines.values() if "ip" in machine.resources.active)
    assert second is not first
    assert not world.reached["fencings"]
