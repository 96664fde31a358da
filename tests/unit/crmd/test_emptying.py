"""A DC without fencing decides nothing while a lost node still stops what it ran."""

import pytest

from crmd.dc.draining_nodes import blocks_scheduling, drain_notices
from crmd.states import State


@pytest.mark.parametrize(
    ("emptying", "state", "fencing", "held"),
    [
        (("n2",), State.POLICY_ENGINE, False, True),
        (("n2",), State.POLICY_ENGINE, True, False),
        (("n2",), State.INTEGRATION, False, False),
        ((), State.POLICY_ENGINE, False, False),
    ],
)
def test_only_the_decision_is_held_back_and_only_where_nothing_fences(
    emptying: tuple[str, ...], state: State, fencing: bool, held: bool
) -> None:
    assert blocks_scheduling(emptying, state, fencing=fencing) is held


def test_people_are_told_what_is_waited_for() -> None:
    (sentence,) = drain_notices(("n2", "n3"), fencing=False)
    assert sentence.startswith("heartbeat died on n2, n3. Failover is delayed until")
    assert drain_notices(("n2",), fencing=True) == drain_notices((), fencing=False) == ()
