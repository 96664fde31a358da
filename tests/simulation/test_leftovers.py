"""A resource is deleted while its stop fails, and its failures are cleaned up: its node can leave in good order."""

from dataclasses import replace

import pytest

from lab.simulator.agents import AgentFault
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.replacing import replaced
from lab.simulator.scenario import FIRST_WITH_HABITS, MOVABLE, make
from lab.simulator.world import World
from lrmd.executor import Executor

pytestmark = pytest.mark.simulation
STEP_MS = 6_000
LEAVES_MS = 40_000


def has_left(seed: int) -> bool:
    """Whether the node ends, and the others take that for a good end."""
    world = World(seed, verbose=True)
    scenario = replace(make(FIRST_WITH_HABITS + seed), fencing=False, faults=(), marks_at_ms=(), stop_grace_ms=0)
    cluster = SimulatedCluster(world, scenario)
    cluster.start()
    world.run(25_000)
    assert cluster.unsettled() == ""
    node = next(machine for machine in cluster.machines.values() if MOVABLE in machine.resources.active)
    node.resources.faults[(MOVABLE, "stop")] = AgentFault("fail", 1, until_started=True)
    cluster.clients.delete_movable()
    world.run(world.now + STEP_MS)
    assert MOVABLE in node.resources.active
    cluster.clients.cleanup()
    world.run(world.now + STEP_MS)
    node.stop_messaging()
    world.run(world.now + LEAVES_MS)
    return node.messaging is None and any(f"left {node.name}" in line for line in world.lines)


@pytest.mark.parametrize("seed", range(4))
def test_a_node_leaves_after_the_cleanup_of_what_was_deleted_there(seed: int) -> None:
    assert has_left(seed)


def test_an_executor_that_does_not_forget_would_be_noticed() -> None:
    with replaced((Executor, "_forget", lambda _executor, _message: None)):
        assert not has_left(0)
