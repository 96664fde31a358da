"""Recommending a deadtime from measurements, and applying it without losing a node."""

import pytest

from crmd.messages import FilesChanged
from heartbeat.config.ha_cf_editing import with_times
from heartbeat.file_changes import MeasuredDay, SetTimes, TimesNow
from manage.stack.native.heartbeat_timing import keepalive_for, missing_ms, propose, set_times


def node(*days, keepalive_ms=500, deadtime_ms=3000):
    return TimesNow(keepalive_ms, deadtime_ms, days)


def test_deadtime_is_four_times_the_longest_pause():
    nodes = {
        "a": node(MeasuredDay(1, 3_000_000, 130), MeasuredDay(2, 600_000, 25)),
        "b": node(MeasuredDay(2, 60_000, 40)),
    }

    assert propose(nodes).deadtime_ms == 550
    assert propose(nodes).why == "4 times the longest process pause (130 ms) measured on a"
    assert missing_ms(nodes) == 3_540_000


def test_network_latency_counts_like_a_pause():
    proposal = propose({"a": node(MeasuredDay(1, 1, 21, 0, 80_200, "b"))})

    assert (proposal.deadtime_ms, proposal.why) == (350, "4 times the round trip of 81 ms from a to b")


@pytest.mark.parametrize(("count", "deadtime_ms", "keepalive_ms"), [(2, 150, 20), (100, 2800, 400)])
def test_stable_nodes_get_the_minimum_timeouts_for_the_cluster_size(count, deadtime_ms, keepalive_ms):
    proposal = propose({f"n{number}": node(MeasuredDay(1, 1, 21)) for number in range(count)})

    assert (proposal.deadtime_ms, keepalive_for(proposal.deadtime_ms)) == (deadtime_ms, keepalive_ms)


@pytest.mark.parametrize(
    ("deadtime_ms", "pause_ms", "proposed_ms"),
    [(12_000, 20, 12_000), (30_000, 20, 12_000), (10_000, 20, 10_000), (12_000, 5000, 20_000)],
)
def test_quiet_measurements_do_not_remove_the_tolerance_of_outages(deadtime_ms, pause_ms, proposed_ms):
    assert propose({"a": node(MeasuredDay(1, 1, pause_ms), deadtime_ms=deadtime_ms)}).deadtime_ms == proposed_ms


class Members:
    def __init__(self):
        self.steps = []

    def change_files(self, change):
        self.steps.append(change)
        return FilesChanged(0, (), ())


@pytest.mark.parametrize(
    ("before", "deadtime_ms", "steps"),
    [
        ([(2000, 30_000)], 150, [(20, 30_000), (20, 150)]),
        ([(20, 150)], 30_000, [(20, 30_000), (2000, 30_000)]),
        ([(20, 30_000), (20, 150)], 7000, [(20, 30_000), (1000, 7000)]),
    ],
)
def test_heartbeats_come_faster_before_deadtime_shrinks_and_slower_after_it_has_grown(before, deadtime_ms, steps):
    members = Members()
    set_times(members, {str(pair): TimesNow(*pair, ()) for pair in before}, deadtime_ms)

    assert members.steps == [SetTimes(*step) for step in steps]


@pytest.mark.parametrize(
    ("text", "changed"),
    [
        ("keepalive 2 # slow\r\nnode a\r\n", "keepalive 20ms # slow\r\ndeadtime 3\r\nnode a\r\n"),
        (
            "\tDEADTIME\t6-----dead\n#keepalive 1\nnode a",
            "\tDEADTIME\t3-----dead\nkeepalive 20ms\n#keepalive 1\nnode a",
        ),
        ("node a", "node a\nkeepalive 20ms\ndeadtime 3\n"),
        ("deadtime 9\nkeepalive 1  \ndeadtime 8", "deadtime 3\nkeepalive 20ms  \ndeadtime 3"),
    ],
)
def test_other_ha_cf_lines_are_unchanged(text, changed):
    assert with_times(text, {"keepalive": 20, "deadtime": 3000}) == changed
