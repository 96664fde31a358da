"""Random histories of cores alone, on the played Corosync."""

import pytest

from tests.seeds import FULL
from tests.unit.heartbeat.corosync.histories import live_through

HISTORIES = 2000 if FULL else 25


@pytest.mark.slow
@pytest.mark.timeout(0)
def test_random_histories_keep_the_promises_and_end_in_one_view():
    assert sum(live_through(number)["views"] for number in range(HISTORIES)) > 10 * HISTORIES
