"""Watchdog fencing is the last resort, and succeeds only after the target has certainly reset itself."""

from __future__ import annotations

import pytest

from ipc.log.record import Note
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer, TimerFired
from stonith.device import Device
from stonith.events import (
    DevicesChanged,
    FencerMembers,
    FencingDone,
    OwnResetsKnown,
    PeerSaid,
    ResetOrdered,
    WatchdogPromise,
)
from stonith.fencer import Fencer
from stonith.messages import ForwardRequest, ForwardResult, ResetYourself
from tests.unit.stonith.bench import Bench, Largest, static

LIVES = (("n1", 4), ("n2", 7), ("n3", 2))
LOST_AT = 500
WATCHDOG_MS = 5000


def bench(
    *devices: Device,
    watchdog_ms: int = -1,
    hosts: tuple[str, ...] | None = None,
    promise: WatchdogPromise | None = WatchdogPromise("n2", 7, WATCHDOG_MS, Milliseconds(LOST_AT)),  # noqa: B008
) -> Bench:
    """n1, which is alone with devices that all fail; n2 is lost since LOST_AT."""
    made = Bench()
    made.configure(*devices)
    made.give(DevicesChanged(devices, watchdog_ms=watchdog_ms, watchdog_hosts=hosts))
    made.give(FencerMembers(("n1",), LIVES), OwnResetsKnown((promise,) if promise else ()))
    return made


def waits_until(made: Bench) -> int:
    (timer,) = [effect for effect in made.out if isinstance(effect, SetTimer) and "reset" in effect.name]
    return timer.at


def strike(made: Bench, at: int) -> list[FencingDone]:
    made.now = at
    made.give(TimerFired("fence:reset:1"))
    return made.done()


@pytest.mark.parametrize(
    ("configured_ms", "after_ms"), [(-1, 2 * WATCHDOG_MS), (30_000, 30_000), (3000, 2 * WATCHDOG_MS)]
)
def test_lost_node_is_down_after_at_least_twice_its_watchdog_timeout(configured_ms: int, after_ms: int) -> None:
    """A shorter time in the configuration is not believed."""
    made = bench(watchdog_ms=configured_ms)
    made.ask("reboot")
    assert waits_until(made) == LOST_AT + after_ms
    notes = [effect.text for effect in made.out if isinstance(effect, Note) and effect.event == "fence.own_reset"]
    assert ["too short" in text for text in notes] == [configured_ms == 3000]
    assert strike(made, LOST_AT + after_ms - 1) == []
    (done,) = strike(made, LOST_AT + after_ms)
    assert (done.ok, done.device, done.executed_by, done.life) == (True, "watchdog", "watchdog", 7)
    (record,) = made.fencer.records("n2")
    assert (record.state, record.device, record.executed_by) == ("success", "watchdog", "watchdog")


def test_devices_are_tried_first() -> None:
    made = bench(static("board", pcmk_reboot_retries="1"))
    made.ask("reboot")
    assert made.run().device == "board"
    assert not made.done()
    made.answer(1, errors="no power")
    assert waits_until(made) == LOST_AT + 2 * WATCHDOG_MS


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"promise": None}, "it has not reported an active watchdog"),
        (
            {"promise": WatchdogPromise("n2", 6, WATCHDOG_MS, Milliseconds(LOST_AT))},
            "it has not reported an active watchdog",
        ),
        (
            {"promise": WatchdogPromise("n2", 7, WATCHDOG_MS, None)},
            "requires a majority in a cluster of at least three nodes",
        ),
        ({"hosts": ("n3",)}, "no fence_watchdog device lists it"),
        ({"watchdog_ms": 0}, "no fencing device is configured"),
    ],
    ids=["not armed", "an earlier life", "two nodes, or no majority", "not named", "off"],
)
def test_node_that_may_still_run_is_not_considered_down(changes: dict, reason: str) -> None:
    made = bench(**changes)
    made.ask("reboot")
    (done,) = made.done()
    assert not done.ok
    assert reason in done.reason


def test_returning_node_is_not_considered_self_fenced() -> None:
    made = bench()
    made.ask("reboot")
    together = OwnResetsKnown((WatchdogPromise("n2", 7, WATCHDOG_MS, None),))
    made.give(FencerMembers(("n1", "n2"), LIVES), together)
    assert [(done.ok, done.reason) for done in made.done()] == [(False, "it has rejoined the cluster")]


def test_a_node_that_restarts_before_the_watchdog_timeout_is_reported_as_restarted() -> None:
    made = bench()
    made.give(FencerMembers(("n1", "n2"), LIVES), OwnResetsKnown((WatchdogPromise("n2", 7, WATCHDOG_MS, None),)))
    made.ask("reboot")
    lives = type(LIVES)((dict(LIVES) | {"n2": 8}).items())
    made.give(FencerMembers(("n1", "n2"), lives), OwnResetsKnown((WatchdogPromise("n2", 8, WATCHDOG_MS, None),)))
    (done,) = made.done()
    assert not done.ok
    assert "the node restarted and rejoined" in done.reason


def test_wait_is_abandoned_when_the_majority_is_lost() -> None:
    made = bench()
    made.ask("reboot")
    made.give(OwnResetsKnown((WatchdogPromise("n2", 7, WATCHDOG_MS, None),)))
    assert [done.ok for done in made.done()] == [False]


def test_reachable_node_is_asked_to_reset_itself() -> None:
    made = bench()
    made.give(FencerMembers(("n1", "n2"), LIVES), OwnResetsKnown((WatchdogPromise("n2", 7, WATCHDOG_MS, None),)))
    made.ask("reboot")
    (asked,) = [send for send in made.sent() if isinstance(send.message, ForwardRequest)] or [None]
    assert asked is None, "a node does not fence itself"
    (order,) = [send for send in made.sent() if isinstance(send.message, ResetYourself)]
    assert order.to == ("n2",)

    target = Bench(fencer=Fencer("n2", Largest()))
    target.give(FencerMembers(("n1", "n2"), LIVES))
    target.give(PeerSaid("n1", ResetYourself(6)))
    assert target.out == [], "that was an earlier life"
    target.give(PeerSaid("n1", order.message))
    assert [type(effect) for effect in target.out] == [ResetOrdered]

    made.now = 9000
    made.give(
        FencerMembers(("n1",), LIVES), OwnResetsKnown((WatchdogPromise("n2", 7, WATCHDOG_MS, Milliseconds(9000)),))
    )
    assert not made.done()
    assert [done.ok for done in strike(made, 9000 + 2 * WATCHDOG_MS)] == [True]


def test_peer_waits_for_the_watchdog_of_a_node_that_requested_its_own_fencing() -> None:
    """A DC on which a stop failed can't tell the outcome: whoever is DC by then hears it of the member."""
    made = bench()
    made.give(FencerMembers(("n1", "n2"), LIVES), OwnResetsKnown((WatchdogPromise("n2", 7, WATCHDOG_MS, None),)))
    made.give(PeerSaid("n2", ForwardRequest("n2.1", "n2", "reboot", 60_000, "crmd", 7)))
    assert [send.message for send in made.sent() if isinstance(send.message, ResetYourself)] == [ResetYourself(7)]
    made.give(
        FencerMembers(("n1",), LIVES), OwnResetsKnown((WatchdogPromise("n2", 7, WATCHDOG_MS, Milliseconds(2000)),))
    )
    assert [(done.id, done.ok, done.life) for done in strike(made, 60_000)] == [(0, True, 7)]


def test_watchdog_wait_for_a_third_node_is_left_to_the_requester() -> None:
    made = bench()
    made.give(
        FencerMembers(("n1", "n3"), LIVES), OwnResetsKnown((WatchdogPromise("n2", 7, WATCHDOG_MS, Milliseconds(1)),))
    )
    made.give(PeerSaid("n3", ForwardRequest("n3.1", "n2", "reboot", 60_000, "crmd", 7)))
    (answer,) = [send.message for send in made.sent() if isinstance(send.message, ForwardResult)]
    assert not answer.ok
