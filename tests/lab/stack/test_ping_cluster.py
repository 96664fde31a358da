"""With the ping agent, a service moves off a node that has lost network connectivity."""

import pytest

from tests.lab.conftest import ClusterMaker

pytestmark = pytest.mark.lab

ROUTER = "10.77.0.1"
PING = f"""<clone id="net"><primitive id="look" class="ocf" provider="pacekeeper" type="ping">
<instance_attributes id="look-i"><nvpair id="look-h" name="host_list" value="{ROUTER}"/>
<nvpair id="look-m" name="multiplier" value="100"/><nvpair id="look-t" name="timeout" value="300ms"/>
<nvpair id="look-a" name="attempts" value="1"/></instance_attributes>
<operations><op id="look-o" name="monitor" interval="1s" timeout="20s"/></operations></primitive></clone>"""
WEB = '<primitive id="web" class="ocf" provider="pacekeeper" type="Dummy"/>'
WHERE = """<rsc_location id="connected" rsc="web"><rule id="connected-r" score="-INFINITY" boolean-op="or">
<expression id="connected-n" attribute="pingd" operation="not_defined"/>
<expression id="connected-z" attribute="pingd" operation="lte" value="0" type="number"/></rule></rsc_location>"""


@pytest.mark.long(seconds=18, watches=("crmd/dc/attribute_dampening.py",))
def test_a_service_moves_to_the_node_that_still_reaches_the_router(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    for name in cluster.names:
        cluster.lab[name].run(["ip", "address", "add", f"{ROUTER}/32", "dev", "lo"])
    for section, xml in (("resources", WEB), ("constraints", WHERE), ("resources", PING)):
        cluster.lab["node1"].run(["cibadmin", "-C", "-o", section, "-X", xml])
    both = "look:0", "look:1"
    sight = cluster.wait("all runs", lambda sight: sight.idle and {"web", *both} <= set(sight.placements), on="node1")
    first = sight.placements["web"]
    (other,) = set(cluster.names) - {first}
    cluster.lab[first].run(["ip", "address", "del", f"{ROUTER}/32", "dev", "lo"])
    cluster.wait("web has moved", lambda sight: sight.placements.get("web") == other, on="node1")
    values = cluster.lab["node1"].run(["attrd_updater", "-Q", "-A", "-n", "pingd", "-q"]).stdout.split()
    assert sorted(values) == ["0", "100"]
