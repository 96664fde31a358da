"""Clusters whose starts and stops take up to 30 s while processes crash and nodes and settings change.

The transition-isolation invariant is checked throughout. Resources that are unrelated to a slow operation must
recover within a bounded time, and all deferred actions must eventually run.
"""

import random

import pytest

from cib.property_requests import set_property
from crmd.messages import ApplyCib, UpdateAttribute
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib, dummy, everything_runs_once, group

NODES = ("n1", "n2", "n3")
ALONE = ("a", "b", "c", "d")
TIED = ("t1", "t2", "t3")
MONITOR_MS = 2_000
RECOVERED_MS = MONITOR_MS + 2_000
"""The next monitor finds it; then there may be two computations that wait for what is soon over, half a second each."""


def patient(name: str) -> str:
    operations = (f'<op id="{name}-{task}" name="{task}" interval="0" timeout="60s"/>' for task in ("start", "stop"))
    return dummy(name, f"{MONITOR_MS}ms", op="".join(operations))


class Played:
    """One cluster, and whoever disturbs it."""

    def __init__(self, seed: int) -> None:
        self.rng = random.Random(seed)
        resources = (*(patient(name) for name in ALONE), group("tied", *(patient(name) for name in TIED)))
        self.cluster = Stage(*NODES, cib=cib(*resources, stonith=True), seed=seed)
        self.slow = self.rng.sample((*ALONE, *TIED), 3)
        self.beside_slow = 0
        self.cluster.boot(*NODES)
        self.cluster.install(*NODES)
        self.cluster.settle()
        for node in NODES:
            for name in self.slow:
                for task in ("start", "stop"):
                    if self.rng.random() < 0.7:
                        self.cluster.results[node, name, task] = (-1, self.rng.randint(600, 30_000))

    def disturb(self) -> None:
        """Something happens to resources, settings or a controller."""
        cluster, rng = self.cluster, self.rng
        match rng.choice(("dies", "dies", "standby", "setting", "controller")):
            case "dies":
                name = rng.choice((*ALONE, *TIED))
                for node in cluster.where(name):
                    cluster.process_dies(node, name)
            case "standby":
                value = rng.choice(("on", "off"))
                cluster.ask(rng.choice(NODES), UpdateAttribute(1, rng.choice(NODES[1:]), "standby", value, "forever"))
            case "setting":
                change = set_property("cluster-delay", f"{rng.randint(50, 60)}s")
                cluster.ask(rng.choice(NODES), ApplyCib(1, (change,)))
            case "controller":
                cluster.kill_controller(rng.choice(NODES))
        cluster.run(rng.randint(0, 6_000))

    def recovers_what_is_fast(self) -> None:
        """A process dies for which nothing is in flight: it runs again soon, whatever else takes long."""
        cluster = self.cluster
        fast = [name for name in ALONE if name not in self.slow and len(cluster.where(name)) == 1]
        if not fast or not all(machine.controller and cluster.state(machine.name).dc for machine in cluster.live()):
            return
        name = self.rng.choice(fast)
        (node,) = cluster.where(name)
        cluster.process_dies(node, name)
        self.beside_slow += not any(cluster.state(each).idle for each in NODES)
        cluster.run_until(lambda: len(cluster.where(name)) == 1, RECOVERED_MS)


@pytest.mark.parametrize("seed", range(5))
def test_slow_operations_delay_only_related_actions_which_run_afterwards(seed: int) -> None:
    played = Played(seed)
    cluster = played.cluster
    for _ in range(12):
        played.disturb()
        if played.rng.random() < 0.5:
            played.recovers_what_is_fast()
    for node in NODES[1:]:
        cluster.ask("n1", UpdateAttribute(1, node, "standby", "off", "forever"))
    cluster.run(MONITOR_MS + 1_000)
    cluster.settle(600_000)

    everything_runs_once(cluster, *ALONE, *TIED)
    assert cluster.fence_log == []
