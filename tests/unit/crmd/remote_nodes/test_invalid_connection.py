"""The controller runs the actions of the remote agent, so this file tests that agent's stop with bad parameters."""

import pytest

from cib.requests import Request
from crmd.messages import ApplyCib
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib


@pytest.mark.parametrize(
    ("name", "value"), [("port", "x"), ("port", "99999"), ("server", "a b"), ("reconnect_interval", "x")]
)
def test_stop_of_an_invalid_connection_succeeds(name, value):
    cluster = Stage("n1", "n2", cib=cib(stonith=True), remotes=("r1",))
    cluster.boot(*cluster.names)
    cluster.install(*cluster.names)
    cluster.settle()
    xml = f"""<primitive id="r1" class="ocf" provider="pacemaker" type="remote"><instance_attributes id="r1-p">
    <nvpair id="r1-v" name="{name}" value="{value}"/></instance_attributes></primitive>"""

    cluster.ask("n1", ApplyCib(1, (Request("create", section="resources", xml=xml.encode()),)))
    cluster.run(200_000)

    stops = cluster.controller("n1").document.root.iterfind(".//lrm_resource[@id='r1']/*[@operation='stop']")
    assert {stop.get("rc-code") for stop in stops} == {"0"}, "\n".join(cluster.trace[-20:])
    assert not {target for _, target in cluster.fence_log} & set(cluster.names)
