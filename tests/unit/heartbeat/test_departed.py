"""A node is known to be down from its clean leave or fencing until it reappears."""

from heartbeat.messages import Member, View
from heartbeat.views.departed_nodes import Departed
from ipc.time_units import Milliseconds


def view(number: int, **lives: int) -> View:
    return View(number, "a", tuple(Member(name, generation) for name, generation in sorted(lives.items())))


BOTH, ALONE = view(1, a=1, b=1), view(2, a=1)


def after(*views: tuple[View, tuple[str, ...]]) -> Departed:
    departed = Departed()
    for each, left in views:
        departed.installed(each, left)
    return departed


def test_node_is_down_after_a_clean_leave_but_not_after_a_loss() -> None:
    assert after((BOTH, ()), (ALONE, ("b",))).known_down(ALONE) == ("b",)
    assert after((BOTH, ()), (ALONE, ())).known_down(ALONE) == ()


def test_a_node_that_is_fenced_while_it_is_still_in_the_view_is_down_when_it_is_lost() -> None:
    departed = after((BOTH, ()))
    departed.fenced("b", 1, BOTH)
    assert departed.known_down(BOTH) == ()
    departed.installed(ALONE, ())
    assert departed.known_down(ALONE) == ("b",)


def test_fencing_of_an_earlier_incarnation_does_not_affect_a_member() -> None:
    departed = after((view(3, a=1, b=2), ()))
    departed.fenced("b", 1, view(3, a=1, b=2))
    departed.installed(ALONE, ())
    assert departed.known_down(ALONE) == ()


def test_fencing_without_a_generation_is_accepted_for_a_non_member() -> None:
    departed = after((BOTH, ()), (ALONE, ()))
    departed.fenced("b", 0, ALONE)
    assert departed.known_down(ALONE) == ("b",)


def test_new_incarnation_clears_the_down_state() -> None:
    departed = after((BOTH, ()), (ALONE, ("b",)), (view(3, a=1, b=2), ()), (view(4, a=1), ()))
    assert departed.known_down(view(4, a=1)) == ()


def test_membership_loss_clears_all_down_states() -> None:
    departed = after((BOTH, ()), (ALONE, ("b",)))
    departed.forget()
    assert departed.known_down(ALONE) == ()
    assert departed.known_down(None) == ()


def test_loss_time_is_reported_until_the_node_rejoins_or_is_down() -> None:
    departed = after((view(1, a=1, b=1, c=1), ()))
    departed.installed(view(2, a=1, c=1), (), ("b",), Milliseconds(700))
    departed.installed(view(3, a=1), (), ("c",), Milliseconds(900))
    assert departed.lost(view(3, a=1)) == (("b", "c"), 900)
    departed.fenced("c", 1, view(3, a=1))
    assert departed.lost(view(3, a=1)) == (("b",), 700)
    departed.installed(view(4, a=1, b=2), ())
    assert departed.lost(view(4, a=1, b=2)) == ((), 0)
