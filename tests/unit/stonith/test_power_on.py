"""A failover continues once the fenced node is off, while the fencer powers the node on again."""

import pytest
from msgspec.structs import replace

from ipc.log.record import Note
from ipc.timers import SetTimer, TimerFired
from stonith.attempt_runner import POWER_ON_PERIOD_MS
from stonith.device import Device
from stonith.events import AgentRan, DevicesChanged, ExecutorLost, FenceRequested, FencerMembers, PeerSaid
from stonith.messages import FencingState, ForwardRequest, ForwardResult, ShareRecords
from tests.unit.stonith.bench import WALL, Bench, static

BMC = Device("bmc", "fence_ipmilan", {"pcmk_host_list": "n2"})


@pytest.fixture
def bench():
    bench = Bench()
    bench.configure(BMC, static("other", "n3"))
    return bench


def switch_off(bench):
    bench.ask("reboot")
    assert (bench.run().action, bench.done()) == ("off", [])
    bench.answer(0)
    assert [(done.action, done.ok) for done in bench.done()] == [("reboot", True)]
    assert (bench.run().action, bench.fencer.resets) == ("on", ())
    return bench.run()


def test_a_failed_power_on_is_retried_and_logged_but_does_not_change_the_result(bench):
    switch_off(bench)
    bench.give(ExecutorLost())
    assert bench.run().action == "on"
    bench.answer(1)
    assert bench.runs() == bench.done() == bench.sent() == []
    assert "n2 was fenced, but did not power on" in next(each.text for each in bench.out if isinstance(each, Note))
    assert [(record.action, record.state) for record in bench.fencer.records()] == [("reboot", FencingState.SUCCESS)]


def fail_to_power_on(bench):
    for _ in range(2):
        assert bench.run().action == "on"
        bench.answer(1)
    (timer,) = [each for each in bench.out if isinstance(each, SetTimer) and "delay" in each.name]
    return timer


def test_the_power_on_is_repeated_until_the_device_is_back(bench):
    switch_off(bench)
    for _ in range(3):
        fail_to_power_on(bench)
        bench.wait()
    assert bench.run().action == "on"
    bench.answer(0)
    assert not any(isinstance(each, SetTimer) for each in bench.out)


def test_the_repetitions_end(bench):
    switch_off(bench)
    bench.now += POWER_ON_PERIOD_MS
    bench.answer(1)
    assert not any(isinstance(each, SetTimer) for each in bench.out)


@pytest.mark.parametrize("event", ["request", "request elsewhere", "confirmation", "return", "new devices"])
def test_a_repeated_power_on_does_not_undo_an_administrators_work(bench, event):
    switch_off(bench)
    timer = fail_to_power_on(bench)
    if event == "request":
        bench.ask("off", number=2)
        assert bench.run().action == "off"
        bench.answer(0)
    elif event == "request elsewhere":
        record = replace(bench.fencer.records()[0], key="other", action="off", origin="n3")
        bench.give(PeerSaid("n3", ShareRecords((record,))))
    elif event == "confirmation":
        bench.confirm("n2")
    elif event == "return":
        bench.give(FencerMembers(("n1", "n2", "n3"), (("n2", 7),)))
    else:
        bench.give(DevicesChanged(()))
    bench.now = timer.at
    bench.give(TimerFired(timer.name))
    assert bench.runs() == []


def test_a_failed_power_off_is_no_success(bench):
    bench.ask("reboot")
    bench.answer(1)
    bench.answer(1)
    assert bench.runs() == bench.done() == []
    assert bench.asked()


@pytest.mark.parametrize(("action", "first_call"), [("off", "off"), ("reboot", "off"), ("on", "on")])
def test_a_further_request_waits_for_the_power_on_and_then_runs_its_own_calls(bench, action, first_call):
    power_on = switch_off(bench)
    bench.ask(action, number=2)
    assert bench.runs() == bench.done() == []
    bench.give(AgentRan(power_on.run, 0, "", "", WALL))
    assert (bench.run().action, bench.done()) == (first_call, [])


def test_another_target_does_not_wait_even_without_concurrent_fencing(bench):
    bench.give(DevicesChanged((BMC, static("other", "n3")), concurrent=False))
    switch_off(bench)
    bench.ask(target="n3", number=2)
    assert bench.run().device == "other"


def test_a_forwarded_request_is_answered_before_the_power_on(bench):
    bench.give(PeerSaid("n3", ForwardRequest("key", "n2", "reboot", 60_000, "crmd")))
    bench.answer(0)
    assert [sent.message.ok for sent in bench.sent() if isinstance(sent.message, ForwardResult)] == [True]
    assert bench.run().action == "on"


def test_an_administrators_request_waits_for_the_power_on(bench):
    bench.give(FenceRequested(1, "n2", "reboot", 60_000, "stonith_admin", WALL))
    bench.answer(0)
    assert not bench.done()
    bench.answer(0)
    assert [done.ok for done in bench.done()] == [True]


@pytest.mark.parametrize(
    "setting",
    [{"method": "cycle"}, {"pcmk_reboot_action": "reboot"}, {"pcmk_off_action": "diag"}, {"pcmk_reboot_timeout": "99"}],
)
def test_a_customised_reboot_remains_one_call(setting):
    bench = Bench()
    bench.configure(Device("bmc", "fence_ipmilan", BMC.parameters | setting))
    bench.ask("reboot")
    assert bench.run().action == "reboot"


def test_a_reboot_remains_one_call_if_the_agents_metadata_is_unreadable():
    bench = Bench()
    bench.configure(BMC, metadata="")
    bench.ask("reboot")
    assert bench.run().action == "metadata"
    bench.answer(1)
    assert bench.run().action == "reboot"
