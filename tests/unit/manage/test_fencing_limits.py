"""The health check and `fence-setup` describe the limits of a fencing setup."""

from __future__ import annotations

import pytest

from cib.document import Document
from cib.operations import perform
from crmd.recorded.fencer_adapter import devices_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.health.findings.fencing_limits import about_power_loss, about_power_off_times, setup_advice
from stonith.device import Device
from stonith.power_off_times import PowerOffTimes, publish_request
from tests.unit.crmd.stack import cib

PDU = "primitive pdu stonith:fence_apc_snmp pcmk_host_map='n1:1;n2:2'"
WATCHDOG = "property fencing-watchdog-timeout=30s"


def with_bmcs(count: int, *lines: str) -> Document:
    nodes = tuple(f"n{number + 1}" for number in range(count))
    copy = WorkingCopy.from_bytes(cib(nodes=nodes).encode())
    bmcs = (f"primitive f-{node} stonith:fence_ipmilan ip={node}-bmc pcmk_host_list={node}" for node in nodes)
    for line in ("property stonith-enabled=true", *bmcs, *lines):
        copy.enter(line)
    return copy.document


@pytest.mark.parametrize(
    ("count", "lines", "exposed"),
    [
        (1, [], ()),
        (2, [], ("n1", "n2")),
        (2, ["property stonith-enabled=false"], ()),
        (2, [PDU], ()),
        (2, ["primitive sbd stonith:fence_sbd"], ()),
        (2, ["primitive kdump stonith:fence_kdump"], ("n1", "n2")),
        (2, [f"{PDU} meta target-role=Stopped"], ("n1", "n2")),
        (2, [PDU, "fencing_topology n1: f-n1 pdu n2: f-n2,pdu"], ("n2",)),
        (2, [WATCHDOG], ("n1", "n2")),
        (3, [WATCHDOG], ()),
        (3, [PDU], ("n3",)),
    ],
)
def test_nodes_that_depend_on_their_bmc_are_named(count: int, lines: list[str], exposed: tuple[str, ...]) -> None:
    found = list(about_power_loss(with_bmcs(count, *lines)))
    assert [each.facts["nodes"] for each in found] == ([exposed] if exposed else [])
    for each in found:
        assert (each.level, each.is_notable) == ("risk", False)
        assert ("watchdog" in str(each.remedy)) == (count == 3)


def test_each_device_of_a_pair_is_reported_as_measured_or_not() -> None:
    document = with_bmcs(2, "primitive sbd stonith:fence_sbd")
    device = devices_of(document, concurrent=True).devices[0]
    perform(document, [publish_request("n1", PowerOffTimes().with_measurement(device, 1250, 0))])
    measured, missing = about_power_off_times(document, has_arbiter=False)
    assert measured.text == "measured power-off times: n1 by f-n1 in 1.3 s"
    assert (missing.facts["devices"], missing.is_notable) == (("f-n2",), False)
    assert missing.remedy is not None
    assert missing.remedy.command == "crm cluster fence-test --reset n2"
    assert not list(about_power_off_times(with_bmcs(3), has_arbiter=False))


@pytest.mark.parametrize(("count", "has_arbiter", "is_slow"), [(2, False, True), (2, True, False), (3, False, False)])
def test_only_a_pair_without_an_arbiter_gets_advice_on_its_failover_time(
    count: int, has_arbiter: bool, is_slow: bool
) -> None:
    advice = setup_advice(with_bmcs(count), [Device("pdu", "fence_apc", {})], has_arbiter=has_arbiter)
    assert (advice.power_loss, bool(advice.slow_failover)) == ("", is_slow)
