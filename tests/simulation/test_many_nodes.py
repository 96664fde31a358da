"""Large clusters with simulated CPU costs elect a DC in one round and recover promptly from a node loss."""

import pytest

from lab.simulator.nodes.controller import ControllerProcess
from tests.drivers.simulator import large_cluster
from tests.drivers.simulator.large_cluster import DEADTIME_MS, begin_and_lose_one

pytestmark = pytest.mark.simulation


@pytest.mark.parametrize("count", [24, pytest.param(100, marks=pytest.mark.long(seconds=25, watches=("heartbeat/",)))])
def test_many_nodes_elect_once_for_their_start_and_once_for_a_loss(count):
    course = begin_and_lose_one(count)

    assert course.elections == 2
    assert course.to_idle_ms < 3000
    assert course.to_decision_ms < DEADTIME_MS + 1000


def test_starved_controllers_converge_without_repeating_elections(monkeypatch):
    """Heartbeats have real-time priority and stay on time, but each controller gets through few events per second."""
    busy_until = {}

    def queue_for_the_processor(process, action):
        now = process.world.now
        busy_until[process] = max(now, busy_until.get(process, 0)) + 100
        process.world.after(busy_until[process] - now, lambda: process._run(action))  # noqa: SLF001

    monkeypatch.setattr(ControllerProcess, "_arrive", queue_for_the_processor)
    monkeypatch.setattr(large_cluster, "LIMIT_MS", 90_000)

    assert begin_and_lose_one(24).elections == 2
