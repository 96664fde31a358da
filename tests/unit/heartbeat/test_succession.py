"""The reason that a member reports when node `b` is excluded from the next view."""

import pytest

from heartbeat.messages import Member, View, unheard
from heartbeat.views.membership_change import compare_views
from tests.unit.heartbeat.test_failure_detector import at, beat, detector

A, B, C = (Member(name, 1) for name in "abc")


@pytest.mark.parametrize(
    ("b_hears", "now", "told"),
    [
        ((C,), 200, "b received no heartbeats from a"),
        ((A, C), 200, "a received no heartbeats from b"),  # the coordinator's own word of it has not come yet
        ((A, C), 900, ""),  # it has fallen silent, and this node's timer is the last to fire
    ],
)
def test_loss_of_a_reachable_node_names_the_node_that_missed_heartbeats(b_hears, now, told):
    peers = detector()
    peers.receive(beat(1, hears=b_hears), at(100))
    installed = compare_views(C, View(1, "a", (A, B, C)), View(2, "a", (A, C)), (1, 1), peers, at(now))
    assert (installed.lost, unheard("b", installed.deaf)) == (("b",), told)
