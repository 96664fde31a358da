"""Random fault schedules for the membership cores on simulated Corosync."""

import pytest

from tests.seeds import BULK
from tests.unit.heartbeat.corosync.histories import live_through

HISTORIES = 2000 if BULK else 25


@pytest.mark.slow
@pytest.mark.timeout(0)
def test_random_faults_preserve_the_invariants_and_converge_to_one_view():
    assert sum(live_through(number)["views"] for number in range(HISTORIES)) > 10 * HISTORIES
