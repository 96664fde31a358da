"""A BMC belongs to exactly one node."""

from __future__ import annotations

import shlex

import pytest

from stonith.bmc_ownership import ownership_faults
from stonith.device import Device

N1, N2 = "pcmk_host_list=n1", "pcmk_host_list=n2"
ADDRESSES = "pcmk_host_map='n1:192.0.2.1;n2:192.0.2.2'"


def faults(*lines: str) -> list[str]:
    """Return `DEVICE KIND` for each fault. Each line is `AGENT NAME=VALUE...`, and the devices are named a, b, c."""
    devices = []
    for name, line in zip("abc", lines, strict=False):
        agent, *words = shlex.split(line)
        devices.append(Device(name, agent, dict(word.split("=", 1) for word in words)))
    return [f"{each.device.id} {each.kind}" for each in ownership_faults(devices)]


@pytest.mark.parametrize(
    ("line", "kind"),
    [
        ("fence_ipmilan ip=bmc", "no-host-list"),
        ("fence_redfish ip=bmc plug=1", "no-host-list"),
        ("fence_ilo5 ip=bmc pcmk_host_list=", "no-host-list"),
        ("fence_ipmilan ip=bmc pcmk_host_check=none", "no-host-list"),
        (f"fence_ipmilan ip=bmc {N1} pcmk_host_check=none", "host-check"),
        (f"fence_idrac ip=bmc {N1} pcmk_host_check=status", "host-check"),
        (f"fence_ipmilan ip=bmc {N1} pcmk_host_check=dynamic-list", "host-check"),
        ("fence_ipmilan ip=bmc pcmk_host_list=n1,n2", "several-nodes"),
        ("fence_ipmilan ip=bmc pcmk_host_list='n1 n1.site-a n1.site-b'", "several-nodes"),
        (f"fence_ipmilan ip=bmc {N1} pcmk_host_map=n2:2", "several-nodes"),
        (f"fence_ipmilan ip=bmc {ADDRESSES}", "several-nodes"),
        (f"fence_ipmilan port_as_ip=1 plug=192.0.2.1 {ADDRESSES}", "several-nodes"),
        (f"fence_ipmilan ip=bmc port_as_ip=1 pcmk_host_argument=none {ADDRESSES}", "several-nodes"),
        ("fence_ipmilan port_as_ip=1 pcmk_host_map='n1:bmc;n2:BMC'", "several-nodes"),
        ("external/ipmi hostname=n1 ipaddr=bmc pcmk_host_list='n1 n2'", "several-nodes"),
        ("external/ipmi hostname=n1 ipaddr=bmc pcmk_host_check=none", "host-check"),
    ],
)
def test_device_that_uses_one_bmc_for_several_nodes_is_faulty(line: str, kind: str) -> None:
    assert faults(line) == [f"a {kind}"]


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (f"fence_ipmilan ip=192.0.2.1 {N1}", f"fence_ipmilan ipaddr=192.0.2.1 ipport=623 target=0x20 {N2}"),
        (f"fence_ipmilan ip=bmc.example {N1}", f"fence_redfish ip=BMC.example. ipport=443 {N2}"),
        (f"fence_redfish ip=[2001:db8::1] {N1}", f"fence_redfish ip=2001:db8:0::1 systems_uri=/Systems/1 {N2}"),
        (f"fence_redfish ip=bmc systems-uri=/Systems/1/ {N1}", f"fence_redfish ip=bmc systems_uri=/Systems/1 {N2}"),
        (f"fence_ipmilan port_as_ip=1 {ADDRESSES}", f"fence_ilo5 ip=192.0.2.1 {N2}"),
        ("external/ipmi hostname=n1 ipaddr=bmc", "external/ipmi hostname=n2 ipaddr=bmc"),
    ],
)
def test_two_devices_that_assign_one_bmc_to_different_nodes_are_both_faulty(one: str, other: str) -> None:
    assert faults(one, other, "fence_ipmilan ip=other pcmk_host_list=n3") == ["a shared", "b shared"]


@pytest.mark.parametrize(
    "lines",
    [
        (f"fence_ipmilan ip=bmc1 {N1}", f"fence_ipmilan ip=bmc2 {N2} pcmk_host_check=static-list"),
        (f"fence_ipmilan ip=bmc {N1}", "fence_redfish ip=bmc pcmk_host_list=N1"),
        ("fence_ipmilan ip=bmc pcmk_host_list='n1 n1.example.com' pcmk_host_map=n1:1",),
        (f"fence_ipmilan port_as_ip=true {ADDRESSES}",),
        (f"fence_ipmilan port_as_ip=1 {ADDRESSES} pcmk_host_check=none",),
        (f"fence_ipmilan pcmk_host_argument=ip {ADDRESSES}",),
        (f"fence_ipmilan ip=host ipport=6230 {N1}", f"fence_ipmilan ip=host ipport=6231 {N2}"),
        (f"fence_ipmilan ip=chassis {N1}", f"fence_ipmilan ip=chassis target=0x82 {N2}"),
        ("fence_ipmilan ip=chassis pcmk_host_argument=target pcmk_host_map='n1:0x82;n2:0x84'",),
        (f"fence_redfish ip=box systems_uri=/Systems/1 {N1}", f"fence_redfish ip=box systems_uri=/Systems/2 {N2}"),
        (f"fence_ipmilan ip=lrm:// {N1}", f"fence_ipmilan ip=lrm:// {N2}"),
        ("fence_drac5 ip=chassis pcmk_host_list='n1 n2'", "fence_ilo_moonshot ip=chassis"),
        (f"fence_apc_snmp ip=pdu plug=1 {N1}", f"fence_apc_snmp ip=pdu plug=2 {N2}", "fence_apc ip=pdu"),
        ("external/ipmi hostname=n1 ipaddr=bmc1", "external/ipmi hostname=n2 ipaddr=bmc2"),
    ],
)
def test_layout_with_one_node_for_each_machine_is_accepted(lines: tuple[str, ...]) -> None:
    assert faults(*lines) == []


def test_faulty_device_does_not_disable_a_correct_one() -> None:
    assert faults("fence_ipmilan ip=bmc pcmk_host_list='n1 n2'", f"fence_ipmilan ip=bmc {N1}") == ["a several-nodes"]
