"""The fencer sends a power command only in a window of the lease, and only after its device has answered."""

import pytest
from msgspec.structs import replace

from heartbeat.lease_terms import TurnNeeds
from stonith.agent_metadata import parse_metadata
from stonith.device import Device, TopologyLevel
from stonith.events import DevicesChanged, FenceRequested, FencerMembers, KillAgent, PowerOffMeasured, Race
from stonith.fence_race import DeviceSpeed, lease_holder, turn_needs
from tests.unit.stonith.bench import (
    FIRST_CLOSES,
    FIRST_SLOT,
    METADATA,
    SECOND_OPENS,
    WALL,
    Bench,
    race,
    static,
)

HOLDER, OTHER = race(held=True), race(held=False)
IPMI = Device("ipmi", "fence_ipmilan", {"pcmk_host_list": "n2"})
KDUMP = Device("kdump", "fence_kdump", {"pcmk_host_list": "n2", "pcmk_off_retries": "1"})
TWO_OUTLETS = (TopologyLevel("n2", 1, ("a", "b")),)
BACK = FencerMembers(("n1", "n2"), (("n2", 1),))


def with_defaults(**defaults):
    parameters = "".join(
        f'<parameter name="{name}"><content default="{value}"/></parameter>' for name, value in defaults.items()
    )
    return METADATA.replace("<parameters>", f"<parameters>{parameters}")


def in_order(*names):
    return tuple(TopologyLevel("n2", index, (name,)) for index, name in enumerate(names, 1))


@pytest.mark.parametrize(
    ("of_n2", "running", "priorities", "holder"),
    [
        ({}, {}, {}, "n1"),
        ({}, {"n2": 1}, {}, "n2"),
        ({"pcmk_delay_base": "2s"}, {"n1": 5}, {}, "n2"),
        ({"pcmk_delay_max": "30s"}, {"n1": 5}, {}, "n2"),
        ({"delay": "5"}, {"n1": 5}, {}, "n2"),
        ({"delay": "5"}, {"n2": 5}, {"n1": 1}, "n1"),
    ],
)
def test_both_nodes_choose_the_holder_by_priority_delay_and_resources(of_n2, running, priorities, holder):
    fencing = DevicesChanged((static("one", "n1"), static("two", "n2", **of_n2)))
    assert {lease_holder(fencing, pair, running, priorities) for pair in (("n1", "n2"), ("n2", "n1"))} == {holder}


def needs(*devices, levels=(), metadata=METADATA, status_ms=300, power_off_ms=None, **more):
    speed = DeviceSpeed(parse_metadata(metadata), status_ms, power_off_ms)
    return turn_needs(DevicesChanged(devices, levels), "n2", lambda _: speed, timeout_ms=60_000, **more)


def test_the_gap_covers_a_stall_and_the_power_off():
    assert needs(IPMI).gap_ms == 28_500
    assert needs(IPMI, metadata=with_defaults(power_timeout=150)).gap_ms == 158_500
    assert needs(static("pdu", power_timeout="45")).gap_ms == 53_500
    assert needs(static("pdu", power_timeout="0")).gap_ms == 68_500
    assert needs(IPMI, power_off_ms=1500).gap_ms == 11_500
    assert needs(IPMI, static("pdu", power_timeout="45"), levels=in_order("pdu", "ipmi")).gap_ms == 53_500


def test_the_window_covers_slow_queries_earlier_outlets_and_configured_waits():
    assert needs(IPMI) == TurnNeeds(0, 0, 4000, 28_500)
    assert needs(IPMI, status_ms=5000).window_ms == 13_000
    assert needs(static("a"), static("b"), levels=TWO_OUTLETS, power_off_ms=1000).window_ms == 7000
    assert needs(KDUMP, IPMI, levels=in_order("kdump", "ipmi")).delay_ms == 60_000
    delayed = needs(static("pdu", pcmk_delay_base="5s", pcmk_delay_max="9s", delay="1"), priority_delay_ms=20_000)
    assert (delayed.delay_ms, delayed.longest_delay_ms) == (6000, 30_000)


def racing(race, *devices, levels=(), metadata=METADATA, action="off", now=0, **request):
    bench = Bench(now=now)
    bench.configure(*devices or (IPMI,), levels=levels, metadata=metadata)
    bench.lose(action, race=race, grace_ms=1500, **request)
    return bench


def acts_at(bench, status=0, query_ms=0):
    """Answer all queries, and return the time of the `off` call."""
    for _ in range(500):
        if not bench.runs():
            bench.wait()
        elif bench.run().action == "off":
            return bench.now
        else:
            bench.now += query_ms
            bench.answer(status if bench.run().action == "status" else 0)
    raise AssertionError("the job never acts")


@pytest.mark.parametrize(
    ("race", "requested_at", "off_at"),
    [(HOLDER, 0, 1500), (OTHER, 0, SECOND_OPENS), (HOLDER, 3500, FIRST_SLOT), (OTHER, 44_000, FIRST_SLOT)],
)
def test_a_command_waits_for_the_rejoin_and_for_a_window(race, requested_at, off_at):
    assert acts_at(racing(race, now=requested_at)) == off_at


def test_the_history_shows_the_wait_for_a_window():
    bench = racing(OTHER)
    bench.answer(0)
    assert bench.fencer.records()[0].reason.startswith("starts 30 s after the request")
    acts_at(bench)
    assert not bench.fencer.records()[0].reason


def test_a_slow_query_is_no_outage_and_does_not_use_up_the_window():
    assert acts_at(racing(OTHER), query_ms=8000) == SECOND_OPENS


def test_an_outage_of_the_device_gives_the_peer_new_time_to_rejoin():
    bench = racing(OTHER)
    bench.answer(0)
    bench.wait()
    bench.now = 35_000
    assert acts_at(bench) == 35_000 + 1500 + 8000


def test_an_unreachable_device_gets_no_command():
    bench = racing(HOLDER)
    bench.answer(1)
    bench.answer(1, errors="Connection timed out")
    assert (bench.runs(), [each.ok for each in bench.done()]) == ([], [False])


def test_an_agent_is_killed_when_the_window_closes_and_its_command_is_followed():
    bench = racing(HOLDER, action="reboot")
    acts_at(bench)
    run = bench.run().run
    assert bench.now + bench.run().timeout_ms == FIRST_CLOSES
    bench.wait("window")
    assert (bench.now, KillAgent(run) in bench.out, bench.run().action) == (FIRST_CLOSES, True, "status")
    bench.answer(0)
    bench.give(BACK)
    assert bench.fencer.resets == ("n2",)


def test_a_slow_device_is_confirmed_and_measured_after_the_window():
    bench = racing(HOLDER, action="reboot")
    acts_at(bench)
    bench.wait("window")
    bench.now = 9500
    bench.answer(2)
    assert bench.run().action == "off"
    bench.answer(0, "Success: Already OFF")
    assert PowerOffMeasured(IPMI, "n2", 8000) in bench.out
    assert (bench.run().action, [each.ok for each in bench.done()]) == ("on", [True])


def test_a_failed_command_is_repeated_only_in_a_window():
    bench = racing(HOLDER)
    acts_at(bench)
    bench.now = 4000
    bench.answer(1)
    assert acts_at(bench) == FIRST_SLOT


def test_the_second_outlet_needs_a_window_too():
    bench = racing(HOLDER, static("a"), static("b"), levels=TWO_OUTLETS)
    acts_at(bench)
    bench.now = FIRST_CLOSES
    bench.answer(0)
    assert (acts_at(bench), bench.run().device) == (FIRST_SLOT, "b")


def test_the_first_outlet_is_switched_on_again_if_the_node_returns_before_the_next_window():
    bench = racing(HOLDER, static("a"), static("b"), levels=TWO_OUTLETS)
    acts_at(bench)
    bench.now = FIRST_CLOSES
    bench.answer(0)
    bench.give(BACK)
    assert (bench.run().device, bench.run().action, [each.ok for each in bench.done()]) == ("a", "on", [False])


def test_a_power_on_that_keeps_failing_needs_no_window():
    bench = racing(HOLDER, action="reboot")
    acts_at(bench)
    bench.answer(0)
    for _ in range(2):
        bench.answer(1)
        bench.answer(1)
        bench.wait()
    assert bench.run().action == "on"


def test_a_reboot_in_one_call_begins_with_an_off_that_can_be_killed():
    pdu = static("pdu", pcmk_reboot_timeout="900")
    bench = racing(Race(None, is_first=True), pdu, metadata=with_defaults(power_wait=0), action="reboot")
    acts_at(bench)
    assert bench.run().timeout_ms == 900_000
    bench.answer(0)
    assert (bench.run().action, [each.ok for each in bench.done()]) == ("reboot", [True])
    bench.answer(1)
    bench.answer(1)
    assert not bench.runs()
    assert not bench.fencer.is_racing("n2", bench.now)


def test_the_lease_stays_in_use_until_a_command_can_no_longer_take_effect():
    bench = racing(HOLDER, static("switch", pcmk_off_retries="1", pcmk_off_action="reboot"))
    assert bench.fencer.is_racing("n2", bench.now)
    bench.answer(0)
    bench.wait()
    bench.answer(1)
    assert [each.ok for each in bench.done()] == [False]
    assert bench.fencer.is_racing("n2", bench.now + 28_499)
    assert not bench.fencer.is_racing("n2", bench.now + 28_500)


def test_a_race_without_a_command_releases_the_lease_at_once():
    bench = racing(OTHER)
    bench.give(BACK)
    assert not bench.fencer.is_racing("n2", bench.now)


def test_only_the_other_node_waits_for_a_random_delay():
    pdu = static("pdu", pcmk_delay_base="2s", pcmk_delay_max="40s")
    assert [acts_at(racing(each, pdu)) for each in (HOLDER, OTHER)] == [2000, 40_000]


def test_agents_without_a_working_status_still_fence():
    assert acts_at(racing(OTHER), status=1) == SECOND_OPENS
    assert acts_at(racing(OTHER, metadata=METADATA.replace('<action name="status"/>', ""))) == SECOND_OPENS


def test_a_target_that_is_off_needs_no_delay_and_is_not_measured():
    bench = racing(OTHER, static("pdu", delay="3"))
    assert (acts_at(bench, status=2), bench.run().parameters["delay"]) == (0, "0")
    bench.answer(0)
    assert not any(isinstance(each, PowerOffMeasured) for each in bench.out)


def test_one_outlet_that_is_off_does_not_end_the_race():
    assert acts_at(racing(OTHER, static("a"), static("b"), levels=TWO_OUTLETS), status=2) == SECOND_OPENS


def test_a_level_that_only_listens_needs_no_window():
    bench = racing(OTHER, KDUMP, IPMI, levels=in_order("kdump", "ipmi"))
    assert (acts_at(bench), bench.run().device) == (0, "kdump")
    bench.answer(1)
    assert (acts_at(bench), bench.run().device) == (SECOND_OPENS, "ipmi")


def test_without_a_lease_only_a_certain_winner_fences_at_once():
    first = Race(None, is_first=True, yield_ms=50_000)
    second = replace(first, is_first=False)
    assert acts_at(racing(first)) == 1500
    assert acts_at(racing(second)) == 51_500
    assert acts_at(racing(first, delay_ms=10_000)) == 51_500
    assert acts_at(racing(replace(second, absent_ms=9000))) == 51_500 + 2000 + 40_000


@pytest.mark.parametrize(("parameters", "power_wait"), [({}, "0"), ({"power_wait": "4"}, "4")])
def test_ipmi_reports_the_power_off_before_its_default_wait(parameters, power_wait):
    bench = Bench(now=0)
    bench.configure(replace(IPMI, parameters=IPMI.parameters | parameters), metadata=with_defaults(power_wait=2))
    bench.give(FenceRequested(1, "n2", "reboot", 60_000, "crmd", WALL))
    assert bench.run().parameters["power_wait"] == power_wait
    bench.answer(0)
    assert [each.ok for each in bench.done()] == [True]
    if not parameters:
        bench.wait("pause")
    assert (bench.now, bench.run().action) == (0 if parameters else 2000, "on")


def test_two_members_never_fence_each_other_on_request():
    first, second = Bench(), Bench()
    for bench, targets in ((first, ("n2", "n1")), (second, ("n1", "n2"))):
        bench.configure(static("pdu", "n1 n2"))
        bench.give(BACK)
        bench.give(*(FenceRequested(number, name, "off", 60_000, "admin", WALL) for number, name in enumerate(targets)))
    assert first.run().action == "off"
    assert [(each.target, each.ok) for each in first.done()] == [("n1", False)]
    assert "n2 is being fenced itself" in first.done()[0].reason
    assert second.asked()
    assert not second.runs()
