"""The fencing of a lost node ends when the node returns, but a command that was sent is accounted for."""

import pytest

from stonith.device import Device, TopologyLevel
from stonith.events import AgentRan, FenceRequested, FencerMembers, KillAgent, PeerSaid, QuorumLost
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
    if bench.runs() and bench.run().action == "status":
        bench.answer(0)
    return bench


def finishing(exit_code, event=BACK, device=IPMI, **settings):
    """Let the node return while the agent runs, and then end the agent."""
    bench = fencing(device, **settings)
    run = bench.run().run
    assert KillAgent(run) not in bench.give(event)
    bench.give(AgentRan(run, exit_code, "", "", WALL))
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


def test_an_unreachable_device_gets_no_command_if_the_node_returns_with_it():
    bench = Bench(now=0)
    bench.configure(IPMI)
    bench.lose()
    bench.now = 9000
    bench.answer(0)
    assert not bench.runs()
    bench.give(BACK)
    assert is_cancelled(bench)


def test_a_running_agent_finishes_and_the_node_is_switched_on():
    bench = finishing(0)
    assert (bench.run().action, [each.ok for each in bench.done()]) == ("on", [True])


@pytest.mark.parametrize("status", [0, 1])
def test_a_failed_agents_command_is_followed_until_the_timeout(status):
    bench = finishing(1)
    while bench.fencer.resets:
        assert bench.run().action == "status"
        bench.answer(status)
        if bench.fencer.resets:
            bench.wait()
    assert is_cancelled(bench)
    assert bench.now == 60_000


def test_a_command_that_takes_effect_late_is_confirmed_and_the_node_is_switched_on():
    bench = finishing(1, RESUMED)
    bench.now = 25_000
    bench.answer(2)
    assert (bench.run().action, bench.done()) == ("off", [])
    bench.answer(0)
    assert (bench.run().action, [(each.ok, each.life) for each in bench.done()]) == ("on", [(True, 2)])


def test_a_command_is_followed_if_the_node_returns_between_two_tries():
    bench = fencing(IPMI)
    bench.answer(1)
    bench.give(BACK)
    bench.answer(2)
    bench.answer(0)
    assert bench.run().action == "on"


@pytest.mark.parametrize(("method", "is_followed"), [({}, True), ({"method": "cycle"}, False)])
def test_a_reboot_is_followed_only_if_it_switches_off_first(method, is_followed):
    metadata = METADATA.replace("<parameters>", '<parameters><parameter name="power_wait"/>')
    assert is_cancelled(finishing(1, device=static("pdu", **method), metadata=metadata)) != is_followed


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
