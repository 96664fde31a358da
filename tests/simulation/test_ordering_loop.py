"""A transition that is blocked by an ordering loop is reported once and is not repeated."""

import pytest

from cib.requests import Request
from crmd.messages import ApplyCib
from lab.simulator.scenario import primitive
from tests.simulation.remote_stage import cluster, constrain, location

pytestmark = pytest.mark.simulation


def test_connection_ordered_indirectly_after_a_resource_on_its_node():
    stage = cluster(location("vpn", "a", 50), resources=primitive("vpn"))
    constrain(
        stage,
        '<rsc_order id="db-vpn" first="db" then="vpn"/>',
        '<rsc_order id="vpn-r1" first="vpn" then="r1"/>',
        location("db", "r1", "-INFINITY"),
    )
    stage.run(2000)
    transitions = len(stage.told("transition.begins"))
    stage.run(20_000)
    assert len(stage.told("transition.begins")) == transitions

    constrain(stage, location("vpn", "a", 60))
    stage.run(2000)
    (message,) = stage.told("transition.loop")
    assert all(f"{name}_stop_0" in message for name in ("db", "vpn", "r1"))
    assert "ordering-loop" in {each.code for each in stage.state("b").topics}

    stage.ask("a", ApplyCib(1, (Request("delete", xpath="//rsc_order[@id='vpn-r1']"),)))
    stage.run(5000)
    assert stage.where("db") not in ([], ["r1"])
    assert "ordering-loop" not in {each.code for each in stage.state("b").topics}
