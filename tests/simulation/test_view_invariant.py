"""Minimal event sequences that satisfy or violate the current-view invariant."""

import pytest

from heartbeat.messages import Member, View
from heartbeat.packets import Accept, Heartbeat, Propose, view_id
from lab.simulator.checks.invariant import InvariantBroken
from lab.simulator.checks.views import ViewWatch
from lab.simulator.scenario import Scenario
from lab.simulator.world import World

SCENARIO = Scenario(1, ("n1", "n2"), True, ())
DEADTIME_MS = SCENARIO.deadtime_ms
ME, OTHER = Member("n1", 1), Member("n2", 1)
BOTH = View(4, "n1", (ME, OTHER))
ALONE = View(5, "n1", (ME,))


def beat(sender: Member, view: View | None = BOTH, installed: int = BOTH.number) -> Heartbeat:
    return Heartbeat(sender, 1, "active", view and view_id(view), 2, installed, installed, (), True, "up")


def in_a_view() -> ViewWatch:
    watch = ViewWatch(World(1), SCENARIO, "n1")
    watch.holds(BOTH)
    return watch


def goes_on_until(watch: ViewWatch, at_ms: int) -> None:
    watch.world.run(at_ms)
    watch.sent(beat(ME))


def test_a_view_with_a_silent_member_may_last_for_twice_deadtime() -> None:
    watch = in_a_view()
    goes_on_until(watch, 2 * DEADTIME_MS)
    with pytest.raises(InvariantBroken, match="n2 is silent"):
        goes_on_until(watch, 2 * DEADTIME_MS + 1)


@pytest.mark.parametrize(
    ("word", "why"), [(beat(Member("n2", 2), None, 0), "has restarted"), (beat(OTHER, None), "has left it")]
)
def test_a_view_that_a_heartbeat_shows_to_be_outdated_may_last_for_deadtime(word: Heartbeat, why: str) -> None:
    watch = in_a_view()
    watch.received(word)
    goes_on_until(watch, DEADTIME_MS)
    with pytest.raises(InvariantBroken, match=why):
        goes_on_until(watch, DEADTIME_MS + 1)


def test_time_spent_paused_does_not_count() -> None:
    watch = in_a_view()
    watch.world.run(DEADTIME_MS)
    watch.resumed()
    goes_on_until(watch, 3 * DEADTIME_MS)
    with pytest.raises(InvariantBroken, match="n2 is silent"):
        goes_on_until(watch, 3 * DEADTIME_MS + 1)


def test_voting_for_a_proposal_with_the_wrong_previous_view_is_a_violation() -> None:
    watch, view = in_a_view(), View(7, "n2", (ME, OTHER))
    watch.received(Propose(OTHER, view, (3, 6)))
    with pytest.raises(InvariantBroken, match="previous view as 3 instead of 4"):
        watch.sent(Accept(ME, view_id(view)))


def test_before_initdead_only_a_node_that_has_met_others_may_be_alone() -> None:
    in_a_view().holds(ALONE)
    with pytest.raises(InvariantBroken, match="before initdead"):
        ViewWatch(World(1), SCENARIO, "n1").holds(ALONE)
