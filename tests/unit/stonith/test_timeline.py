"""The start delay and the estimate allow for every wait before a node counts as fenced."""

import pytest

from stonith.device import Device, TopologyLevel
from stonith.events import DevicesChanged
from stonith.sbd import start_delay_of
from stonith.timeline import Layout, Timeline, race_delay_ms

PAIR, TRIO, WITH_QUORUM_DEVICE = Layout(3000, True), Layout(3000, False), Layout(6600, False, 30_000)
BMC, KDUMP = Device("bmc", "fence_ipmilan", {}), Device("kdump", "fence_kdump", {"timeout": "10"})


def sbd(**parameters):
    return Device("sbd", "fence_sbd", parameters)


def timeline(layout, *devices, priority_s=0, msgwait_s=30, watchdog_ms=0):
    levels = tuple(TopologyLevel("n1", index, (each.id,)) for index, each in enumerate(devices, 1))
    fencing = DevicesChanged(devices[::-1], levels, watchdog_ms=watchdog_ms)
    return Timeline(layout, fencing, 60_000, 1000 * priority_s, msgwait_s)


def expected_s(times, *, wins_race=True, last_ms=0):
    has_priority = bool(times.priority_delay_ms)
    return (
        times.expected_ms("n1", "n2", has_priority=has_priority, wins_race=wins_race, answer_ms=0, last_ms=last_ms)
        / 1000
    )


@pytest.mark.parametrize(
    ("times", "start_delay_s", "fencing_s"),
    [
        pytest.param(timeline(PAIR, sbd()), 54, 45.5, id="pair"),
        pytest.param(timeline(TRIO, sbd()), 38, 30, id="three nodes"),
        pytest.param(timeline(WITH_QUORUM_DEVICE, sbd()), 72, 30, id="quorum device"),
        pytest.param(timeline(Layout(30_000, True), sbd(), msgwait_s=120), 171, 135.5, id="Azure"),
        pytest.param(timeline(PAIR, sbd(pcmk_delay_max="30s"), priority_s=60), 128, 105, id="version 1.0.0"),
        pytest.param(timeline(PAIR, sbd(pcmk_delay_base="n1:20s")), 74, 50, id="fixed delay"),
        pytest.param(timeline(TRIO, sbd(delay="7")), 45, 37, id="agent delay"),
        pytest.param(timeline(TRIO, KDUMP, sbd()), 58, 50, id="after kdump"),
        pytest.param(timeline(PAIR, BMC, sbd()), 132, 0, id="after a BMC"),
    ],
)
def test_start_delay_and_estimate(times, start_delay_s, fencing_s):
    assert (times.start_delay_s(["n1", "n2"]), expected_s(times)) == (start_delay_s, fencing_s)


def test_loser_of_a_race_is_fenced_without_delay():
    assert expected_s(timeline(PAIR, sbd()), wins_race=False) == 30


def test_last_fencing_counts_only_if_the_duration_is_unknown():
    cases = (timeline(TRIO, sbd()), timeline(TRIO, sbd(), msgwait_s=0), timeline(TRIO, BMC))
    assert [expected_s(each, last_ms=100_000) for each in cases] == [30, 100, 100]


@pytest.mark.parametrize(
    ("layout", "configured_ms", "wait_s"),
    [(TRIO, -1, 6), (TRIO, 1000, 6), (TRIO, 9000, 9), (WITH_QUORUM_DEVICE, -1, 74)],
)
def test_watchdog_fencing_takes_at_least_two_watchdog_timeouts(layout, configured_ms, wait_s):
    assert expected_s(timeline(layout, watchdog_ms=configured_ms)) == wait_s


def test_race_delay_exceeds_the_keepalive():
    assert [race_delay_ms(1000 * each) for each in (1, 12, 30, 60)] == [5000, 5000, 8000, 13_000]


@pytest.mark.parametrize(("value", "delay_s"), [("no", 0), ("", 0), ("yes", 30), ("1", 30), ("45", 45), ("2min", 120)])
def test_start_delay_is_read_as_sbd_reads_it(value, delay_s):
    assert start_delay_of({"SBD_DELAY_START": value}, 30) == delay_s
