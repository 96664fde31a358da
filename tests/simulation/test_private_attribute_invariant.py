"""The private-attributes invariant detects attributes that are lost or kept too long."""

import pytest

from crmd.dc.private_attribute_updates import PrivateChanges
from crmd.member.private_attributes import PrivateAttributes
from crmd.messages import CleanupResource
from lab.simulator.checks.invariant import InvariantBroken
from lab.simulator.faults.private_attributes import private_notes
from tests.unit.crmd.stack import three

pytestmark = pytest.mark.simulation


def nobody_ever_leaves(kept: PrivateAttributes, members) -> None:
    kept._generations |= {member.name: member.generation for member in members}  # noqa: SLF001


def lose_a_node_and_a_controller() -> int:
    """How many orders had to find something."""
    cluster = three()
    private_notes(cluster, cluster.chance)
    cluster.run(26_000)
    cluster.ask("n1", CleanupResource(1, refresh=True))
    cluster.run(2000)
    cluster.kill_controller("n3")
    cluster.run(2000)
    cluster.crash_and_view("n1")
    cluster.run(5000)
    cluster.crash_and_view("n2")
    cluster.run(5000)
    return cluster.world.reached["orders that found private attributes"]


def test_the_real_cores_satisfy_the_invariant() -> None:
    assert lose_a_node_and_a_controller() > 0


@pytest.mark.parametrize(
    ("part", "method", "defect", "told"),
    [
        (PrivateChanges, "_broadcast", lambda *_: None, "before the action was requested"),
        (PrivateChanges, "gather", lambda _: (), "before the action was requested"),
        (PrivateAttributes, "view", nobody_ever_leaves, "an earlier incarnation"),
    ],
)
def test_a_defect_violates_the_invariant(
    monkeypatch: pytest.MonkeyPatch, part: type, method: str, defect, told: str
) -> None:
    monkeypatch.setattr(part, method, defect)
    with pytest.raises(InvariantBroken, match=rf"invariant private-attributes .*{told}"):
        lose_a_node_and_a_controller()
