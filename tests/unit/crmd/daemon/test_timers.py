"""Comparison, listing and ownership of the controller's timers."""

from crmd.dc.transition import ACTION_TIMER
from crmd.member.election import VOTE_TIMER
from crmd.timers import TimerOwner, Timers, timer_of
from tests.unit.crmd.stack import cib, dummy, running_cluster


def test_timer_round_trips_through_the_io_shell() -> None:
    timer = ACTION_TIMER.of(17, 4)
    assert timer_of(timer.name) == timer
    assert timer.of() == ACTION_TIMER
    assert timer_of("replica.commit") is None
    assert timer_of("fence:1") is None


def test_pending_timers_are_listed_in_deadline_order() -> None:
    timers = Timers()
    timers.record(VOTE_TIMER.at(900))
    timers.record(ACTION_TIMER.of(1, 2).at(500))
    timers.record(VOTE_TIMER.at(300))
    assert timers.waiting == (VOTE_TIMER.at(300), ACTION_TIMER.of(1, 2).at(500))
    assert timers.owned_by(TimerOwner.DC) == (ACTION_TIMER.of(1, 2),)
    timers.fired(VOTE_TIMER.name)
    timers.record(ACTION_TIMER.of(1, 2).off())
    assert timers.waiting == ()


def test_controller_lists_its_timers_and_only_the_dc_has_dc_timers() -> None:
    cluster = running_cluster("n1", "n2", cib=cib(dummy("a")))
    owners = {}
    for name in ("n1", "n2"):
        timers = [timer_of(timer.name) for timer in cluster.controller(name).timers]
        owners[name] = {timer.whose for timer in timers if timer is not None}
    assert TimerOwner.DC in owners["n1"]
    assert owners["n2"] == {TimerOwner.MEMBER}
