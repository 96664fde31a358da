"""A view needs identical proposals from all of its members."""

import pytest
from msgspec.structs import replace

from heartbeat.corosync.membership import GroupViews
from heartbeat.corosync.messages import Process, RingId, Standing
from heartbeat.messages import Member


@pytest.mark.parametrize(
    ("difference", "agreed"), [({}, True), ({"nodes": (1, 2, 3)}, False), ({"ring": RingId(3, 1)}, False)]
)
def test_proposal_with_the_same_number_must_name_the_same_ring_and_nodes(difference, agreed):
    here, peer = Process(1, 100), Process(2, 100)
    views = GroupViews(Member("a", 1), 1, voted=0)
    views.ring_changed(RingId(4, 1), (1, 2), 0)
    views.group_changed((here, peer), (), 0)
    views.propose(1, writes=True)

    views.record_status(here, Standing(Member("a", 1), 1, views.proposal, "up"), 0)
    views.record_status(peer, Standing(Member("b", 1), 1, replace(views.proposal, **difference), "up"), 0)

    assert (views.agreed() is not None) == agreed
