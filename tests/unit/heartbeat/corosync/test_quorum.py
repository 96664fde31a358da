"""A view takes its quorum from votequorum's result for the same ring. Write quorum is computed separately."""

import pytest

from crmd.local_cib_replica import dc_role
from crmd.peer_messages import Term
from heartbeat.corosync.events import QuorumSaid
from heartbeat.corosync.messages import RingId
from heartbeat.events import Paused
from heartbeat.messages import Quorum, QuorumChanged, ViewInstalled
from tests.unit.heartbeat.corosync.group import INITDEAD_MS, TOKEN_MS, Group


def worth(node):
    return node.core.quorum.quorate, node.core.quorum.config_writes


def test_view_waits_for_the_quorum_result_of_its_ring():
    group = Group()
    ring = group.ring(1, quorate=None)
    assert group["n1"].names == "n1 n2 n3"
    group.votequorum(ring, quorate=False)
    assert (group["n1"].names, group["n1"].told(ViewInstalled)[-1].quorum.quorate) == ("n1", False)


def test_missing_quorum_result_means_no_quorum():
    group = Group()
    group.ring(1, 2, quorate=None)
    group.run(3 * TOKEN_MS)
    assert (group["n1"].names, *worth(group["n1"])) == ("n1 n2", False, False)


def test_later_ring_revokes_quorum_immediately_but_does_not_grant_it():
    node = Group()["n1"]
    node.give(QuorumSaid(RingId(8, 1), quorate=False))
    assert not node.told(QuorumChanged)[-1].quorum.quorate
    node.give(QuorumSaid(RingId(12, 1), quorate=True))
    assert worth(node) == (False, False)


def test_quorum_can_change_within_a_ring():
    group = Group()
    for quorate in (False, True):
        group.votequorum(group.rings[1], quorate=quorate)
    assert [each.quorum.quorate for each in group["n1"].told(QuorumChanged)] == [False, True]


def test_quorum_from_a_joining_node_waits_for_its_daemon():
    group = Group()
    group.dies(group["n2"])
    group.ring(1, quorate=False)
    group.ring(1, 2)
    assert "n2" in group["n1"].core.quorum.why
    assert worth(group["n1"]) == (False, False)
    group.run(INITDEAD_MS + 100)
    assert worth(group["n1"]) == (True, False)


@pytest.mark.parametrize(
    ("size", "rings", "writes"),
    [
        pytest.param(3, [(1, 2)], True, id="a majority"),
        pytest.param(4, [(1, 2)], True, id="the half that wins the tie"),
        pytest.param(2, [(1,)], True, id="one of two"),
        pytest.param(4, [(1, 2), (1,)], False, id="the last man of four"),
        pytest.param(5, [(1, 2, 3), (1, 2)], False, id="the last two of five"),
        pytest.param(4, [(1, 2), (1,), (1, 2)], False, id="a half that has grown from fewer"),
    ],
)
def test_write_quorum_of_quorate_partitions(size, rings, writes):
    group = Group(size)
    for ring in rings:
        for number in set(range(1, size + 1)) - set(ring):
            group.ring(number, quorate=False)
        group.ring(*ring)
    assert worth(group["n1"]) == (True, writes)


def test_half_that_briefly_lost_quorum_cannot_write():
    group = Group(4)
    ring = group.ring(1, 2, quorate=None, flush=False)
    for quorate in (False, True):
        group.votequorum(ring, quorate=quorate)
    group.flush()
    assert worth(group["n1"]) == (True, False)


def test_one_of_two_nodes_cannot_write_in_a_new_incarnation():
    group = Group(2)
    group.ring(1)
    group["n1"].give(Paused(TOKEN_MS + 1))
    group.flush()
    assert (*worth(group["n1"]), group["n1"].core.quorum.basis) == (True, False, "alone")


@pytest.mark.parametrize("two_node", [False, True])
def test_one_of_two_is_undisputed_unless_both_have_quorum(two_node):
    group = Group(2)
    group.ring(1, two_node=two_node)
    assert (group["n1"].core.quorum.basis, group["n1"].core.quorum.undisputed) == ("two_node", not two_node)


@pytest.mark.parametrize(("members", "told", "writes"), [("ab", 2, True), ("ab", 1, False), ("a", 2, False)])
def test_dc_of_a_half_needs_all_its_members_to_write(members, told, writes):
    half = Quorum(True, "votequorum", 2, 4, config_writes=True)
    role = dc_role(Term(view=1, round=1, dc="a"), tuple(members), tuple("abcd"), half, told=told)
    assert role.config_writes == writes


def test_half_needs_a_newer_cib_after_its_peer_continued_unnoticed():
    group = Group(2)
    before = group["n2"].core.view.number
    group.ring(1)
    group.ring(1, 2)
    reunited = group["n2"].core.view.number
    group.ring(2)
    assert [group["n2"].core.quorum.allows_writes(view) for view in (before, reunited)] == [False, True]


def test_a_view_does_not_gain_quorum_from_peers_that_are_already_in_the_next_view():
    group = Group(running=(2,))
    group.ring(2)
    ring = group.ring(1, 2, 3, quorate=None)
    group.votequorum(ring, quorate=True, at=(1, 3))
    for number in (1, 3):
        group.start(number, flush=False)
    group.run(TOKEN_MS)
    assert (group["n1"].names, group["n1"].core.quorum.quorate) == ("n1 n2 n3", True)
    assert (group["n2"].names, group["n2"].core.quorum.quorate) == ("n2", False)
    group.votequorum(ring, quorate=True, at=(2,))
    assert (group["n2"].names, group["n2"].core.quorum.quorate) == ("n1 n2 n3", True)
