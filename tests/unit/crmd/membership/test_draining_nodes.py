"""Without fencing, the DC delays scheduling while a lost node is still stopping its resources."""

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
def test_draining_delays_only_scheduling_and_only_without_fencing(
    emptying: tuple[str, ...], state: State, fencing: bool, held: bool
) -> None:
    assert blocks_scheduling(emptying, state, fencing=fencing) is held


def test_notice_names_the_draining_nodes() -> None:
    (sentence,) = drain_notices(("n2", "n3"), fencing=False)
    assert sentence.startswith("heartbeat died on n2, n3. Failover is delayed until")
    assert drain_notices(("n2",), fencing=True) == drain_notices((), fencing=False) == ()
