"""A node that starts with another deadtime than its peers does not become a member."""

import pytest

from lab.simulator.cluster import SimulatedCluster
from lab.simulator.nodes import native_messaging
from lab.simulator.scenario import PRIMITIVES, Scenario, names
from lab.simulator.world import World
from tests.simulation.test_disk_copies import run, settle, shut_down

pytestmark = pytest.mark.simulation


@pytest.fixture
def factors(monkeypatch):
    """The factor that is applied to each node's deadtime when the node starts."""
    factors, make_node = {}, native_messaging.HeartbeatNode

    def make(name, nodes, timing, *rest, **options):
        own = type(timing)(
            timing.keepalive_ms, timing.warntime_ms, int(timing.deadtime_ms * factors.get(name, 1)), timing.initdead_ms
        )
        return make_node(name, nodes, own, *rest, **options)

    monkeypatch.setattr(native_messaging, "HeartbeatNode", make)
    return factors


def start(size):
    cluster = SimulatedCluster(World(1), Scenario(1, names(size), fencing=False, faults=(), services=PRIMITIVES[:3]))
    cluster.start()
    return cluster


def views(cluster):
    cores = {name: machine.messaging.core for name, machine in cluster.machines.items()}
    return {name: core.view.names if core.view else None for name, core in cores.items()}


@pytest.mark.parametrize("size", [2, 3])
@pytest.mark.parametrize("factor", [0.9, 2])
def test_a_running_cluster_admits_a_node_only_with_its_own_deadtime(factors, size, factor):
    cluster = start(size)
    odd, *others = cluster.machines
    settle(cluster)
    shut_down(cluster, odd)
    factors[odd] = factor
    cluster.machines[odd].power_on()
    run(cluster, 3 * cluster.scenario.initdead_ms)
    assert views(cluster) == {odd: None} | dict.fromkeys(others, tuple(others))
    cluster.machines[odd].power_off("shutdown")
    factors.clear()
    cluster.machines[odd].power_on()
    settle(cluster)
    assert views(cluster)[odd] == (odd, *others)


@pytest.mark.parametrize(("size", "factor"), [(2, 0.9), (3, 0.9), (3, 2)])
def test_the_most_frequent_and_then_the_longest_deadtime_prevails_at_a_cold_start(factors, size, factor):
    odd, *others = names(size)
    factors[odd] = factor
    cluster = start(size)
    run(cluster, 3 * cluster.scenario.initdead_ms)
    assert views(cluster) == {odd: None} | dict.fromkeys(others, tuple(others))
