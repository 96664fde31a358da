"""The fencing of a lost node ends when the node returns, but a command that was sent is accounted for."""

import pytest

from stonith.device import Device, TopologyLevel
from stonith.events import AgentRan, FenceRequested, FencerMembers, KillAgent, PeerSaid, QuorumLost
from stonith.fencer import LATE_EFFECT_MS
from stonith.messages import ForwardRequest, ShareRecords
from tests.unit.stonith.bench import METADATA, WALL, Bench, static

BACK = FencerMembers(("n1", "n2"), (("n2", 1),))
RESUMED = FencerMembers(("n1", "n2"), (("n2", 2),))
IPMI = Device("ipmi", "fence_ipmilan", {"pcmk_host_list": "n2"})
DELAYED = static("pdu", pcmk_delay_base="5s")


def fencing(*devices, levels=(), metadata=METADATA, **request):
    bench = Bench(now=0)
    bench.configure(*devices, levels=levels, metadata=metadata)
    bench.lose(**request)
    return bench


def is_cancelled(bench):
    return (
        not bench.fencer.resets and not bench.runs() and [each.cancelled for each in bench.fencer.records()] == [True]
    )


@pytest.mark.parametrize("event", [BACK, QuorumLost()])
def test_a_waiting_job_ends(event):
    bench = fencing(DELAYED)
    bench.give(event)
    assert is_cancelled(bench)
    assert [each.ok for each in bench.done()] == [False]


def test_fencing_for_another_reason_stays():
    failed_stop = fencing(DELAYED, for_loss=False)
    on_request = fencing(DELAYED)
    on_request.give(FenceRequested(2, "n2", "reboot", 60_000, "admin", WALL))
    for bench in (failed_stop, on_request):
        bench.give(BACK, QuorumLost())
        assert bench.fencer.resets == ("n2",)


@pytest.mark.parametrize("status", [0, 1])
def test_a_running_agent_is_killed_and_the_node_is_watched(status):
    bench = fencing(IPMI)
    assert KillAgent(bench.run().run) in bench.give(BACK)
    while bench.fencer.resets:
        bench.wait()
        assert bench.run().action == "status"
        bench.answer(status)
    assert is_cancelled(bench)
    assert bench.now == LATE_EFFECT_MS


def test_an_unreachable_device_does_not_prolong_the_watch():
    bench = fencing(IPMI)
    bench.give(BACK)
    bench.wait()
    bench.now += bench.run().timeout_ms
    bench.answer(None)
    assert is_cancelled(bench)
    assert bench.now == LATE_EFFECT_MS


def test_a_command_that_takes_effect_is_confirmed_and_the_node_is_switched_on():
    bench = fencing(IPMI)
    bench.give(RESUMED)
    bench.wait()
    bench.answer(2)
    assert (bench.run().action, bench.done()) == ("off", [])
    bench.answer(0)
    assert (bench.run().action, [(each.ok, each.life) for each in bench.done()]) == ("on", [(True, 2)])


@pytest.mark.parametrize(("method", "is_killed"), [({}, True), ({"method": "cycle"}, False)])
def test_a_reboot_is_aborted_only_if_it_switches_off_first(method, is_killed):
    metadata = METADATA.replace("<parameters>", '<parameters><parameter name="power_wait"/>')
    bench = fencing(static("pdu", **method), metadata=metadata)
    assert (KillAgent(bench.run().run) in bench.give(BACK)) == is_killed


@pytest.mark.parametrize(("agent", "provides"), [("fence_sbd", ""), ("fence_scsi", "unfencing")])
def test_sbd_and_storage_agents_finish_but_are_not_retried(agent, provides):
    bench = fencing(Device("disk", agent, {"pcmk_host_list": "n2"}, provides), IPMI, action="off")
    run = bench.run().run
    assert KillAgent(run) not in bench.give(BACK)
    bench.give(AgentRan(run, 1, "", "", WALL))
    assert is_cancelled(bench)


def test_a_level_is_finished_once_a_power_supply_is_off():
    bench = fencing(static("a"), static("b"), levels=(TopologyLevel("n2", 1, ("a", "b")),))
    bench.answer(0)
    bench.give(BACK, AgentRan(bench.run().run, 0, "", "", WALL))
    assert (bench.run().device, bench.run().action) == ("a", "on")


@pytest.mark.parametrize(("first_life", "fenced"), [(1, 2), (2, 1), (0, 1)])
def test_a_reset_covers_a_resumed_node_but_not_a_rebooted_one(first_life, fenced):
    bench = fencing(static("switch"))
    ran = AgentRan(bench.run().run, 0, "", "", WALL)
    bench.give(RESUMED, PeerSaid("n2", ShareRecords((), first_life=first_life)), ran)
    assert [each.life for each in bench.done()] == [fenced]


def test_a_node_reports_that_it_was_only_paused():
    bench = Bench()
    bench.give(*(FencerMembers(("n1", "n2"), (("n1", life),), asks=False) for life in (4, 5)))
    assert [each.message.first_life for each in bench.sent()] == [4]


def test_a_forwarded_request_for_a_node_that_is_back_is_refused():
    bench = Bench()
    bench.configure(IPMI)
    bench.give(PeerSaid("n3", ForwardRequest("k", "n2", "off", 60_000, "crmd", for_loss=True)))
    assert (bench.runs(), [each.message.ok for each in bench.sent()]) == ([], [False])
