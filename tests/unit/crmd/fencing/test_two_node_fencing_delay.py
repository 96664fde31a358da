"""The fencing delay lets exactly one of two partitioned nodes survive, without waiting for a node that is off."""

import pytest

from crmd.dc.two_node_fencing_delay import fencing_delay_ms
from heartbeat.messages import Quorum

SURVIVOR = Quorum(True, "two_node", 1, 2, config_writes=True)


@pytest.mark.parametrize(("on_n1", "on_n2", "waits"), [(3, 1, "n2"), (1, 3, "n1"), (2, 2, "n2"), (0, 0, "n2")])
def test_exactly_one_of_two_nodes_delays_fencing(on_n1: int, on_n2: int, waits: str) -> None:
    running = {"n1": on_n1, "n2": on_n2}
    found = {
        me: fencing_delay_ms(SURVIVOR, (me,), me, other, running.__getitem__, 3000)
        for me, other in (("n1", "n2"), ("n2", "n1"))
    }
    assert found == {"n1": 0, "n2": 0, waits: 5000}


@pytest.mark.parametrize(
    ("quorum", "members"),
    [
        (Quorum(True, "majority", 2, 3, config_writes=True), ("n2", "n3")),
        (Quorum(True, "two_node", 1, 2, config_writes=True, undisputed=True), ("n2",)),
        (Quorum(True, "majority", 2, 2, config_writes=True), ("n1", "n2")),
    ],
)
def test_no_delay_if_only_one_side_can_fence(quorum: Quorum, members: tuple[str, ...]) -> None:
    assert fencing_delay_ms(quorum, members, "n2", "n1", lambda _: 0, 3000) == 0
