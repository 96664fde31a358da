"""Resources left running by a stopping node stay protected even if the DC becomes idle before the node leaves."""

import pytest

from cib.property_requests import set_property
from crmd.messages import ApplyCib, UpdateAttribute
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import two


def maintain(cluster: Stage, value: str) -> None:
    cluster.ask("n1", ApplyCib(1, (set_property("maintenance-mode", value),)))
    cluster.run(300)
    cluster.settle()


@pytest.mark.parametrize("stays_ms", [1, 500])
def test_mark_persists_between_shutdown_permission_and_departure(stays_ms: int) -> None:
    cluster = two()
    assert cluster.where("b") == ["n2"]
    maintain(cluster, "true")
    cluster.goodbye_ms = stays_ms
    # As from a stop before: what the node would write is there already, and nothing is computed anew for it.
    cluster.ask("n2", UpdateAttribute(2, "n2", "left-running", "b c", "forever"))
    cluster.stop_node("n2")
    cluster.run(2000)
    cluster.settle()
    assert cluster.state("n1").members == ("n1",)

    maintain(cluster, "false")
    assert cluster.started("b") == 1
    assert any("b on n2 may still be active" in text for text in cluster.state("n1").advice)
