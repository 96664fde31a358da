"""Large clusters with simulated CPU costs elect a DC in one round and recover promptly from a node loss."""

import pytest

from lab.simulator.large_cluster import DEADTIME_MS, begin_and_lose_one

pytestmark = pytest.mark.simulation


@pytest.mark.parametrize("count", [24, pytest.param(100, marks=pytest.mark.long(seconds=25, watches=("heartbeat/",)))])
def test_many_nodes_elect_once_for_their_start_and_once_for_a_loss(count):
    course = begin_and_lose_one(count)

    assert course.elections == 2
    assert course.to_idle_ms < 3000
    assert course.to_decision_ms < DEADTIME_MS + 1000
