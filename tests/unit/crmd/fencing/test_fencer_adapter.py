"""Selection of the configured fence devices that the fencer may use."""

from __future__ import annotations

import pytest

from cib.document import Document
from crmd.recorded.fencer_adapter import AgentRuns, devices_of
from lrmd.messages import OperationStatus, Ran
from stonith.events import RunAgent
from tests.unit.stonith.bench import Bench

DEVICES = b"""<cib><configuration><resources>
<primitive id="a" class="stonith" type="fence_a"/>
<primitive id="b" class="stonith" type="fence_b"><meta_attributes id="m">
<nvpair id="r" name="target-role" value="Stopped"/></meta_attributes></primitive>
</resources></configuration><status/></cib>"""


def test_stopped_device_is_not_used() -> None:
    devices = devices_of(Document.from_bytes(DEVICES), concurrent=True).devices
    assert [device.id for device in devices] == ["a"]


SBD = b"""<cib><configuration><resources>
<primitive id="sbd" class="stonith" type="fence_sbd"/>
<primitive id="far" class="ocf" provider="pacemaker" type="remote"/>
</resources></configuration>
<status><node_state id="deleted" uname="deleted" remote_node="true" in_ccm="5"/></status></cib>"""


@pytest.mark.parametrize(("target", "is_used"), [("n2", True), ("far", False), ("FAR", False), ("deleted", False)])
def test_sbd_fences_no_remote_node_even_if_it_has_a_slot(target, is_used) -> None:
    bench = Bench()
    bench.configure(*devices_of(Document.from_bytes(SBD), concurrent=True).devices)
    bench.ask(target=target)
    if bench.runs():
        bench.answer(0, "n2\nfar\ndeleted\n")
    assert [each.action for each in bench.runs()] == ["off"] * is_used


@pytest.mark.parametrize(
    ("agent", "output", "errors", "is_off"),
    [
        ("fence_ibm_vpc", "", "ERROR: Failed: Cannot open file /etc/key.json", False),
        ("fence_ibm_vpc", "", "", False),
        ("fence_own", "", "fence_own: 3: Syntax error: end of file unexpected", False),
        ("fence_own", "usage: fence_own on|off|status", "", False),
        ("fence_ipmilan", "Status: OFF\n", "Unable to Get Channel Cipher Suites", True),
        ("fence_own", "", "", True),
        ("fence_own", "", "n2 has no power", True),
    ],
)
def test_an_error_of_the_agent_does_not_confirm_that_a_node_is_off(agent, output, errors, is_off):
    runs = AgentRuns()
    runs.begin(1, RunAgent(7, "power", agent, "status", {}, 1000))
    result = runs.ran(Ran(1, 2, OperationStatus.DONE, output, errors, 0), 0)
    assert result.exit_code == (2 if is_off else None)
    assert errors in result.errors
