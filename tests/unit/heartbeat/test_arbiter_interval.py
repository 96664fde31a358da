"""The holder of the arbiter's vote stays visible to the arbiter, whatever its keepalive is."""

import pytest

from heartbeat.protocol_timeouts import Timing
from tests.unit.heartbeat.pair import TIES, Pair


@pytest.mark.parametrize("seed", range(4))
def test_only_one_node_has_quorum_in_a_partition_with_a_long_keepalive(seed):
    pair = Pair(TIES["arbiter"], seed, fencing=True)
    pair.settings = Timing(keepalive_ms=10_000, warntime_ms=20_000, deadtime_ms=40_000, initdead_ms=80_000)
    pair.boot("n1")
    pair.run(5000)
    pair.boot("n2")
    pair.run(60_000)
    assert pair.serving() == ["n1", "n2"]

    pair.strike("n1-n2")
    pair.run(60_000)
    for _ in range(60):
        assert len(pair.serving()) == 1
        pair.run(1000)
