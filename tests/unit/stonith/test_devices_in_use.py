"""Action limits per fence device, recovery from failed queries, and unfencing."""

from __future__ import annotations

from ipc.time_units import Milliseconds
from ipc.timers import SetTimer
from stonith.device import Device, TopologyLevel
from stonith.events import AgentRan, DevicesChanged, ExecutorLost, FenceRequested, FencerMembers, PeerSaid
from stonith.fencer import Fencer
from stonith.messages import ForwardRequest, ForwardResult
from tests.unit.stonith.bench import METADATA, WALL, Bench, Largest, static

ON_TARGET = METADATA.replace('name="on"', 'name="on" on_target="1" automatic="1"')


def two_targets(**parameters: str) -> Bench:
    bench = Bench()
    bench.configure(static("pdu", "n2 n3", **parameters))
    bench.ask("off", "n2", 1)
    return bench


def test_actions_on_one_device_wait_for_each_other() -> None:
    bench = two_targets()
    first = bench.run().run
    bench.ask("off", "n3", 2)
    assert not bench.runs()
    bench.now += 50_000
    bench.give(AgentRan(first, 0, "", "", WALL))
    assert (bench.run().parameters["port"], bench.run().timeout_ms) == ("n3", 60_000), "waiting costs none of its time"
    assert SetTimer(f"fence:run:{bench.run().run}", Milliseconds(bench.now + 65_000)) in bench.out


def test_action_limit_allows_concurrency_and_negative_means_unlimited() -> None:
    for limit, runs in (("2", 1), ("-1", 1), ("0", 0), ("many", 0)):
        bench = two_targets(pcmk_action_limit=limit)
        bench.ask("off", "n3", 2)
        assert len(bench.runs()) == runs, limit


def test_other_devices_do_not_wait() -> None:
    bench = Bench()
    bench.configure(static("a", "n2"), static("b", "n3"))
    bench.ask("off", "n2", 1)
    assert bench.run().device == "a"
    bench.ask("off", "n3", 2)
    assert bench.run().device == "b"


def test_queued_action_runs_when_its_predecessor_is_cancelled() -> None:
    bench = two_targets()
    bench.ask("off", "n3", 2)
    bench.confirm("n2")
    assert bench.run().parameters["port"] == "n3"


def test_executor_crash_does_not_fail_queued_actions() -> None:
    bench = two_targets(pcmk_off_retries="1")
    bench.give(FencerMembers(("n1",)))
    bench.ask("off", "n3", 2)
    bench.give(ExecutorLost())
    assert [(done.target, done.ok) for done in bench.done()] == [("n2", False)]
    assert bench.run().parameters["port"] == "n3"


def listing() -> Bench:
    bench = Bench()
    bench.configure(Device("virt", "fence_lab", {}))
    bench.give(FencerMembers(("n1",)))
    bench.ask("off", "n2", 1)
    assert bench.run().action == "list"
    return bench


def test_after_a_failed_list_the_last_good_one_is_used() -> None:
    for bad in ((1, ""), (None, ""), (0, "")):
        bench = listing()
        bench.answer(0, "n2\nn3\n")
        bench.answer(0)
        bench.ask("off", "n3", 2)
        bench.answer(*bad)
        assert bench.run().action == "off", bad


def test_failed_list_falls_back_to_status_with_a_retry() -> None:
    bench = listing()
    bench.answer(1)
    assert (bench.run().action, bench.run().parameters["port"]) == ("status", "n2")
    bench.answer(1, errors="Unable to connect")
    assert bench.run().action == "status"
    bench.answer(2)
    assert bench.run().action == "off"


def test_a_device_that_never_answers_is_given_up_with_the_reason() -> None:
    bench = listing()
    for _ in range(3):
        bench.answer(1, errors="Unable to connect")
    (done,) = bench.done()
    assert "querying virt failed: Unable to connect" in done.reason


def test_successful_list_without_the_node_is_trusted() -> None:
    bench = listing()
    bench.answer(0, "n3\n")
    assert [done.ok for done in bench.done()] == [False]


def test_on_target_action_runs_only_on_the_target() -> None:
    """fence_scsi would replace the key of the node where it runs by that of the other."""
    asker, target = Bench(), Bench(fencer=Fencer("n2", Largest()))
    for bench in (asker, target):
        bench.configure(static("scsi"), metadata=ON_TARGET)
        bench.give(FencerMembers(("n1", "n2")))
    asker.ask("on")
    assert not asker.runs()
    (send,) = [send for send in asker.sent() if isinstance(send.message, ForwardRequest)]
    assert send.to == ("n2",)
    target.give(PeerSaid("n1", send.message))
    assert target.run().action == "on"
    target.answer(0)
    (answer,) = [send.message for send in target.sent() if isinstance(send.message, ForwardResult)]
    asker.give(PeerSaid("n2", answer))
    assert [(done.action, done.ok) for done in asker.done()] == [("on", True)]


def test_fabric_switch_is_unfenced_from_another_node() -> None:
    bench = Bench()
    bench.configure(static("san"), metadata=METADATA.replace('name="on"', 'name="on" automatic="1"'))
    bench.ask("on")
    assert bench.run().action == "on"


def test_unfencing_uses_every_device_regardless_of_topology() -> None:
    target = Bench(fencer=Fencer("n2", Largest()))
    target.configure(
        static("scsi-a"), static("scsi-b"), levels=(TopologyLevel("n2", 1, ("scsi-a",)),), metadata=ON_TARGET
    )
    target.ask("on")
    assert target.run().device == "scsi-a"
    target.answer(0)
    assert target.run().device == "scsi-b"
    assert not target.done()
    target.answer(0)
    assert [(done.action, done.ok) for done in target.done()] == [("on", True)]


def test_a_device_that_is_corrected_during_an_attempt_is_tried_as_soon_as_that_fails() -> None:
    bench = Bench()
    bench.configure(static("ipmi", ip="10.0.0.1", pcmk_off_retries="1"))
    bench.ask("off")
    run = bench.run().run
    bench.give(DevicesChanged((static("ipmi", ip="10.0.0.2", pcmk_off_retries="1"),)))
    bench.give(AgentRan(run, 1, "", "no route", WALL))
    assert bench.run().parameters["ip"] == "10.0.0.2"
    assert not bench.done()
    bench.give(FencerMembers(("n1",)))
    bench.give(AgentRan(run + 1, 1, "", "still none", WALL))
    assert [done.ok for done in bench.done()] == [False], "once for each change"


def test_delegate_applies_the_same_fencing_delay() -> None:
    """priority-fencing-delay holds wherever the device is."""
    asker, helper = Bench(), Bench(fencer=Fencer("n3", Largest()))
    asker.configure()
    asker.give(FenceRequested(1, "n2", "off", 60_000, "crmd", WALL, delay_ms=15_000))
    (request,) = [send.message for send in asker.sent() if isinstance(send.message, ForwardRequest)]
    helper.configure(static("ipmi", pcmk_delay_base="n2:5s;n1:1s"))
    helper.give(PeerSaid("n1", request))
    assert not helper.runs()
    assert SetTimer("fence:delay:1", Milliseconds(helper.now + 20_000)) in helper.out


def test_on_target_alone_does_not_make_a_device_mandatory_for_unfencing() -> None:
    bench = Bench()
    metadata = METADATA.replace('name="on"', 'name="on" on_target="1"')
    bench.configure(static("broken", "n1", pcmk_on_retries="1"), static("spare", "n1"), metadata=metadata)
    bench.ask("on", "n1")
    bench.answer(1)
    bench.answer(0)
    assert [(done.ok, done.device) for done in bench.done()] == [(True, "spare")]
