"""Transient utilization attributes affect placement, and last as long as other transient attributes."""

import pytest

from crmd.messages import UpdateAttribute
from crmd.recorded.cib_view import CibView
from tests.simulation.remote_stage import cluster

pytestmark = pytest.mark.slow
BIG = (
    '<primitive id="big" class="ocf" provider="pacekeeper" type="Dummy">'
    '<utilization id="u"><nvpair id="u-cpu" name="cpu" value="4"/></utilization></primitive>'
)
STRATEGY = '<nvpair id="s" name="placement-strategy" value="utilization"/></cluster_property_set>'


@pytest.mark.parametrize("node", ["c", "r1"])
def test_capacity_survives_a_new_dc_and_is_updated_by_its_plain_name(node):
    stage = cluster(resources=BIG, edit=lambda text: text.replace("</cluster_property_set>", STRATEGY))

    def update(name, value, dampen_ms=0):
        stage.ask("b", UpdateAttribute(1, node, name, value, "reboot", dampen_ms=dampen_ms))
        stage.run(3000)
        return stage.where("big")

    assert update("#utilization:cpu", "4", 1000) == [node]
    stage.kill_controller("a")
    stage.run(20_000)
    assert (stage.where("big"), stage.started("big")) == ([node], 1)
    assert [update("cpu", value) for value in ("3", "value++", None)] == [[], [node], []]
    assert not [name for name in CibView(stage.controller("b")).transient(node) if "cpu" in name]
