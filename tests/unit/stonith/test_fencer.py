"""The fencer's device order, retries, delays and delegation. Success always requires confirmation."""

import pytest
from msgspec.structs import replace

from ipc.time_units import Milliseconds, WallSeconds
from ipc.timers import SetTimer, TimerFired
from stonith.device import Device, TopologyLevel
from stonith.events import (
    AgentRan,
    DevicesChanged,
    ExecutorLost,
    FenceConfirmed,
    FencedAlive,
    FencerMembers,
    FencingDone,
    HistoryCleaned,
    KillAgent,
    PeerSaid,
    SendFencer,
)
from stonith.fencer import Fencer
from stonith.messages import FenceRecord, FencingState, ForwardRequest, ForwardResult, ShareRecords
from tests.unit.stonith.bench import METADATA, NO_REBOOT, WALL, Bench, Largest, static


def test_device_success_completes_the_request() -> None:
    bench = Bench()
    bench.configure(static("ipmi", ip="10.0.0.2"))
    bench.ask()
    assert bench.run().action == "off"
    assert bench.run().parameters == {"ip": "10.0.0.2", "nodename": "n2", "port": "n2"}
    bench.answer(0)
    assert bench.done() == [FencingDone(1, "n2", "off", True, "ipmi", "n1", "")]
    assert [(r.state, r.device) for r in bench.fencer.records("n2")] == [("success", "ipmi")]


def test_failing_device_is_retried_before_the_next_device() -> None:
    bench = Bench()
    bench.configure(static("second"), static("first", priority="5"))
    bench.ask()
    tried = []
    while not bench.done():
        tried.append(bench.run().device)
        bench.answer(0 if len(tried) == 3 else 1)
    assert tried == ["first", "first", "second"]
    assert bench.done()[0].ok


def test_a_member_whose_controller_was_restarted_is_asked_again() -> None:
    bench = Bench()
    bench.configure(static("ipmi", pcmk_off_retries="1"))
    bench.ask()
    bench.answer(1)
    request = bench.sent()[-1]
    assert request.to == ("n3",)
    bench.give(PeerSaid("n2", ShareRecords((), asks=True)))
    assert request not in bench.sent(), "it was not asked"
    bench.give(PeerSaid("n3", ShareRecords((), asks=True)))
    assert request in bench.sent()


def test_local_failure_is_delegated_before_the_reason_is_reported() -> None:
    bench = Bench()
    bench.configure(static("ipmi", pcmk_off_retries="1"))
    bench.ask()
    bench.answer(1, errors="Unable to connect\nPlease use '-h' for usage\n")
    assert bench.sent()[-1].to == ("n3",), "neither ourselves nor the victim"
    bench.give(PeerSaid("n3", ForwardResult(bench.asked(), False, "", "no device can fence n2")))
    (done,) = bench.done()
    assert not done.ok
    assert "off by ipmi: Unable to connect (exit code 1)" in done.reason
    assert "on n3: no device can fence n2" in done.reason


@pytest.mark.parametrize(
    ("agent", "declared", "given", "waits"),
    [
        ("fence_ilo", "power_timeout", {}, [None, "41"]),
        ("fence_ilo", "power_timeout", {"pcmk_off_timeout": "5min", "pcmk_off_retries": "3"}, [None, None, "261"]),
        ("fence_ilo", "power_timeout", {"pcmk_off_retries": "1"}, [None]),
        ("fence_ilo", "power_timeout", {"power_timeout": "7"}, ["7", "7"]),
        ("fence_ilo", "power_timeout", {"disable_timeout": "false"}, [None, None]),
        ("fence_sbd", "power_timeout", {}, ["61", "41"]),
        ("fence_own", "port", {}, [None, None]),
    ],
)
def test_a_slow_device_gets_the_time_that_is_left(agent, declared, given, waits) -> None:
    bench = Bench()
    bench.configure(Device("d", agent, {"pcmk_host_list": "n2", **given}), metadata=METADATA.replace("port", declared))
    bench.ask()
    for wait in waits:
        assert bench.run().parameters.get("power_timeout") == wait
        bench.now += 20_000
        bench.answer(1)
    assert not bench.runs()


def test_an_agent_that_did_not_end_is_a_failure() -> None:
    bench = Bench()
    bench.configure(static("ipmi", pcmk_off_retries="1"))
    bench.give(FencerMembers(("n1", "n2")))
    bench.ask()
    bench.answer(None)
    assert [done.ok for done in bench.done()] == [False]


def test_success_after_the_result_was_reported_is_ignored() -> None:
    bench = Bench()
    bench.configure(static("ipmi", pcmk_off_retries="1"))
    bench.give(FencerMembers(("n1", "n2")))
    bench.ask()
    run = bench.run().run
    bench.give(TimerFired(f"fence:run:{run}"))
    assert [done.ok for done in bench.done()] == [False]
    assert KillAgent(run) in bench.out
    bench.give(AgentRan(run, 0, "", "", WALL))
    assert not bench.done()
    assert [r.state for r in bench.fencer.records()] == ["failed"]


def test_executor_crash_fails_running_actions() -> None:
    bench = Bench()
    bench.configure(static("ipmi"))
    bench.ask()
    bench.give(ExecutorLost())
    assert bench.run().device == "ipmi", "tried again by the next executor"
    assert not bench.done()


def test_identical_requests_share_one_action_and_all_get_replies() -> None:
    bench = Bench()
    bench.configure(static("ipmi"))
    bench.ask(number=1)
    run = bench.run()
    bench.ask(number=2)
    assert not bench.runs()
    bench.give(AgentRan(run.run, 0, "", "", WALL))
    assert [(done.id, done.ok) for done in bench.done()] == [(1, True), (2, True)]


def test_different_actions_on_one_target_wait_for_each_other() -> None:
    bench = Bench()
    bench.configure(static("ipmi"))
    bench.ask("off", number=1)
    run = bench.run()
    bench.ask("on", number=2)
    assert not bench.runs()
    bench.give(AgentRan(run.run, 0, "", "", WALL))
    assert bench.run().action == "on"


def test_a_device_that_cannot_reboot_is_switched_off_and_stays_so() -> None:
    bench = Bench()
    bench.configure(static("pdu"), metadata=NO_REBOOT)
    bench.ask("reboot")
    assert bench.run().action == "off"
    bench.answer(0)
    assert not bench.runs()
    assert [done.ok for done in bench.done()] == [True]


def test_pcmk_reboot_action_overrides_the_agent_action() -> None:
    bench = Bench()
    bench.configure(static("pdu", pcmk_reboot_action="cycle"), metadata=NO_REBOOT)
    bench.ask("reboot")
    assert bench.run().action == "cycle"


def test_all_devices_of_a_level_have_to_succeed_and_reboot_is_off_for_all_first() -> None:
    bench = Bench()
    levels = (TopologyLevel("n2", 2, ("ipmi",)), TopologyLevel("n2", 1, ("psu1", "psu2")))
    bench.configure(static("ipmi"), static("psu1"), static("psu2"), levels=levels)
    bench.ask("reboot")
    order = []
    while bench.runs():
        order.append(f"{bench.run().action} {bench.run().device}")
        bench.answer(0)
        order += [f"fenced by {done.device}" for done in bench.done()]
    assert order == ["off psu1", "off psu2", "fenced by psu1,psu2", "on psu1", "on psu2"]


def test_failed_level_falls_back_to_the_next() -> None:
    bench = Bench()
    levels = (TopologyLevel("n2", 1, ("psu1", "psu2")), TopologyLevel("n2", 2, ("ipmi",)))
    bench.configure(static("ipmi"), static("psu1"), static("psu2", pcmk_off_retries="1"), levels=levels)
    bench.ask("off")
    bench.answer(0)
    bench.answer(1)
    assert bench.run().device == "ipmi"
    assert not bench.done(), "half of a level is no success"


def test_a_device_is_asked_for_its_list_when_the_configuration_has_none() -> None:
    bench = Bench()
    bench.configure(Device("virt", "fence_lab", {}))
    bench.ask()
    assert bench.run().action == "list"
    bench.answer(0, "n2,\nn3,\n")
    assert bench.run().action == "off"


def test_a_device_whose_list_lacks_the_target_is_not_used() -> None:
    bench = Bench()
    bench.configure(Device("virt", "fence_lab", {}))
    bench.give(FencerMembers(("n1", "n2")))
    bench.ask()
    bench.answer(0, "n7\n")
    (done,) = bench.done()
    assert not done.ok
    assert done.reason == "no device can fence n2"


def test_a_delay_passes_before_the_agent_runs() -> None:
    bench = Bench()
    bench.configure(static("ipmi", pcmk_delay_base="n2:2s", pcmk_delay_max="5s"))
    bench.ask()
    assert not bench.runs()
    assert SetTimer("fence:delay:1", Milliseconds(6000)) in bench.out
    bench.give(TimerFired("fence:delay:1"))
    assert bench.run().action == "off"


def test_the_delay_of_a_later_level_passes_before_that_level() -> None:
    bench = Bench()
    levels = (TopologyLevel("n2", 1, ("ipmi",)), TopologyLevel("n2", 2, ("pdu",)))
    bench.configure(static("ipmi", pcmk_off_retries="1"), static("pdu", pcmk_delay_base="15s"), levels=levels)
    bench.ask()
    bench.answer(1)
    assert SetTimer("fence:delay:1", Milliseconds(16_000)) in bench.out
    assert "pdu" not in [run.device for run in bench.runs()]
    bench.give(TimerFired("fence:delay:1"))
    assert (bench.run().device, bench.run().action) == ("pdu", "off")
    bench.answer(0)
    assert bench.done()[0].device == "pdu"


def test_missing_devices_are_given_as_the_reason() -> None:
    bench = Bench()
    bench.ask()
    (done,) = bench.done()
    assert (done.ok, done.reason) == (False, "no fencing device is configured")


def test_node_delegates_its_own_fencing() -> None:
    bench = Bench()
    bench.configure(static("ipmi", "n1"))
    bench.ask("reboot", "n1")
    assert not bench.runs()
    assert bench.sent()[-1].to == ("n2",)
    bench.give(PeerSaid("n2", ForwardResult(bench.asked(), True, "ipmi", "")))
    assert bench.done() == [FencingDone(1, "n1", "reboot", True, "ipmi", "n2", "")]


def test_departed_delegate_is_replaced() -> None:
    bench = Bench()
    bench.configure()
    bench.ask("off", "n1")
    bench.give(FencerMembers(("n1", "n3")))
    (send,) = [s for s in bench.sent() if isinstance(s.message, ForwardRequest)]
    assert send.to == ("n3",)


def test_delegated_request_is_resent_in_a_new_view() -> None:
    """A message ends with the view that it was sent in; the patience for a member is more than three minutes."""
    bench = Bench()
    bench.configure()
    bench.ask("off", "n1")
    (asked,) = [s for s in bench.sent() if isinstance(s.message, ForwardRequest)]
    bench.give(FencerMembers(("n1", "n2")))
    assert [s for s in bench.sent() if isinstance(s.message, ForwardRequest)] == [asked]


def test_a_request_that_comes_again_is_carried_out_once_and_answered_again() -> None:
    bench = Bench()
    bench.configure(static("ipmi", "n2"))
    request = PeerSaid("n3", ForwardRequest("n3.4", "n2", "off", 1000, "crmd"))
    bench.give(request, request)
    bench.answer(0)
    answer = SendFencer(("n3",), ForwardResult("n3.4", True, "ipmi", ""))
    assert [s for s in bench.sent() if isinstance(s.message, ForwardResult)] == [answer]
    bench.give(request)
    assert bench.sent() == [answer]
    assert not bench.runs()


def test_reply_to_a_previous_controller_is_ignored() -> None:
    """The first request of each life would otherwise be mistaken for that of another: a node would count as fenced."""
    before, bench = Bench(), Bench(fencer=Fencer("n1", Largest(), life=2))
    keys = []
    for each, target in ((before, "n2"), (bench, "n3")):
        each.configure()
        each.ask("off", target)
        keys.append(each.asked())
    assert keys[0] != keys[1]
    bench.give(FencerMembers(("n1", "n2", "n3")))
    bench.give(PeerSaid("n2", ForwardResult(keys[0], True, "ipmi", "")))
    assert bench.done() == []


def test_delegated_request_to_fence_the_local_node_is_rejected() -> None:
    bench = Bench()
    bench.configure(static("ipmi", "n1"))
    bench.give(PeerSaid("n2", ForwardRequest("n2.4", "n1", "off", 1000, "crmd")))
    assert bench.sent() == [SendFencer(("n2",), ForwardResult("n2.4", False, "", "a node cannot fence itself"))]


def test_mutual_delegation_does_not_deadlock() -> None:
    bench = Bench()
    bench.configure()
    bench.ask("off", "n2")
    bench.give(PeerSaid("n3", ForwardRequest("n2.4", "n2", "off", 1000, "crmd")))
    (send,) = bench.sent()
    assert isinstance(send.message, ForwardResult)
    assert not send.message.ok


def test_manual_confirmation_completes_pending_fencing() -> None:
    bench = Bench()
    bench.configure(static("ipmi"))
    bench.ask()
    run = bench.run().run
    bench.confirm("n2")
    assert [(done.id, done.ok, done.device) for done in bench.done()] == [(1, True, "manual"), (9, True, "manual")]
    assert KillAgent(run) in bench.out


def test_manual_confirmation_of_a_live_member_is_rejected() -> None:
    bench = Bench()
    bench.configure(static("ipmi"))
    bench.give(FenceConfirmed(9, "N2", "admin", WALL))
    assert [(done.id, done.ok) for done in bench.done()] == [(9, False)]
    assert "still sending heartbeats" in bench.done()[0].reason
    assert not bench.fencer.records()
    bench.confirm("n2", 10)
    assert [(done.id, done.ok) for done in bench.done()] == [(10, True)]


def test_new_members_get_the_history_from_one_of_the_old_ones() -> None:
    bench = Bench()
    bench.configure(static("ipmi"))
    bench.ask()
    bench.answer(0)
    bench.give(FencerMembers(("n1", "n2", "n3", "n4")))
    (send,) = bench.sent()
    assert send.to == ("n4",)
    assert isinstance(send.message, ShareRecords)
    assert [record.target for record in send.message.records] == ["n2"]


def record(origin: str, key: str = "k") -> FenceRecord:
    return FenceRecord(
        key=key,
        target="n2",
        action="off",
        state=FencingState.PENDING,
        origin=origin,
        client="crmd",
        executed_by="",
        device="",
        asked_at=WALL,
        completed_at=WallSeconds(0),
    )


def test_request_from_a_lost_member_does_not_stay_pending() -> None:
    bench = Bench()
    bench.configure()
    bench.give(PeerSaid("n3", ShareRecords((record("n3"),))))
    assert [r.state for r in bench.fencer.records()] == ["pending"]
    bench.give(FencerMembers(("n1", "n2")))
    assert [r.state for r in bench.fencer.records()] == ["failed"]


def test_request_from_the_previous_local_controller_is_closed() -> None:
    bench = Bench()
    bench.configure()
    bench.give(PeerSaid("n3", ShareRecords((record("n1"),))))
    (it,) = bench.fencer.records()
    assert (it.state, it.reason) == ("failed", "the controller that requested fencing was restarted")


@pytest.mark.parametrize("cleaned", [False, True])
@pytest.mark.parametrize("forwarded", [False, True])
def test_success_is_shared_after_another_member_recorded_a_failure(forwarded, cleaned) -> None:
    bench = Bench()
    bench.configure(static("ipmi"))
    if forwarded:
        bench.give(PeerSaid("n3", ShareRecords((record("n3"),))))
        bench.give(PeerSaid("n3", ForwardRequest("k", "n2", "off", 60_000, "crmd")))
    else:
        bench.ask()
    run = bench.run().run
    (pending,) = bench.fencer.records()
    failure = PeerSaid("n3", ShareRecords((replace(pending, state=FencingState.FAILED),)))
    bench.give(failure)
    if cleaned:
        bench.give(HistoryCleaned(""))

    bench.give(AgentRan(run, 0, "", "", WALL))

    assert SendFencer((), ShareRecords(bench.fencer.records(), fresh=True)) in bench.out
    bench.give(failure)
    assert [each.state for each in bench.fencer.records()] == ["success"]


def test_a_target_that_recorded_its_fencing_as_failed_still_learns_of_the_success() -> None:
    bench = Bench()
    bench.configure()
    bench.give(FencerMembers(("n1", "n2", "n3"), (("n1", 4),)))
    own = replace(record("n3"), target="n1")
    bench.give(PeerSaid("n3", ShareRecords((replace(own, state=FencingState.FAILED),))))

    bench.give(PeerSaid("n2", ShareRecords((replace(own, state=FencingState.SUCCESS, life=4),))))

    assert any(isinstance(effect, FencedAlive) for effect in bench.out)


def test_serial_fencing_takes_one_target_after_the_other() -> None:
    bench = Bench()
    bench.configure(static("ipmi", "n2 n3"))
    bench.give(DevicesChanged((static("ipmi", "n2 n3"),), (), concurrent=False))
    bench.ask(target="n2", number=1)
    first = bench.run()
    bench.ask(target="n3", number=2)
    assert not bench.runs()
    bench.give(AgentRan(first.run, 0, "", "", WALL))
    assert bench.run().parameters["port"] == "n3"
