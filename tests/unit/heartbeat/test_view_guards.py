"""Stale votes, stale proposals and restarted peers must not produce or preserve a view."""

import pytest

from heartbeat.events import DatagramReceived
from heartbeat.messages import View
from heartbeat.packets import Accept, Heartbeat, Propose, Refuse, ViewId
from ipc.supervision import ExecutorState
from tests.unit.heartbeat.cluster import SETTINGS, Cluster
from tests.unit.heartbeat.test_agreement import NOW, A, B, agreed, node
from tests.unit.heartbeat.test_membership import running


def test_late_vote_for_an_earlier_proposal_is_ignored():
    agreement, _ = node()
    agreement.propose((A, B), (0, 0), NOW)
    agreement.forget_ballot()
    agreement.propose((A, B), (0, 0), NOW)

    assert not agreed(agreement.accepted(Accept(B, ViewId(1, "a"))))
    assert agreed(agreement.accepted(Accept(B, ViewId(2, "a"))))


def test_first_view_waits_for_a_reachable_peer_that_is_not_ready():
    cluster = Cluster(["a", "b"])
    cluster.hosts["b"].executor = ExecutorState(empty=False, settled=False)
    cluster.boot()

    cluster.run(SETTINGS.initdead_ms - 100)
    assert cluster.view("a") is None
    cluster.run(200)
    assert cluster.members("a") == ("a",)


def test_peer_that_restarts_right_after_a_view_is_replaced_at_once():
    cluster = Cluster(["a", "b"])
    cluster.boot()
    for _ in range(1000):
        if not cluster.in_one_view():
            cluster.run(1)
    old = cluster.view("a").members[1]

    cluster.crash("b")
    cluster.boot("b")
    cluster.run(50)

    assert old not in cluster.view("a").members


@pytest.mark.parametrize(("is_current", "answer"), [(True, Accept), (False, Refuse)])
def test_proposal_must_name_the_voters_current_view(is_current, answer):
    cluster = running("a", "b")
    view, sent = cluster.view("b"), []
    cluster.network.swallows = lambda _sender, _receiver, packet: sent.append(packet)
    origins = (view.number, view.number if is_current else 0)

    proposal = Propose(view.members[0], View(view.number + 1, "a", view.members), origins)
    cluster.give("b", DatagramReceived(proposal, "eth0"))

    assert [type(packet) for packet in sent if not isinstance(packet, Heartbeat)] == [answer]
