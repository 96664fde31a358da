"""One of two nodes does not conclude that its peer is down while it has no link on which to hear the peer."""

from heartbeat.config.ha_cf import parse_ha_cf
from heartbeat.messages import Member, View
from heartbeat.quorum.state import QuorumState


def alone_without_links(path):
    config = parse_ha_cf(b"node a b\nbcast eth0\ndeadtime 10\ninitdead 30\n", path, "a").config
    state = QuorumState("a", config.nodes, config.timing(), config.ties(), contested=False)
    state.set_reach(0, has_link=False, pings=False)
    state.installed(View(number=1, coordinator="a", members=(Member("a", 0),)), (), (), 0)
    return state


def is_quorate(state, now):
    state.reevaluate(now)
    return state.result.quorate


def test_initdead_counts_from_the_first_link(tmp_path):
    state = alone_without_links(tmp_path)
    assert not is_quorate(state, 100_000)
    state.set_reach(100_000, has_link=True, pings=False)
    assert not is_quorate(state, 129_999)
    assert is_quorate(state, 130_000)


def test_confirming_that_the_peer_is_down_needs_no_link(tmp_path):
    state = alone_without_links(tmp_path)
    state.known_down(("b",), 1000)
    assert state.result.quorate
