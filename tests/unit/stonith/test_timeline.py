"""The start delay and the estimate allow for every wait before a node counts as fenced."""

import pytest
from msgspec.structs import replace

from stonith.device import Device, TopologyLevel
from stonith.events import DevicesChanged
from stonith.fence_race import DeviceSpeed
from stonith.sbd import start_delay_of
from stonith.timeline import USUAL_AGENT, Layout, Timeline

PAIR, TRIO = Layout(3000, True, acknowledgement_age_ms=500), Layout(3000, False)
WITH_QUORUM_DEVICE = Layout(6600, False, 30_000, on_corosync=True)
RING_OF_TWO = Layout(19_800, True, acknowledgement_age_ms=9450, on_corosync=True)
BMC, KDUMP = Device("bmc", "fence_ipmilan", {}), Device("kdump", "fence_kdump", {"timeout": "10"})
HYPERVISOR = Device("host", "fence_virsh", {})


def sbd(**parameters):
    return Device("sbd", "fence_sbd", parameters)


def timeline(layout, *devices, priority_s=0, msgwait_s=30, watchdog_ms=0):
    levels = tuple(
        TopologyLevel(node, index, (each.id,)) for index, each in enumerate(devices, 1) for node in ("n1", "n2")
    )
    fencing = DevicesChanged(devices[::-1], levels, watchdog_ms=watchdog_ms)
    return Timeline(layout, fencing, 60_000, 1000 * priority_s, msgwait_s)


def measured(times, **power_off_ms):
    return replace(times, speed_of=lambda _, target: DeviceSpeed(USUAL_AGENT, 250, power_off_ms.get(target)))


def expected_s(times, failure="off", *, holder="n1", last_ms=0):
    has_priority = bool(times.priority_delay_ms)
    return times.expected_ms("n1", failure, peer="n2", holder=holder, has_priority=has_priority, last_ms=last_ms) / 1000


def fenced_after_s(times, failure, holder="n1"):
    return times.detection_ms("n1", failure) / 1000 + expected_s(times, failure, holder=holder)


@pytest.mark.parametrize(
    ("times", "start_delay_s", "fencing_s"),
    [
        pytest.param(timeline(PAIR, sbd()), 54, 46, id="pair"),
        pytest.param(timeline(RING_OF_TWO, sbd()), 80, 54.95, id="pair on Corosync"),
        pytest.param(timeline(TRIO, sbd()), 38, 30, id="three nodes"),
        pytest.param(timeline(WITH_QUORUM_DEVICE, sbd()), 72, 30, id="quorum device"),
        pytest.param(timeline(Layout(30_000, True), sbd(), msgwait_s=120), 171, 135.5, id="Azure"),
        pytest.param(timeline(PAIR, sbd(pcmk_delay_max="30s"), priority_s=60), 128, 105, id="version 1.0.0"),
        pytest.param(timeline(PAIR, sbd(), priority_s=10), 54, 46, id="short priority delay"),
        pytest.param(timeline(PAIR, sbd(pcmk_delay_base="n1:20s")), 58, 50, id="fixed delay"),
        pytest.param(timeline(TRIO, sbd(delay="7")), 45, 37, id="agent delay"),
        pytest.param(timeline(TRIO, KDUMP, sbd()), 58, 50, id="after kdump"),
        pytest.param(timeline(PAIR, BMC, sbd()), 132, 0, id="after a BMC"),
    ],
)
def test_start_delay_and_estimate(times, start_delay_s, fencing_s):
    assert (times.start_delay_s(["n1", "n2"]), expected_s(times)) == (start_delay_s, fencing_s)


@pytest.mark.parametrize("layout", [replace(PAIR, deadtime_ms=12_000), RING_OF_TWO])
def test_the_default_start_delay_of_release_1_2_still_outlasts_the_last_message(layout):
    former_s = layout.deadtime_ms / 1000 + 5 + 5 + 30
    assert timeline(layout, sbd()).last_message_s("n1", ["n1", "n2"]) <= former_s


def test_the_holder_of_the_lease_fences_without_a_random_delay():
    assert expected_s(timeline(PAIR, sbd(pcmk_delay_max="30s")), holder="n2") == 30


def test_a_hung_holder_is_fenced_sooner_if_the_device_of_its_peer_is_measured():
    pair = timeline(replace(PAIR, deadtime_ms=12_000), BMC)
    cases = measured(pair), measured(pair, n1=1000), measured(pair, n2=1000), measured(pair, n1=1000, n2=1000)
    assert [fenced_after_s(each, "hang") for each in cases] == [44.75, 45.5, 26.75, 27.5]
    assert fenced_after_s(measured(pair), "hang", holder="n2") == 12.25


@pytest.mark.parametrize(
    ("layout", "devices", "seconds"),
    [
        pytest.param(PAIR, [BMC], 2.45, id="BMC"),
        pytest.param(PAIR, [KDUMP, BMC], 2.45, id="no crash dump"),
        pytest.param(PAIR, [HYPERVISOR], 3.25, id="may have migrated"),
        pytest.param(RING_OF_TWO, [BMC], 20.05, id="Corosync"),
    ],
)
def test_a_node_that_is_switched_off_waits_for_no_lease(layout, devices, seconds):
    assert fenced_after_s(measured(timeline(layout, *devices, priority_s=60)), "off") == seconds


def test_a_reset_on_request_waits_for_neither_deadtime_nor_the_lease():
    assert fenced_after_s(measured(timeline(PAIR, HYPERVISOR, priority_s=60), n1=2000), "reset") == 3


def test_last_fencing_counts_only_if_the_duration_is_unknown():
    bmc = timeline(TRIO, BMC)
    cases = (timeline(TRIO, sbd()), timeline(TRIO, sbd(), msgwait_s=0), bmc, measured(bmc, n1=2000))
    assert [expected_s(each, "hang", last_ms=100_000) for each in cases] == [30, 100, 100, 2]


@pytest.mark.parametrize(
    ("layout", "configured_ms", "wait_s"),
    [(TRIO, -1, 6), (TRIO, 1000, 6), (TRIO, 9000, 9), (WITH_QUORUM_DEVICE, -1, 74)],
)
def test_watchdog_fencing_takes_at_least_two_watchdog_timeouts(layout, configured_ms, wait_s):
    assert expected_s(timeline(layout, watchdog_ms=configured_ms)) == wait_s


@pytest.mark.parametrize(("value", "delay_s"), [("no", 0), ("", 0), ("yes", 30), ("1", 30), ("45", 45), ("2min", 120)])
def test_start_delay_is_read_as_sbd_reads_it(value, delay_s):
    assert start_delay_of({"SBD_DELAY_START": value}, 30) == delay_s
