"""A node can shut down cleanly after a resource was deleted during a failed stop and then cleaned up by name."""

from dataclasses import replace

import pytest

from crmd.messages import CleanupResource
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.nodes.agents import AgentFault
from lab.simulator.scenario import FIRST_WITH_MISBEHAVIOUR, MOVABLE, make
from lab.simulator.world import World
from lrmd.executor import Executor
from tests.simulation.patching import replaced

pytestmark = pytest.mark.simulation
STEP_MS = 6_000
LEAVES_MS = 40_000


def has_left(seed: int) -> bool:
    """Whether the node ends, and the others take that for a good end."""
    world = World(seed, verbose=True)
    scenario = replace(make(FIRST_WITH_MISBEHAVIOUR + seed), fencing=False, faults=(), marks_at_ms=(), stop_grace_ms=0)
    cluster = SimulatedCluster(world, scenario)
    cluster.start()
    world.run(25_000)
    assert cluster.unsettled() == ""
    node = next(machine for machine in cluster.machines.values() if MOVABLE in machine.resources.active)
    node.resources.faults[(MOVABLE, "stop")] = AgentFault("fail", 1, until_started=True)
    cluster.clients.delete_movable()
    world.run(world.now + STEP_MS)
    assert MOVABLE in node.resources.active
    cluster.clients.ask(lambda number: CleanupResource(number, MOVABLE, abandon=True))
    world.run(world.now + STEP_MS)
    node.stop_messaging()
    world.run(world.now + LEAVES_MS)
    return node.messaging is None and any(f"left {node.name}" in line for line in world.lines)


@pytest.mark.parametrize("seed", range(4))
def test_a_node_shuts_down_after_the_cleanup_of_a_deleted_resource(seed: int) -> None:
    assert has_left(seed)


def test_the_check_fails_if_the_executor_keeps_the_deleted_resource() -> None:
    with replaced((Executor, "_forget", lambda _executor, _message: None)):
        assert not has_left(0)
