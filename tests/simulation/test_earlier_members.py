"""A cluster in which some members run a released version, as during a rolling upgrade."""

import pytest

from lab.simulator.runner import run_seed
from tests.simulation.earlier_members import earlier_members

pytestmark = pytest.mark.simulation


@pytest.mark.parametrize("seed", range(5000, 5006))
def test_members_without_the_new_features_violate_no_invariant(seed: int) -> None:
    with earlier_members("n1", "n4"):
        result = run_seed(seed)
    assert not result.broken, result.broken
