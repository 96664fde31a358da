"""Fencing a node that restarts meanwhile: the incarnation that was targeted and the one that was fenced."""

from ipc.timers import SetTimer, TimerFired
from stonith.device import TopologyLevel
from stonith.events import (
    AgentRan,
    ExecutorLost,
    FencedAlive,
    FenceRequested,
    FencerMembers,
    FencingDone,
    PeerSaid,
)
from stonith.fencer import Fencer
from stonith.messages import ForwardRequest, ForwardResult, ShareRecords
from tests.unit.stonith.bench import WALL, Bench, Largest, static


def view(*members: str, life: int) -> FencerMembers:
    """A view in which n2 was last seen in this life."""
    return FencerMembers(members, (("n1", 1), ("n2", life), ("n3", 1)))


def test_an_administrators_request_is_forwarded_although_the_node_has_restarted() -> None:
    bench = Bench()
    bench.configure(static("ipmi", pcmk_off_retries="1"))
    bench.give(view("n1", "n3", life=4))
    bench.give(FenceRequested(1, "n2", "off", 60_000, "stonith_admin", WALL))
    run = bench.run()
    bench.give(view("n1", "n2", "n3", life=5))
    bench.give(AgentRan(run.run, 1, "", "", WALL))
    assert not bench.done()
    assert bench.asked()


def test_node_that_restarted_before_the_device_began_is_not_fenced() -> None:
    bench = Bench()
    bench.configure(static("ipmi", pcmk_delay_base="8s"))
    bench.give(view("n1", "n3", life=4))
    bench.ask()
    assert bench.fencer.resets == ("n2",)
    bench.give(view("n1", "n2", "n3", life=4))
    assert bench.fencer.resets == ("n2",), "in the same life it may be what it was when this was asked for"
    bench.give(view("n1", "n2", "n3", life=5))
    (done,) = bench.done()
    assert not done.ok
    assert not bench.fencer.resets
    bench.give(TimerFired("fence:delay:1"))
    assert not bench.runs()


def test_manual_fencing_applies_to_any_incarnation() -> None:
    bench = Bench()
    bench.configure(static("ipmi", pcmk_delay_base="8s"))
    bench.give(view("n1", "n3", life=4))
    bench.ask(number=1)
    bench.give(FenceRequested(2, "n2", "off", 60_000, "stonith_admin", WALL))
    bench.give(view("n1", "n2", "n3", life=5))
    assert not bench.done()
    bench.give(TimerFired("fence:delay:1"))
    bench.answer(0)
    assert [(done.id, done.life) for done in bench.done()] == [(1, 5), (2, 5)], "it was there when the device began"


def test_success_applies_to_the_incarnation_known_when_the_device_began() -> None:
    bench = Bench()
    bench.configure(static("ipmi"))
    bench.give(view("n1", "n3", life=4))
    bench.ask()
    run = bench.run()
    bench.give(view("n1", "n2", "n3", life=5))
    assert bench.fencer.resets == ("n2",)
    bench.give(AgentRan(run.run, 0, "", "", WALL))
    assert [(done.ok, done.life) for done in bench.done()] == [(True, 4)]


def test_new_incarnation_is_not_considered_fenced_by_an_earlier_reset() -> None:
    bench = Bench()
    bench.configure(static("ipmi"))
    bench.give(view("n1", "n3", life=4))
    bench.ask(number=1)
    run = bench.run()
    bench.give(view("n1", "n2", "n3", life=5))
    bench.give(view("n1", "n3", life=5))
    bench.ask(number=2)
    bench.give(AgentRan(run.run, 0, "", "", WALL))
    assert [(done.id, done.life) for done in bench.done()] == [(1, 4)]
    assert bench.run().action == "off", "the second request has a reset of its own"
    bench.answer(0)
    assert [(done.id, done.life) for done in bench.done()] == [(2, 5)]


def test_success_for_a_departed_requester_is_reported_locally() -> None:
    """The DC on which a stop failed has itself fenced, and can't hear the answer."""
    bench = Bench()
    bench.configure(static("ipmi"))
    bench.give(view("n1", "n2", "n3", life=4))
    bench.give(PeerSaid("n2", ForwardRequest("n2.4", "n2", "off", 1000, "crmd", 4)))
    run = bench.run()
    bench.give(view("n1", "n3", life=4))
    bench.give(AgentRan(run.run, 0, "", "", WALL))
    assert bench.done() == [FencingDone(0, "n2", "off", True, "ipmi", "n1", "", 4)]


def test_request_for_a_past_incarnation_is_rejected_and_not_delegated() -> None:
    asked = Bench()
    asked.configure(static("ipmi"))
    asked.give(view("n1", "n2", "n3", life=5))
    asked.give(PeerSaid("n3", ForwardRequest("n3.4", "n2", "off", 1000, "crmd", 4)))
    assert not asked.runs()
    (refusal,) = asked.sent()
    assert isinstance(refusal.message, ForwardResult)
    assert not refusal.message.ok

    asking = Bench()
    asking.configure()
    asking.give(FencerMembers(("n1", "n3", "n4"), (("n2", 4),)))
    asking.ask()
    key = asking.asked()
    asking.give(FencerMembers(("n1", "n2", "n3", "n4"), (("n2", 5),)))
    asking.give(PeerSaid("n3", ForwardResult(key, False, "", "it is back in a new life")))
    assert [done.ok for done in asking.done()] == [False]
    assert not [send for send in asking.sent() if isinstance(send.message, ForwardRequest)]


def test_device_with_a_lost_result_may_act_until_its_timeout() -> None:
    bench = Bench()
    bench.configure(static("ipmi", pcmk_off_retries="1", pcmk_off_action="reboot"))
    bench.give(view("n1", "n3", life=4))
    bench.ask(timeout_ms=20_000)
    run = bench.run().run
    bench.give(view("n1", "n2", "n3", life=5))
    bench.give(ExecutorLost())
    assert [done.ok for done in bench.done()] == [False], "it is back in a new life, and nobody needs it fenced"
    assert bench.fencer.resets == ("n2",)
    assert SetTimer(f"fence:unanswered:{run}", bench.now + 20_000) in bench.out
    bench.give(TimerFired(f"fence:unanswered:{run}"))
    assert not bench.fencer.resets


def test_lost_agent_may_still_act_after_another_member_fenced_the_target() -> None:
    bench = Bench()
    bench.configure(static("ipmi", pcmk_reboot_retries="1"))
    bench.give(view("n1", "n2", "n3", life=4))
    bench.ask(action="reboot", timeout_ms=20_000)
    run = bench.run().run
    bench.give(ExecutorLost())
    bench.give(PeerSaid("n3", ForwardResult(bench.asked(), True, "ipmi", "")))
    assert [done.ok for done in bench.done()] == [True]
    assert bench.fencer.resets == ("n2",), "its node is given nothing to run, as it may be reset once more"
    bench.give(TimerFired(f"fence:unanswered:{run}"))
    assert not bench.fencer.resets


def test_node_reports_its_own_fencing_only_in_the_targeted_incarnation() -> None:
    """A device that switches another machine says that it was done; the others start what runs here."""
    asker = Bench()
    asker.configure(static("ipmi"))
    asker.give(view("n1", "n2", "n3", life=4))
    asker.ask()
    asker.answer(0)
    (told,) = [send.message for send in asker.sent() if isinstance(send.message, ShareRecords)]
    assert not [effect for effect in asker.out if isinstance(effect, FencedAlive)]
    for life, expected in ((4, 1), (5, 0)):
        target = Bench(Fencer("n2", Largest()))
        target.give(view("n1", "n2", "n3", life=life))
        target.give(PeerSaid("n1", told))
        assert len([effect for effect in target.out if isinstance(effect, FencedAlive)]) == expected
        target.give(PeerSaid("n1", told))
        assert not target.out, "it is said once"


def test_node_that_survives_its_own_fencing_request_reports_it() -> None:
    bench = Bench()
    bench.configure(static("ipmi", "n1"))
    bench.give(view("n1", "n2", "n3", life=4))
    bench.ask(target="n1")
    bench.give(PeerSaid("n2", ForwardResult(bench.asked(), True, "ipmi", "")))
    assert [effect for effect in bench.out if isinstance(effect, FencedAlive)]


def test_last_attempt_on_the_last_power_supply_determines_the_fenced_incarnation():
    bench = Bench()
    bench.configure(static("a"), static("b"), levels=(TopologyLevel("n2", 1, ("a", "b")),))
    bench.give(view("n1", "n3", life=4))
    bench.ask()
    bench.answer(0)
    first = bench.run().run
    bench.give(view("n1", "n2", "n3", life=5))
    bench.give(AgentRan(first, 1, "", "", WALL))
    bench.answer(0)
    assert [(done.ok, done.life) for done in bench.done()] == [(True, 5)]


def test_fenced_incarnation_also_satisfies_a_queued_request():
    bench = Bench()
    bench.configure(static("a"), static("b"), levels=(TopologyLevel("n2", 1, ("a", "b")),))
    bench.give(view("n1", "n3", life=4))
    bench.ask(number=1)
    first = bench.run()
    bench.give(view("n1", "n2", "n3", life=5))
    bench.give(view("n1", "n3", life=5))
    bench.ask(number=2)
    bench.give(AgentRan(first.run, 0, "", "", WALL))
    bench.answer(0)
    assert [(done.id, done.ok, done.life) for done in bench.done()] == [(1, True, 5), (2, True, 5)]


def both_at_one_device() -> Bench:
    """n3 and n2 are to be fenced by power-a and power-b, which take one session each; power-a is at n3."""
    bench = Bench()
    bench.configure(
        static("power-a", "n2 n3"),
        static("power-b", "n2 n3"),
        levels=tuple(TopologyLevel(name, 1, ("power-a", "power-b")) for name in ("n2", "n3")),
    )
    bench.give(FencerMembers(("n1",), (("n1", 1), ("n2", 4), ("n3", 1))))
    bench.ask(target="n3", number=1)
    return bench


def test_a_reset_that_waits_for_its_device_has_not_begun() -> None:
    bench = both_at_one_device()
    bench.run()
    bench.ask(target="n2", number=2)
    assert not bench.runs(), "power-a has no free place"
    bench.give(view("n1", "n2", life=5))
    assert [(done.id, done.ok) for done in bench.done()] == [(2, False)]


def test_node_that_rejoined_while_the_device_was_busy_is_fenced_in_its_new_incarnation() -> None:
    bench = both_at_one_device()
    first = bench.run()
    bench.ask(target="n2", number=2)
    bench.give(AgentRan(first.run, 0, "", "", WALL))
    of_n2, of_n3 = sorted(bench.runs(), key=lambda run: run.device)
    bench.give(AgentRan(of_n2.run, 0, "", "", WALL))
    assert not bench.runs(), "power-b is still at n3"
    bench.give(view("n1", "n2", life=5))
    bench.give(AgentRan(of_n3.run, 0, "", "", WALL))
    last = bench.run()
    assert last.device == "power-b"
    bench.give(view("n1", life=5))
    bench.ask(target="n2", number=3)
    bench.give(AgentRan(last.run, 0, "", "", WALL))
    assert [(done.id, done.ok, done.life) for done in bench.done()] == [(2, True, 5), (3, True, 5)]
    assert not bench.runs()
