"""Random fault schedules never let both nodes of a pair lose power, and always give a survivor a window."""

import pytest

from tests.seeds import BULK, try_seeds
from tests.unit.heartbeat.lease_model.schedules import SETUPS, random_faults, single_failure

COUNT = 20_000 if BULK else 80


@pytest.mark.parametrize("setup", SETUPS, ids="-".join)
def test_one_node_survives_random_faults(setup):
    assert try_seeds(lambda seed: random_faults(setup, seed), COUNT) > COUNT // 40


@pytest.mark.parametrize("setup", SETUPS, ids="-".join)
def test_single_failure_gives_the_right_node_a_window_in_time(setup):
    for seed in range(COUNT // 4):
        single_failure(setup, seed)
