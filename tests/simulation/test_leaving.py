"""A node's shutdown completes even if a process dies just as the DC permits it."""

from dataclasses import replace

import pytest

from lab.simulator.cluster import SimulatedCluster
from lab.simulator.scenario import FIRST_WITH_MISBEHAVIOUR, make, names
from lab.simulator.world import World

pytestmark = pytest.mark.simulation


@pytest.mark.parametrize("victim", ["its controller", "its executor", "the DC"])
def test_a_shutdown_completes_if_a_process_dies_while_the_permission_is_in_transit(victim):
    world = World(1, verbose=True)
    scenario = replace(make(FIRST_WITH_MISBEHAVIOUR), nodes=names(3), fencing=False, faults=(), marks_at_ms=())
    cluster = SimulatedCluster(world, scenario)
    cluster.start()
    world.run(12_000)
    dc = cluster.dc()
    node = next(machine for machine in cluster.machines.values() if machine is not dc)
    node.stop_messaging()
    while not any("[order.leave " in line for line in world.lines[-5:]):
        assert world.step(60_000)

    {"its controller": node.controller, "its executor": node.executor, "the DC": dc.controller}[victim].die("SIGKILL")
    world.run(world.now + 15_000)

    state = cluster.dc().controller_state()
    assert node.messaging is None
    assert state.idle
    assert node.name not in state.members
