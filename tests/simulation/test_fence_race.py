"""Two-node clusters with fencing survive a permanent network partition between the nodes."""

from dataclasses import replace

import pytest

from lab.simulator.cluster import SimulatedCluster
from lab.simulator.scenario import make
from lab.simulator.world import World

pytestmark = pytest.mark.simulation

CUT_MS, END_MS = 20_000, 75_000


@pytest.mark.parametrize(("seed", "third_party"), [(0, ""), (1, ""), (0, "arbiter"), (0, "ping")])
def test_exactly_one_node_is_fenced_and_the_other_runs_the_services(seed: int, third_party: str) -> None:
    world = World(seed)
    scenario = replace(
        make(seed), nodes=("n1", "n2"), fencing=True, faults=(), marks_at_ms=(), no_quorum_policy="stop",
        third_party=third_party,
    )  # fmt: skip
    cluster = SimulatedCluster(world, scenario)
    cluster.start()
    world.run(CUT_MS)
    ran = {name: len(machine.resources.active) for name, machine in cluster.machines.items()}
    cluster.network.cut("n1", "n2")
    cluster.network.cut("n2", "n1")
    world.run(END_MS)
    assert world.reached["fencings"] == 1, "not both, not none, and not in turn"
    serving = [name for name, machine in cluster.machines.items() if machine.resources.active]
    assert len(serving) == 1
    if third_party != "arbiter":
        assert ran[serving[0]] == max(ran.values()), "it is the one that ran more"
    assert set(cluster.clients.expected_resources()) <= set(cluster.machines[serving[0]].resources.active)
