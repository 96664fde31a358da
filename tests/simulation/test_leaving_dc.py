"""The clean shutdown of a DC."""

import pytest

from lab.simulator.cluster import SimulatedCluster
from lab.simulator.scenario import PRIMITIVES, Scenario
from lab.simulator.world import World

pytestmark = pytest.mark.simulation


def test_dc_is_not_fenced_if_its_streams_are_slower_than_its_datagrams():
    world = World(1)
    cluster = SimulatedCluster(world, Scenario(1, ("n1", "n2"), fencing=True, faults=(), services=PRIMITIVES[:3]))
    cluster.start()
    world.run(6000)
    dc = cluster.dc()
    assert "ip" in dc.resources.active
    cluster.network.slow(dc.name, 200)
    dc.stop_messaging()
    world.run(20_000)
    assert dc.messaging is None
    assert not world.reached["fencings"]
    assert "ip" in cluster.dc().resources.active
