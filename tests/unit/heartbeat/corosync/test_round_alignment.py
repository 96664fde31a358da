"""Idle nodes send few status messages, and send them together, without detecting a hung peer later."""

from itertools import pairwise, product

import pytest

from heartbeat.corosync.events import GroupDelivered
from heartbeat.corosync.membership import SILENT_TURNS
from heartbeat.corosync.messages import Goodbye, Silent, Standing
from heartbeat.corosync.node import TURN_TIMER
from heartbeat.corosync.timeouts import KEEPALIVES_IN_TOKEN
from heartbeat.events import ControllerSaid
from heartbeat.messages import StillHere
from tests.unit.heartbeat.corosync.group import STEP_MS, TOKEN_MS, Group

INTERVAL_MS = TOKEN_MS // KEEPALIVES_IN_TOKEN


def staggered(*offsets_ms):
    group = Group(len(offsets_ms))
    group.run(TOKEN_MS)
    for node, offset_ms in zip(group, offsets_ms, strict=True):
        node.timers[TURN_TIMER] += offset_ms
    return group


def send_times(group, duration_ms, after_step=lambda: None):
    """Run the group, and return the times at which each node sent a status message."""
    times = {node.name: [] for node in group}
    for _ in range(duration_ms // STEP_MS):
        before = [len(node.said(Standing)) for node in group]
        group.run(STEP_MS)
        after_step()
        for node, count in zip(group, before, strict=True):
            times[node.name] += [group.now] * (len(node.said(Standing)) - count)
    return times


def repeat_status(sender, receiver):
    receiver.give(GroupDelivered(sender.process, sender.said(Standing)[-1]))


def test_staggered_nodes_come_to_send_together_twice_per_token_timeout():
    for offsets_ms in product(range(0, 2 * INTERVAL_MS, 3 * STEP_MS), repeat=2):
        group = staggered(0, *offsets_ms)
        group.run(2 * TOKEN_MS)
        times = send_times(group, TOKEN_MS + 2 * STEP_MS)
        assert times["n1"] == times["n2"] == times["n3"], offsets_ms
        assert len(times["n1"]) == 2


@pytest.mark.parametrize("phase_ms", range(0, 2 * INTERVAL_MS, STEP_MS))
def test_status_messages_accompany_the_keepalive_of_the_dc(phase_ms):
    group = staggered(0, 0)
    group.run(phase_ms)
    for _ in range(3):
        group["n1"].send(b"keepalive")
        group.flush()
        between = send_times(group, TOKEN_MS)
        assert between["n1"] == between["n2"] == [group.now - TOKEN_MS // 2 + STEP_MS]


def test_busy_controllers_cause_no_additional_status_messages():
    group = staggered(0, 0)
    assert len(send_times(group, 5 * TOKEN_MS, lambda: group["n1"].send(b"update"))["n2"]) in (9, 10)


@pytest.mark.parametrize("is_hurried", [False, True], ids=["idle", "frequent messages of a third node"])
@pytest.mark.parametrize("phase_ms", range(0, 2 * INTERVAL_MS, 2 * STEP_MS))
def test_a_hung_peer_is_excluded_eight_to_nine_intervals_after_its_last_message(phase_ms, is_hurried):
    group = staggered(0, 0, 0)
    watcher, third, hung = group
    group.run(phase_ms)
    hung.send(b"last")
    hung.hangs = True
    group.flush()
    send_times(group, SILENT_TURNS * INTERVAL_MS - STEP_MS, lambda: is_hurried and repeat_status(third, watcher))
    assert not watcher.said(Silent) + third.said(Silent)
    group.run(INTERVAL_MS)
    assert watcher.names == "n1 n2"


def test_a_node_keeps_pace_with_a_busy_peer_that_sends_every_interval():
    group = staggered(0, 0)
    times = send_times(group, 2 * TOKEN_MS, lambda: group.now % INTERVAL_MS or repeat_status(*group))["n2"]
    assert {later - earlier for earlier, later in pairwise(times)} == {INTERVAL_MS}


def test_the_full_rate_resumes_as_soon_as_the_node_is_not_idle():
    group = staggered(0, 0)
    group["n1"].send(b"keepalive")
    group.flush()
    group["n1"].give(ControllerSaid(StillHere(self_resets=True)))
    assert len(send_times(group, TOKEN_MS)["n1"]) == KEEPALIVES_IN_TOKEN


@pytest.mark.parametrize("has_watchdog", [True, False], ids=["own watchdog", "acknowledgements for peers"])
def test_rounds_stay_staggered_for_watchdog_fencing(has_watchdog):
    group = Group(3)
    for node in group:
        if has_watchdog:
            node.core.watchdog_set(3 * TOKEN_MS)
        else:
            node.give(ControllerSaid(StillHere(self_resets=True)))
    group.run(TOKEN_MS)
    for node, offset_ms in zip(group, (0, 100, 200), strict=True):
        node.timers[TURN_TIMER] += offset_ms
    group.run(2 * TOKEN_MS)
    assert len({at for (at,) in send_times(group, INTERVAL_MS).values()}) == 3


def test_no_round_starts_after_the_leave_announcement():
    group = staggered(0, 0)
    leaving, peer = group
    group.run(INTERVAL_MS - STEP_MS)
    leaving.stop()
    before = leaving.said(Standing)
    repeat_status(peer, leaving)
    assert leaving.said(Goodbye)
    assert leaving.said(Standing) == before
