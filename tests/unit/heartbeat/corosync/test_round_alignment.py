"""Nodes send their periodic status messages together, without changing how silence is measured."""

from itertools import pairwise, product

import pytest

from heartbeat.corosync.events import GroupDelivered
from heartbeat.corosync.membership import SILENT_TURNS
from heartbeat.corosync.messages import Goodbye, Standing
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


def test_staggered_nodes_come_to_send_together_once_per_interval():
    for offsets_ms in product(range(0, INTERVAL_MS, STEP_MS), repeat=2):
        group = staggered(0, *offsets_ms)
        group.run(2 * TOKEN_MS)
        times = send_times(group, TOKEN_MS)
        assert times["n1"] == times["n2"] == times["n3"], offsets_ms
        assert len(times["n1"]) == KEEPALIVES_IN_TOKEN


def test_frequent_peer_messages_shorten_the_silence_limit_by_at_most_one_interval():
    group = staggered(0, 0)
    times = send_times(group, 10 * TOKEN_MS, lambda: repeat_status(group["n2"], group["n1"]))["n1"]
    assert max(later - earlier for earlier, later in pairwise(times)) <= INTERVAL_MS
    spans_ms = [later - earlier for earlier, later in zip(times, times[SILENT_TURNS:], strict=False)]
    assert min(spans_ms) >= (SILENT_TURNS - 1) * INTERVAL_MS


@pytest.mark.parametrize("has_watchdog", [True, False], ids=["own watchdog", "acknowledgements for peers"])
def test_rounds_stay_staggered_for_watchdog_fencing(has_watchdog):
    group = staggered(0, 100, 200)
    for node in group:
        if has_watchdog:
            node.core.watchdog_set(3 * TOKEN_MS)
        else:
            node.give(ControllerSaid(StillHere(self_resets=True)))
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
