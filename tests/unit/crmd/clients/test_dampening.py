"""Dampening batches the changes that several nodes make to one attribute."""

import pytest

from cib.configuration import node_id
from cib.typed_views.transient_node_attributes import transient_values
from crmd.messages import Done, UpdateAttribute
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import three


def says(cluster: Stage, node: str, value: str | None, number: int = 1) -> None:
    cluster.ask(node, UpdateAttribute(number, "", "pingd", value, "reboot", dampen_ms=5000))


def values(cluster: Stage) -> dict[str, str | None]:
    document = cluster.controller("n1").document
    return {node: transient_values(document, node_id(document, node)).get("pingd") for node in cluster.names}


def test_changes_within_the_delay_are_applied_together() -> None:
    cluster = three()
    for node in cluster.names:
        says(cluster, node, "100")
    cluster.run(5100)
    cluster.settle()
    assert values(cluster) == {"n1": "100", "n2": "100", "n3": "100"}

    says(cluster, "n1", "0")
    cluster.run(4000)
    says(cluster, "n2", "0")
    cluster.run(4000)
    says(cluster, "n1", "0")
    cluster.run(900)
    assert values(cluster) == {"n1": "100", "n2": "100", "n3": "100"}, "n2's change began the wait anew"
    cluster.run(200)
    cluster.settle()
    assert values(cluster) == {"n1": "0", "n2": "0", "n3": "100"}


def test_dampened_change_is_acknowledged_immediately_and_survives_dc_loss() -> None:
    cluster = three()
    dc = cluster.acting_dc()
    asker = next(node for node in cluster.names if node != dc)
    says(cluster, asker, "100", number=7)
    cluster.run(50)
    assert (asker, 1, Done(7)) in cluster.answers
    cluster.crash_and_view(dc)
    cluster.run(8000)
    cluster.settle()
    document = cluster.controller(asker).document
    assert transient_values(document, node_id(document, asker)) == {"pingd": "100"}


@pytest.mark.parametrize("value", ["0", None])
def test_dampened_change_does_not_overwrite_a_later_immediate_change(value: str | None) -> None:
    cluster = three()
    says(cluster, "n2", "100")
    cluster.ask("n2", UpdateAttribute(2, "", "pingd", value, "reboot"))
    cluster.run(6000)
    assert values(cluster)["n2"] == value
    assert [reply for _, _, reply in cluster.answers] == [Done(1), Done(2)]
