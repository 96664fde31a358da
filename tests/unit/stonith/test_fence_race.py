"""The two nodes of a partitioned pair never take their turns together, and count them from the device's answer."""

from itertools import product

import pytest

from stonith.device import Device, TopologyLevel
from stonith.events import DevicesChanged, Race
from stonith.fence_race import turn_in_race
from tests.unit.stonith.bench import METADATA, Bench, static

FIRST = Race(12_000, 1500, runs_more=True)
SECOND = Race(12_000, 1500, runs_more=False)
DELAYS = (
    {}, {"pcmk_delay_base": "0"}, {"pcmk_delay_base": "2s"}, {"pcmk_delay_base": "5s"}, {"delay": "5"},
    {"pcmk_delay_max": "30s"}, {"pcmk_delay_base": "n1:5s;n2:10s"}, {"pcmk_delay_base": "3s", "delay": "2"},
)  # fmt: skip


def waits(me, race, of_n1=None, of_n2=None, priority_ms=0):
    """Return the shortest and the longest wait of a node."""
    devices = {"n1": static("one", "n1", **of_n1 or {}), "n2": static("two", "n2", **of_n2 or {})}
    target = "n2" if me == "n1" else "n1"
    fencing = DevicesChanged(tuple(devices.values()))
    draws = devices[target].delay_range_ms(target)
    return [turn_in_race(race, fencing, me, target, [devices[target]], each, priority_ms).wait_ms for each in draws]


def test_turns_are_a_race_delay_apart_with_any_delays():
    for case in product(DELAYS, DELAYS, ((FIRST, SECOND), (SECOND, FIRST)), (0, 1000, 5000, 60_000)):
        of_n1, of_n2, (on_n1, on_n2), priority_ms = case
        one = waits("n1", on_n1, of_n1, of_n2, priority_ms)
        two = waits("n2", on_n2, of_n1, of_n2)
        assert min(one) - max(two) >= 5000 or (min(two) - max(one) >= 5000 and not priority_ms), case


@pytest.mark.parametrize("delay", [{"pcmk_delay_base": "15s"}, {"delay": "15"}])
def test_a_configured_delay_outranks_the_resource_count(delay):
    assert (waits("n1", SECOND, delay), waits("n2", FIRST, delay)) == ([1500] * 2, [16_500] * 2)


def test_nodes_that_may_both_be_second_take_different_turns():
    disputed = Race(12_000, 1500, runs_more=False, is_disputed=True)
    assert [waits(*each)[0] for each in (("n2", SECOND), ("n1", disputed), ("n2", disputed))] == [6500, 11_500, 16_500]


def racing(race, *devices, levels=(), metadata=METADATA):
    bench = Bench(now=0)
    bench.configure(*devices or (static("ipmi"),), levels=levels, metadata=metadata)
    bench.lose("off", race=race)
    return bench


def acts_at(bench, status=0):
    """Answer all queries at once, and return the time of the `off` call."""
    for _ in range(200):
        if not bench.runs():
            bench.wait()
        elif bench.run().action == "off":
            return bench.now
        else:
            bench.answer(status if bench.run().action == "status" else 0)
    raise AssertionError("the job never acts")


@pytest.mark.parametrize(
    ("race", "answer_at", "off_at"),
    [(FIRST, 0, 1500), (SECOND, 0, 6500), (FIRST, 9000, 12_500), (SECOND, 5000, 19_500)],
)
def test_the_turn_counts_from_the_answer(race, answer_at, off_at):
    bench = racing(race)
    bench.now = answer_at
    assert acts_at(bench) == off_at


def test_an_outage_during_the_wait_restarts_it():
    bench = racing(SECOND)
    bench.answer(0)
    bench.wait()
    bench.now += 5000
    assert acts_at(bench) == 7000 + 6500 + 8000


def test_an_unreachable_device_gets_no_command_and_a_retry_stays_second():
    bench = racing(SECOND)
    bench.answer(1)
    bench.answer(1, errors="Connection timed out")
    assert (bench.runs(), [each.ok for each in bench.done()]) == ([], [False])
    bench.now = 21_000
    bench.lose("off", race=FIRST)
    assert acts_at(bench) == 21_000 + 6500 + 40_000


def test_the_next_level_does_not_wait_longer_for_a_dead_bmc():
    levels = (TopologyLevel("n2", 1, ("ipmi",)), TopologyLevel("n2", 2, ("pdu",)))
    bench = racing(SECOND, static("ipmi"), static("pdu"), levels=levels)
    bench.now = 40_000
    bench.answer(1)
    bench.answer(1)
    assert (acts_at(bench), bench.run().device) == (46_500, "pdu")


def test_a_failed_command_waits_for_its_turn_again():
    bench = racing(SECOND)
    acts_at(bench)
    bench.answer(1)
    assert acts_at(bench) == 13_000


def test_agents_without_a_working_status_still_fence():
    assert acts_at(racing(SECOND), status=1) == 8500
    assert acts_at(racing(SECOND, metadata=METADATA.replace('<action name="status"/>', ""))) == 6500


def test_only_configured_delays_apply_to_a_target_that_is_off():
    assert acts_at(racing(SECOND), status=2) == 0
    bench = racing(SECOND, static("ipmi", delay="3"))
    assert (acts_at(bench, status=2), bench.run().parameters["delay"]) == (3000, "0")


def test_one_outlet_that_is_off_does_not_end_the_race():
    bench = racing(SECOND, static("a"), static("b"), levels=(TopologyLevel("n2", 1, ("a", "b")),))
    assert acts_at(bench, status=2) == 6500


def test_the_turn_follows_a_level_that_only_listens():
    levels = (TopologyLevel("n2", 1, ("kdump",)), TopologyLevel("n2", 2, ("ipmi",)))
    kdump = Device("kdump", "fence_kdump", {"pcmk_host_list": "n2", "pcmk_off_retries": "1"})
    bench = racing(SECOND, kdump, static("ipmi"), levels=levels)
    assert (acts_at(bench), bench.run().device) == (0, "kdump")
    bench.answer(1)
    assert (acts_at(bench), bench.run().device) == (6500, "ipmi")
