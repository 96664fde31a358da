"""Agreement on views on top of Corosync's closed process group (CPG) events."""

import pytest

from heartbeat.corosync.events import (
    CorosyncEnded,
    CorosyncPaused,
    Departure,
    GroupChanged,
    GroupDelivered,
    JoinGroup,
    LeaveGroup,
)
from heartbeat.corosync.messages import Goodbye, Process, Silent, Standing
from heartbeat.events import ControllerSaid, DurableState, Paused
from heartbeat.messages import Member, NodesEmptying, StillHere, ViewInstalled, ViewLost
from heartbeat.supervision.events import TellExecutor, ToController
from ipc.supervision import ViewState
from tests.unit.heartbeat.corosync.group import DEADTIME_MS, INITDEAD_MS, TOKEN_MS, Group

SILENT_MS = 3 * TOKEN_MS


def test_nodes_that_start_together_install_one_view_and_keep_it():
    group = Group()
    group.run(10 * DEADTIME_MS)
    assert [[each.view for each in node.told(ViewInstalled)] for node in group] == [[group["n1"].core.view]] * 3
    assert group["n1"].names == "n1 n2 n3"


def test_first_view_waits_initdead_for_a_node_that_runs_only_corosync():
    group = Group(running=(1, 2))
    group.run(INITDEAD_MS - 100)
    assert group["n1"].names == ""
    group.run(200)
    assert group["n1"].names == "n1 n2"
    assert group["n1"].core.quorum.quorate


def started_without_the_last(size):
    """The others have quorum: as a majority, or by a device."""
    group = Group(size)
    for node in list(group):
        group.dies(node)
    early = range(1, size)
    group.ring(*early)
    for number in early:
        group.start(number, flush=False)
    group.flush()
    return group


@pytest.mark.parametrize("size", [2, 3])
def test_first_quorum_waits_initdead_for_a_node_without_corosync(size):
    group = started_without_the_last(size)
    group.run(INITDEAD_MS - TOKEN_MS)
    quorum = group["n1"].core.quorum
    assert (quorum.quorate, quorum.why) == (False, f"waiting for n{size}, which may be starting")
    group.run(2 * TOKEN_MS)
    assert group["n1"].core.quorum.quorate


@pytest.mark.parametrize("size", [2, 3])
def test_startup_wait_ends_when_the_last_node_joins(size):
    group = started_without_the_last(size)
    group.run(TOKEN_MS)
    group.ring(*range(1, size + 1))
    group.start(size)
    assert [node.core.quorum.quorate for node in group] == [True] * size


def test_node_joins_a_quorate_cluster_without_waiting():
    group = Group(4, running=(1, 2))
    group.run(INITDEAD_MS + TOKEN_MS)
    assert group.start(3).core.quorum.quorate


def test_view_is_installed_when_all_proposals_have_arrived():
    group = Group()
    group.loses = lambda sender, receiver, _: (sender.name, receiver.name) == ("n2", "n1")
    group.ring(1, 2)
    assert (group["n1"].names, group["n2"].names) == ("n1 n2 n3", "n1 n2")
    group.loses = lambda *_: False
    group.run(TOKEN_MS // 2)
    assert group["n1"].core.view == group["n2"].core.view


def test_another_ring_of_the_same_nodes_is_another_view():
    group = Group()
    before = group["n1"].core.view
    group.ring(1, 2, 3)
    assert group["n1"].core.view.number > before.number
    assert group["n1"].change == ((), ())


def test_view_number_exceeds_all_reservations_and_is_persisted_first():
    group = Group(running=(1, 2))
    group.run(INITDEAD_MS + 100)
    one = group["n1"]
    one.disk_hangs = True
    group.start(3, DurableState(generation=7, voted=500))
    assert max(each.proposal.number for each in one.said(Standing) if each.proposal) <= one.disk.voted < 500
    assert group["n3"].names == ""
    one.disk_hangs = False
    group.flush()
    assert 500 < group["n3"].core.view.number <= one.disk.voted


def test_the_view_after_a_loss_does_not_wait_for_the_disk():
    group = Group()
    group["n1"].disk_hangs = True
    group.ring(1, 2)
    assert group["n1"].change == ((), ("n3",))


def test_executor_receives_the_view_before_the_controller():
    node = Group()["n1"]
    view = node.told(ViewInstalled)[0]
    state = TellExecutor(ViewState(view.view.number, node.core.me.generation))
    assert node.effects.index(state) < node.effects.index(ToController(view))


def test_node_from_an_intervening_view_is_lost_and_rejoins():
    group = Group()
    group.ring(1, 2)
    group.ring(1, 2, 3)
    assert group["n3"].names == "n1 n2 n3"
    assert group["n3"].change == ((), ("n1", "n2"))


def test_peer_that_installed_a_locally_skipped_view_is_not_lost():
    group = Group()
    group.votequorum(group.ring(1, 2, 3, quorate=None), quorate=True, at=(2, 3))
    assert group["n1"].core.view != group["n2"].core.view
    group.ring(1, 2, 3)
    assert [node.change for node in group] == [((), ())] * 3


# ghosts, and daemons that hang


def test_a_member_of_the_group_that_the_ring_has_lost_is_not_waited_for():
    group = Group()
    group.ghosts = [Process(3, 7)]
    group.ring(1, 2)
    assert group["n1"].names == "n1 n2"


def test_stale_group_member_is_awaited_once_with_a_timeout():
    group = Group(4, running=(1, 2))
    group.run(INITDEAD_MS + TOKEN_MS)
    before = group["n1"].core.view
    group.ghosts = [Process(4, 7)]
    group.ring(1, 2, 3, 4)
    assert group["n1"].core.view == before
    group.run(SILENT_MS)
    assert group["n1"].core.view.number > before.number
    assert group.start(3).names == "n1 n2 n3"


def test_stale_group_member_does_not_keep_a_dead_daemon_in_the_view():
    group = Group()
    group.ghosts = [Process(3, 7)]
    group.ring(1, 2, 3)
    group.dies(group["n3"])
    assert not group["n1"].core._views.is_settled  # noqa: SLF001
    group.run(SILENT_MS)
    assert group["n1"].change == ((), ("n3",))


def test_daemon_with_the_id_of_a_stale_member_joins_in_its_next_incarnation():
    group = Group()
    group.ghosts = [group["n3"].process]
    group.ring(1, 2)
    group.run(SILENT_MS)
    group.ring(3, quorate=False)
    group.ghosts, life = [], group["n3"].core.me
    group.ring(1, 2, 3)
    assert [node.names for node in group] == ["n1 n2 n3"] * 3
    assert group["n3"].core.me > life


def test_a_daemon_that_hangs_is_lost_although_it_stays_in_the_group():
    group = Group()
    group["n3"].hangs = True
    group.run(TOKEN_MS)
    assert group["n1"].names == "n1 n2 n3"
    group.run(SILENT_MS - TOKEN_MS)
    assert group["n1"].change == ((), ("n3",))


def test_responsive_member_that_sends_no_proposal_is_lost():
    group = Group(running=(1, 2))
    group.run(INITDEAD_MS + 100)
    group["n2"].disk_hangs = True
    group.start(3, DurableState(voted=500))
    group.run(SILENT_MS)
    assert (group["n1"].names, group["n2"].names) == ("n1 n3", "")


def test_no_member_is_suspected_while_the_ring_is_stalled():
    group = Group()
    before = group["n1"].core.view
    group.stands_still = True
    group.run(DEADTIME_MS + TOKEN_MS)
    group.stands_still = False
    group.run(SILENT_MS)
    assert [node.core.view for node in group] == [before] * 3


def test_first_accuser_stays_after_mutual_accusations():
    group = Group(2)
    one, other = group
    life = one.core.me
    for node in group:
        node.give(GroupDelivered(one.process, Silent((other.process,))))
        node.give(GroupDelivered(other.process, Silent((one.process,))))
    assert (one.core.me, other.core.me) == (life, None)


# new lives


def begins_anew(node):
    """It has left the group and told that, and says nothing before the next life is on disk."""
    life = node.said(Standing)[-1].sender
    assert node.told(ViewLost)
    assert node.core.me is None or node.core.me > life
    assert LeaveGroup() in node.effects


@pytest.mark.parametrize("pause", [Paused, CorosyncPaused])
def test_paused_node_discards_queued_events(pause):
    group = Group()
    one, paused = group["n1"], group["n3"]
    one.send(b"start it")
    paused.disk_hangs = True
    paused.give(pause(TOKEN_MS + 1))
    group.run(TOKEN_MS)
    begins_anew(paused)
    assert (paused.payloads, paused.effects.count(JoinGroup())) == ([], 1)
    assert one.change == ((), ("n3",))
    paused.disk_hangs = False
    group.flush()
    assert Member("n3", 2) in one.core.view.members


def test_node_reported_as_departed_starts_a_new_incarnation():
    group = Group()
    node = group["n3"]
    node.give(GroupChanged(tuple(each.process for each in group), (Departure(node.process, "nodedown"),)))
    begins_anew(node)


def test_corosync_pause_starts_a_new_incarnation():
    node = Group()["n3"]
    node.give(CorosyncPaused(TOKEN_MS + 1))
    begins_anew(node)


def test_a_node_whose_ring_is_stuck_gives_its_view_up_within_two_deadtimes():
    group = Group()
    group.stands_still = True
    group.run(2 * DEADTIME_MS)
    begins_anew(group["n1"])


@pytest.mark.parametrize("is_stuck", [True, False])
def test_a_hung_peer_does_not_extend_the_limit_for_leaving_an_outdated_view(is_stuck):
    group = Group()
    group["n2"].hangs = True
    group.ring(1, 2)
    group.run(TOKEN_MS)
    group.stands_still = is_stuck
    group.run(2 * DEADTIME_MS - TOKEN_MS)
    assert (group["n1"].names, bool(group["n1"].told(ViewLost))) == (("", True) if is_stuck else ("n1", False))


@pytest.mark.parametrize(("waits_ms", "lives"), [(25_000, True), (35_000, False)])
def test_a_new_ring_may_wait_for_its_quorum_device_as_long_as_corosync_does(waits_ms, lives):
    group = Group(2, device_ms=30_000)
    group.stands_still = True
    group.run(DEADTIME_MS)
    ring = group.ring(1, quorate=None)
    group.run(waits_ms)
    group.stands_still = False
    group.votequorum(ring, quorate=True)
    group.flush()
    assert group["n1"].names == "n1"
    assert (not group["n1"].told(ViewLost), group["n1"].core.quorum.config_writes) == (lives, lives)
    assert group["n2"].told(ViewLost), "without a new ring nothing says that Corosync runs"


# process or machine


def test_clean_leave_requires_an_announcement_delivered_before_leaving_the_group():
    group = Group()
    node = group["n3"]
    node.stop()
    assert node.said(Goodbye)
    assert (LeaveGroup() in node.effects, node.end) == (False, None)
    group.flush()
    assert (group["n1"].change, node.end.code) == ((("n3",), ()), 0)


def test_undeliverable_leave_announcement_does_not_block_shutdown():
    group = Group()
    group.stands_still = True
    group["n3"].stop()
    group.run(2 * DEADTIME_MS)
    assert group["n3"].end.code == 0


@pytest.mark.parametrize("reason", ["leave", "procdown", "nodedown"])
def test_node_that_leaves_unannounced_is_lost(reason):
    group = Group()
    node = group["n3"]
    node.hangs, node.in_group = True, False
    group.tell_group(node, Departure(node.process, reason))
    group.flush()
    assert group["n1"].change == ((), ("n3",))


def test_without_fencing_a_crashed_node_is_reported_as_draining_before_it_is_lost():
    group = Group()
    one = group["n1"]
    one.give(ControllerSaid(StillHere(fencing=False)))
    group.dies(group["n3"])
    assert one.told(NodesEmptying | ViewInstalled)[-2] == NodesEmptying(("n3",))


def test_corosync_exit_stops_the_node_uncleanly():
    node = Group()["n1"]
    node.give(CorosyncEnded("connection reset"))
    assert (node.end.code, node.said(Goodbye)) == (1, [])


def test_node_leaving_resources_running_blocks_joins_and_leaves_cleanly():
    group = Group(running=(1, 2))
    group.run(INITDEAD_MS + 100)
    group["n2"].get_ready_to_stop("db")
    assert group.start(3).names == ""
    group["n2"].end_executor()
    group.flush()
    assert (group["n1"].names, group["n1"].change) == ("n1 n3", (("n2",), ()))


def test_node_leaving_resources_running_leaves_uncleanly_if_a_peer_may_have_joined():
    group = Group()
    group.ring(1, 2)
    group.ring(3, quorate=False)
    group.votequorum(group.ring(1, 2, 3, quorate=None), quorate=True, at=(1, 3))
    assert (group["n2"].names, group["n3"].names) == ("n1 n2", "n1 n2 n3")
    group["n2"].stop("db")
    group.flush()
    assert group["n3"].change == ((), ("n2",))


def test_node_leaving_resources_running_does_not_rejoin_after_a_pause():
    group = Group()
    group["n3"].get_ready_to_stop("db")
    group["n3"].give(Paused(TOKEN_MS + 1))
    group.run(TOKEN_MS)
    assert group["n1"].names == "n1 n2"
