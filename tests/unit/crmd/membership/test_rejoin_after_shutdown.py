"""A node that restarts after a clean shutdown is not affected by its previous shutdown request."""

import pytest

from tests.unit.crmd.stack import everything_runs_once, three


@pytest.mark.parametrize("together_ms", range(12))
def test_shutdown_request_expires_with_its_incarnation(together_ms: int) -> None:
    """Two of three stop at once, so that the last one has no quorum to forget them in; another view comes while the
    first of them is being let in."""
    cluster = three()
    cluster.stop_node("n1")
    cluster.stop_node("n2")
    cluster.run_until(lambda: not cluster.machines["n1"].powered and not cluster.machines["n2"].powered)
    cluster.run(3000)
    cluster.boot("n1", "n2")
    cluster.install("n2", "n3")
    cluster.run(together_ms)
    cluster.install("n1", "n2", "n3")
    cluster.run(3000)
    cluster.settle()
    assert cluster.state("n3").members == ("n1", "n2", "n3")
    everything_runs_once(cluster)
